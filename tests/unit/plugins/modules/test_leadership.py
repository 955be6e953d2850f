# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of raft_step_down, raft_seal, raft_upgrade and raft_tls."""

from __future__ import annotations

import itertools
import json
import typing as t

import pytest
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._base.server_texts import NO_ACTIVE_NODE
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft import membership
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.session import ELECTION_TIMEOUT_S
from ansible_collections.holdfast.raft.plugins.modules import (
    raft_peer,
    raft_seal,
    raft_step_down,
    raft_tls,
    raft_upgrade,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster, Lab


@pytest.fixture
def cluster(lab: Lab) -> FakeCluster:
    return lab.cluster("n1", "n2", "n3")


@pytest.mark.parametrize("error", ["local node not active but active cluster node not found", "context canceled"])
@pytest.mark.parametrize(("module", "options"), [(raft_step_down, {}), (raft_peer, {"state": "absent"})])
def test_the_leader_may_step_down_between_two_requests(lab, cluster, monkeypatch, module, options, error):
    """OpenBao and Vault step down after their response, so the next request may still find the old leader."""
    answer = lab.nodes["n1"].answer
    pending = []

    def step_down_late(method, path, *rest):
        if path == "sys/step-down":
            pending.append(cluster.elect)
            return 204, None
        if pending and path == "sys/storage/raft/configuration":
            pending.pop()()
            return 500, [error]
        return answer(method, path, *rest)

    monkeypatch.setattr(lab.nodes["n1"], "answer", step_down_late)
    assert run_module(module.main, lab.params(cluster, node_ids=["n1"], **options))["changed"]
    assert cluster.leader == "n2"


def lose_leader(lab, cluster, monkeypatch, error, at_read=1, seconds=2):
    """Let n1 step down during a read of the membership, and n2 win the election some seconds later."""
    answer = lab.nodes["n1"].answer
    reads = itertools.count(1)

    def elect():
        cluster.leader = "n2"
        for member in cluster.members.values():
            member.healthy = True

    def step_down(method, path, *rest):
        if path == "sys/storage/raft/configuration" and next(reads) == at_read:
            cluster.leader = ""
            lab.clock.after(seconds, elect)
            return 500, [error]
        return answer(method, path, *rest)

    monkeypatch.setattr(lab.nodes["n1"], "answer", step_down)


@pytest.mark.parametrize("error", [NO_ACTIVE_NODE, "context canceled"])
@pytest.mark.parametrize("autopilot_lags", [False, True])
@pytest.mark.parametrize(("module", "options"), [(raft_step_down, {}), (raft_peer, {"state": "absent"})])
def test_the_leader_may_step_down_before_any_change(lab, cluster, monkeypatch, module, options, autopilot_lags, error):
    monkeypatch.setattr(membership, "AUTOPILOT_LAG_S", 10.0)
    for name in ("n2", "n3"):
        cluster.members[name].healthy = not autopilot_lags
    lose_leader(lab, cluster, monkeypatch, error, at_read=2 if autopilot_lags else 1)
    result = run_module(module.main, lab.params(cluster, node_ids=["n1"], **options))
    assert result["leader"] == "n2"
    assert ("n1" in cluster.members) == (module is raft_step_down)
    assert ("PUT", "sys/step-down") not in lab.nodes["n2"].requests


@pytest.mark.parametrize(("timeout", "waited"), [(5, 5), (600, ELECTION_TIMEOUT_S)])
def test_the_wait_for_an_election_ends(lab, cluster, monkeypatch, timeout, waited):
    lose_leader(lab, cluster, monkeypatch, NO_ACTIVE_NODE, seconds=1000)
    lab.clock.shortest_pause = 5
    with pytest.raises(ModuleFailed, match=r"^no leader found"):
        run_module(raft_peer.main, lab.params(cluster, node_ids=["n1"], wait_timeout=timeout))
    assert lab.clock.elapsed == waited


def test_step_down_transfers_leadership(lab: Lab, cluster: FakeCluster) -> None:
    wish = lab.params(cluster, node_ids=["n1"])
    assert run_module(raft_step_down.main, wish, check=True)["changed"]
    assert cluster.leader == "n1"
    done = run_module(raft_step_down.main, wish)
    assert (done["changed"], done["leader"]) == (True, "n2")
    assert done["diff"] == {"before": {"leader": "n1"}, "after": {"leader": "n2"}}
    again = run_module(raft_step_down.main, wish)
    assert (again["changed"], again["leader"]) == (False, "n2")


def test_step_down_repeats_until_no_named_server_leads(lab: Lab, cluster: FakeCluster) -> None:
    elect = cluster.elect

    def elect_slowly():
        lab.clock.elapsed += 0.4
        elect()

    cluster.elect = elect_slowly
    wish = lab.params(cluster, node_ids=["n1", "n2"], wait_timeout=1)
    with pytest.raises(ModuleFailed, match="leadership keeps moving between n1, n2") as caught:
        run_module(raft_step_down.main, wish)
    assert caught.value.result["changed"]
    cluster.members["n2"].healthy = False
    assert run_module(raft_step_down.main, {**wish, "wait_timeout": 30})["leader"] == "n3"


def test_whitespace_in_node_ids_is_ignored(lab: Lab, cluster: FakeCluster) -> None:
    cluster.leader = "n2"
    assert run_module(raft_step_down.main, lab.params(cluster, node_ids="n3, n2"))["leader"] == "n1"


def test_an_unknown_node_id_is_refused(lab: Lab, cluster: FakeCluster) -> None:
    """The intended server may be leading under another ID, so the module must not report success."""
    with pytest.raises(
        ModuleFailed, match="leadership was not transferred: vault1 is no member of this cluster, which has n1"
    ):
        run_module(raft_step_down.main, lab.params(cluster, node_ids=["vault1"]))
    assert cluster.leader == "n1"


def test_step_down_is_refused_without_a_healthy_successor(lab: Lab, cluster: FakeCluster) -> None:
    cluster.members["n2"].healthy = False
    with pytest.raises(ModuleFailed, match="no other healthy voter remains to take over"):
        run_module(raft_step_down.main, lab.params(cluster, node_ids=["n1", "n3"]))
    assert cluster.leader == "n1"


@pytest.mark.parametrize("check", [True, False])
def test_step_down_tolerates_stale_autopilot_health(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch, check: bool
) -> None:
    """Just after an election, autopilot reports healthy servers as unhealthy."""
    monkeypatch.setattr(membership, "AUTOPILOT_LAG_S", 30.0)
    readings: list[int] = []

    def heard() -> None:
        readings.append(1)
        for member in cluster.members.values():
            member.healthy = len(readings) > 3

    monkeypatch.setattr(cluster, "reading", heard)
    heard()
    assert run_module(raft_step_down.main, lab.params(cluster, node_ids=["n1"]), check)["changed"]
    for node in set(cluster.members) - {cluster.leader}:
        cluster.members[node].healthy, lab.nodes[node].sealed = False, True
    monkeypatch.setattr(cluster, "reading", lambda: None)
    began = lab.clock.monotonic()
    with pytest.raises(ModuleFailed, match="no other healthy voter remains to take over"):
        run_module(raft_step_down.main, lab.params(cluster, node_ids=[cluster.leader]), check)
    assert lab.clock.monotonic() - began < 20, "what does not answer is not waited for"


def test_seal_seals_all_servers(lab: Lab, cluster: FakeCluster) -> None:
    cluster.holdfast = True
    lab.nodes["n3"].sealed = True
    wish = lab.params(cluster)
    two = [lab.nodes[name].url for name in ("n1", "n2")]
    assert run_module(raft_seal.main, wish, check=True)["sealed"] == two
    assert not lab.nodes["n1"].sealed
    assert run_module(raft_seal.main, wish)["sealed"] == two
    assert all(node.sealed for node in lab.nodes.values())
    assert not run_module(raft_seal.main, wish)["changed"]


def test_seal_fails_when_it_reaches_no_server(lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """With a wrong CA or port, an emergency seal must not report success while the servers keep running."""
    cluster.holdfast = True
    gone = "http://127.0.0.1:1"
    with pytest.raises(ModuleFailed, match="no server was sealed, because none could be reached"):
        run_module(raft_seal.main, {**lab.params(cluster), "url": [gone]})
    assert run_module(raft_seal.main, {**lab.params(cluster), "url": [lab.nodes["n1"].url, gone]})["changed"]
    found = raft_seal.read_nodes

    def one_is_not_trusted(urls: list[str], settings: t.Any) -> list[Node]:
        other = Node(url=lab.nodes["n2"].url, error="CERTIFICATE_VERIFY_FAILED", untrusted=True)
        return [other if node.url == other.url else node for node in found(urls, settings)]

    monkeypatch.setattr(raft_seal, "read_nodes", one_is_not_trusted)
    with pytest.raises(ModuleFailed, match="not sealed, because the TLS certificate check failed"):
        run_module(raft_seal.main, lab.params(cluster))
    assert [lab.nodes[name].sealed for name in ("n1", "n2", "n3")] == [True, False, True]


@pytest.mark.parametrize(
    ("holdfast", "to_stop", "check"), [(True, ["n3"], True), (True, ["n3"], False), (False, ["n2", "n3"], False)]
)
def test_seal_of_a_whole_cluster_fails_if_a_silent_server_could_bring_it_back(
    lab, cluster, monkeypatch, holdfast, to_stop, check
):
    monkeypatch.setattr(raft_seal, "NEXT_LEADER_TIMEOUT_S", 0.1)
    cluster.holdfast = holdfast
    lab.nodes["n3"].stop()
    cluster.members["n3"].healthy = False
    lab.nodes["n3"].sealed = True  # The fake then elects no leader with its vote.
    with pytest.raises(ModuleFailed, match="secrets may still be read") as caught:
        run_module(raft_seal.main, lab.params(cluster), check=check)
    assert caught.value.result["may_serve"] == [lab.nodes[name].url for name in to_stop]
    assert lab.nodes["n1"].sealed is not check


@pytest.mark.parametrize("vault", [True, False])
def test_a_forecast_of_seal_only_warns_if_an_election_decides(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch, vault: bool
) -> None:
    said: list[str] = []
    monkeypatch.setattr(raft_seal.module_base, "warn", lambda _module, text: said.append(text))
    cluster.vault = vault
    lab.nodes["n3"].stop()
    assert run_module(raft_seal.main, lab.params(cluster), check=True)["sealed"] == [lab.nodes["n1"].url]
    assert "That run fails if the cluster could still serve" in said[-1]
    assert not lab.nodes["n1"].sealed


def test_seal_cannot_tell_a_whole_cluster_without_the_membership(lab, cluster):
    cluster.holdfast = True
    cluster.denied.add("sys/storage/raft/configuration")
    lab.nodes["n3"].stop()
    result = run_module(raft_seal.main, lab.params(cluster))
    assert (len(result["sealed"]), result["members"]) == (2, [])


def test_a_hung_server_keeps_no_other_from_being_sealed(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.holdfast = True
    hung, found = lab.nodes["n2"], []

    def answer(*request: t.Any, said: t.Any = hung.answer) -> t.Any:
        if not found:
            found.append(until(lambda: lab.nodes["n1"].sealed and lab.nodes["n3"].sealed))
        return said(*request)

    monkeypatch.setattr(hung, "answer", answer)
    assert len(run_module(raft_seal.main, lab.params(cluster, timeout=60))["sealed"]) == 3
    assert found == [True]


@pytest.mark.parametrize("vault", [True, False])
def test_servers_that_only_seal_as_leader_are_sealed_in_turn(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch, vault: bool
) -> None:
    """This applies to Vault and some OpenBao servers. Sealing the leader makes the next server lead."""
    said: list[str] = []
    monkeypatch.setattr(raft_seal.module_base, "warn", lambda _module, text: said.append(text))
    cluster.vault = vault
    urls = [lab.nodes[name].url for name in ("n1", "n2", "n3")]
    assert run_module(raft_seal.main, lab.params(cluster), check=True)["sealed"] == urls[:2]
    assert "The elections decide" in said[-1]
    assert f"{urls[2]}: cannot be sealed over the API" in said.pop()
    assert run_module(raft_seal.main, lab.params(cluster))["sealed"] == urls[:2]
    assert [lab.nodes[name].sealed for name in ("n1", "n2", "n3")] == [True, True, False]
    assert f"{urls[2]}: cannot be sealed over the API" in said.pop()
    for check in (True, False):
        assert not run_module(raft_seal.main, lab.params(cluster), check=check)["changed"]


@pytest.mark.parametrize(("reading", "sealed"), [(["n3"], ["n1", "n3"]), (["n2", "n3"], ["n1", "n2", "n3"])])
def test_seal_predicts_a_mixture_of_standbys(lab, cluster, reading, sealed):
    for name in reading:
        lab.nodes[name].standby_reads = True
    prediction = run_module(raft_seal.main, lab.params(cluster), check=True)
    assert prediction["sealed"] == [lab.nodes[name].url for name in sealed]


def test_seal_predicts_no_change_for_a_standby_with_no_leader_to_forward_to(lab, cluster, monkeypatch):
    """Expect an error in place of the redirect, which shows elsewhere that a standby forwards."""
    run_module(raft_seal.main, lab.params(cluster))
    respond = lab.nodes["n3"].respond

    def without_leader(method, path, *request):
        if path.endswith("/mounts"):
            return 500, json.dumps({"errors": [NO_ACTIVE_NODE]}).encode(), {"Content-Type": "application/json"}
        return respond(method, path, *request)

    monkeypatch.setattr(lab.nodes["n3"], "respond", without_leader)
    assert not run_module(raft_seal.main, lab.params(cluster), check=True)["changed"]


@pytest.mark.parametrize("check", [True, False])
@pytest.mark.parametrize("vault", [True, False])
def test_a_standby_that_cannot_be_sealed_alone_is_reported(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch, check: bool, vault: bool
) -> None:
    monkeypatch.setattr(raft_seal, "NEXT_LEADER_TIMEOUT_S", 0.1)
    cluster.vault = vault
    wish = {**lab.params(cluster), "url": [lab.nodes["n2"].url]}
    with pytest.raises(
        ModuleFailed, match=f"only its leader can be sealed over the API, {lab.nodes['n1'].url}. Restart those"
    ):
        run_module(raft_seal.main, wish, check=check)


@pytest.mark.parametrize("check", [True, False])
def test_seal_warns_about_servers_that_unseal_only_on_restart(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch, check: bool
) -> None:
    said: list[str] = []
    monkeypatch.setattr(raft_seal.module_base, "warn", lambda _module, text: said.append(text))
    cluster.holdfast, lab.nodes["n2"].seal_type = True, "transit"
    assert run_module(raft_seal.main, lab.params(cluster), check=check)["changed"]
    assert said == [f"{lab.nodes['n2'].url}: {raft_seal.OPENS_BY_RESTART}"]
    if not check:
        assert not run_module(raft_seal.main, lab.params(cluster))["changed"]
        assert len(said) == 2, "nor does it open when it was sealed before"


def test_seal_advises_stopping_servers_that_a_restart_would_unseal(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A restart would not remove the keys from their memory."""
    said: list[str] = []
    monkeypatch.setattr(raft_seal.module_base, "warn", lambda _module, text: said.append(text))
    cluster.vault = True
    for node in lab.nodes.values():
        node.seal_type = "transit"
    run_module(raft_seal.main, lab.params(cluster))
    assert "Stop those servers: a restart would unseal them" in said[0]


def test_an_upgrade_waits_for_consent_to_each_policy_that_could_grant_others(lab: Lab, cluster: FakeCluster) -> None:
    rules = [{"path": "*", "summary": "update on identity/entity"}]
    cluster.holdfast = True
    cluster.widened = [
        {"name": name, "can_grant_policies": name != "reader", "rules": rules} for name in ("a", "b", "reader")
    ]
    done = run_module(raft_upgrade.main, {**lab.params(cluster), "accept_policies": ["A"]})
    assert (done["changed"], done["waiting_for"], cluster.format) == (False, ["b"], 1)
    assert done["report"][1] == "  the rule for * allows update on identity/entity"
    assert done["report"][-1].endswith("holdfast_accept_policies=a,b")
    done = run_module(raft_upgrade.main, {**lab.params(cluster), "accept_policies": ["a", "b"]})
    assert (done["changed"], done["waiting_for"], cluster.format) == (True, [], 2)


def test_an_upgrade_is_finished_once(lab: Lab, cluster: FakeCluster) -> None:
    wish = lab.params(cluster)
    assert run_module(raft_upgrade.main, wish) == {"changed": False, "format": 0, "servers": {}}, (
        "OpenBao has no such step"
    )
    cluster.holdfast = True
    assert run_module(raft_upgrade.main, wish, check=True)["diff"] == {"before": {"format": 1}, "after": {"format": 2}}
    assert cluster.format == 1
    assert run_module(raft_upgrade.main, wish)["changed"]
    assert not run_module(raft_upgrade.main, wish)["changed"]


def test_the_cluster_port_gets_a_new_ca(lab: Lab, cluster: FakeCluster) -> None:
    wish = lab.params(cluster, older_than=1, wait_timeout=30)
    assert run_module(raft_tls.main, wish) == {"changed": False, "authorities": []}, "OpenBao has no such step"
    cluster.holdfast = True
    old = list(cluster.authorities)
    assert run_module(raft_tls.main, wish, check=True)["changed"]
    assert cluster.authorities == old
    done = run_module(raft_tls.main, wish)
    assert done["changed"]
    assert len(done["authorities"]) == 1
    assert done["authorities"] != old
    assert not run_module(raft_tls.main, {**wish, "older_than": 36500})["changed"]


def test_an_unavailable_server_delays_the_new_ca(lab: Lab, cluster: FakeCluster) -> None:
    cluster.holdfast, cluster.members["n3"].healthy = True, False
    with pytest.raises(
        ModuleFailed,
        match=r"waits for n3 to get the new CA and certificate\. It continues automatically when every server is back",
    ):
        run_module(raft_tls.main, lab.params(cluster, wait_timeout=1))


def test_a_token_without_permission_is_refused_before_any_change(lab: Lab, cluster: FakeCluster) -> None:
    cluster.holdfast = True
    cluster.capabilities = ["read"]
    old = list(cluster.authorities)
    for main, path in ((raft_tls.main, "tls"), (raft_upgrade.main, "upgrade")):
        for check in (True, False):
            with pytest.raises(
                ModuleFailed, match=f"no policy of this token allows to update sys/storage/raft/{path}"
            ) as caught:
                run_module(main, lab.params(cluster), check=check)
            assert caught.value.result["status"] == 403
    assert (cluster.format, cluster.authorities) == (1, old)


@pytest.mark.parametrize(("main", "path"), [(raft_seal.main, "sys/seal"), (raft_step_down.main, "sys/step-down")])
def test_check_mode_detects_a_missing_permission(
    lab: Lab, cluster: FakeCluster, main: t.Callable[[], None], path: str
) -> None:
    cluster.capabilities = ["read", "update"]
    wish = lab.params(cluster, **({"node_ids": ["n1"]} if main is raft_step_down.main else {}))
    with pytest.raises(ModuleFailed, match=f"no policy of this token allows to sudo {path}"):
        run_module(main, wish, check=True)
    cluster.capabilities = []  # Without the default policy, the token cannot query its capabilities.
    assert run_module(main, wish, check=True)["changed"]


@pytest.mark.parametrize("status", [500, 403])
def test_a_partial_seal_reports_sealed_and_unsealed_servers(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch, status: int
) -> None:
    cluster.holdfast = True
    for name in ("n2", "n3"):
        answer = lab.nodes[name].answer
        monkeypatch.setattr(
            lab.nodes[name],
            "answer",
            lambda m, p, t, r, a=answer: (status, ["no"]) if p == "sys/seal" else a(m, p, t, r),
        )
    with pytest.raises(
        ModuleFailed, match=r"not every server could be sealed: .*Restart those servers: they come up sealed"
    ) as caught:
        run_module(raft_seal.main, lab.params(cluster))
    assert (caught.value.result["changed"], caught.value.result["sealed"]) == (True, [lab.nodes["n1"].url])
    assert ("may not have received a new token yet" in str(caught.value)) is (status == 403)


def test_a_denied_seal_names_the_required_capabilities(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The error must not advise restarting the servers."""
    for node in lab.nodes.values():
        answer = node.answer
        monkeypatch.setattr(
            node,
            "answer",
            lambda m, p, t, r, a=answer: (403, ["permission denied"]) if p == "sys/seal" else a(m, p, t, r),
        )
    with pytest.raises(
        ModuleFailed, match=r"nothing was sealed\. The token needs the capabilities update and sudo on sys/seal"
    ):
        run_module(raft_seal.main, lab.params(cluster))


@pytest.mark.parametrize("main", [raft_step_down.main, raft_peer.main])
def test_a_leader_that_does_not_step_down_is_reported(lab: Lab, cluster: FakeCluster, main: t.Any) -> None:
    cluster.transferable = False
    wish = lab.params(
        cluster, node_ids=["n1"], wait_timeout=1, **({"state": "absent"} if main is raft_peer.main else {})
    )
    with pytest.raises(ModuleFailed, match="n1 agreed to step down but is still the leader: restart that server"):
        run_module(main, wish)
