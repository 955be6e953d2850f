# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of raft_gate and raft_info with each result of a server's verification of its files."""

from __future__ import annotations

import math

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft.verification import PATH
from ansible_collections.holdfast.raft.plugins.modules import raft_gate, raft_info
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import failing

DAMAGED = {"damage": "wrong checksum"}
FAILING = {"responses": {PATH: (500, ["internal error"])}}
ILLEGIBLE = {"responses": {PATH: (200, {"state": "other"})}}
DENIED = {"responses": {PATH: (403, ["permission denied"])}}
OLDER = {"responses": {PATH: (404, ["unsupported path"])}}
BALANCED = {"responses": {PATH: (200, {"state": "intact", "node_id": "n9"})}}
ENDLESS = {"verifying": math.inf}
LARGE = {"file_bytes": 1 << 30}


def cluster_of(lab: Lab, servers: list[dict]):
    cluster = lab.cluster(*(f"n{number + 1}" for number in range(len(servers))))
    cluster.holdfast = True
    for node, attributes in zip(lab.nodes.values(), servers):
        vars(node).update(attributes)
    return cluster


def restart_first(lab: Lab, cluster, **options) -> None:
    members = {name: node.url for name, node in lab.nodes.items()}
    run_module(raft_gate.main, lab.params(cluster, members=members, node_id="n1", state="dispensable", **options))


# The servers, the module's options, the error and the warning.
RESTARTS = {
    "intact": ([{}], {}, "", ""),
    "repaired": ([{"repairs": 1}], {}, "", ""),
    "slow": ([{"verifying": 3}], {}, "", ""),
    "the only copy": ([DAMAGED], {}, "snap-1.state: wrong checksum.*No space left.*Save a snapshot now", ""),
    "the only copy, allowed": ([DAMAGED], {"allow_damage": True}, "", "damaged_files was overridden"),
    "the only copy, not verified": ([DAMAGED], {"verify_files": False}, "", ""),
    "a failed verification": ([FAILING], {}, "cannot be verified.*internal error", ""),
    "a failed verification, allowed": ([FAILING], {"allow_damage": True}, "", "damaged_files was overridden"),
    "an unknown result": ([ILLEGIBLE], {}, "not understood", ""),
    "an endless verification": ([ENDLESS], {}, "did not end in 300 seconds", ""),
    "a released policy": ([DENIED], {}, "", "not checked: the token may not update"),
    "a server without the endpoint": ([OLDER], {}, "", "not checked: this version"),
    "another server responds": ([BALANCED], {}, "", "not checked: n9 has responded"),
    "others have the data": ([DAMAGED, {}, {}], {}, "", "n2 has the data"),
    "one other has the data": ([DAMAGED, DAMAGED, {}], {}, "", "n3 has the data"),
    "a released server has the data": ([DAMAGED, DAMAGED, OLDER], {}, "", "n3 has the data"),
    "all are damaged": ([DAMAGED, DAMAGED, DAMAGED], {}, "No healthy member has the data", ""),
    "the others are unknown": ([DAMAGED, FAILING, ILLEGIBLE], {}, "No healthy member has the data", ""),
    "only others are damaged": ([{}, DAMAGED, DAMAGED], {}, "", ""),
}


@pytest.mark.parametrize(("servers", "options", "error", "warning"), RESTARTS.values(), ids=RESTARTS)
def test_a_restart_keeps_the_last_copy(lab: Lab, warnings, servers, options, error, warning) -> None:
    with failing(error):
        restart_first(lab, cluster_of(lab, servers), **options)
    assert [warning in text for text in warnings] == ([True] if warning else [])


@pytest.mark.parametrize(
    ("is_healthy", "is_sealed", "error"),
    [(True, False, ""), (False, False, "No healthy member"), (True, True, "No healthy member")],
)
def test_a_non_voter_counts_only_while_it_is_in_service(lab: Lab, warnings, is_healthy, is_sealed, error) -> None:
    cluster = cluster_of(lab, [DAMAGED, {"sealed": is_sealed}])
    vars(cluster.members["n2"]).update(voter=False, permanent=True, healthy=is_healthy)
    with failing(error):
        restart_first(lab, cluster)


def test_the_quorum_is_checked_again_after_a_long_verification(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = cluster_of(lab, [{"verifying": 60}, {}, {}])
    verification = lab.nodes["n1"]._verification

    def lose_a_voter(update: bool):
        lab.nodes["n3"].sealed = True
        return verification(update)

    monkeypatch.setattr(lab.nodes["n1"], "_verification", lose_a_voter)
    with failing("n3 is sealed"):
        restart_first(lab, cluster, wait_timeout=2)


def test_other_products_are_not_asked(lab: Lab, warnings) -> None:
    cluster = lab.cluster("n1")
    restart_first(lab, cluster)
    assert not run_module(raft_info.main, lab.params(cluster))["not_checked"]
    assert not warnings
    assert PATH not in [path for _method, path in lab.nodes["n1"].requests]


# The second server, the rule that finds it, the reason why it is not checked, and whether it is asked for a new pass.
STATUSES = {
    "intact": ({}, "", "", True),
    "repaired": ({"repairs": 1}, "files_repaired", "", True),
    "damaged": (DAMAGED, "damaged_files", "", True),
    "large": (LARGE, "", "last verified 10 min ago", False),
    "large and repaired": (LARGE | {"repairs": 1}, "files_repaired", "last verified 10 min ago", False),
    "large and damaged": (LARGE | DAMAGED, "damaged_files", "", True),
    "slow": (ENDLESS, "", "last verified 10 min ago", True),
    "slow and damaged": (ENDLESS | DAMAGED, "damaged_files", "", True),
    "a failed verification": (FAILING, "probe_failed", "", False),
    "an unknown result": (ILLEGIBLE, "probe_failed", "", False),
    "a released policy": (DENIED, "", f"the token may not read {PATH}", False),
    "a server without the endpoint": (OLDER, "", "of the server cannot verify them", False),
    "another server responds": (BALANCED, "", "n9 has responded instead", False),
}


@pytest.mark.parametrize(("server", "rule", "reason", "is_asked"), STATUSES.values(), ids=STATUSES)
def test_status_reports_each_server(lab: Lab, server, rule, reason, is_asked) -> None:
    result = run_module(raft_info.main, lab.params(cluster_of(lab, [{}, server, {}])))
    assert [finding["rule"] for finding in result["findings"]] == ([rule] if rule else [])
    notes = [note for note in result["not_checked"] if note.startswith("the files of n2: ")]
    assert [reason in note for note in notes] == ([True] if reason else [])
    assert (("PUT", PATH) in lab.nodes["n2"].requests) == is_asked
    assert result["failure_tolerance"] == (0 if rule == "damaged_files" else 1)
    is_verified = result["observed"]["probes"][lab.nodes["n2"].url]["files_verified"]
    assert is_verified == (is_asked and not reason)
