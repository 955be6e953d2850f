# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rules for a host that cannot use the cluster's audit devices, which shows only once its server leads. No I/O."""

from __future__ import annotations

import typing as t

from ..._base.products import HOLDFAST, OPENBAO
from ..._base.results import AuditTrial, Obstacle
from ..._cluster.audit import Device, Table
from . import remedies
from .evidence import Evidence, ServerFacts
from .finding import Diagnosis, on_host

Trials = t.Mapping[str, AuditTrial]
NOT_ACTIVE = "could not become active"
FAILS_REQUESTS = "would fail every request as the leader"
SAME_BLOCKS = "Give it the audit blocks of the leader's configuration, and restart it"


def devices_to_try(evidence: Evidence) -> Table:
    """Return the enabled devices or, if the token may not read those, the devices of the inventory."""
    enabled = evidence.observed.audit_devices
    return evidence.controller.audit_devices if enabled is None else enabled


def audit_unusable(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a standby that could win an election, and then not serve because of its audit devices."""
    if server.node.is_leader or not server.may_lead:
        return None
    consequence, trials = _failure_as_leader(evidence, server)
    return _diagnosis(evidence, server, consequence, trials) if trials else None


def audit_device_failing(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a failing audit device that does not endanger an election: another works, or the server is no candidate."""
    consequence, trials = _failure_as_leader(evidence, server)
    if trials:
        return _diagnosis(evidence, server, f"{consequence} after an election", trials)
    if trials := _failing(_used_as_leader(evidence, server)):
        return _diagnosis(evidence, server, "could not use every audit device", trials)
    declared = [path for path, trial in _leader_trials(evidence).items() if trial["block"]]
    own_trials = _trials(server)
    if lacking := [path for path in declared if path in own_trials and not own_trials[path]["block"]]:
        cause = f"{server.label} would disable the audit device {', '.join(lacking)} as the leader"
        return Diagnosis(server.name, f"{cause}, because its configuration has no block for it", SAME_BLOCKS)
    return None


def blocking_obstacles(evidence: Evidence, server: ServerFacts) -> list[Obstacle]:
    """Return the faults on the host that the rule audit_unusable reports."""
    if not audit_unusable(evidence, server):
        return []
    _consequence, trials = _failure_as_leader(evidence, server)
    return [fault for trial in trials.values() for fault in trial["obstacles"]]


def has_failing_file(server: ServerFacts) -> bool:
    return any(trial["type"] == "file" for trial in _failing(_trials(server)).values())


def untried(evidence: Evidence, server: ServerFacts) -> list[str]:
    """Return the paths of the devices that the server would use, and that its host cannot try."""
    return [path for path, trial in _used_as_leader(evidence, server).items() if not trial["is_tried"]]


def _failure_as_leader(evidence: Evidence, server: ServerFacts) -> tuple[str, Trials]:
    """Return how the server would fail as the leader, and the devices that cause it. Return none if it would work."""
    if evidence.product == OPENBAO.name and (rejected := _rejected_blocks(evidence, server)):
        return NOT_ACTIVE, rejected
    enabled = evidence.observed.audit_devices or {}
    if any(path not in _trials(server) for path in enabled):  # The host was not given this device, which may work.
        return "", {}
    # OpenBao and Vault set up the stored devices first, also those that the new leader then removes.
    stored = {path: _trials(server)[path] for path in enabled}
    if evidence.product != HOLDFAST.name and stored and not any(trial["can_be_set_up"] for trial in stored.values()):
        return NOT_ACTIVE, stored
    used = _used_as_leader(evidence, server)
    if used == _failing(used):
        return FAILS_REQUESTS, used
    return "", {}


def _rejected_blocks(evidence: Evidence, server: ServerFacts) -> Trials:
    """Return the audit blocks in a server's configuration that keep OpenBao from becoming active."""
    enabled = evidence.observed.audit_devices
    if enabled is None:
        return {}
    rejected = {}
    for path, trial in _trials(server).items():
        if not trial["block"]:
            continue
        device = Device.listed(path, trial["block"])
        if path not in enabled:
            is_tested = device.options.get("skip_test") != "true"
            if trial["obstacles"] and (is_tested or not trial["can_be_set_up"]):
                rejected[path] = trial
        elif _differs(evidence, device, enabled[path]):
            cause = "its configuration declares it with other settings than the cluster has enabled"
            rejected[path] = trial.copy()
            rejected[path]["obstacles"] = [Obstacle(kind="host", cause=cause, remedy=SAME_BLOCKS, commands=[])]
    return rejected


def _differs(evidence: Evidence, device: Device, listing: t.Mapping[str, t.Any]) -> bool:
    """Return whether a server's audit block differs from the enabled device, while the leader's block matches it."""
    path = f"{device.path}/"
    if device.is_same(listing):
        return False
    leader_trial = _leader_trials(evidence).get(path)
    if not leader_trial or not leader_trial["block"]:
        return False
    return Device.listed(path, leader_trial["block"]).is_same(listing)


def _used_as_leader(evidence: Evidence, server: ServerFacts) -> Trials:
    """Return the devices that the server would log to. It would disable those that only other hosts declare."""
    declared = {path for other in evidence.servers for path, trial in _trials(other).items() if trial["block"]}
    used = {}
    for path, trial in _trials(server).items():
        if trial["block"] or not (path in declared or _is_not_enabled_yet(evidence, path)):
            used[path] = trial
    return used


def _is_not_enabled_yet(evidence: Evidence, path: str) -> bool:
    """Return whether a device of the inventory cannot be enabled yet, because even the leader cannot set it up."""
    leader_trial = _leader_trials(evidence).get(path)
    return evidence.observed.audit_devices is None and leader_trial is not None and not leader_trial["can_be_set_up"]


def _trials(server: ServerFacts) -> Trials:
    """Return the audit devices that a server's host has tried, or none if the server is down."""
    return server.report.next_start.get("audit_devices", {}) if server.node.reachable else {}


def _leader_trials(evidence: Evidence) -> Trials:
    return next((_trials(server) for server in evidence.servers if server.node.is_leader), {})


def _failing(trials: Trials) -> Trials:
    return {path: trial for path, trial in trials.items() if trial["obstacles"]}


def _diagnosis(evidence: Evidence, server: ServerFacts, consequence: str, trials: Trials) -> Diagnosis:
    causes = []
    obstacles = []
    for path, trial in trials.items():
        causes += [f"the audit device {path} fails ({fault['cause']})" for fault in trial["obstacles"]]
        obstacles += trial["obstacles"]
    remedy = ". ".join(dict.fromkeys(fault["remedy"] for fault in obstacles))
    is_stale = any(fault["kind"] == "stale" for fault in obstacles)
    if not is_stale and any(trial["block"] and not trial["can_be_set_up"] for trial in trials.values()):
        remedy += ". Do not restart it before that"
    commands = [on_host(server.name, command) for fault in obstacles for command in fault["commands"]]
    if is_stale:
        commands.append(remedies.rolling_restart(evidence, [server]))
    return Diagnosis(server.name, f"{server.label} {consequence}: {'; '.join(causes)}", remedy, commands)
