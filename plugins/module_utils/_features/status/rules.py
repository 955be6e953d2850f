# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The table of rules that turns evidence about a cluster into findings. No I/O.

A cause hides its symptoms: a rule's finding is dropped if an earlier rule in its `hidden_by` has found something about
the same server, or if either of them is about the whole cluster.
"""

from __future__ import annotations

import typing as t

from . import (
    api_ca,
    audit,
    availability,
    certificate_names,
    connections,
    damage,
    data_key,
    former_members,
    membership,
    namespaces,
    plugins,
    risks,
    seal,
    startup,
    zones,
)
from .evidence import Evidence, ServerFacts
from .finding import Diagnosis, Finding, Severity

Check = t.Callable[[Evidence], t.Iterable[Diagnosis]]


class Rule(t.NamedTuple):
    """One kind of fault. `name` is part of raft_info's result."""

    name: str
    severity: Severity
    check: Check
    hidden_by: tuple[str, ...] = ()


def _each(check: t.Callable[[Evidence, ServerFacts], Diagnosis | None]) -> Check:
    """Turn a check of one server into a check of all."""
    return lambda evidence: filter(None, (check(evidence, server) for server in evidence.servers))


_NO_DATA = ("not_initialized", "quorum_lost")
_EXHAUSTED = ("out_of_memory", "out_of_descriptors")
_OUTSIDE = ("other_cluster", "removed", "unfinished_join", "empty_member", "not_joined")
_FAILING = (*_OUTSIDE, "disk_full", "out_of_descriptors", "data_key_missing")
# The rules whose findings mean that the server does not count towards the failure tolerance.
OUT_OF_SERVICE = (
    *_FAILING,
    "out_of_memory",
    "damaged_data",
    "damaged_files",
    "cannot_start",
    "seal_prevents_start",
    "port_blocked",
    "stopped",
    "unreachable",
    "not_responding",
    "sealed",
    "locked_out",
    "old_address",
    "no_log",
    "standby_failing",
)
# The rules for a server that works as a standby, and would fail clients as the leader. It does not count either.
CANNOT_TAKE_OVER = ("audit_unusable", "plugin_missing", "data_key_missing")

# With these findings, the membership may be that of the wrong side. Every other remedy could then harm the right one.
SPLIT_BRAIN = ("two_leaders", "old_leader")

