# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The evidence for a playbook's diagnosis: the cluster's state, the inventory and the hosts' reports."""

from __future__ import annotations

import contextlib
import dataclasses
import glob
import os
import typing as t

from ansible.errors import AnsibleError

from ....module_utils._base.errors import RaftError
from ....module_utils._base.hcl import means_true
from ....module_utils._base.results import HostInfo, NextStart
from ....module_utils._cluster import audit
from ....module_utils._cluster.backup import record
from ....module_utils._features.status.connections import can_test, cluster_url
from ....module_utils._features.status.evidence import Controller, Evidence, Expected
from ....module_utils._features.status.host_report import HostReport
from ....module_utils._features.status.state import ClusterState
from ....module_utils._host.configuration import standby_reads
from ....module_utils._host.facts import certificates
from ....module_utils._host.pki import rotation
from ....module_utils._host.pki.x509 import describe_certificate
from ....module_utils._host.probing import Check, Probes, denied
from ..._plan import addresses, restore_record
from ..._plan.inventory.values import RunVariables
from ..._plan.plan import MemberEntry, Options, Plan
from ..._plan.run_inputs import RunInputs
from .plan import StatusPlan

# The keys of `next_start`, in the result of raft_host_info, that matter for a change of leader.
LEADER_NEEDS = ("audit_devices", "plugin_trial", "plugins")


def gather(
    inputs: RunInputs, info: ClusterState, plan: Plan, with_reports: bool = False, successors: t.Collection[str] = ()
) -> Evidence:
    """Return the evidence about the servers that `info` describes.

    The registered results of raft_host_info are used only in the playbook status or with `with_reports`, because they
    may be outdated otherwise. The hosts in `successors` have just tried their audit devices and plugins.
    """
    nodes = {node.url: node for node in info.nodes}
    members = [member for member in plan["members"].values() if member["url"] in nodes]
    days = None
    if inputs.variables.has("holdfast_certificate_days"):
        days = inputs.variables.number("holdfast_certificate_days", 0)
    snapshot_target = ""
    if inputs.playbook.diagnoses and inputs.schedule:
        snapshot_target = inputs.schedule.to
    status_plan = t.cast(StatusPlan, plan)  # Other playbooks lack its keys.
    retired_leaders = status_plan.get("retired_leaders", ())
    leaving_hosts = [host for host in inputs.leavers if host in inputs.hostvars]
    retired = inputs.servers(inputs.leavers) if retired_leaders else {}
    observed = info.observed
    controller = Controller(
        audit_devices=_audit_devices(inputs) if observed.is_audit_denied else {},
        active_zone=inputs.active_zone,
        descendants=status_plan.get("descendants", {}),
        history_doubt=status_plan.get("history_doubt", ""),
        retired_leaders=retired_leaders,
        leaving_ids=[str(inputs.hostvars[host].get("holdfast_node_id") or host) for host in leaving_hosts],
        retired_states=status_plan.get("retired_states", {}),
        retired={host: member.node_id for host, member in retired.items()},
        cluster_name=inputs.name,
        issues_certificates=inputs.paths.certificates.issued_by_us,
        own_ca=inputs.paths.certificates.ca if inputs.paths.certificates.own_ca else "",
        ca_stage=rotation.next_stage(inputs.paths.certificates.directory),
        requires_client_certificates=means_true(inputs.listener_setting("tls_require_and_verify_client_cert")),
        key_holders=inputs.leave_sealed,
        has_keys=os.path.isfile(inputs.paths.keys.shares_file),
        in_database=inputs.in_database,
        has_schedule=inputs.schedule_state == "present",
        snapshot_target=snapshot_target,
        certificate_days=days,
        server_name=addresses.server_name(inputs),
        missing_files=missing_files(plan["api"]),
        unfinished_restore=_unfinished_restore(inputs, plan),
        changes_cluster=inputs.playbook.changes is not None and not inputs.check_mode,
        can_shrink=not inputs.removed and not inputs.foreign(installs=False),
        wrong_keys=status_plan.get("wrong_keys", ()),
        old_keys=inputs.paths.old_keys if glob.glob(f"{glob.escape(inputs.paths.old_keys)}/*") else "",
    )
    has_standby_reads = any(probe.serves_reads for probe in observed.probes.values())
    expected = [_expected(inputs, member, with_reports or inputs.playbook.diagnoses) for member in members]
    expected = [_with_leader_needs(inputs, server) if server.host in successors else server for server in expected]
    if has_standby_reads:
        expected = [_with_standby_setting(inputs, server) for server in expected]
    return Evidence(observed, [nodes[member["url"]] for member in members], expected, controller)


def _audit_devices(inputs: RunInputs) -> audit.Table:
    """Return the devices of holdfast_audit, or none if it is invalid or needs a variable that this playbook lacks."""
    try:
        devices = audit.devices_in(inputs.variables.value("holdfast_audit") or [])
    except (AnsibleError, RaftError):
        return {}
    return audit.for_trial({f"{device.path}/": device.request() for device in devices})


