# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import math
import pathlib
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import overrides, symptoms
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft import replication
from ansible_collections.holdfast.raft.plugins.modules import raft_peer, raft_step_down
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster, Lab, Member


def run(params: dict[str, t.Any], check: bool = False) -> dict[str, t.Any]:
    return run_module(raft_peer.main, {"wait_timeout": 10, **params}, check)


@pytest.fixture
def cluster(lab: Lab) -> FakeCluster:
    return lab.cluster("n1", "n2", "n3", "n4", "n5")


def test_two_servers_including_the_leader_are_removed(lab: Lab, cluster: FakeCluster) -> None:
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


def test_a_voter_that_gets_no_log_does_not_count(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Autopilot calls it healthy, but a cluster of this voter and one other could not commit writes."""
    monkeypatch.setattr(replication, "REPLICATION_TIMEOUT_S", 0.2)
    run(lab.params(cluster, node_ids=["n4", "n5"], state="absent"))
    lab.nodes["n3"].stuck_at = cluster.index
    with pytest.raises(
        ModuleFailed,
        match=r"only 1 of 2 voters would be known to be healthy.*n3 responds but does not receive the Raft log",
    ):
        run(lab.params(cluster, node_ids=["n2"], state="absent", wait_timeout=1))
    assert run(lab.params(cluster, node_ids=["n3"], state="absent"))["steps"] == ["remove n3"]


def test_no_voter_is_demoted_if_the_quorum_would_need_one_that_gets_no_log(lab, monkeypatch):
    monkeypatch.setattr(replication, "REPLICATION_TIMEOUT_S", 0.2)
    cluster = lab.cluster("n1", "n2", "n3")
    lab.nodes["n3"].stuck_at = cluster.index
    with pytest.raises(ModuleFailed) as failure:
        run(lab.params(cluster, node_ids=["n2"], role="non_voter", wait_timeout=1))
    assert symptoms.of_result(failure.value.result) == [overrides.UNHEALTHY_VOTERS.symptom]
    assert [member.voter for member in cluster.members.values()] == [True, True, True]
    assert cluster.calls == []
    lab.nodes["n3"].stuck_at = float("inf")
    assert run(lab.params(cluster, node_ids=["n2"], role="non_voter"))["members"]["n2"] == "non_voter"


def seal(node):
    node.sealed = True


def stop(node):
    node.stop()


def wipe(node):
    node.cluster = None
    node.sealed = True


@pytest.mark.parametrize(("outage", "words"), [(seal, "is sealed"), (stop, "is stopped"), (wipe, "has no data")])
@pytest.mark.parametrize(
    "change",
    [{"node_ids": ["n2"], "state": "absent"}, {"node_ids": ["n1"], "state": "absent"}, {"non_voters": ["n2"]}],
    ids=["removal", "removal of the leader", "demotion"],
)
def test_a_voter_is_believed_before_autopilot(lab, outage, words, change):
    cluster = lab.cluster("n1", "n2", "n3")
    options = lab.params(cluster, **{"node_ids": [], **change})
    outage(lab.nodes["n3"])
    with pytest.raises(ModuleFailed, match=rf"only 1 of 2 voters .*\(n3 {words}\)"):
        run(options)
    assert cluster.calls == []
    assert run({**options, "node_ids": ["n3"], "non_voters": [], "state": "absent"})["steps"] == ["remove n3"]


@pytest.mark.parametrize("is_given", [True, False])
def test_a_sealed_voter_does_not_count_once_the_leader_has_forgotten_its_address(lab, is_given):
    cluster = lab.cluster("n1", "n2", "n3")
    lab.nodes["n3"].sealed = True
    cluster.forgetful = is_given
    lab.clock.after(3, lambda: setattr(cluster, "forgetful", True))
    lab.clock.after(9, lambda: setattr(cluster, "forgetful", is_given))
    urls = [lab.nodes["n1"].url] + [lab.nodes["n3"].url] * is_given
    with pytest.raises(ModuleFailed, match="n3 is sealed"):
        run(lab.params(cluster, url=urls, node_ids=["n2"], state="absent"))


def test_a_restarting_voter_is_awaited_until_it_receives_the_log(lab):
    cluster = lab.cluster("n1", "n2", "n3")
    restarting = lab.nodes["n3"]
    restarting.sealed = True
    restarting.stuck_at = cluster.index
    lab.clock.after(12, lambda: setattr(restarting, "sealed", False))
    lab.clock.after(21, lambda: setattr(restarting, "stuck_at", math.inf))
    assert run(lab.params(cluster, node_ids=["n2"], state="absent", wait_timeout=60))["steps"] == ["remove n2"]
    assert lab.clock.elapsed >= 21


def test_the_wait_for_a_voter_ends_when_autopilot_agrees(lab):
    cluster = lab.cluster("n1", "n2", "n3")
    lab.nodes["n3"].sealed = True
    lab.clock.after(10, lambda: setattr(cluster.members["n3"], "healthy", False))
    with pytest.raises(ModuleFailed, match="n3 is sealed"):
        run(lab.params(cluster, node_ids=["n2"], state="absent", wait_timeout=60))
    assert lab.clock.elapsed < 20


def test_a_voter_that_is_sealed_between_two_steps_stops_the_change(lab, cluster, monkeypatch):
    def remove_and_seal(*arguments, change=lab.nodes["n1"]._change):
        lab.nodes["n2"].sealed = lab.nodes["n3"].sealed = True
        return change(*arguments)

    monkeypatch.setattr(lab.nodes["n1"], "_change", remove_and_seal)
    with pytest.raises(ModuleFailed, match="n2 is sealed; n3 is sealed"):
        run(lab.params(cluster, node_ids=["n4", "n5"], state="absent"))
    assert cluster.calls == ["remove-peer n4"]


def test_a_closed_port_counts_only_at_a_given_address(lab):
    cluster = lab.cluster("n1", "n2", "n3")
    lab.nodes["n3"].stop()
    assert run(lab.params(cluster, url=[lab.nodes["n1"].url], node_ids=["n2"], state="absent"))["changed"]


def test_a_silent_voter_is_left_to_autopilot(lab):
    cluster = lab.cluster("n1", "n2", "n3")
    lab.nodes["n3"].delay = 100
    assert run(lab.params(cluster, node_ids=["n2"], state="absent"))["changed"]


def test_a_sealed_holdfast_server_still_votes(lab):
    cluster = lab.cluster("n1", "n2", "n3")
    cluster.holdfast = lab.nodes["n3"].sealed = True
    assert run(lab.params(cluster, node_ids=["n2"], state="absent"))["changed"]


@pytest.mark.parametrize("is_holdfast", [False, True])
def test_the_leader_does_not_step_down_for_a_sealed_voter(lab, is_holdfast):
    cluster = lab.cluster("n1", "n2", "n3")
    cluster.holdfast = is_holdfast
    lab.nodes["n3"].sealed = True
    with pytest.raises(ModuleFailed, match=r"no other healthy voter remains to take over \(n3 is sealed\)"):
        run_module(raft_step_down.main, lab.params(cluster, node_ids=["n1", "n2"]))
    assert cluster.calls == []


def test_a_lost_host_does_not_use_up_the_time_of_other_voters(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """n2 applies the entry just after it is first asked, and the request to n3 outlasts the whole wait."""
    cluster, applied, asked = lab.cluster("n1", "n2", "n3"), replication._applied, set()

    def delayed(client: t.Any) -> int | None:
        if client.url == lab.nodes["n3"].url:
            lab.clock.elapsed += 0.3
            return None
        first = client.url == lab.nodes["n2"].url and client.url not in asked
        asked.add(client.url)
        return 0 if first else applied(client)

    monkeypatch.setattr(replication, "REPLICATION_TIMEOUT_S", 0.2)
    monkeypatch.setattr(replication, "_applied", delayed)
    assert run(lab.params(cluster, node_ids=["n3"], state="absent"))["steps"] == ["remove n3"]


@pytest.mark.parametrize("given", ["n4, n5", " n4 ,n5", ["n4 ", " n5"]])
def test_whitespace_in_node_ids_is_ignored(lab: Lab, cluster: FakeCluster, given: t.Any) -> None:
    """Otherwise the second ID would be an unknown server, which counts as already absent."""
    assert run(lab.params(cluster, node_ids=given, state="absent"))["steps"] == ["remove n4", "remove n5"]


def test_the_only_given_server_can_be_removed(lab: Lab, cluster: FakeCluster) -> None:
    """Only the leader's address is given. The module discovers the others."""
    result = run(lab.params(cluster, url=[lab.nodes["n1"].url], node_ids=["n1"], state="absent"))
    assert "n1" not in result["members"]


def test_an_unknown_server_is_no_change(lab: Lab, cluster: FakeCluster) -> None:
    result = run(lab.params(cluster, node_ids=["n9"], state="absent"))
    assert not result["changed"]
    assert cluster.calls == []


def test_dead_servers_are_removed_before_live_ones(lab: Lab, cluster: FakeCluster) -> None:
    cluster.members["n5"].healthy = False
    result = run(lab.params(cluster, node_ids=["n2", "n5"], state="absent"))
    assert result["steps"] == ["remove n5", "remove n2"]


def test_an_unsafe_removal_is_refused_before_any_step(
    lab: Lab, cluster: FakeCluster, override_notices: list[str]
) -> None:
    """The second removal would be unsafe, so the first is not done either."""
    cluster.members["n4"].healthy = cluster.members["n5"].healthy = False
    with pytest.raises(ModuleFailed, match="not a quorum"):
        run(lab.params(cluster, node_ids=["n2", "n3"], state="absent"))
    assert cluster.calls == []
    run(lab.params(cluster, node_ids=["n2"], state="absent", force=True))
    assert cluster.calls == ["remove-peer n2"]
    assert "unhealthy_voters" in override_notices.pop()
    run(lab.params(cluster, node_ids=["n2"], state="absent", force=True))
    assert override_notices == []


def test_the_last_voter_is_never_removed(lab: Lab) -> None:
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


def test_a_server_without_demote_support_is_reported(lab: Lab, cluster: FakeCluster) -> None:
    for node in lab.nodes.values():
        node.extensions = False
    with pytest.raises(ModuleFailed, match="does not support demote"):
        run(lab.params(cluster, node_ids=["n5"], role="non_voter"))


def test_an_unknown_server_must_join_first(lab: Lab, cluster: FakeCluster) -> None:
    with pytest.raises(ModuleFailed, match="not a member of this cluster: n8, n9"):
        run(lab.params(cluster, node_ids=["n1", "n9", "n8"]))


def test_missing_autopilot_state_after_an_election_is_waited_out(lab: Lab, cluster: FakeCluster) -> None:
    cluster.silent_readings = 3
    assert run(lab.params(cluster, node_ids=["n4"], state="absent"))["changed"]


def test_a_transient_autopilot_error_is_waited_out(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It must not be mistaken for a missing permission."""
    answers = iter([(500, ["local node not active but active cluster node not found"])])
    for node in lab.nodes.values():
        plain = node._autopilot_state
        monkeypatch.setattr(node, "_autopilot_state", lambda plain=plain: next(answers, None) or plain())
    assert run(lab.params(cluster, node_ids=["n4"], state="absent"))["changed"]


@pytest.mark.parametrize("leaving", ["n1", "n4"])
def test_a_token_that_cannot_read_health_is_reported(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch, leaving: str
) -> None:
    """The error must not advise quorum recovery for a healthy cluster."""
    for node in lab.nodes.values():
        monkeypatch.setattr(node, "_autopilot_state", lambda: (403, ["permission denied"]))
    with pytest.raises(
        ModuleFailed, match="the token needs the capability read on sys/storage/raft/autopilot/state"
    ) as caught:
        run(lab.params(cluster, node_ids=[leaving], state="absent", wait_timeout=3600))
    assert "quorum" not in str(caught.value)
    assert "bring" not in str(caught.value)
    assert cluster.calls == []


@pytest.mark.parametrize("check", [True, False])
def test_permissions_for_later_steps_are_checked_first(lab: Lab, cluster: FakeCluster, check: bool) -> None:
    cluster.denied = {"sys/step-down"}
    with pytest.raises(ModuleFailed, match="no policy of this token allows to update and sudo sys/step-down"):
        run(lab.params(cluster, node_ids=["n1", "n4"], state="absent"), check)
    assert cluster.calls == []
    cluster.denied = {"sys/storage/raft/remove-peer"}
    with pytest.raises(ModuleFailed, match="permission denied"):
        run(lab.params(cluster, node_ids=["n4"], state="absent"), check)


def test_a_partial_failure_reports_the_completed_steps(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The token cannot query its capabilities, so the failure is not detected in advance."""
    cluster.capabilities, cluster.denied = [], {"sys/step-down"}
    with pytest.raises(ModuleFailed, match="permission denied; completed before the error: remove n4") as caught:
        run(lab.params(cluster, node_ids=["n1", "n4"], state="absent"))
    assert (caught.value.result["changed"], caught.value.result["steps"]) == (True, ["remove n4"])


def test_a_failed_leadership_transfer_stops_the_removal(lab: Lab, cluster: FakeCluster) -> None:
    cluster.transferable = False
    with pytest.raises(ModuleFailed, match="the effect of transfer n1"):
        run(lab.params(cluster, node_ids=["n1"], state="absent", wait_timeout=1))
    assert "n1" in cluster.members


def test_one_address_of_many_is_enough(lab: Lab, cluster: FakeCluster) -> None:
    lab.nodes["n2"].sealed = True
    urls = ["https://127.0.0.1:1", lab.nodes["n2"].url, lab.nodes["n3"].url]
    assert run(lab.params(cluster, url=urls, node_ids=["n4"], state="absent"))["changed"]
    with pytest.raises(
        ModuleFailed, match=r"no leader found:.*127\.0\.0\.1:1.*sealed or not initialised\. Unseal them first"
    ):
        run(lab.params(cluster, url=urls[:2], node_ids=["n5"], state="absent", wait_timeout=1))


def test_quorum_loss_is_reported(lab: Lab) -> None:
    """Members cannot be removed without a quorum, even with force."""
    cluster = lab.cluster("m1", "m2", "m3")
    cluster.leader = ""
    for node_id in ("m2", "m3"):
        lab.nodes[node_id].stop()
    with pytest.raises(
        ModuleFailed, match=r"no leader found:.*no member can be removed any more.*docs/operate/quorum-loss\.md"
    ):
        run(lab.params(cluster, node_ids=["m2", "m3"], state="absent", force=True, wait_timeout=1))


def test_a_wrong_token_is_refused(lab: Lab, cluster: FakeCluster) -> None:
    with pytest.raises(ModuleFailed, match="permission denied") as caught:
        run(lab.params(cluster, node_ids=["n4"], state="absent", token="s.wrong"))
    assert caught.value.result["status"] == 403


def test_a_missing_token_is_reported(lab: Lab, cluster: FakeCluster, tmp_path: pathlib.Path) -> None:
    wish = lab.params(cluster, token=None, token_file=str(tmp_path / "empty"), node_ids=["n4"], state="absent")
    with pytest.raises(ModuleFailed, match="cannot be read: No such file"):
        run(wish)
    (tmp_path / "empty").write_text("{}")
    with pytest.raises(ModuleFailed, match="contains no token"):
        run(wish)


@pytest.mark.parametrize("holdfast", [True, False])
def test_a_dr_operation_token_is_sent_and_stays_secret(
    lab: Lab, cluster: FakeCluster, warnings: list[str], holdfast: bool
) -> None:
    """holdfast responds with a warning, which here repeats the token. OpenBao returns no body."""
    cluster.holdfast = holdfast
    wish = lab.params(cluster, node_ids=["n4", "n5"], state="absent", dr_operation_token="s.planted-secret")
    predicted = run(wish, check=True)
    assert cluster.dr_tokens == []
    result = run(wish)
    assert result["steps"] == predicted["steps"] == ["remove n4", "remove n5"]
    assert cluster.dr_tokens == ["s.planted-secret"] * 2
    assert "planted-secret" not in str(result) + str(warnings)
    assert [text for text in warnings if text.startswith("dr_operation_token was ignored")] == warnings[: int(holdfast)]


@pytest.mark.parametrize("check", [True, False])
def test_an_empty_list_changes_nothing(lab: Lab, cluster: FakeCluster, check: bool) -> None:
    """The shrink playbook passes an empty list when it is run again."""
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
def test_bad_input_is_refused_before_any_request(
    lab: Lab, cluster: FakeCluster, extra: dict[str, t.Any], text: str, check: bool
) -> None:
    """This also applies in check mode."""
    with pytest.raises(ModuleFailed, match=text) as caught:
        run({**lab.params(cluster, node_ids=["n4"], state="absent"), **extra}, check)
    assert "planted-secret" not in str(caught.value.result)
    assert [node.requests for node in lab.nodes.values()] == [[]] * 5


def test_votes_move_with_promotions_first_and_the_leader_last(lab: Lab, cluster: FakeCluster) -> None:
    run(lab.params(cluster, node_ids=["n4", "n5"], role="non_voter"))
    result = run(lab.params(cluster, node_ids=["n3", "n4", "n5"], non_voters=["n1", "n2"]))
    changes = [step for step in result["steps"] if not step.startswith("wait")]
    assert changes == ["promote n4", "promote n5", "demote n2", "transfer n1", "demote n1"]
    with pytest.raises(ModuleFailed, match="both node_ids and non_voters name n1"):
        run(lab.params(cluster, node_ids=["n1"], non_voters=["n1"]))


def test_a_pending_demotion_is_cancelled(lab: Lab, cluster: FakeCluster) -> None:
    cluster.members["n1"].permanent = True
    assert run(lab.params(cluster, node_ids=["n1"]))["changed"]
    assert not cluster.members["n1"].permanent


def test_a_new_member_with_an_old_mark_is_promoted(lab: Lab, cluster: FakeCluster) -> None:
    cluster.members["n5"] = Member(lab.nodes["n5"].address, permanent=True, hidden=2)
    assert run(lab.params(cluster, node_ids=["n5"]))["members"]["n5"] == "voter"


def test_members_on_several_lines_are_refused(lab, cluster):
    with pytest.raises(ModuleFailed, match=r"It seems to mean n2, n3\."):
        run(lab.params(cluster, node_ids=["n4", "n2\nn3\n"], state="absent"))
    assert cluster.calls == []


def test_an_even_number_of_voters_gets_a_warning(lab, cluster, warnings):
    run(lab.params(cluster, node_ids=["n3"], state="absent"))
    assert "has 4 voters, and stops if it loses 2 of them" in warnings[-1]


def test_a_voter_that_is_about_to_leave_does_not_make_the_number_even(lab, cluster, warnings):
    run(lab.params(cluster, node_ids=["n3"], state="absent", leaving=["n2"]))
    assert not [warning for warning in warnings if "even number" in warning]