RULES = (
    Rule("two_leaders", "problem", former_members.two_leaders),
    Rule("old_leader", "problem", former_members.old_leader),
    Rule("former_member", "problem", _each(former_members.former_member)),
    Rule("not_initialized", "problem", availability.not_initialized),
    Rule("missing_files", "problem", availability.missing_files),
    Rule("wrong_keys", "problem", risks.wrong_keys),
    Rule("disk_full", "problem", _each(availability.disk_full)),
    Rule("port_blocked", "problem", _each(startup.port_blocked)),
    Rule("out_of_memory", "problem", _each(availability.out_of_memory), ("port_blocked",)),
    Rule("out_of_descriptors", "problem", _each(availability.out_of_descriptors)),
    Rule("api_ca_expired", "problem", api_ca.api_ca_expired),
    Rule("cannot_start", "problem", _each(startup.cannot_start), ("port_blocked",)),
    Rule("restart_would_fail", "problem", _each(startup.restart_would_fail), ("api_ca_expired",)),
    Rule("damaged_files", "problem", _each(damage.damaged_files)),
    Rule("certificate_lacks_address", "problem", _each(certificate_names.certificate_lacks_address)),
    Rule(
        "certificate_not_loaded",
        "problem",
        _each(risks.certificate_not_loaded),
        ("cannot_start", "restart_would_fail", "certificate_lacks_address"),
    ),
    Rule(
        "certificate_rejected",
        "problem",
        _each(availability.certificate_rejected),
        ("cannot_start", "certificate_not_loaded", "api_ca_expired"),
    ),
    Rule("quorum_lost", "problem", availability.quorum_lost, ("not_initialized",)),
    Rule("other_cluster", "problem", _each(membership.other_cluster), _NO_DATA),
    Rule("removed", "problem", _each(membership.removed), (*_NO_DATA, "other_cluster")),
    Rule("unfinished_join", "problem", _each(membership.unfinished_join)),
    Rule("empty_member", "problem", _each(membership.empty_member), ("unfinished_join",)),
    Rule("dead_member", "problem", membership.dead_member),
    Rule(
        "not_joined",
        "problem",
        _each(membership.not_joined),
        (*_NO_DATA, "other_cluster", "removed", "unfinished_join", "empty_member", "certificate_rejected"),
    ),
    Rule(
        "damaged_data",
        "problem",
        _each(damage.damaged_data),
        ("quorum_lost", "port_blocked", *_OUTSIDE, "disk_full"),
    ),
    Rule("seal_prevents_start", "problem", _each(seal.prevents_start), ("quorum_lost", "port_blocked", *_OUTSIDE)),
    Rule(
        "stopped",
        "problem",
        _each(availability.stopped),
        (
            "quorum_lost",
            "port_blocked",
            "cannot_start",
            "seal_prevents_start",
            "damaged_data",
            *_OUTSIDE,
            *_EXHAUSTED,
            "disk_full",
        ),
    ),
    Rule("unreachable", "problem", _each(availability.unreachable), ("quorum_lost", "not_joined")),
    Rule(
        "not_responding",
        "problem",
        _each(availability.not_responding),
        ("cannot_start", "stopped", "unreachable", "certificate_rejected", "not_joined", "out_of_descriptors"),
    ),
    Rule("data_key_missing", "problem", _each(data_key.data_key_missing), ("quorum_lost", *_OUTSIDE)),
    Rule(
        "sealed",
        "problem",
        _each(availability.sealed),
        ("quorum_lost", "removed", "unfinished_join", "out_of_memory", "data_key_missing"),
    ),
    Rule(
        "no_active_server", "problem", availability.no_active_server, ("quorum_lost", "disk_full", "out_of_descriptors")
    ),
    Rule(
        "no_leader",
        "problem",
        availability.no_leader,
        ("quorum_lost", "disk_full", "out_of_descriptors", "no_active_server"),
    ),
    Rule("audit_blocked", "problem", availability.audit_blocked),
    Rule("login_failed", "problem", membership.login_failed, ("missing_files", "audit_blocked")),
    Rule(
        "membership_unreadable",
        "problem",
        membership.membership_unreadable,
        ("missing_files", "audit_blocked", "login_failed"),
    ),
    Rule("locked_out", "problem", _each(membership.locked_out), _FAILING),
    Rule("old_address", "problem", _each(membership.old_address), (*_FAILING, "locked_out")),
    Rule("no_log", "problem", _each(membership.no_log), (*_FAILING, "locked_out", "old_address")),
    Rule("no_connection", "problem", connections.no_connection, (*_FAILING, "locked_out", "old_address", "no_log")),
    Rule(
        "unhealthy",
        "problem",
        _each(membership.unhealthy),
        (*_FAILING, "locked_out", "old_address", "no_log", "no_connection"),
    ),
    Rule(
        "standby_failing",
        "problem",
        availability.standby_failing,
        (*_FAILING, "locked_out", "old_address", "no_log", "no_connection", "unhealthy"),
    ),
    Rule("low_tolerance", "problem", connections.low_tolerance, (*OUT_OF_SERVICE, "no_connection", "unhealthy")),
    Rule("health_unknown", "problem", membership.health_unknown),
    Rule("needed_vote", "problem", _each(membership.needed_vote), OUT_OF_SERVICE),
    Rule("no_standby", "problem", zones.no_standby),
    Rule("seal_failing", "problem", _each(seal.seal_failing)),
    Rule("retired_serving", "problem", former_members.retired_serving),
    Rule("dead_mount", "problem", risks.dead_mount),
    Rule("audit_unusable", "problem", _each(audit.audit_unusable), _OUTSIDE),
    Rule("plugin_missing", "problem", _each(plugins.plugin_missing), _OUTSIDE),
    Rule(
        "certificate_expiring",
        "problem",
        _each(risks.certificate_expiring),
        ("certificate_not_loaded", "certificate_rejected"),
    ),
    Rule("wrong_api_addr", "problem", _each(risks.wrong_api_addr), _OUTSIDE),
    Rule("clock_skew", "problem", _each(risks.clock_skew)),
    Rule("mixed_versions", "problem", risks.mixed_versions),
    Rule("adoption_unfinished", "problem", startup.adoption_unfinished),
    Rule("snapshot_overdue", "problem", risks.snapshot_overdue),
    Rule(
        "probe_failed", "problem", risks.probe_failed, (*OUT_OF_SERVICE, "audit_blocked", "seal_failing", "unhealthy")
    ),
    Rule("snapshot_failing", "warning", risks.snapshot_failing, ("snapshot_overdue",)),
    Rule("snapshot_job_missing", "warning", _each(risks.snapshot_job_missing), (*_NO_DATA, *_OUTSIDE)),
    Rule("later_history", "warning", risks.later_history),
    Rule("standby_reads", "warning", risks.standby_reads),
    Rule("namespace_sealed", "warning", namespaces.namespace_sealed),
    Rule("namespace_would_seal", "warning", namespaces.namespace_would_seal),
    Rule(
        "audit_device_failing",
        "warning",
        _each(audit.audit_device_failing),
        (*_OUTSIDE, "restart_would_fail", "audit_blocked", "audit_unusable"),
    ),
    Rule("restore_unfinished", "warning", startup.restore_unfinished),
    Rule("files_repaired", "warning", _each(damage.files_repaired), ("damaged_files",)),
    Rule("restart_in_doubt", "warning", _each(startup.restart_in_doubt), ("restart_would_fail",)),
    Rule("one_way_connection", "warning", connections.one_way_connection, (*_FAILING, "old_address", "no_log")),
    Rule("plugin_in_doubt", "warning", plugins.plugin_in_doubt, ("restart_would_fail",)),
    Rule("unwanted_vote", "warning", membership.unwanted_vote),
    Rule("no_vote", "warning", _each(membership.no_vote), (*OUT_OF_SERVICE, "needed_vote", "unwanted_vote")),
    Rule("zone_has_quorum", "warning", zones.zone_has_quorum),
    Rule("two_voters", "warning", membership.two_voters, (*_OUTSIDE, "needed_vote")),
    Rule("retired_unsealed", "warning", former_members.retired_unsealed),
    Rule("unknown_member", "warning", membership.unknown_member),
    Rule(
        "certificate_not_installed",
        "warning",
        _each(risks.certificate_not_installed),
        ("certificate_expiring", "certificate_not_loaded"),
    ),
    Rule("unreachable_api_addr", "warning", _each(risks.unreachable_api_addr), _OUTSIDE),
    Rule("frequent_elections", "warning", risks.frequent_elections, ("disk_full",)),
    Rule("token_expiring", "warning", risks.token_expiring),
    Rule("many_leases", "warning", risks.many_leases),
    Rule("controller_clock", "warning", risks.controller_clock),
    Rule("api_ca_expiring", "warning", api_ca.api_ca_expiring, ("api_ca_expired",)),
    Rule("ca_expiring", "warning", risks.ca_expiring),
    Rule("crl_expiring", "warning", risks.crl_expiring),
    Rule("login_crl_outdated", "warning", risks.login_crl_outdated),
)


def diagnose(evidence: Evidence) -> list[Finding]:
    """Return the findings in the order of the table, which is also the order in which to repair them."""
    matched: list[Finding] = []  # A hidden finding still hides its own symptoms.
    findings = []
    former = [server.name for server in evidence.servers if evidence.is_former_member(server)]
    for rule in RULES:
        causes = [finding for finding in matched if finding.rule in rule.hidden_by]
        for diagnosis in rule.check(evidence):
            finding = Finding(rule.name, rule.severity, *certificate_names.with_safe_remedy(evidence, diagnosis))
            if rule.name in SPLIT_BRAIN:
                return [finding]
            if finding.server in former and rule.name != "former_member":
                continue
            matched.append(finding)
            if not any(_hides(cause, finding) for cause in causes):
                findings.append(finding)
    return findings


def _hides(cause: Finding, symptom: Finding) -> bool:
    """Return whether both findings are about the same server, or either is about the whole cluster."""
    return cause.server == symptom.server or not cause.server or not symptom.server
