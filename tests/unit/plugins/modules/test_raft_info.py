# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import json
import math
import pathlib
import socket
import threading
import typing as t

import pytest
import requests

from ansible_collections.holdfast.raft.plugins.module_utils._cluster import session
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.session import Cluster
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import present
from ansible_collections.holdfast.raft.plugins.module_utils._features.status import info as raft_info_module
from ansible_collections.holdfast.raft.plugins.module_utils._features.status import mounts
from ansible_collections.holdfast.raft.plugins.module_utils._http import client
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Settings
from ansible_collections.holdfast.raft.plugins.modules import acl_policy, raft_info
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import RAFT, Lab, Member


def run(params: dict[str, t.Any]) -> dict[str, t.Any]:
    return run_module(raft_info.main, params)


def test_one_call_returns_the_whole_cluster_state(lab: Lab) -> None:
    cluster = lab.cluster("n1", "n2", "n3")
    result = run(lab.params(cluster))
    assert not result["changed"]
    assert result["leader"] == lab.nodes["n1"].url
    assert (result["initialized"], result["sealed"], result["not_answering"]) == (True, [], [])
    assert result["failure_tolerance"] == 1
    assert result["autopilot"]["max_trailing_logs"] == 1000
    assert [(m["node_id"], m["state"], m["role"], m["applied_index"]) for m in result["members"]] == [
        ("n1", "leader", "voter", 10),
        ("n2", "follower", "voter", 10),
        ("n3", "follower", "voter", 10),
    ]
    assert len({line.index(word) for line, word in zip(result["table"], ("address", "127", "127", "127"))}) == 1
    assert result["table"][0].split() == [
        "node_id",
        "address",
        "state",
        "voter",
        "applied_index",
        "healthy",
        "api_address",
    ]
    assert cluster.token not in json.dumps(result)


def test_unreachable_and_sealed_servers_do_not_fail_the_module(lab: Lab) -> None:
    cluster = lab.cluster("n1", "n2")
    lab.node("n3")
    lab.nodes["n2"].sealed = True
    urls = [node.url for node in lab.nodes.values()]
    result = run(lab.params(cluster, url=[*urls, "https://127.0.0.1:1"]))
    assert result["not_answering"] == ["https://127.0.0.1:1"]
    assert result["sealed"] == urls[1:]
    assert [n["reachable"] for n in result["nodes"]] == [True, True, True, False]
    assert len(result["members"]) == 2


def test_without_token_and_without_leader(lab: Lab) -> None:
    lab.cluster("n1")
    url = lab.nodes["n1"].url
    result = run(lab.params(url=[url]))
    assert (result["leader"], result["members"]) == (url, [])
    assert "permission denied" in result["membership_error"]
    lab.nodes["n1"].sealed = True
    result = run(lab.params(url=[url]))
    assert result["leader"] == ""
    assert "sealed" in result["membership_error"]


def test_token_known_reports_whether_the_token_is_valid(lab: Lab) -> None:
    cluster = lab.cluster("n1")
    cluster.about_token = {"ttl": 0}
    assert run(lab.params(cluster, token="s.of-another-cluster"))["token_known"] is False
    cluster.denied.add(f"{RAFT}/configuration")
    result = run(lab.params(cluster))
    assert (result["token_known"], result["members"]) == (True, [])
    cluster.about_token = {}  # The lookup fails with an error that says nothing about the token.
    assert run(lab.params(cluster))["token_known"] is True


def test_each_problem_is_reported_once(lab: Lab) -> None:
    """A healthy cluster has no problems."""
    cluster = lab.cluster("n1", "n2", "n3")
    assert run(lab.params(cluster))["problems"] == []
    cluster.members["n2"].healthy = False
    assert run(lab.params(cluster))["problems"] == ["the server n2 is not healthy"]
    lab.nodes["n2"].sealed = True
    assert run(lab.params(cluster))["problems"] == [f"n2 at {lab.nodes['n2'].url} is sealed"]
    lab.nodes["n2"].stop()
    (problem,) = run(lab.params(cluster))["problems"]
    assert lab.nodes["n2"].url in problem
    new = lab.node("n4")
    urls = [lab.nodes[name].url for name in ("n1", "n3", "n4")]
    assert run(lab.params(cluster, url=urls))["problems"] == [
        "the server n2 is not healthy",
        f"{new.url} is not initialised",
    ]


