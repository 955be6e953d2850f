# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a restore keeps the members' roles, ignores non-members, and is predicted by check mode."""

from __future__ import annotations

from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused, TimedOut
from ansible_collections.holdfast.raft.plugins.module_utils._cluster import token
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.completion import Completion
from ansible_collections.holdfast.raft.plugins.modules import raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import RAFT
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import record

N3_UNSET = {"voter": [], "non_voter": ["n3"]}


@pytest.fixture
def cluster(lab):
    return lab.cluster("n1", "n2", "n3")


@pytest.fixture
def run(lab, tmp_path):
    def run_on(cluster, check=False, **options):
        params = lab.params(cluster, path=str(tmp_path / "a.snap"), wait_timeout=30, **options)
        return run_module(raft_snapshot.main, params, check)

    return run_on


def set_non_voters(cluster, *node_ids):
    for node_id, member in cluster.members.items():
        member.permanent = node_id in node_ids
        member.voter = not member.permanent


def non_voters(cluster):
    for _round in range(3):
        cluster.reading()
    return [node_id for node_id, member in cluster.members.items() if not member.voter]


@pytest.mark.parametrize(("saved", "present"), [([], ["n3"]), (["n3"], []), (["n2"], ["n3"]), (["n1"], ["n2", "n3"])])
@pytest.mark.parametrize("denied", [set(), {"sys/ha-status"}])
def test_the_roles_stay(cluster, run, warnings, saved, present, denied):
    set_non_voters(cluster, *saved)
    run(cluster)
    set_non_voters(cluster, *present)
    cluster.denied = denied
    assert run(cluster, check=True, state="restored")["unset_roles"] == {}
    assert cluster.calls == []
    assert run(cluster, state="restored")["unset_roles"] == {}
    assert (non_voters(cluster), warnings) == (present, [])
    assert [node_id for node_id, member in cluster.members.items() if member.permanent] == present


@pytest.mark.parametrize("node_ids", [[], ["n3"]])
@pytest.mark.parametrize("wait", [True, False])
def test_the_same_roles_need_no_permission_and_no_wait(cluster, run, warnings, node_ids, wait):
    set_non_voters(cluster, *node_ids)
    run(cluster)
    cluster.denied = {f"{RAFT}/promote", f"{RAFT}/demote"}
    for check in (True, False):
        assert run(cluster, check, state="restored", wait=wait)["unset_roles"] == {}
    assert (non_voters(cluster), warnings) == (node_ids, [])


@pytest.mark.parametrize(
    ("options", "denied", "reason"),
    [
        ({"wait": False}, set(), "wait is false"),
        ({}, {f"{RAFT}/demote"}, "may not change roles"),
        ({"sets_roles_later": True}, {f"{RAFT}/demote"}, "may not change roles"),
        ({}, {f"{RAFT}/configuration"}, "may not change roles"),
        ({"token": "newer", "allow_newer_token": True}, set(), "not valid in the snapshot"),
    ],
)
def test_a_restore_that_cannot_keep_the_roles_warns(cluster, run, warnings, monkeypatch, options, denied, reason):
    run(cluster)
    set_non_voters(cluster, "n3")
    cluster.denied = denied
    cluster.newer_tokens.add("newer")
    if "token" in options:
        monkeypatch.setattr(token, "check_survives_restore", mock.Mock(side_effect=Refused("the token is newer")))
    for check in (True, False):
        warnings.clear()
        assert run(cluster, check, state="restored", **options)["unset_roles"] == N3_UNSET
        (warning,) = [text for text in warnings if "non-voters" in text]
        assert "gives a vote to n3" in warning
        assert reason in warning


def test_a_stopped_voter_does_not_keep_the_others_from_their_roles(lab, run, warnings):
    cluster = lab.cluster("n1", "n2", "n3", "n4")
    set_non_voters(cluster, "n2")
    run(cluster)
    set_non_voters(cluster, "n4")
    lab.nodes["n2"].stop()
    cluster.members["n2"].healthy = False
    assert run(cluster, state="restored")["unset_roles"] == {"voter": ["n2"], "non_voter": []}
    assert "n4" in non_voters(cluster)
    assert "takes the vote from n2" in warnings[-1]


def test_a_failed_restore_returns_the_roles(cluster, run, warnings, monkeypatch):
    def time_out(_completion, _leader):
        raise TimedOut("timed out")

    run(cluster)
    set_non_voters(cluster, "n3")
    monkeypatch.setattr(Completion, "wait", time_out)
    with pytest.raises(ModuleFailed, match="timed out") as failure:
        run(cluster, state="restored")
    assert failure.value.result["unset_roles"] == N3_UNSET
    assert "gives a vote to n3" in warnings[-1]


@pytest.mark.parametrize("leave_sealed", [False, True])
@pytest.mark.parametrize("sets_roles_later", [False, True])
def test_check_mode_predicts_the_restore_of_another_cluster(lab, run, warnings, leave_sealed, sets_roles_later):
    other = lab.cluster("m1")
    cluster = lab.cluster("n1", "n2", "n3")
    for origin in (other, cluster):
        origin.state = record("core/cluster/local/info", origin.cluster_id.encode()) + origin.state
    run(other)
    set_non_voters(cluster, "n3")
    keys = {"leave_sealed": True} if leave_sealed else {"shares": other.shares}
    options = {"state": "restored", "force": True, "take_over": True, "sets_roles_later": sets_roles_later, **keys}
    prediction = run(cluster, check=True, **options)
    predicted_warnings = list(warnings)
    warnings.clear()
    result = run(cluster, **options)
    assert (prediction["foreign"], prediction["unset_roles"]) == (True, N3_UNSET)
    assert (result["foreign"], result["unset_roles"]) == (True, N3_UNSET)
    assert predicted_warnings == warnings
    assert "unseal keys of the snapshot" in warnings[-1]
    assert len(warnings) == (1 if sets_roles_later else 2)


def test_check_mode_does_not_take_a_forced_restore_of_the_own_snapshot_for_foreign(cluster, run, warnings):
    run(cluster)
    assert not run(cluster, check=True, state="restored", force=True, shares=cluster.shares)["foreign"]
    assert warnings == []


def test_check_mode_refuses_other_keys_without_force(lab, cluster, run):
    other = lab.cluster("m1")
    run(other)
    with pytest.raises(ModuleFailed, match="also set force"):
        run(cluster, check=True, state="restored", shares=other.shares)


@pytest.mark.parametrize("check", [True, False])
def test_a_restore_ignores_servers_that_are_no_members(lab, cluster, run, warnings, check):
    run(cluster)
    lab.node("empty")
    lab.node("stopped").stop()
    lab.cluster("m1", "m2", "m3").standby_reads = True
    lab.nodes["m3"].sealed = True
    urls = [node.url for node in lab.nodes.values()]
    for given_urls in (urls, [urls[0], lab.nodes["empty"].url, lab.nodes["m2"].url]):
        result = run(cluster, check, state="restored", url=given_urls)
        assert (result["lost"], result["stale_standbys"], warnings) == ([], [], [])


def test_a_sealed_member_without_a_known_address_is_still_named(lab, cluster, run, warnings):
    run(cluster)
    lab.node("empty")
    cluster.forgetful = lab.nodes["n3"].sealed = True
    run(cluster, check=True, state="restored", url=[node.url for node in lab.nodes.values()])
    assert [text.split()[0] for text in warnings if "locked out" in text] == [lab.nodes["n3"].url]
