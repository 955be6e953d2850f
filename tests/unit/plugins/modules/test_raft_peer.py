# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import pathlib
import typing as t

import pytest
from ansible.module_utils import basic

from ansible_collections.holdfast.raft.plugins.module_utils._raft import replication
from ansible_collections.holdfast.raft.plugins.modules import raft_peer
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster, Lab, Member


def run(params: dict[str, t.Any], check: bool = False) -> dict[str, t.Any]:
    return run_module(raft_peer.main, {"wait_timeout": 10, **params}, check)


@pytest.fixture
def cluster(lab: Lab) -> FakeCluster:
    return lab.cluster("n1", "n2", "n3", "n4", "n5")


def test_removes_two_the_leader_among_them(lab: Lab, cluster: FakeCluster) -> None:
    wish = lab.params(cluster, node_ids=["n1", "n4"], state="absent")
    predicted = run(wish, check=True)
    assert list(cluster.members) == ["n1", "n2", "n3", "n4", "n5"]
    result = run(wish)
    assert result["steps"] == predicted["steps"] == ["remove n4", "transfer n1", "remove n1"]
    assert result["changed"]
    assert result["members"] == {"n2": "voter", "n3": "voter", "n5": "voter"}
    assert result["diff"] == predicted["diff"]
    assert cluster.calls == ["remove-peer n4", "step-down", "remove-peer n1"]
    again = run(lab.params(cluster, node_ids=["n1", "n4"], state="absent"))
    assert not again["changed"]
    assert again["steps"] == []


