# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import contextlib
import pathlib
import typing as t

import pytest
from ansible.module_utils import basic

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft import join as raft_join_module
from ansible_collections.holdfast.raft.plugins.modules import raft_join
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster, FakeNode, Lab, Member

CERT = "-----BEGIN CERTIFICATE-----\nTUlJ\n-----END CERTIFICATE-----\n"
KEY = "-----BEGIN PRIVATE KEY-----\nTUlJ\n-----END PRIVATE KEY-----\n"


def run(params: dict[str, t.Any], check: bool = False) -> dict[str, t.Any]:
    return run_module(raft_join.main, params, check)


@pytest.fixture
def cluster(lab: Lab) -> FakeCluster:
    return lab.cluster("n1")


@pytest.fixture
def joiner(lab: Lab, cluster: FakeCluster) -> FakeNode:
    return lab.node("n2")


@pytest.fixture
def params(lab: Lab, cluster: FakeCluster, joiner: FakeNode) -> dict[str, t.Any]:
    leader = lab.nodes["n1"].url
    return lab.params(
        cluster, url=joiner.url, node_id="n2", leader_api_addr=leader, shares=cluster.shares, wait_timeout=15
    )


def test_one_call_joins_and_unseals(cluster: FakeCluster, joiner: FakeNode, params: dict[str, t.Any]) -> None:
    joiner.sealed_reads = 2
    predicted = run(params, check=True)
    assert not joiner.initialized
    result = run(params)
    assert result["changed"]
    assert result["diff"]["before"] == {"initialized": False, "sealed": True, "role": "absent"}
    assert result["state"] == {"initialized": True, "sealed": False, "role": "voter"}
    assert predicted["diff"] == result["diff"]
    assert cluster.members["n2"].voter
    again = run(params)
    assert not again["changed"]
    assert again["diff"]["before"] == again["diff"]["after"]


@pytest.mark.parametrize("moment", ["join", "_open"])
def test_a_join_survives_a_leader_change(lab: Lab, monkeypatch: pytest.MonkeyPatch, moment: str) -> None:
    """The old leader is lost permanently after either phase."""
    cluster, joiner = lab.cluster("n1", "n2", "n3"), lab.node("n4")
    first = lab.nodes[cluster.leader]
    plain = getattr(joiner, moment)

    def then_elect(*body: t.Any) -> t.Any:
        answer = plain(*body)
        if lab.nodes[cluster.leader] is first:
            cluster.elect()
            cluster.members[first.node_id].healthy = False
            first.stop()
        return answer

    monkeypatch.setattr(joiner, moment, then_elect)
    wish = lab.params(
        cluster, url=joiner.url, node_id="n4", leader_api_addr=first.url, shares=cluster.shares, wait_timeout=15
    )
    wish["cluster_url"] = [node.url for node in lab.nodes.values() if node is not joiner]
    assert run(wish)["state"] == {"initialized": True, "sealed": False, "role": "voter"}
    assert cluster.leader != first.node_id
    assert not run({**wish, "leader_api_addr": lab.nodes[cluster.leader].url})["changed"]


def test_a_server_that_unseals_itself_is_waited_for(joiner: FakeNode, params: dict[str, t.Any]) -> None:
    joiner.seal_type, joiner.sealed_reads = "static", 4
    wish = {**params, "shares": None}
    predicted = run(wish, check=True)
    result = run(wish)
    assert result["state"] == {"initialized": True, "sealed": False, "role": "voter"}
    assert predicted["diff"] == result["diff"]
    assert ("PUT", "sys/unseal") not in joiner.requests


