# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rule for what each server of a recovery runs. A server that joins can lead, so it gets no pending change either.

The inventory describes the cluster only while nothing is pending for the survivor. Otherwise a host needs files of its
own, or waits for the playbook build.
"""

from __future__ import annotations

import dataclasses
import typing as t

from ....module_utils._base.products import HOLDFAST, version_numbers
from ..._plan import command_line
from ..._plan.run_inputs import RunInputs
from .recovery import Decision, Host

CERTIFICATE = "certificate"


def with_waiting_hosts(inputs: RunInputs, hosts: t.Sequence[Host], decision: Decision) -> Decision:
    """Return the decision with the hosts that could join only with a pending change."""
    if not _has_pending_change(inputs, decision.survivor):
        return decision
    waiting = [host.name for host in _joining(hosts, decision) if not _can_follow(inputs, host, decision.survivor)]
    return dataclasses.replace(decision, waiting=tuple(waiting))


def keeping_files(inputs: RunInputs, hosts: t.Sequence[Host], decision: Decision) -> list[str]:
    """Return the hosts that start with what they have. An old member that returns may have missed many changes."""
    renewed = []
    if not _has_pending_change(inputs, decision.survivor):
        for host in _joining(hosts, decision):
            if decision.stage == "rejoin" or not _can_follow(inputs, host, decision.survivor):
                renewed.append(host.name)
    return [host.name for host in hosts if decision.starts(host) and host.name not in renewed]


def warnings(inputs: RunInputs, hosts: t.Sequence[Host], decision: Decision) -> list[str]:
    """Name the changes that stay pending, and the hosts that wait for them."""
    hosts_by_change: dict[str, list[str]] = {}
    for host in keeping_files(inputs, hosts, decision):
        for change in inputs.registered(host).inspection.get("pending", ()):
            hosts_by_change.setdefault(change, []).append(host)
    if not hosts_by_change or decision.stage == "finished":
        return []
    changes = "; ".join(f"the {change} of {', '.join(names)}" for change, names in hosts_by_change.items())
    text = f"The inventory differs from the servers, and a recovery applies no change. Still pending: {changes}."
    if decision.waiting:
        text += f" Until then, {', '.join(decision.waiting)} cannot join."
    command = command_line.for_this_inventory("build", inputs.variables)
    return [
        f"{text} Once the lost hosts are back or out of the inventory, review the changes: {command} --check --diff"
    ]


def _joining(hosts: t.Sequence[Host], decision: Decision) -> list[Host]:
    """Return the hosts that would start without data."""
    empty = [host for host in hosts if host in decision.emptied or not host.members]
    return [host for host in empty if host.installed and not host.lost]


def _has_pending_change(inputs: RunInputs, survivor: Host) -> bool:
    """Return whether the inventory would give a new server another setup. Each server has its own certificate."""
    return any(change != CERTIFICATE for change in inputs.registered(survivor.name).inspection.get("pending", ()))


def _can_follow(inputs: RunInputs, host: Host, survivor: Host) -> bool:
    """Return whether a host keeps its files, and a version that can join the survivor."""
    inspection = inputs.registered(host.name).inspection
    if not inspection.get("keeps_files") or inspection["version"] != inspection["previous_version"]:
        return False
    survivor_version = inputs.registered(survivor.name).inspection.get("version", "")
    is_older = version_numbers(inspection["version"]) < version_numbers(survivor_version)
    return inspection["server"] == HOLDFAST.name or not is_older