def test_a_voter_that_gets_no_log_does_not_count(lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """Autopilot calls it healthy; with it and one other, nothing could be written any more."""
    monkeypatch.setattr(replication, "ARRIVAL", 0.2)
    run(lab.params(cluster, node_ids=["n4", "n5"], state="absent"))
    lab.nodes["n3"].stuck_at = cluster.index
    with pytest.raises(
        ModuleFailed, match=r"only 1 of 2 voters would be known to be healthy.*n3 responds but does not receive the Raft log"
    ):
        run(lab.params(cluster, node_ids=["n2"], state="absent", wait_timeout=1))
    assert run(lab.params(cluster, node_ids=["n3"], state="absent"))["steps"] == ["remove n3"]


@pytest.mark.parametrize("given", ["n4, n5", " n4 ,n5", ["n4 ", " n5"]])
def test_names_with_blanks(lab: Lab, cluster: FakeCluster, given: t.Any) -> None:
    """The second was an unknown server, which counts as absent already."""
    assert run(lab.params(cluster, node_ids=given, state="absent"))["steps"] == ["remove n4", "remove n5"]


def test_started_at_a_server_that_is_removed(lab: Lab, cluster: FakeCluster) -> None:
    """Only the leader's address is given; the others are learnt on the way."""
    result = run(lab.params(cluster, url=[lab.nodes["n1"].url], node_ids=["n1"], state="absent"))
    assert "n1" not in result["members"]


def test_an_unknown_server_is_no_change(lab: Lab, cluster: FakeCluster) -> None:
    result = run(lab.params(cluster, node_ids=["n9"], state="absent"))
    assert not result["changed"]
    assert cluster.calls == []


def test_dead_before_live(lab: Lab, cluster: FakeCluster) -> None:
    cluster.members["n5"].healthy = False
    result = run(lab.params(cluster, node_ids=["n2", "n5"], state="absent"))
    assert result["steps"] == ["remove n5", "remove n2"]


def test_refused_before_anything_is_done(lab: Lab, cluster: FakeCluster) -> None:
    """The second removal would be unsafe, so the first is not done either."""
    cluster.members["n4"].healthy = cluster.members["n5"].healthy = False
    with pytest.raises(ModuleFailed, match="not a majority"):
        run(lab.params(cluster, node_ids=["n2", "n3"], state="absent"))
    assert cluster.calls == []
    run(lab.params(cluster, node_ids=["n2"], state="absent", force=True))
    assert cluster.calls == ["remove-peer n2"]


def test_the_last_voter(lab: Lab) -> None:
    alone = lab.cluster("m1")
    for force in (False, True):
        with pytest.raises(ModuleFailed, match="last voter"):
            run(lab.params(alone, node_ids=["m1"], state="absent", force=force))


def test_learners_are_waited_for(lab: Lab, cluster: FakeCluster) -> None:
    node = lab.node("n6")
    node.cluster, node.sealed = cluster, False
    cluster.members["n6"] = Member(node.address, rounds=5)
    result = run(lab.params(cluster, node_ids=["n1", "n6"]))
    assert result["steps"] == ["wait n6"]
    assert result["members"]["n6"] == "voter"
    assert not run(lab.params(cluster, node_ids=["n1", "n6"]))["changed"]


def test_promote_and_demote(lab: Lab, cluster: FakeCluster) -> None:
    demoted = run(lab.params(cluster, node_ids=["n5"], role="non_voter"))
    assert (demoted["changed"], demoted["members"]["n5"]) == (True, "non_voter")
    assert not run(lab.params(cluster, node_ids=["n5"], role="non_voter"))["changed"]
    promoted = run(lab.params(cluster, node_ids=["n5"], role="voter"))
    assert promoted["steps"][0] == "promote n5"
    assert promoted["members"]["n5"] == "voter"


def test_a_server_without_promote(lab: Lab, cluster: FakeCluster) -> None:
    for node in lab.nodes.values():
        node.extensions = False
    with pytest.raises(ModuleFailed, match="does not support demote"):
        run(lab.params(cluster, node_ids=["n5"], role="non_voter"))


def test_a_stranger_must_join_first(lab: Lab, cluster: FakeCluster) -> None:
    with pytest.raises(ModuleFailed, match="not a member of this cluster: n8, n9"):
        run(lab.params(cluster, node_ids=["n1", "n9", "n8"]))


def test_autopilot_knows_nothing_right_after_an_election(lab: Lab, cluster: FakeCluster) -> None:
    cluster.silent_readings = 3
    assert run(lab.params(cluster, node_ids=["n4"], state="absent"))["changed"]


def test_an_error_of_autopilot_that_passes_is_waited_out(lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """It was taken for a missing right."""
    answers = iter([(500, ["local node not active but active cluster node not found"])])
    for node in lab.nodes.values():
        plain = node._autopilot_state
        monkeypatch.setattr(node, "_autopilot_state", lambda plain=plain: next(answers, None) or plain())
    assert run(lab.params(cluster, node_ids=["n4"], state="absent"))["changed"]


@pytest.mark.parametrize("leaving", ["n1", "n4"])
def test_a_token_that_may_not_see_who_is_healthy(lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch, leaving: str) -> None:
    """The advice was to recover the quorum of a healthy cluster."""
    for node in lab.nodes.values():
        monkeypatch.setattr(node, "_autopilot_state", lambda: (403, ["permission denied"]))
    with pytest.raises(ModuleFailed, match="the token needs the capability read on sys/storage/raft/autopilot/state") as caught:
        run(lab.params(cluster, node_ids=[leaving], state="absent", wait_timeout=3600))
    assert "quorum" not in str(caught.value)
    assert "bring" not in str(caught.value)
    assert cluster.calls == []


@pytest.mark.parametrize("check", [True, False])
def test_a_right_that_a_later_step_needs_is_missed_first(lab: Lab, cluster: FakeCluster, check: bool) -> None:
    cluster.denied = {"sys/step-down"}
    with pytest.raises(ModuleFailed, match="no policy of this token allows to update and sudo sys/step-down"):
        run(lab.params(cluster, node_ids=["n1", "n4"], state="absent"), check)
    assert cluster.calls == []
    cluster.denied = {"sys/storage/raft/remove-peer"}
    with pytest.raises(ModuleFailed, match="permission denied"):
        run(lab.params(cluster, node_ids=["n4"], state="absent"), check)


def test_a_failure_halfway_tells_what_was_done(lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """A token that may not ask for its rights."""
    cluster.capabilities, cluster.denied = [], {"sys/step-down"}
    with pytest.raises(ModuleFailed, match="permission denied; done by then: remove n4") as caught:
        run(lab.params(cluster, node_ids=["n1", "n4"], state="absent"))
    assert (caught.value.result["changed"], caught.value.result["steps"]) == (True, ["remove n4"])


def test_leadership_that_does_not_move(lab: Lab, cluster: FakeCluster) -> None:
    cluster.transferable = False
    with pytest.raises(ModuleFailed, match="the effect of transfer n1"):
        run(lab.params(cluster, node_ids=["n1"], state="absent", wait_timeout=1))
    assert "n1" in cluster.members


def test_one_address_of_many_is_enough(lab: Lab, cluster: FakeCluster) -> None:
    lab.nodes["n2"].sealed = True
    urls = ["https://127.0.0.1:1", lab.nodes["n2"].url, lab.nodes["n3"].url]
    assert run(lab.params(cluster, url=urls, node_ids=["n4"], state="absent"))["changed"]
    with pytest.raises(ModuleFailed, match=r"no leader found:.*127\.0\.0\.1:1.*sealed or not initialised\. Unseal them first"):
        run(lab.params(cluster, url=urls[:2], node_ids=["n5"], state="absent", wait_timeout=1))


def test_a_lost_majority_is_told(lab: Lab) -> None:
    """The example of this module promised to remove the others by force."""
    cluster = lab.cluster("m1", "m2", "m3")
    cluster.leader = ""
    for node_id in ("m2", "m3"):
        lab.nodes[node_id].stop()
    with pytest.raises(ModuleFailed, match=r"no leader found:.*no member can be removed any more.*docs/quorum-loss\.md"):
        run(lab.params(cluster, node_ids=["m2", "m3"], state="absent", force=True, wait_timeout=1))


def test_bad_token(lab: Lab, cluster: FakeCluster) -> None:
    with pytest.raises(ModuleFailed, match="permission denied") as caught:
        run(lab.params(cluster, node_ids=["n4"], state="absent", token="s.wrong"))
    assert caught.value.result["status"] == 403


def test_no_token_where_one_is_needed(lab: Lab, cluster: FakeCluster, tmp_path: pathlib.Path) -> None:
    wish = lab.params(cluster, token=None, token_file=str(tmp_path / "empty"), node_ids=["n4"], state="absent")
    with pytest.raises(ModuleFailed, match="cannot be read: No such file"):
        run(wish)
    (tmp_path / "empty").write_text("{}")
    with pytest.raises(ModuleFailed, match="contains no token"):
        run(wish)


@pytest.mark.parametrize("holdfast", [True, False])
def test_a_dr_operation_token_goes_along_and_stays_secret(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch, holdfast: bool
) -> None:
    """holdfast answers with a warning (here one that repeats the token), OpenBao with nothing."""
    cluster.holdfast = holdfast
    warnings: list[str] = []
    monkeypatch.setattr(basic.AnsibleModule, "warn", lambda self, text: warnings.append(text))
    wish = lab.params(cluster, node_ids=["n4", "n5"], state="absent", dr_operation_token="s.planted-secret")
    predicted = run(wish, check=True)
    assert cluster.dr_tokens == []
    result = run(wish)
    assert result["steps"] == predicted["steps"] == ["remove n4", "remove n5"]
    assert cluster.dr_tokens == ["s.planted-secret"] * 2
    assert "planted-secret" not in str(result) + str(warnings)
    assert [text for text in warnings if text.startswith("dr_operation_token was ignored")] == warnings[: int(holdfast)]


@pytest.mark.parametrize("check", [True, False])
def test_nobody_to_remove_changes_nothing(lab: Lab, cluster: FakeCluster, check: bool) -> None:
    """What the playbook shrink asks for when it runs again."""
    result = run(lab.params(cluster, node_ids=[], state="absent"), check)
    assert (result["changed"], result["steps"]) == (False, [])


@pytest.mark.parametrize("check", [True, False])
@pytest.mark.parametrize(
    ("extra", "text"),
    [
        ({"node_ids": ["n1", " "]}, "a node_id in node_ids is empty"),
        ({"node_ids": "n1,"}, "a node_id in node_ids is empty"),
        ({"state": "present", "dr_operation_token": "s.planted-secret"}, "give it with state=absent only"),
        ({"state": "gone"}, "value of state must be one of"),
        ({"role": "leader"}, "value of role must be one of"),
        ({"force": "perhaps"}, "force"),
        ({"wait_timeout": -1}, "wait_timeout must not be negative"),
        ({"timeout": 0}, "timeout must be greater than 0"),
        ({"url": ["ftp://n1"]}, "is not an API address"),
        ({"url": []}, "url names no address"),
    ],
)
def test_bad_input(lab: Lab, cluster: FakeCluster, extra: dict[str, t.Any], text: str, check: bool) -> None:
    """Refused before anything is asked, in check mode too."""
    with pytest.raises(ModuleFailed, match=text) as caught:
        run({**lab.params(cluster, node_ids=["n4"], state="absent"), **extra}, check)
    assert "planted-secret" not in str(caught.value.result)
    assert [node.requests for node in lab.nodes.values()] == [[]] * 5
