# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The choice of the hosts that try what a leader needs, and the list of what stays unchecked. No I/O."""

from __future__ import annotations

import typing as t

from ansible.errors import AnsibleError

from ....module_utils._base import hcl
from ....module_utils._base.products import HOLDFAST
from ....module_utils._features.status import audit, data_key_probe, namespaces
from ....module_utils._features.status.evidence import Evidence, ServerFacts
from ..._plan.inventory.values import RunVariables
from ..._plan.run_inputs import RunInputs

SUBJECT = "the audit devices and plugins"
UNTRIED = "it uses UDP, a proxy or an indirect address, or its TLS handshake breaks"
UNREAD_DEVICES = (
    "the audit devices that no inventory or configuration names: "
    "the token may not read sys/audit, which holdfast-members allows"
)
UNREAD_PLUGINS = (
    "the plugins that the leader does not run now: the token may not list the mounts, which holdfast-status allows"
)
# The probes of the root namespace's children and their seals. The playbook status names those of deeper ones.
SEAL_PROBES = ("the namespaces: ", "the seal of ")
# The probes of raft_host_info without which nothing is known about those.
HOST_PROBES = ("the host", "the next start", "the audit devices")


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
    """Return for each server whether it has or gets a plugin directory. None means that only a trial can tell."""
    if evidence.product == HOLDFAST.name:
        return []
    return [_has_plugin_directory(inputs, server) for server in evidence.servers]


def _has_plugin_directory(inputs: RunInputs, server: ServerFacts) -> bool | None:
    """Ask the host's trial or inspection. In a playbook without one, the inventory describes a managed server."""
    if "plugin_trial" in server.report.next_start:
        return True
    registered = inputs.registered(server.name)
    if inputs.service:
        return t.cast("bool | None", registered.program.get("has_plugin_directory"))
    if "has_plugin_directory" in registered.inspection:
        return registered.inspection["has_plugin_directory"]
    variables = RunVariables(inputs.hostvars[server.name])
    try:
        settings = variables.value("holdfast_node_settings")
        items, _error = hcl.salvage(variables.text("holdfast_node_hcl"))
    except AnsibleError:  # The settings need a variable that this playbook lacks.
        return None
    is_in_settings = isinstance(settings, t.Mapping) and settings.get("plugin_directory")
    return bool(is_in_settings or hcl.value_of(items, "plugin_directory"))


def unread_devices(evidence: Evidence) -> list[str]:
    """Return the audit devices that were not tried although the hosts were, each as "what: reason"."""
    observed = evidence.observed
    if not _has_standbys(evidence):
        return []
    checks = []
    if observed.is_audit_denied:
        checks.append(UNREAD_DEVICES)
    for server in evidence.servers:
        for path in audit.untried(evidence, server):
            checks.append(f"the audit device {path} of {server.name}: {UNTRIED}")
    return checks


def unread_seals(evidence: Evidence) -> list[str]:
    """Return the notes about the namespaces that a change of leader may seal, if the token does not show them."""
    if evidence.observed.has_all_seals or not namespaces.has_forwarding_standbys(evidence):
        return []
    return [check for check in evidence.observed.not_checked if check.startswith(SEAL_PROBES)]


def unread_returned(inputs: RunInputs) -> list[str]:
    """Return the notes about the servers that this run has brought back without knowing the number of the data key."""
    hosts = [host for host in inputs.play_hosts if inputs.registered(host).result("_hf_data_key").get("is_denied")]
    reason = f"the token may not read {data_key_probe.KEY_STATUS}"
    return [f"{data_key_probe.SUBJECT} of {host}: {reason}" for host in hosts]


def unchecked(inputs: RunInputs, evidence: Evidence, tried_hosts: t.Collection[str]) -> list[str]:
    """Return the needs of a leader that a playbook other than status has not checked, each as "what: reason"."""
    observed = evidence.observed
    unread_keys = [check for check in observed.not_checked if check.startswith(data_key_probe.SUBJECT)]
    checks = [*unread_keys, *unread_devices(evidence)]
    if not _may_have_needs(inputs, evidence):
        return checks
    if not observed.has_all_mounts and any(_plugin_directories(inputs, evidence)):
        checks.append(UNREAD_PLUGINS)
    return [*checks, *untried_hosts(inputs, evidence, tried_hosts)]


def untried_hosts(inputs: RunInputs, evidence: Evidence, tried_hosts: t.Collection[str]) -> list[str]:
    """Return the possible successors whose hosts have not tried what a leader needs, each as "what: reason"."""
    if not _may_have_needs(inputs, evidence):
        return []
    checks = []
    for server in evidence.servers:
        if server.may_lead and not server.node.is_leader and "audit_devices" not in server.report.next_start:
            checks.append(f"{SUBJECT} of {server.name}: {_reason(inputs, server, tried_hosts)}")
    return checks


def _reason(inputs: RunInputs, server: ServerFacts, tried_hosts: t.Collection[str]) -> str:
    """Return why a host has reported nothing about its audit devices and plugins."""
    if not inputs.variables.flag("holdfast_status_hosts", True):
        return "holdfast_status_hosts is false"
    if not server.node.reachable:
        return "its server does not respond"
    if server.name not in tried_hosts:
        return "not in this run"
    report = inputs.registered(server.name).successor_info
    for probe in (*report.get("failed_probes", ()), *report.get("not_checked", ())):
        subject, _colon, reason = probe.partition(": ")
        if subject in HOST_PROBES:
            return str(reason)
    return "its host has another fault, which the playbook status names"