@pytest.mark.parametrize("forgetful", [False, True])
def test_sealed_servers_reduce_the_failure_tolerance(lab: Lab, forgetful: bool) -> None:
    cluster = lab.cluster("n1", "n2", "n3")
    cluster.forgetful = forgetful
    lab.nodes["n2"].sealed = True
    assert run(lab.params(cluster))["failure_tolerance"] == 0
    cluster.holdfast = True  # A sealed holdfast server still votes.
    assert run(lab.params(cluster))["failure_tolerance"] == 1
    lab.nodes["n3"].sealed = True
    assert run(lab.params(cluster))["failure_tolerance"] == 0


def test_sealed_standbys_are_not_mistaken_for_a_blocked_port(lab: Lab) -> None:
    """They lower holdfast's own figure, also if only the leader knows that they are sealed."""
    cluster = lab.cluster("n1", "n2", "n3")
    cluster.holdfast = cluster.forgetful = True
    lab.nodes["n2"].sealed = lab.nodes["n3"].sealed = True
    result = run(lab.params(cluster, url=[lab.nodes["n1"].url]))
    assert result["failure_tolerance"] == 0
    assert "low_tolerance" not in [finding["rule"] for finding in result["findings"]]


def test_a_hung_address_does_not_delay_the_others(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """The server accepts the connection but never responds."""
    monkeypatch.setattr(session, "HEAD_START", 0.01)
    cluster = lab.cluster("n1", "n2")
    found: list[str] = []
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        silent.listen()
        urls = [f"https://127.0.0.1:{silent.getsockname()[1]}", lab.nodes["n2"].url]
        settings = Settings(token=cluster.token, ca_cert=str(lab.tls / "ca.pem"), timeout=3600)
        search = threading.Thread(target=lambda: found.append(Cluster(urls, settings).leader().url), daemon=True)
        search.start()
        search.join(60)
        assert found == [lab.nodes["n1"].url]


def test_an_unreadable_membership_is_a_problem(lab: Lab) -> None:
    cluster = lab.cluster("n1", "n2")
    (problem,) = run({**lab.params(cluster), "token": "s.another"})["problems"]
    assert "the membership cannot be read" in problem
    assert "permission denied" in problem
    for node in lab.nodes.values():
        node.sealed = True
    result = run(lab.params(cluster))
    assert [finding["rule"] for finding in result["findings"]] == ["sealed", "sealed"]
    assert result["failure_tolerance"] == -1


@pytest.mark.parametrize("said", [(403, ["permission denied"]), (404, [])])
def test_unknown_health_is_a_problem(lab: Lab, monkeypatch: pytest.MonkeyPatch, said: t.Any) -> None:
    """It could hide a dead voter. A member whose own address was given and responds is known to be alive."""
    cluster = lab.cluster("n1", "n2", "n3")
    monkeypatch.setattr(raft_info_module, "AUTOPILOT_TIMEOUT_S", 0.2)
    for node in lab.nodes.values():
        monkeypatch.setattr(node, "_autopilot_state", lambda: said)
    (problem,) = run(lab.params(cluster, url=[lab.nodes["n1"].url]))["problems"]
    assert problem.startswith("it is not known whether n2, n3 are healthy: ")
    assert ("the token needs the capability read on sys/storage/raft/autopilot/state" in problem) == (said[0] == 403)
    result = run(lab.params(cluster))
    assert (result["problems"], len(result["not_checked"])) == ([], said[0] == 403)
    assert (len(result["members"]), result["membership_error"], result["failure_tolerance"]) == (3, "", -1)


def test_the_configuration_of_autopilot_is_not_the_membership(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = lab.cluster("n1", "n2", "n3")
    node = lab.nodes["n1"]
    answer = node.answer
    monkeypatch.setattr(
        node,
        "answer",
        lambda m, p, t, r: (403, ["denied"]) if p.endswith("autopilot/configuration") else answer(m, p, t, r),
    )
    result = run(lab.params(cluster))
    assert (result["membership_error"], result["problems"], result["autopilot"]) == ("", [], {})


def test_after_an_election_the_health_is_waited_for(lab: Lab) -> None:
    cluster = lab.cluster("n1", "n2", "n3")
    cluster.silent_readings = 3
    assert run(lab.params(cluster))["problems"] == []


def test_a_standby_is_used_when_the_leaders_certificate_is_refused(lab: Lab) -> None:
    cluster = lab.cluster("n2", "n3")
    bad = lab.node("n1", certificate="named")
    bad.cluster, bad.sealed = cluster, False
    cluster.members["n1"] = Member(bad.address, voter=True)
    cluster.leader = "n1"
    result = run(lab.params(cluster))
    assert result["leader"] == bad.url
    assert result["not_answering"] == [bad.url]
    assert [m["node_id"] for m in result["members"]] == ["n1", "n2", "n3"]
    assert result["failure_tolerance"] == 1
    assert len(result["problems"]) == 1
    assert "no TLS connection" in result["problems"][0]


def test_options_are_read_from_the_environment(
    lab: Lab, monkeypatch: pytest.MonkeyPatch, tmp_path: pathlib.Path
) -> None:
    cluster = lab.cluster("n1", "n2")
    monkeypatch.setenv("VAULT_ADDR", "https://127.0.0.1:1")
    monkeypatch.setenv("BAO_ADDR", ",".join(node.url for node in lab.nodes.values()))
    monkeypatch.setenv("VAULT_CACERT", str(lab.tls / "ca.pem"))
    monkeypatch.setenv("VAULT_TOKEN", cluster.token)
    monkeypatch.setenv("BAO_CLIENT_TIMEOUT", "7s")
    assert len(run({})["members"]) == 2
    monkeypatch.delenv("VAULT_CACERT")
    assert len(run({})["not_answering"]) == 2
    monkeypatch.setenv("VAULT_SKIP_VERIFY", "true")
    assert len(run({})["members"]) == 2


def test_the_token_is_read_from_a_file_or_command(lab: Lab, tmp_path: pathlib.Path) -> None:
    cluster = lab.cluster("n1")
    path = tmp_path / "init.json"
    path.write_text(json.dumps({"root_token": cluster.token}))
    assert run(lab.params(cluster, token=None, token_file=str(path)))["members"]
    assert run(lab.params(cluster, token_command=["sh", "-c", f"cat {path}"]))["members"]
    path.write_text("{}")
    for place in (path, tmp_path / "absent"):
        result = run(lab.params(cluster, token=None, token_file=str(place)))
        assert result["members"] == []
        assert f"there is no token in {place}" in result["membership_error"]


@pytest.mark.parametrize("script", ["echo 'directory is down' >&2; exit 2", "echo 'directory is down' >&2; echo null"])
def test_a_failed_login_is_one_finding_beside_the_others(lab: Lab, script: str) -> None:
    cluster = lab.cluster("n1", "n2", "n3")
    lab.nodes["n3"].sealed = True
    urls = [node.url for node in lab.nodes.values()]
    result = run(lab.params(cluster, url=urls, token_command=["sh", "-c", script]))
    causes = {finding["rule"]: finding["cause"] for finding in result["findings"]}
    assert sorted(causes) == ["login_failed", "sealed"]
    assert "holdfast_token_command" in causes["login_failed"]
    assert "directory is down" in causes["login_failed"]
    assert result["members"] == []  # The option token is no substitute.


def test_a_client_key_without_its_certificate_is_refused(lab: Lab) -> None:
    with pytest.raises(ModuleFailed, match="client_key was given without client_cert"):
        run(lab.params(lab.cluster("n1"), client_key=str(lab.tls / "server.key")))


def test_whitespace_around_a_token_is_stripped(lab: Lab) -> None:
    """`echo` adds a newline for ansible-vault. `requests` would reject it with a message that contains the token."""
    cluster = lab.cluster("n1")
    result = run(lab.params(cluster, token=f" {cluster.token}\n"))
    assert len(result["members"]) == 1
    assert cluster.token not in json.dumps(result)


@pytest.mark.parametrize("token", ["s.two words", "s.one\ns.two", "s.dash–dash"])
def test_a_malformed_token_is_not_shown(lab: Lab, token: str) -> None:
    with pytest.raises(ModuleFailed, match="the token is not a single word of printable ASCII") as caught:
        run(lab.params(lab.cluster("n1"), token=token))
    assert token[:5] not in str(caught.value)


def test_the_namespace_is_sent_only_for_policies(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """All other calls work only in the root namespace, and a leftover variable may name another one."""
    monkeypatch.setenv("VAULT_NAMESPACE", "admin")
    cluster, seen = lab.cluster("n1"), set()
    send = client._headers
    monkeypatch.setattr(client, "_headers", lambda settings: seen.add(settings.namespace) or send(settings))
    run(lab.params(cluster))
    assert seen == {""}
    run_module(acl_policy.main, lab.params(cluster, name="a", state="absent"), check=True)
    assert seen == {"", "admin"}


@pytest.mark.parametrize("value", ["", "7"])
def test_an_empty_timeout_in_the_environment_counts_as_unset(
    lab: Lab, monkeypatch: pytest.MonkeyPatch, value: str
) -> None:
    monkeypatch.setenv("BAO_CLIENT_TIMEOUT", value)
    given = {name: text for name, text in lab.params(lab.cluster("n1")).items() if name != "timeout"}
    assert run(given)["members"]


@pytest.mark.parametrize(
    ("option", "suffix", "value"),
    [
        ("timeout", "CLIENT_TIMEOUT", "soon"),
        ("timeout", "CLIENT_TIMEOUT", "0"),
        ("ca_cert", "CACERT", "/no/ca.pem"),
        ("ca_cert", "CACERT", requests.utils.DEFAULT_CA_BUNDLE_PATH),
        ("ca_path", "CAPATH", "/no/directory"),
        ("client_cert", "CLIENT_CERT", "/no/client.pem"),
        ("client_key", "CLIENT_KEY", "/no/client.key"),
        ("tls_server_name", "TLS_SERVER_NAME", "staging.example.com"),
        ("token", "TOKEN", "s.of-another-cluster"),
    ],
    ids=lambda value: value.rpartition("/")[2],
)
@pytest.mark.filterwarnings("error::cryptography.utils.CryptographyDeprecationWarning")
def test_an_error_names_the_environment_variables_that_cause_it(
    lab: Lab, monkeypatch: pytest.MonkeyPatch, option: str, suffix: str, value: str
) -> None:
    given = {name: text for name, text in lab.params(lab.cluster("n1")).items() if name != option}
    monkeypatch.setenv(f"BAO_{suffix}", value)
    monkeypatch.setenv(f"VAULT_{suffix}", value)
    try:
        error = run(given)["findings"][0]["cause"]
    except ModuleFailed as exc:
        error = str(exc)
    assert f"the environment variables BAO_{suffix} and VAULT_{suffix}" in error


def test_quorum_loss_is_reported_with_advice(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """OpenBao and Vault followers keep reporting their dead leader. A former leader reports no leader."""
    cluster = lab.cluster("n1", "n2", "n3")
    for node_id in ("n1", "n2"):
        lab.nodes[node_id].stop()
    cluster.leader = ""
    findings = run(lab.params(cluster))["findings"]
    assert [finding["rule"] for finding in findings] == ["stopped", "stopped"]
    assert "no leader until a quorum of voters is back" in findings[0]["remedy"]
    cluster.leader = "n1"
    standby = lab.nodes["n3"]
    respond(monkeypatch, standby, dict.fromkeys((f"{RAFT}/configuration", "sys/ha-status"), (500, ["no leader"])))
    info = run_module(raft_info.main, lab.params(cluster))
    assert [finding["rule"] for finding in info["findings"]] == ["stopped", "stopped"]
    text = info["membership_error"]
    assert f"reports the leader {lab.nodes['n1'].url}, which does not respond" in text
    assert "Without a majority no leader can be elected (quorum loss): start the servers that do not respond" in text


def test_findings_are_returned_as_data(lab: Lab) -> None:
    cluster = lab.cluster("n1", "n2", "n3")
    lab.nodes["n3"].sealed = True
    (finding,) = run(lab.params(cluster))["findings"]
    assert finding == {
        "rule": "sealed",
        "severity": "problem",
        "server": "n3",
        "cause": f"n3 at {lab.nodes['n3'].url} is sealed",
        "remedy": "Unseal it",
        "commands": ["ansible-playbook -i INVENTORY holdfast.raft.unseal"],
    }


def test_a_member_that_gets_no_log_is_found_without_writing(lab: Lab) -> None:
    cluster = lab.cluster("n1", "n2", "n3")
    lab.nodes["n3"].stuck_at = cluster.index - 1
    result = run(lab.params(cluster, status_timeout=3))
    assert ([finding["rule"] for finding in result["findings"]], result["failure_tolerance"]) == (["no_log"], 0)
    assert {method for method, _path in cluster.authorized} == {"GET"}
    assert run(lab.params(cluster, probe=False))["findings"] == []


def test_of_two_clusters_the_one_that_knows_the_token_is_examined(lab: Lab) -> None:
    lab.cluster("m1", "m2", "m3")
    ours = lab.cluster("n1")
    ours.about_token = {"ttl": 0}
    result = run(lab.params(ours, url=[node.url for node in lab.nodes.values()]))
    assert [member["node_id"] for member in result["members"]] == ["n1"]
    assert [finding["rule"] for finding in result["findings"]] == ["other_cluster"] * 3


def test_a_hanging_server_is_waited_for_only_once(lab: Lab) -> None:
    cluster = lab.cluster("n1", "n2", "n3")
    cluster.leader = ""
    hanging = lab.node("n0")
    hanging.delay = math.inf
    urls = [lab.nodes[node_id].url for node_id in sorted(lab.nodes)]
    result = run(lab.params(cluster, url=urls, timeout=3600, status_timeout=30))
    assert hanging.timeouts == [30]
    assert [finding["rule"] for finding in result["findings"]] == ["not_responding", "no_leader"]


def test_given_keys_are_verified_without_a_write(lab: Lab) -> None:
    cluster, other = lab.cluster("n1"), lab.cluster("m1")
    assert "stored_keys" not in run(lab.params(cluster))
    for shares, status in ((cluster.shares, "proven"), (other.shares, "wrong")):
        assert run(lab.params(cluster, shares=shares))["stored_keys"]["shares"]["status"] == status
    cluster.denied.add(f"{RAFT}/snapshot")
    assert run(lab.params(cluster, shares=cluster.shares))["stored_keys"]["shares"]["status"] == "unproven"
    assert {method for method, _path in cluster.authorized} == {"GET"}


def test_a_cluster_that_is_slow_throughout_is_waited_for(lab: Lab) -> None:
    cluster = lab.cluster("n1")
    lab.nodes["n1"].delay = 40
    assert run(lab.params(cluster, status_timeout=30, timeout=60))["problems"] == []
    assert lab.nodes["n1"].timeouts == [30]


def respond(monkeypatch, node, responses):
    answer = node.answer
    monkeypatch.setattr(node, "answer", lambda method, path, *rest: responses.get(path) or answer(method, path, *rest))


@pytest.mark.parametrize(
    "path",
    [
        "sys/metrics",
        "sys/mounts",
        "sys/auth",
        "sys/namespaces",
        "sys/quotas/rate-limit",
        "sys/ha-status",
        "holdfast/snapshot",
        "auth/token/lookup-self",
        f"{RAFT}/autopilot/configuration",
        f"{RAFT}/autopilot/state",
        f"{RAFT}/snapshot",
    ],
)
def test_any_error_but_a_missing_permission_is_a_finding(lab, monkeypatch, path):
    monkeypatch.setattr(raft_info_module, "AUTOPILOT_TIMEOUT_S", 0.01)
    monkeypatch.setattr(present, "RETRY_DELAY_S", 0)
    options = lab.params(lab.cluster("n1"), read_snapshot=True)
    # The fake would also deny the help of that path, which a real server gives to every valid token.
    monkeypatch.setattr(raft_info_module.api_token, "is_known", lambda _client: True)
    respond(monkeypatch, lab.nodes["n1"], {path: (403, ["permission denied"])})
    assert run(options)["findings"] == []
    respond(monkeypatch, lab.nodes["n1"], {path: (500, ["something new"])})
    (finding,) = run(options)["findings"]
    assert finding["rule"] == "probe_failed"
    assert "something new" in finding["cause"]


@pytest.mark.parametrize(
    ("response", "is_dead"),
    [
        ((404, ["1 error occurred:\n\t* unsupported path\n\n"]), False),
        ((404, ['no handler for route "auth/staff/holdfast-check". route entry not found.']), False),
        ((404, ['no handler for route "auth/staff/holdfast-check". route entry found, but backend is nil.']), True),
        ((500, ["plugin is shut down"]), True),
    ],
)
def test_a_mount_that_serves_nothing_is_named(lab, monkeypatch, response, is_dead):
    cluster = lab.cluster("n1", "n2")
    responses = {"sys/auth": (200, {"staff/": {"type": "ldap"}}), "auth/staff/holdfast-check": response}
    for node in lab.nodes.values():
        respond(monkeypatch, node, responses)
    problems = run(lab.params(cluster, url=[lab.nodes["n2"].url]))["problems"]
    assert ["auth/staff/ of the type ldap" in problem for problem in problems] == [True] * is_dead


def test_a_rate_limit_of_one_mount_is_no_fault_and_hides_no_other_mount(lab, monkeypatch):
    monkeypatch.setattr(mounts, "RATE_LIMIT_WAIT_S", 0)
    cluster = lab.cluster("n1")
    responses = {
        "sys/auth": (200, {"busy/": {"type": "approle"}, "staff/": {"type": "ldap"}}),
        "auth/busy/holdfast-check": (429, ["rate limit quota exceeded"]),
        "auth/staff/holdfast-check": (404, ["backend is nil"]),
    }
    respond(monkeypatch, lab.nodes["n1"], responses)
    result = run(lab.params(cluster))
    assert ["auth/staff/" in problem for problem in result["problems"]] == [True]
    assert "the mount auth/busy/: a rate limit denies the request" in result["not_checked"]


@pytest.mark.parametrize("namespace", ["büro/", "团队/"])
def test_a_namespace_is_sent_in_utf8(namespace):
    header = client._headers(Settings(namespace=namespace))["X-Vault-Namespace"]
    assert header.encode("latin-1") == namespace.encode()


def test_the_checksums_of_external_plugins_are_observed(lab, monkeypatch):
    cluster = lab.cluster("n1")
    methods = {"a/": {"type": "own", "running_sha256": "12"}, "token/": {"type": "token", "running_sha256": ""}}
    respond(monkeypatch, lab.nodes["n1"], {"sys/auth": (200, methods), "auth/a/holdfast-check": (200, {})})
    assert run(lab.params(cluster))["observed"]["plugins"] == {"auth/a/": "12"}
