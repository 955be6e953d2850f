# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The choice of the hosts that test whether their server could lead, and the tests that were left out. No I/O.

A leader needs working audit devices and plugins. A standby does not use them, so it can hide a fault in them.
"""

from __future__ import annotations

import typing as t

from ansible.errors import AnsibleError

from ....module_utils._base import hcl
from ....module_utils._base.products import HOLDFAST
from ....module_utils._features.status import audit, data_key_probe, namespaces
from ....module_utils._features.status.evidence import Evidence, ServerFacts
from ....module_utils._host.probing import Check, Probes, denied
from ..._plan.inventory.values import RunVariables
from ..._plan.run_inputs import RunInputs

SUBJECT = "the audit devices and plugins"
UNTRIED = "it uses UDP, a proxy or an indirect address, or its TLS handshake breaks"
UNREAD_DEVICES = Check(
    "the audit devices that no inventory or configuration names",
    "the token may not read sys/audit, which holdfast-members allows",
)
UNREAD_PLUGINS = Check(
    "the plugins that the leader does not run now", "the token may not list the mounts, which holdfast-status allows"
)
# If one of these probes of raft_host_info does not pass, the host reports nothing about its audit devices and plugins.
HOST_PROBES = ("host", "next_start", "audit_devices")


def hosts_to_try(inputs: RunInputs, evidence: Evidence) -> list[str]:
    """Return the hosts that try the audit devices and plugins, if the cluster may have any."""
    if not _has_standbys(evidence) or not inputs.variables.flag("holdfast_status_hosts", True):
        return []
    if not _may_have_needs(inputs, evidence) and None not in _plugin_directories(inputs, evidence):
        return []
    return [server.name for server in evidence.servers if server.node.reachable and server.name in inputs.play_hosts]


def has_needs_outside_build(inputs: RunInputs, evidence: Evidence) -> bool:
    """Return whether a leader may need something that the playbook build neither installs nor tests."""
    has_receiver = any(device["type"] != "file" for device in audit.devices_to_try(evidence).values())
    return has_receiver or any(_plugin_directories(inputs, evidence))


def _has_standbys(evidence: Evidence) -> bool:
    """Return whether a leader serves, and the cluster or the inventory has another server."""
    return evidence.observed.view is not None and len(evidence.servers) + len(evidence.unmatched) > 1


def _may_have_needs(inputs: RunInputs, evidence: Evidence) -> bool:
    if not _has_standbys(evidence):
        return False
    if audit.devices_to_try(evidence) or any(_plugin_directories(inputs, evidence)):
        return True
    return evidence.product != HOLDFAST.name and evidence.observed.is_audit_denied


def _plugin_directories(inputs: RunInputs, evidence: Evidence) -> list[bool | None]:
    """Return for each server whether it has or gets a plugin directory. None means that its host must be asked."""
    if evidence.product == HOLDFAST.name:
        return []
    return [_has_plugin_directory(inputs, server) for server in evidence.servers]


def _has_plugin_directory(inputs: RunInputs, server: ServerFacts) -> bool | None:
    """Return whether a server has a plugin directory, according to its host or else to the inventory."""
    if "plugin_trial" in server.report.next_start:
        return True
    registered = inputs.registered(server.name)
    if inputs.service:
        return t.cast("bool | None", registered.program.get("has_plugin_directory"))
    if "has_plugin_directory" in registered.inspection:
        return registered.inspection["has_plugin_directory"]
    variables = RunVariables(inputs.hostvars[server.name])
    try:
        if variables.value("holdfast_plugins"):
            return True
        settings = variables.value("holdfast_node_settings")
        items, _error = hcl.salvage(variables.text("holdfast_node_hcl"))
    except AnsibleError:  # The settings need a variable that this playbook lacks.
        return None
    is_in_settings = isinstance(settings, t.Mapping) and settings.get("plugin_directory")
    return bool(is_in_settings or hcl.value_of(items, "plugin_directory"))


def unread_devices(evidence: Evidence) -> list[Check]:
    """Return the audit devices that are unknown, or that a host could not try."""
    observed = evidence.observed
    if not _has_standbys(evidence):
        return []
    checks = []
    if observed.is_audit_denied:
        checks.append(UNREAD_DEVICES)
    for server in evidence.servers:
        for path in audit.untried(evidence, server):
            checks.append(Check(f"the audit device {path}", UNTRIED, of=server.name))
    return checks


def unread_seals(evidence: Evidence) -> list[Check]:
    """Return the checks of namespaces' own seals that were not possible, if a change of leader may seal those."""
    if evidence.observed.has_all_seals or not namespaces.has_forwarding_standbys(evidence):
        return []
    return [check for check in evidence.observed.not_checked if check.kind == "namespace_seal"]


def unread_returned(inputs: RunInputs) -> list[Check]:
    """Return a check for each server that this run has brought back, if the token may not compare its data key."""
    hosts = [host for host in inputs.play_hosts if inputs.registered(host).result("_hf_data_key").get("is_denied")]
    return [denied(data_key_probe.SUBJECT, data_key_probe.KEY_STATUS, of=host) for host in hosts]


def unchecked(inputs: RunInputs, evidence: Evidence, tried_hosts: t.Collection[str]) -> list[Check]:
    """Return the needs of a leader that a playbook other than status has not checked."""
    observed = evidence.observed
    unread_keys = [check for check in observed.not_checked if check.kind == "data_key"]
    checks = [*unread_keys, *unread_devices(evidence)]
    if not _may_have_needs(inputs, evidence):
        return checks
    if not observed.has_all_mounts and any(_plugin_directories(inputs, evidence)):
        checks.append(UNREAD_PLUGINS)
    return [*checks, *untried_hosts(inputs, evidence, tried_hosts)]


def untried_hosts(inputs: RunInputs, evidence: Evidence, tried_hosts: t.Collection[str]) -> list[Check]:
    """Return a check for each possible successor whose host has not tried its audit devices and plugins."""
    if not _may_have_needs(inputs, evidence):
        return []
    checks = []
    for server in evidence.servers:
        if server.may_lead and not server.node.is_leader and "audit_devices" not in server.report.next_start:
            checks.append(Check(SUBJECT, _reason(inputs, server, tried_hosts), of=server.name))
    return checks


def _reason(inputs: RunInputs, server: ServerFacts, tried_hosts: t.Collection[str]) -> str:
    """Return why a host has reported nothing about its audit devices and plugins."""
    if not inputs.variables.flag("holdfast_status_hosts", True):
        return "holdfast_status_hosts is false"
    if not server.node.reachable:
        return "its server does not respond"
    if server.name not in tried_hosts:
        return "not in this run"
    probes = Probes.from_result(inputs.registered(server.name).successor_info)
    for check in (*probes.failed, *probes.not_checked):
        if check.kind in HOST_PROBES:
            return check.reason
    return "its host has another fault, which the playbook status names"