def test_a_removed_server_with_its_old_data_is_not_waited_for(
    cluster: FakeCluster, joiner: FakeNode, params: dict[str, t.Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    """While it is sealed, it looks like a server that has just started to join."""
    run(params)
    del cluster.members["n2"]
    joiner.sealed = True
    monkeypatch.setattr(raft_join_module, "HEALTH_TIMEOUT_S", 0.2)
    with pytest.raises(
        ModuleFailed, match=r"has no member n2.*If that server was removed from the cluster, stop it, move its data"
    ):
        run({**params, "wait_timeout": 3600})


def test_check_mode_works_after_a_predicted_bootstrap(lab: Lab, tmp_path: pathlib.Path) -> None:
    """The key file does not exist yet. For an initialised server, a missing file is an error even in check mode."""
    place = str(tmp_path / "init.json")
    first, second = lab.node("n1"), lab.node("n2")
    files = {"token_file": place, "shares_file": place}
    wish = lab.params(url=second.url, node_id="n2", leader_api_addr=first.url, **files)
    result = run(wish, check=True)
    assert result["changed"]
    assert result["state"] == {"initialized": True, "sealed": False, "role": "voter"}
    with pytest.raises(ModuleFailed, match=r"init\.json cannot be read"):
        run(wish)
    lab.cluster("n3")
    with pytest.raises(ModuleFailed, match=r"init\.json cannot be read"):
        run({**wish, "leader_api_addr": lab.nodes["n3"].url}, check=True)


def test_a_join_can_be_left_pending_and_finished_later(joiner: FakeNode, params: dict[str, t.Any]) -> None:
    result = run({**params, "shares": None})
    assert result["state"] == {"initialized": True, "sealed": True, "role": "absent"}
    assert joiner.pending
    finished = run(params)
    assert finished["state"]["role"] == "voter"


def test_without_a_token_the_membership_stays_unknown(joiner: FakeNode, params: dict[str, t.Any]) -> None:
    result = run({**params, "token": None})
    assert result["state"] == {"initialized": True, "sealed": False, "role": "unknown"}
    assert not run({**params, "token": None})["changed"]


def test_retry_is_waited_for(joiner: FakeNode, params: dict[str, t.Any]) -> None:
    assert run({**params, "retry": True})["state"]["role"] == "voter"


@pytest.mark.parametrize("loses", [True, False])
def test_a_server_joins_as_a_non_voter(
    cluster: FakeCluster, joiner: FakeNode, params: dict[str, t.Any], loses: bool
) -> None:
    """With a Shamir seal, OpenBao ignores non_voter, so the module demotes the server."""
    joiner.loses_non_voter = loses
    assert run({**params, "non_voter": True})["state"]["role"] == "non_voter"
    assert cluster.calls.count("demote n2") == int(loses)
    assert not run({**params, "non_voter": True})["changed"]


@pytest.mark.parametrize("loses", [True, False])
def test_a_non_voter_that_autopilot_does_not_know_yet(
    cluster: FakeCluster, joiner: FakeNode, params: dict[str, t.Any], loses: bool
) -> None:
    """Like real OpenBao in the first seconds, autopilot does not list the new member, but would promote it later."""
    joiner.loses_non_voter, joiner.rounds, joiner.hidden = loses, 6, 4
    assert run({**params, "non_voter": True})["state"]["role"] == "non_voter"
    assert cluster.members[joiner.node_id].permanent
    assert cluster.calls.count(f"demote {joiner.node_id}") == 1


def test_a_non_voter_becomes_a_voter(cluster: FakeCluster, params: dict[str, t.Any]) -> None:
    run({**params, "non_voter": True})
    result = run(params)
    assert (result["changed"], result["state"]["role"]) == (True, "voter")
    assert "promote n2" in cluster.calls


def test_wrong_shares_leave_it_joinable(cluster: FakeCluster, params: dict[str, t.Any]) -> None:
    with pytest.raises(ModuleFailed, match="refused the unseal keys"):
        run({**params, "shares": FakeCluster(5, 3).shares})
    assert run(params)["state"]["role"] == "voter"


def test_a_join_killed_between_the_phases_is_resumed(
    lab: Lab, cluster: FakeCluster, joiner: FakeNode, params: dict[str, t.Any]
) -> None:
    joiner.answer("POST", "sys/storage/raft/join", "", f'{{"leader_api_addr": "{lab.nodes["n1"].url}"}}'.encode())
    assert run(params)["state"]["role"] == "voter"


def test_a_join_killed_during_phase_two_starts_over(
    cluster: FakeCluster, joiner: FakeNode, params: dict[str, t.Any]
) -> None:
    """The leader lists a learner whose server restarted empty. It never voted, so it is removed and joins again."""
    cluster.members["n2"] = Member(joiner.address, healthy=False)
    assert run(params)["state"]["role"] == "voter"
    assert cluster.calls[0] == "remove-peer n2"


def test_an_empty_server_cannot_take_over_a_voters_node_id(
    cluster: FakeCluster, joiner: FakeNode, params: dict[str, t.Any]
) -> None:
    cluster.members["n2"] = Member(joiner.address, voter=True, healthy=False)
    with pytest.raises(ModuleFailed, match="is a voter of this cluster already") as caught:
        run(params)
    assert not joiner.initialized
    assert "holdfast.raft.shrink -e holdfast_remove=n2 -e holdfast_wipe=false" in str(caught.value)


def test_replace_removes_the_old_member_first(
    lab: Lab, cluster: FakeCluster, joiner: FakeNode, params: dict[str, t.Any]
) -> None:
    for name in ("n3", "n4"):
        other = lab.node(name)
        other.cluster, other.sealed = cluster, False
        cluster.members[name] = Member(other.address, voter=True)
    cluster.members["n2"] = Member(joiner.address, voter=True, healthy=False)
    assert run({**params, "replace": True})["state"]["role"] == "voter"
    assert cluster.calls[0] == "remove-peer n2"


@pytest.mark.parametrize(("voter", "replace"), [(False, False), (False, True), (True, True)])
def test_a_node_id_in_use_is_refused(
    lab: Lab, cluster: FakeCluster, joiner: FakeNode, params: dict[str, t.Any], voter: bool, replace: bool
) -> None:
    other = lab.node("n9")
    other.cluster, other.sealed = cluster, False
    cluster.members["n9"] = Member(other.address, voter=voter, rounds=10**6)
    with pytest.raises(ModuleFailed, match=f"n9 is in use by the server at {other.url}"):
        run({**params, "node_id": "n9", "replace": replace})
    assert cluster.calls == []
    assert not joiner.initialized


def test_a_server_of_another_cluster_is_refused(lab: Lab, params: dict[str, t.Any]) -> None:
    lab.cluster("m1")
    with pytest.raises(ModuleFailed, match=r"another cluster.*move its data directory away"):
        run({**params, "url": lab.nodes["m1"].url, "node_id": "m1"})


def test_an_address_that_belongs_to_another_member_is_refused(
    lab: Lab, cluster: FakeCluster, params: dict[str, t.Any]
) -> None:
    """Two hosts have the same address.

    The server there may be its cluster's only member, so its data must not be touched.
    """
    for node in [node for node in lab.nodes.values() if node.cluster is cluster]:
        with pytest.raises(
            ModuleFailed, match=f"belongs to {node.node_id} of this cluster, which has no member n8"
        ) as caught:
            run({**params, "url": node.url, "node_id": "n8"})
        assert "If that server was removed" in str(caught.value)


def test_a_removed_server_is_refused(cluster: FakeCluster, joiner: FakeNode, params: dict[str, t.Any]) -> None:
    joiner.cluster, joiner.removed = cluster, True
    with pytest.raises(ModuleFailed, match=r"was removed from its cluster.*move its data directory away"):
        run(params)


def test_an_unreachable_leader_is_reported(joiner: FakeNode, params: dict[str, t.Any]) -> None:
    with pytest.raises(ModuleFailed, match="failed to get raft challenge") as caught:
        run({**params, "leader_api_addr": "https://127.0.0.1:1"})
    assert caught.value.result["status"] == 500


@pytest.mark.parametrize(
    ("trusted", "cure"),
    [("", "give the CA of that certificate with leader_ca_cert_file"), ("ca.pem", "leader_tls_servername$")],
)
def test_a_failed_challenge_suggests_the_missing_tls_option(
    lab: Lab, joiner: FakeNode, params: dict[str, t.Any], trusted: str, cure: str
) -> None:
    """OpenBao and Vault write the reason only to their logs."""
    joiner.join = lambda _body: (500, ["failed to join raft cluster: failed to get raft challenge"])  # type: ignore[method-assign]
    wish = {**params, "leader_ca_cert_file": str(lab.tls / trusted) if trusted else None}
    advice = f"the joining server cannot reach the leader, or .*HTTPS_PROXY.*name or domain to NO_PROXY.*{cure}"
    with pytest.raises(ModuleFailed, match=f"failed to get raft challenge; {advice}"):
        run(wish)


def test_wiping_a_member_is_not_advised_when_no_leader_responds(params: dict[str, t.Any]) -> None:
    run(params)
    with pytest.raises(
        ModuleFailed, match=r"no leader reached to confirm the join: https://127\.0\.0\.1:1: "
    ) as caught:
        run({**params, "leader_api_addr": "https://127.0.0.1:1", "wait_timeout": 1})
    assert "data directory" not in str(caught.value)


def test_wiping_is_not_advised_when_the_token_cannot_read_the_membership(
    cluster: FakeCluster, params: dict[str, t.Any]
) -> None:
    run(params)
    with pytest.raises(ModuleFailed, match="permission denied") as caught:
        run({**params, "token": "s.another"})
    assert "data directory" not in str(caught.value)


def test_all_parameters_are_sent(
    lab: Lab, joiner: FakeNode, params: dict[str, t.Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    sent: list[dict[str, t.Any]] = []
    join = joiner.join
    monkeypatch.setattr(joiner, "join", lambda body: (sent.append(body), join(body))[1])
    joiner.holdfast = True
    run(
        {
            **params,
            "leader_ca_cert_file": str(lab.tls / "ca.pem"),
            "leader_client_cert": CERT,
            "leader_client_key": KEY,
            "leader_tls_servername": "holdfast.test",
            "auto_join": "provider=dns host=holdfast.test",
            "auto_join_scheme": "https",
            "auto_join_port": 8200,
        }
    )
    assert sent == [
        {
            "leader_api_addr": lab.nodes["n1"].url,
            "auto_join": "provider=dns host=holdfast.test",
            "auto_join_scheme": "https",
            "auto_join_port": 8200,
            "leader_tls_servername": "holdfast.test",
            "leader_ca_cert": (lab.tls / "ca.pem").read_text(),
            "leader_client_cert": CERT,
            "leader_client_key": KEY,
        }
    ]


@pytest.mark.parametrize("check", [True, False])
@pytest.mark.parametrize(
    ("extra", "text"),
    [
        ({"leader_client_cert": CERT}, "must be given together"),
        ({"leader_client_key": KEY}, "must be given together"),
        (
            {"leader_client_cert": "x", "leader_client_key": KEY},
            "leader_client_cert is not PEM: it contains no certificate",
        ),
        (
            {"leader_client_cert": CERT, "leader_client_key": CERT},
            "leader_client_key is not PEM: it contains no private key",
        ),
        ({"leader_ca_cert": "x"}, "leader_ca_cert is not PEM"),
        ({"leader_ca_cert": CERT, "leader_ca_cert_file": "/x"}, "mutually exclusive"),
        ({"leader_ca_cert_file": "/no/such"}, "cannot be read"),
        ({"leader_tls_servername": "a b"}, "leader_tls_servername must be one word"),
        ({"leader_api_addr": "10.0.0.1:8200"}, "leader_api_addr: '10.0.0.1:8200' is not an API address"),
        ({"leader_api_addr": "https://a:port"}, "is not an API address"),
        ({"cluster_url": ["https://a", "ftp://b"]}, "cluster_url: 'ftp://b' is not an API address"),
        ({"url": "nonsense"}, "is not an API address"),
        ({"node_id": ""}, "node_id must not be empty"),
        ({"node_id": " "}, "node_id must not be empty"),
        (
            {"auto_join": "provider=aws secret_access_key=planted-secret tag"},
            "after secret_access_key, auto_join has a word without an equals",
        ),
        ({"auto_join": "region=eu secret_access_key=planted-secret"}, "auto_join names no provider"),
        (
            {"auto_join": "provider=aws session_token=planted-secret session_token=x"},
            "auto_join has the key session_token twice",
        ),
        (
            {"auto_join": 'provider=aws session_token="planted-secret'},
            "the key session_token of auto_join has no value",
        ),
        ({"auto_join": "provider=aws password=planted-secret", "auto_join_port": "many"}, "auto_join_port"),
        (
            {"auto_join": "provider=aws password=planted-secret", "auto_join_scheme": "ftp"},
            "value of auto_join_scheme must be one of",
        ),
        ({"auto_join": "provider=aws password=planted-secret", "no_such": 1}, "Unsupported parameters"),
        ({"auto_join_port": 0}, "auto_join_port must be between 1 and 65535, not 0"),
        ({"auto_join_port": 65536}, "must be between 1 and 65535"),
        ({"auto_join_port": -1}, "must be between 1 and 65535"),
        ({"retry": "perhaps"}, "retry"),
        ({"non_voter": "perhaps"}, "non_voter"),
        ({"wait": "perhaps"}, "wait"),
        ({"replace": "perhaps"}, "replace"),
        ({"validate_certs": "perhaps"}, "validate_certs"),
        ({"wait_timeout": "long"}, "wait_timeout"),
        ({"ca_cert": "/no/such"}, "ca_cert: /no/such does not exist"),
        ({"client_cert": "/no/such"}, "client_cert: /no/such does not exist"),
        ({"token_file": "/no/such"}, "cannot be read"),
        ({"shares_file": "/no/such"}, "mutually exclusive"),
        ({"leader_client_cert_file": "/no/such", "leader_client_key_file": "/no/such"}, "cannot be read"),
        ({"wait_for": "ever"}, "value of wait_for must be one of"),
        ({"wait_timeout": -1}, "wait_timeout must not be negative"),
        ({"timeout": -1}, "timeout must be greater than 0"),
    ],
)
def test_bad_input_is_refused_before_any_request(
    lab: Lab, params: dict[str, t.Any], extra: dict[str, t.Any], text: str, check: bool
) -> None:
    """This also applies in check mode."""
    with pytest.raises(ModuleFailed, match=text) as caught:
        run({**params, **extra}, check)
    assert "planted-secret" not in str(caught.value.result)
    assert [request for node in lab.nodes.values() for request in node.requests] == []


@pytest.mark.parametrize("check", [True, False])
def test_only_holdfast_accepts_an_address_together_with_auto_join(
    joiner: FakeNode, params: dict[str, t.Any], check: bool
) -> None:
    """OpenBao and Vault would return an error that does not explain the cause."""
    both = {**params, "auto_join": "provider=aws secret_access_key=planted-secret"}
    with pytest.raises(
        ModuleFailed, match="OpenBao and Vault refuse leader_api_addr together with auto_join: give one of them"
    ):
        run(both, check)
    assert joiner.joins == []
    joiner.holdfast = True
    result = run(both, check)
    assert result["state"]["role"] == "voter"
    assert [body["auto_join"] for body in joiner.joins] == ([] if check else [both["auto_join"]])
    assert "planted-secret" not in str(result)
    if not check:
        joiner.holdfast = False
        assert not run(both)["changed"], "what has joined is not asked to join"


@pytest.mark.parametrize(
    ("expression", "secrets"),
    [
        ("provider=aws secret_access_key=planted-secret", ["planted-secret"]),
        ('provider=aws "session_token"="plan ted \\" secret"', ['plan ted " secret', 'plan ted \\" secret']),
        ("provider=os password=planted-secret=more", ["planted-secret", "more"]),
    ],
)
def test_the_module_log_contains_no_secret(
    params: dict[str, t.Any], monkeypatch: pytest.MonkeyPatch, expression: str, secrets: list[str]
) -> None:
    """Ansible writes every module call to the system log as soon as the options are parsed."""
    logged: list[str] = []
    monkeypatch.setattr(getattr(basic, "_logging", basic), "has_journal", False)  # ansible-core 2.22 has moved it.
    if hasattr(basic, "_secrets"):  # That version would also mask the secrets of all earlier tests.
        monkeypatch.setattr(basic._secrets, "_secret_masker", type(basic._secrets._secret_masker)())
    monkeypatch.setattr("syslog.syslog", lambda _priority, text: logged.append(text))
    with pytest.raises(ModuleFailed) as caught:
        run({**params, "auto_join": expression})
    assert any("Invoked with" in text for text in logged)
    for secret in secrets:
        assert secret not in str(logged) + str(caught.value.result)


def test_a_background_join_is_reported_as_joining(
    joiner: FakeNode, params: dict[str, t.Any], warnings: list[str]
) -> None:
    joiner.holdfast = True
    wish = {
        **params,
        "cluster_url": [params["leader_api_addr"]],
        "leader_api_addr": "https://127.0.0.1:1",
        "retry": True,
        "wait": False,
    }
    wish["log_command"] = "journalctl -u holdfast"
    predicted = run(wish, check=True)
    assert joiner.joins == []
    result = run(wish)
    assert result["changed"]
    assert result["diff"] == predicted["diff"]
    assert result["state"] == {"initialized": False, "sealed": True, "role": "absent", "joining": True}
    assert result["join_status"] == {
        "pending": True,
        "since": "2026-11-26T13:40:01Z",
        "attempts": 2,
        "candidates": [
            {"address": "10.0.0.9:8200", "class": "no_answer"},
            {"address": "10.0.0.8:8200", "class": "sealed"},
        ],
    }
    (warning,) = warnings
    assert warning == (
        f"{joiner.url}: 2 attempts failed since 2026-11-26T13:40:01Z; 10.0.0.9:8200: no usable answer (not reachable, "
        "no TLS, or a certificate that is not trusted); 10.0.0.8:8200: sealed or without a leader; the exact reasons "
        "are in the log of that server, shown on its host by: journalctl -u holdfast"
    )
    assert not run(wish)["changed"]
    done = run({**wish, "leader_api_addr": params["leader_api_addr"], "wait": True})
    assert (done["changed"], done["state"]["role"]) == (True, "voter")


def test_a_background_join_that_times_out_is_reported(joiner: FakeNode, params: dict[str, t.Any]) -> None:
    """OpenBao does not report its progress, so the error can only refer to the log."""
    wish = {
        **params,
        "cluster_url": [params["leader_api_addr"]],
        "leader_api_addr": "https://127.0.0.1:1",
        "retry": True,
        "wait_timeout": 1,
    }
    with pytest.raises(
        ModuleFailed,
        match=r"timed out after 1 s.*; the exact reasons are in the log of that server; completed .* join request$",
    ) as caught:
        run(wish)
    assert "join_status" not in caught.value.result
    joiner.holdfast = True
    told = r"timed out after 1 s .*to begin the join; \d+ attempts failed since .*8200: sealed .*on its host by: tail"
    with pytest.raises(ModuleFailed, match=told) as caught:
        run({**wish, "log_command": "tail -n 50 /x/holdfast.log"})
    assert caught.value.result["join_status"]["candidates"][0]["class"] == "no_answer"
    with pytest.raises(
        ModuleFailed, match=r"failed to get raft challenge; .*; the exact reasons are in the log of .*: journalctl -u x"
    ):
        run({**wish, "retry": False, "log_command": "journalctl -u x"})


def test_too_few_shares_are_refused(joiner: FakeNode, params: dict[str, t.Any]) -> None:
    with pytest.raises(ModuleFailed, match="needs 3 different"):
        run({**params, "shares": ["share a", "share b"]})


def test_too_few_shares_leave_the_join_pending_but_say_so(joiner: FakeNode, params: dict[str, t.Any]) -> None:
    with pytest.raises(ModuleFailed, match="2 were given"):
        run({**params, "shares": ["share a", "share b"]})
    assert run(params)["state"]["role"] == "voter"


def test_keep_role_applies_only_to_a_member(cluster: FakeCluster, params: dict[str, t.Any]) -> None:
    assert run({**params, "keep_role": True})["state"]["role"] == "voter"
    for check in (True, False):
        assert not run({**params, "keep_role": True, "non_voter": True}, check)["changed"]
    assert cluster.members["n2"].voter


def test_no_server_joins_a_leader_that_has_moved(lab, joiner, params, monkeypatch):
    leader = {"active_node": True, "api_address": lab.nodes["n1"].url, "cluster_address": "https://moved:8201"}
    monkeypatch.setattr(lab.nodes["n1"], "_ha_nodes", lambda: [leader])
    with pytest.raises(ModuleFailed, match=r"knows its leader n1 at .* its cluster_addr is https://moved:8201"):
        run(params)
    assert not joiner.initialized


def failure_of(params: dict[str, t.Any]) -> dict[str, t.Any]:
    with pytest.raises(ModuleFailed) as failure:
        run(params)
    return failure.value.result


def test_a_server_that_gets_no_data_is_named_with_its_address(joiner: FakeNode, params: dict[str, t.Any]) -> None:
    joiner.announces = "10.9.9.9:8201"
    for _attempt in range(2):
        message = failure_of({**params, "wait_timeout": 1})["msg"]
        assert "the leader tries it at its cluster address 10.9.9.9:8201" in message
        assert "unseal keys of this cluster" not in message


def test_without_a_token_the_cluster_address_is_suspected(joiner: FakeNode, params: dict[str, t.Any]) -> None:
    joiner.announces = "10.9.9.9:8201"
    for _attempt in range(2):
        assert "(cluster_addr)" in failure_of({**params, "token": None, "wait_timeout": 1})["msg"]


@pytest.mark.parametrize("path", ["sys/unseal", "sys/storage/raft/join"], ids=["Shamir", "auto-unseal"])
def test_a_restart_before_the_data_needs_an_empty_directory(
    joiner: FakeNode, params: dict[str, t.Any], path: str
) -> None:
    joiner.responses[path] = (500, ["error bootstrapping cluster: cluster already has state"])
    assert "move its data directory away" in failure_of(params)["msg"]


def test_the_address_of_a_needed_voter_is_explained(joiner: FakeNode, params: dict[str, t.Any]) -> None:
    joiner.responses["sys/unseal"] = (
        500,
        ["Preventing server addition that would require removal of too many servers"],
    )
    assert "has the cluster_addr of a member" in failure_of(params)["msg"]


@pytest.mark.parametrize("fails", [True, False])
def test_a_displaced_member_is_reported(lab: Lab, monkeypatch: pytest.MonkeyPatch, fails: bool) -> None:
    cluster, joiner = lab.cluster("n1", "n2", "n3"), lab.node("n4")
    warnings: list[str] = []
    monkeypatch.setattr(raft_join.module_base, "warn", lambda _module, text: warnings.append(text))
    if fails:
        joiner.announces = cluster.members["n3"].address
    else:
        cluster.members["n3"].address = joiner.address
    options = {"url": joiner.url, "node_id": "n4", "leader_api_addr": lab.nodes["n1"].url, "shares": cluster.shares}
    params = lab.params(cluster, **options, wait_timeout=1 if fails else 15)
    result = failure_of(params) if fails else run(params)
    assert (result["changed"], result["displaced"]) == (True, ["n3"])
    (message,) = [result["msg"]] if fails else warnings
    assert "removed the voter n3, because n4 has joined with its cluster address" in message
    assert "To bring n3 back" in message


def test_a_leader_that_removes_itself_is_reported(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster, joiner = lab.cluster("n1", "n2", "n3"), lab.node("n4")

    def displace_leader(_body: dict[str, t.Any]) -> tuple[int, list[str]]:
        del cluster.members["n1"]
        cluster.leader = "n2"
        return 500, ["raft is already shutdown"]

    monkeypatch.setattr(joiner, "unseal", displace_leader)
    options = {"url": joiner.url, "node_id": "n4", "leader_api_addr": lab.nodes["n2"].url, "shares": cluster.shares}
    assert failure_of(lab.params(cluster, **options))["displaced"] == ["n1"]


@pytest.mark.parametrize(
    ("changes", "membership"), [({}, "confirmed"), ({"token": None}, "assumed"), ({"shares": None}, "unconfirmed")]
)
def test_only_the_leader_confirms_a_membership(
    params: dict[str, t.Any], changes: dict[str, t.Any], membership: str
) -> None:
    for check in (True, False, False):
        assert run({**params, **changes}, check)["membership"] == membership


def test_a_sealed_leader_is_named(lab: Lab, params: dict[str, t.Any]) -> None:
    lab.nodes["n1"].sealed = True
    message = failure_of(params)["msg"]
    assert f"{lab.nodes['n1'].url} is sealed, so it admits no server" in message
    assert "proxy" not in message


def test_a_node_id_may_have_a_space(lab: Lab, cluster: FakeCluster, params: dict[str, t.Any]) -> None:
    run({**params, "url": lab.node("node 3").url, "node_id": "node 3"})
    assert cluster.members["node 3"].voter


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_only_the_blocks_of_a_file_go_to_the_server(
    joiner: FakeNode, params: dict[str, t.Any], tmp_path: pathlib.Path, encoding: str
) -> None:
    file = tmp_path / "both.pem"
    file.write_text(f"{CERT}# Zürich\n{KEY}".replace("\n", "\r\n"), encoding)
    run({**params, "leader_client_cert_file": str(file), "leader_client_key_file": str(file)})
    assert (joiner.joins[0]["leader_client_cert"], joiner.joins[0]["leader_client_key"]) == (CERT, KEY)


@pytest.mark.parametrize("has_token", [True, False])
@pytest.mark.parametrize(
    ("version", "is_holdfast", "joins"), [("2.6.6", False, False), ("2.8.0", False, True), ("2.6.6", True, True)]
)
def test_only_holdfast_may_join_a_newer_leader(
    lab: Lab, version: str, is_holdfast: bool, joins: bool, has_token: bool
) -> None:
    cluster = lab.cluster("a1", "a2")
    new = lab.node("a3")
    for node in lab.nodes.values():
        node.version = version if node is new else "2.7.4"
        node.holdfast = is_holdfast
    options = lab.params(url=new.url, node_id="a3", leader_api_addr=lab.nodes["a2"].url, shares=cluster.shares)
    with contextlib.nullcontext() if joins else pytest.raises(ModuleFailed, match="no older version can follow"):
        run_module(raft_join.main, {**options, "token": cluster.token if has_token else None})
    assert new.initialized is joins


def test_a_server_without_raft_storage_is_refused(lab: Lab) -> None:
    cluster = lab.cluster("a1")
    new = lab.node("a2")
    new.responses["sys/seal-status"] = (200, {**new.seal_status(), "storage_type": "pebbledb"})
    options = lab.params(url=new.url, node_id="a2", leader_api_addr=lab.nodes["a1"].url, shares=cluster.shares)
    with pytest.raises(ModuleFailed, match="pebbledb storage, not Raft"):
        run_module(raft_join.main, options)
    assert not new.joins