def _with_leader_needs(inputs: RunInputs, server: Expected) -> Expected:
    """Add the host's audit devices and plugins. Only the playbook status reports its other faults."""
    next_start = inputs.registered(server.host).successor_info.get("next_start", {})
    needs = {name: value for name, value in next_start.items() if name in LEADER_NEEDS}
    report = dataclasses.replace(server.report, next_start=t.cast(NextStart, {**server.report.next_start, **needs}))
    return dataclasses.replace(server, report=report)


def _with_standby_setting(inputs: RunInputs, server: Expected) -> Expected:
    return dataclasses.replace(server, standby_setting=standby_setting(inputs, server.host))


def standby_setting(inputs: RunInputs, host: str) -> str:
    """Return the value of disable_standby_reads that a managed server is to have, or else the one on the host."""
    if not inputs.service_of(host):
        variables = RunVariables(inputs.hostvars[host])
        with contextlib.suppress(AnsibleError):  # The settings may need a variable that this playbook lacks.
            settings = variables.value("holdfast_node_settings")
            if not isinstance(settings, t.Mapping):
                settings = {}
            return standby_reads.explicit_value(settings, variables.text("holdfast_node_hcl")) or "true"
    return inputs.registered(host).host_info.get("standby_setting", "")


def _unfinished_restore(inputs: RunInputs, plan: Plan) -> str:
    """Return the path of the record of an unfinished restore, or "" if there is none or this run finishes it."""
    if "restored_file" in plan or not restore_record.is_unfinished(inputs):
        return ""
    return "" if restore_record.is_finished_by(inputs, plan) else restore_record.path_of(inputs)


def _expected(inputs: RunInputs, member: MemberEntry, with_report: bool) -> Expected:
    host = member["host"]
    service = inputs.service_of(member["host"])
    certificate = "" if service else certificates(addresses.certificate_file(inputs, host))
    report = inputs.registered(host).host_info if with_report else HostInfo()
    installed = report.get("certificate", "")
    parsed_fields = {
        "not_checked": Probes.from_result(report).not_checked,
        "certificate_expiry": describe_certificate(installed)[0],
        "certificate_names": addresses.names_in(installed),
    }
    return Expected(
        url=member["url"],
        host=host,
        node_id=member["node_id"],
        cluster_addr=member["cluster_addr"],
        non_voter=member["non_voter"],
        zone=inputs.zones.get(host, ""),
        service=service,
        certificate_expiry=describe_certificate(certificate)[0],
        certificate_names=addresses.names_in(certificate),
        built_names=None if service else addresses.built_names(inputs, host, member["names"]),
        report=from_mapping(HostReport, {**report, **parsed_fields}),
    )


def uninspected(inputs: RunInputs, evidence: Evidence) -> list[Check]:
    """Return the checks on the hosts that were not possible."""
    if not inputs.variables.flag("holdfast_status_hosts", True):
        return [Check("the hosts and their connections", "holdfast_status_hosts is false")]
    checks = []
    for server in evidence.servers:
        for check in server.report.not_checked:
            is_done_by_server = check.kind == "hidden_files" and server.probe.files_verified
            if not is_done_by_server:
                checks.append(dataclasses.replace(check, of=server.name))
        if server.name not in inputs.play_hosts:
            checks.append(Check("the host", "not in this run", of=server.name))
        elif server.probe.port == "silent":
            checks.append(Check("the host", "its server cannot be reached", of=server.name))
        elif cluster_url(server) in server.report.connections and not can_test(server):
            reason = "the server was not found in the network of its host"
            checks.append(Check("the connections", reason, of=server.name))
    return checks


def unread_snapshots(evidence: Evidence) -> list[Check]:
    """Return the check of the scheduled snapshots, if the cluster has a schedule and the token may not read them."""
    if evidence.observed.is_record_denied and evidence.controller.has_schedule:
        return [denied("the scheduled snapshots", record.PATH)]
    return []


def unread_elections(evidence: Evidence) -> list[Check]:
    """Return the check of the elections, if they could not be counted."""
    if evidence.observed.lost_elections is None:
        return [Check("frequent elections", "the leader offers no Prometheus metrics")]
    return []


def needed_files(api: Options) -> list[str]:
    """Return the files without which the API cannot be called."""
    return [path for path in (api["ca_cert"], api["token_file"]) if path]


def missing_files(api: Options) -> list[str]:
    return [path for path in needed_files(api) if not os.path.isfile(path)]


def from_mapping(kind: type[t.Any], row: t.Mapping[str, t.Any]) -> t.Any:
    """Build a dataclass from a mapping, ignoring unknown keys."""
    fields = {field.name for field in dataclasses.fields(kind)}
    return kind(**{name: value for name, value in row.items() if name in fields})
