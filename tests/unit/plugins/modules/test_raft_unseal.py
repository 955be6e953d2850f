# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import contextlib
import itertools
import json
import pathlib
import typing as t

import pytest
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.session import try_node
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.workers import MIN_REQUEST_TIMEOUT_S
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client
from ansible_collections.holdfast.raft.plugins.modules import raft_unseal
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster, Lab, lead_alone


def run(params: dict[str, t.Any], check: bool = False) -> dict[str, t.Any]:
    return run_module(raft_unseal.main, params, check)


@pytest.fixture
def cluster(lab: Lab) -> FakeCluster:
    """Provide three servers, two of which are sealed."""
    found = lab.cluster("n1", "n2", "n3")
    lab.nodes["n2"].sealed = lab.nodes["n3"].sealed = True
    return found


def params(lab: Lab, **extra: t.Any) -> dict[str, t.Any]:
    return lab.params(url=[node.url for node in lab.nodes.values()], **extra)


def test_unseals_sealed_servers_with_only_the_required_keys(lab: Lab, cluster: FakeCluster) -> None:
    predicted = run(params(lab, shares=cluster.shares), check=True)
    assert lab.nodes["n2"].sealed
    result = run(params(lab, shares=cluster.shares))
    assert result["changed"]
    assert result["unsealed"] == [lab.nodes["n2"].url, lab.nodes["n3"].url]
    assert predicted == result
    assert not any(node.sealed for node in lab.nodes.values())
    assert lab.nodes["n2"].requests.count(("PUT", "sys/unseal")) == 3
    assert lab.nodes["n1"].requests.count(("PUT", "sys/unseal")) == 0
    again = run(params(lab, shares=cluster.shares))
    assert not again["changed"]
    assert again["diff"]["before"] == again["diff"]["after"]


def test_keys_are_read_from_a_file_or_a_command(lab: Lab, cluster: FakeCluster, tmp_path: pathlib.Path) -> None:
    path = tmp_path / "init.json"
    path.write_text(json.dumps({"keys_base64": cluster.shares, "root_token": "s.x"}))
    assert run(params(lab, shares_file=str(path)))["changed"]
    lab.nodes["n2"].sealed = True
    assert run(params(lab, shares_command=["sh", "-c", f"cat {path}"]))["changed"]
    with pytest.raises(ModuleFailed, match="shares and shares_file are mutually exclusive"):
        run(params(lab, shares_file=str(path), shares=cluster.shares))
    with pytest.raises(ModuleFailed, match="cannot be read: No such file"):
        run(params(lab, shares_file=str(tmp_path / "absent")))
    (tmp_path / "empty").write_text("{}")
    with pytest.raises(ModuleFailed, match="contains no unseal keys"):
        run(params(lab, shares_file=str(tmp_path / "empty")))


@pytest.mark.parametrize(
    ("content", "text"),
    [
        ("", r"no unseal keys \(it is empty\)"),
        ('{\n"keys": [\n}', r"\(it is not valid JSON: line 3, column 1\)"),
        ("{}", "contains no unseal keys"),
    ],
)
def test_a_damaged_key_file_is_reported(
    lab: Lab, cluster: FakeCluster, tmp_path: pathlib.Path, content: str, text: str
) -> None:
    path = tmp_path / "init.json"
    path.write_text(content)
    with pytest.raises(ModuleFailed, match=text):
        run(params(lab, shares_file=str(path)))


def printed(cluster: FakeCluster) -> str:
    """Return the keys in the human-readable format of `operator init`."""
    keys = "".join(f"Unseal Key {number}: {share}\n" for number, share in enumerate(cluster.shares, 1))
    about = (
        "Vault initialized with 5 key shares and a key threshold of 3. Please securely\n"
        "distribute the key shares printed above."
    )
    return f"{keys}\nInitial Root Token: {cluster.token}\n\n{about}\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("form", ["printed", "lines", "json"])
def test_key_files_in_common_formats_are_accepted(
    lab: Lab, cluster: FakeCluster, tmp_path: pathlib.Path, form: str, encoding: str
) -> None:
    """Ordinary words must not be treated as keys and masked. Some editors and shells add a byte order mark."""
    text = {
        "printed": printed(cluster),
        "lines": "".join(f" {share} \r\n" for share in cluster.shares),
        "json": json.dumps({"keys_base64": [f"{share} " for share in cluster.shares]}),
    }[form]
    (tmp_path / "init").write_bytes(text.encode(encoding))
    assert run(params(lab, shares_file=str(tmp_path / "init")))["changed"]
    assert not lab.nodes["n2"].sealed


def test_a_damaged_key_with_a_note_gets_a_warning_and_the_others_are_used(
    lab: Lab, cluster: FakeCluster, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Version 0.4.0 skipped such a line, and unsealed."""
    warnings: list[str] = []
    monkeypatch.setattr(raft_unseal.module_base, "warn", lambda _module, text: warnings.append(text))
    damaged = "Ab1/" * 10 + "c"
    (tmp_path / "init").write_text(f"Our keys\nUnseal Key 9: {damaged} (safe B)\n{printed(cluster)}")
    assert run(params(lab, shares_file=str(tmp_path / "init")))["changed"]
    assert not lab.nodes["n2"].sealed
    assert [("line 2" in text, damaged in text) for text in warnings] == [(True, False)]


@pytest.mark.parametrize(
    "content", ["the shares are 1 in the safe", "cXE=\ncXE=\ncXE=\n", '{"keys": ["%s"]}' % ("ab" * 300)]
)
def test_text_that_is_not_a_key_is_neither_masked_nor_sent(
    lab: Lab, cluster: FakeCluster, tmp_path: pathlib.Path, content: str
) -> None:
    path = tmp_path / "notes 1 in the safe"
    path.write_text(content)
    with pytest.raises(ModuleFailed, match="notes 1 in the safe gives unseal keys that are encrypted or damaged"):
        run(params(lab, shares_file=str(path)))
    lab.nodes["n2"].given = ["another keeper's"]
    for partial in (False, True):
        with pytest.raises(ModuleFailed, match="got no unseal keys: those given are encrypted or damaged"):
            run(params(lab, shares=["ab" * 300, "cd" * 300, "ef" * 300], partial=partial))
    assert lab.nodes["n2"].given == ["another keeper's"]


def test_unseal_progress_from_others_is_reset(lab: Lab, cluster: FakeCluster) -> None:
    lab.nodes["n2"].given = ["somebody's", "wrong ones"]
    assert run(params(lab, shares=cluster.shares))["changed"]
    assert not lab.nodes["n2"].sealed


def test_key_holders_unseal_one_after_another(lab: Lab, cluster: FakeCluster) -> None:
    """Each holder submits one key to all servers."""
    sealed = [lab.nodes[name].url for name in ("n2", "n3")]

    def keeper(number: int, check: bool = False) -> dict[str, t.Any]:
        return run(params(lab, shares=[cluster.shares[number]], partial=True, wait_timeout=5), check)

    assert keeper(0, check=True)["changed"]
    first = keeper(0)
    assert (first["changed"], first["unsealed"]) == (True, [])
    assert first["progress"] == dict.fromkeys(sealed, "1 of 3 shares")
    assert not keeper(0)["changed"], "the same share again is no progress"
    assert keeper(1)["progress"] == dict.fromkeys(sealed, "2 of 3 shares")
    assert keeper(2, check=True)["unsealed"] == sealed
    last = keeper(2)
    assert (last["unsealed"], last["progress"]) == (sealed, {})
    assert not keeper(3)["changed"]


def test_a_slow_server_is_waited_for(lab: Lab, cluster: FakeCluster) -> None:
    lab.nodes["n3"].sealed_reads = 3
    assert run(params(lab, shares=cluster.shares))["changed"]
    assert lab.nodes["n3"].sealed_reads == 0


def test_wrong_keys_are_reported_without_being_shown(lab: Lab, cluster: FakeCluster) -> None:
    other = FakeCluster(5, 3)
    with pytest.raises(ModuleFailed, match="refused the unseal keys") as caught:
        run(params(lab, shares=other.shares))
    assert other.shares[0] not in json.dumps(caught.value.result)
    assert lab.nodes["n2"].sealed


def test_shares_are_not_blamed_for_other_faults(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An example is a joining server whose cluster port is in use."""
    monkeypatch.setattr(lab.nodes["n2"], "unseal", lambda body: (500, ["failed to join: address already in use"]))
    with pytest.raises(ModuleFailed, match="could not be unsealed: failed to join: address already in use") as caught:
        run(params(lab, shares=cluster.shares))
    assert "the unseal keys of this cluster" not in str(caught.value)


def test_too_few_keys_are_reported_before_anything_is_sent(lab: Lab, cluster: FakeCluster) -> None:
    with pytest.raises(ModuleFailed, match="needs 3 different unseal keys, 2 were given"):
        run(params(lab, shares=[cluster.shares[0], cluster.shares[1], cluster.shares[0]]))
    assert lab.nodes["n2"].requests.count(("PUT", "sys/unseal")) == 0


def test_an_uninitialised_server_is_an_error(lab: Lab, cluster: FakeCluster) -> None:
    lab.node("n4")
    with pytest.raises(ModuleFailed, match="is not initialised: use raft_bootstrap"):
        run(params(lab, shares=cluster.shares))


def test_an_unreachable_server_is_an_error(lab: Lab, cluster: FakeCluster) -> None:
    with pytest.raises(ModuleFailed, match=r"no connection to https://127\.0\.0\.1:1"):
        run({**params(lab, shares=cluster.shares), "url": ["https://127.0.0.1:1"], "wait_timeout": 1})


def test_a_server_that_listens_later_is_waited_for(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    readings: list[str] = []

    def late(client: Client) -> Node:
        readings.append(client.url)
        is_late = client.url == lab.nodes["n2"].url and readings.count(client.url) < 3
        return Node(client.url, error="refused") if is_late else try_node(client)

    monkeypatch.setattr(raft_unseal, "try_node", late)
    assert run(params(lab, shares=cluster.shares))["unsealed"] == [lab.nodes["n2"].url, lab.nodes["n3"].url]
    assert readings.count(lab.nodes["n2"].url) == 4, "twice in vain, then before and after the shares"


def test_a_hung_server_does_not_block_the_others(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It accepts the connection but responds only after all others are unsealed."""
    hung, found = lab.nodes["n2"], []
    hung.delay = 30  # The search for a leader gives up on it.

    def answer(*request: t.Any, said: t.Any = hung.answer) -> t.Any:
        if not found:
            found.append(until(lambda: not lab.nodes["n3"].sealed))
        return said(*request)

    monkeypatch.setattr(hung, "answer", answer)
    assert run(params(lab, shares=cluster.shares, timeout=60))["unsealed"] == [hung.url, lab.nodes["n3"].url]
    assert found == [True]


def test_no_request_outlives_the_deadline(lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise each request could take the full connection timeout."""
    allowed: list[float] = []
    monkeypatch.setattr(
        raft_unseal,
        "try_node",
        lambda client: allowed.append(client.settings.timeout) or Node(client.url, error="silent"),
    )
    with pytest.raises(ModuleFailed, match="last state: silent; silent; silent"):
        run(params(lab, shares=cluster.shares, timeout=3600, wait_timeout=1))
    assert max(allowed) <= MIN_REQUEST_TIMEOUT_S


def test_uninitialised_and_unreachable_servers_can_be_ignored(lab: Lab, cluster: FakeCluster) -> None:
    lab.node("n4")
    wish = params(lab, shares=cluster.shares, ignore=["uninitialized", "unreachable"])
    result = run({**wish, "url": [*wish["url"], "https://127.0.0.1:1"]})
    assert result["unsealed"] == [lab.nodes["n2"].url, lab.nodes["n3"].url]


def test_check_mode_works_after_a_predicted_bootstrap(lab: Lab, tmp_path: pathlib.Path) -> None:
    node = lab.node("n4")
    wish = lab.params(url=[node.url], shares_file=str(tmp_path / "init.json"))
    assert run(wish, check=True)["unsealed"] == [node.url]
    with pytest.raises(ModuleFailed, match="cannot be read"):
        run(wish)
    node.cluster = FakeCluster(5, 3)
    with pytest.raises(ModuleFailed, match="needs 3 different unseal keys, 0 were given"):
        run(wish, check=True)


def test_an_unreachable_server_does_not_block_the_others(lab: Lab, cluster: FakeCluster) -> None:
    wish = params(lab, shares=cluster.shares, wait_timeout=1)
    with pytest.raises(ModuleFailed, match=r"no connection to https://127\.0\.0\.1:1") as caught:
        run({**wish, "url": ["https://127.0.0.1:1", *wish["url"]]})
    assert (caught.value.result["changed"], caught.value.result["unsealed"]) == (
        True,
        [lab.nodes["n2"].url, lab.nodes["n3"].url],
    )
    assert not any(node.sealed for node in lab.nodes.values())


def test_auto_unseal_servers_need_no_keys(lab: Lab, cluster: FakeCluster, tmp_path: pathlib.Path) -> None:
    """The module only waits for servers with auto-unseal.

    For a server with a Shamir seal, it reports the missing keys.
    """
    path = tmp_path / "init.json"
    path.write_text(json.dumps({"keys": [], "keys_base64": [], "recovery_keys_base64": ["YQ=="], "root_token": "s.x"}))
    with pytest.raises(ModuleFailed, match="needs 3 different unseal keys, 0 were given"):
        run(params(lab, shares_file=str(path)))
    for node in lab.nodes.values():
        node.seal_type, node.sealed, node.sealed_reads = "transit", False, 2
    result = run(params(lab, shares_file=str(path)))
    assert len(result["unsealed"]) == 3
    assert not run(params(lab, shares_file=str(tmp_path / "absent.json")))["changed"], "they need no file either"
    assert not any(("PUT", "sys/unseal") in node.requests for node in lab.nodes.values())


def test_a_sealed_auto_unseal_server_is_reported_as_needing_a_restart(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The module must not wait for the timeout or report missing keys."""
    monkeypatch.setattr(raft_unseal, "AUTO_UNSEAL_TIMEOUT_S", 0.2)
    lab.nodes["n2"].seal_type = "transit"
    with pytest.raises(
        ModuleFailed,
        match=f"^{lab.nodes['n2'].url} is sealed and .* unseals only when it is restarted; completed .*: unsealed ",
    ) as caught:
        run(params(lab, shares=cluster.shares, wait_timeout=3600))
    assert caught.value.result["unsealed"] == [lab.nodes["n3"].url]
    # Check mode must not predict an unseal.
    with pytest.raises(ModuleFailed, match=r"unseals only when it is restarted$"):
        run(params(lab, shares=cluster.shares), check=True)
    said: list[str] = []
    monkeypatch.setattr(raft_unseal.module_base, "warn", lambda _module, text: said.append(text))
    for check in (True, False):
        done = run(params(lab, shares=cluster.shares, wait=False), check=check)
        assert (done["changed"], done["unsealed"]) == (False, [])
        assert "unseals only when it is restarted" in said.pop()


def test_check_mode_waits_for_auto_unseal(lab: Lab, cluster: FakeCluster) -> None:
    for node in lab.nodes.values():
        node.seal_type, node.sealed, node.sealed_reads = "transit", False, 2
    assert len(run(params(lab, shares=[]), check=True)["unsealed"]) == 3


@pytest.mark.parametrize("certificate", ["server", "named"])
def test_a_tls_failure_is_not_retried(lab: Lab, cluster: FakeCluster, certificate: str) -> None:
    """Either the client certificate is missing, or the server's certificate has the wrong name."""
    lab.node("n4", certificate, mutual=certificate == "server").cluster = cluster
    with pytest.raises(ModuleFailed, match=r"^no TLS connection to .*ertificate"):
        run(params(lab, shares=cluster.shares, wait_timeout=3600))
    assert not lab.nodes["n2"].sealed


def test_a_timeout_names_the_servers_that_do_not_respond(lab: Lab, cluster: FakeCluster) -> None:
    lab.nodes["n3"].stop()
    with pytest.raises(ModuleFailed, match="timed out after 3 s") as caught:
        run(params(lab, shares=cluster.shares, wait_timeout=3))
    assert caught.value.result["not_answering"] == [lab.nodes["n3"].url]


def sealed_servers(lab: Lab) -> list[str]:
    return [name for name, node in lab.nodes.items() if node.sealed]


def keep_old_data(lab: Lab, name: str, index: int, leader: str = "n1") -> None:
    """Let a server report a log that never changes, like a member that a quorum recovery has left out."""
    status = {"leader_address": lab.nodes[leader].url, "raft_applied_index": index, "raft_committed_index": index}
    lab.nodes[name].responses["sys/leader"] = (200, status)


@pytest.mark.parametrize(("lead", "leader"), [(-1, "n1"), (5, "n1"), (0, "n3")], ids=["behind", "ahead", "other"])
def test_only_one_old_member_is_ever_unsealed(lab: Lab, cluster: FakeCluster, lead: int, leader: str) -> None:
    for name in ("n2", "n3"):
        keep_old_data(lab, name, cluster.index + lead, leader)
    everything = params(lab, shares=cluster.shares, wait_timeout=1)
    with pytest.raises(ModuleFailed, match="does not follow the leader"):
        run(everything)
    (sealed,) = sealed_servers(lab)

    limited = {**everything, "url": [lab.nodes[sealed].url], "watched": everything["url"]}
    for again in (everything, limited, {**everything, "partial": True}, {**everything, "wait": False}):
        with pytest.raises(ModuleFailed, match="does not follow the leader"):
            run(again)
    assert ("PUT", "sys/unseal") not in lab.nodes[sealed].requests


def test_an_old_member_that_comes_alone_fails_the_task(lab: Lab, cluster: FakeCluster) -> None:
    lab.nodes["n2"].sealed = False
    keep_old_data(lab, "n3", cluster.index - 1)
    with pytest.raises(ModuleFailed, match="does not follow the leader"):
        run(params(lab, shares=cluster.shares, wait_timeout=1))


def test_a_sealed_holdfast_server_must_follow_before_it_gets_keys(lab: Lab, cluster: FakeCluster) -> None:
    for node in lab.nodes.values():
        node.holdfast = True
    lab.nodes["n2"].stuck_at = cluster.index - 1
    with pytest.raises(ModuleFailed, match="does not follow the leader"):
        run(params(lab, shares=cluster.shares, wait_timeout=1))
    assert sealed_servers(lab) == ["n2"]


def test_a_member_that_is_catching_up_blocks_no_other(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.index = 10**6
    index = itertools.count(1)
    for name in ("n2", "n3"):
        status = lab.nodes[name].leader
        monkeypatch.setattr(lab.nodes[name], "leader", lambda old=status: {**old(), "raft_applied_index": next(index)})
    assert len(run(params(lab, shares=cluster.shares))["unsealed"]) == 2


def test_a_dead_host_blocks_no_other_beside_a_leader(lab: Lab, cluster: FakeCluster) -> None:
    lab.nodes["n2"].stop()
    assert run(params(lab, shares=cluster.shares, ignore=["unreachable"]))["unsealed"] == [lab.nodes["n3"].url]


def test_without_a_leader_all_servers_are_unsealed(lab: Lab, cluster: FakeCluster) -> None:
    lab.nodes["n1"].stop()
    for name in ("n2", "n3"):
        keep_old_data(lab, name, cluster.index - 1)
    assert len(run(params(lab, shares=cluster.shares, ignore=["unreachable"], wait=False))["unsealed"]) == 2


def test_the_last_servers_find_the_leader_that_the_others_have_elected(lab: Lab, cluster: FakeCluster) -> None:
    lab.nodes["n1"].sealed = True
    for name in ("n2", "n3"):
        keep_old_data(lab, name, cluster.index - 1)
    last = [lab.nodes[name].url for name in ("n2", "n3")]
    with pytest.raises(ModuleFailed, match="does not follow the leader"):
        run(params(lab, shares=cluster.shares, last=last, wait_timeout=1))
    assert sealed_servers(lab) in (["n2"], ["n3"])


def test_the_last_servers_are_not_unsealed_alone(lab: Lab, cluster: FakeCluster) -> None:
    lab.nodes["n1"].sealed = True
    for name in ("n2", "n3"):
        keep_old_data(lab, name, cluster.index - 1)
    last = [lab.nodes[name].url for name in ("n2", "n3")]
    with pytest.raises(ModuleFailed):
        run({**params(lab, shares=cluster.shares, last=last, wait_timeout=1), "url": last})
    assert sealed_servers(lab) == ["n1", "n2", "n3"]


def test_a_leader_that_stops_responding_lifts_no_refusal(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("n2", "n3"):
        keep_old_data(lab, name, cluster.index - 1)
    status = lab.nodes["n1"].leader
    monkeypatch.setattr(lab.nodes["n1"], "leader", lambda: {**status(), "is_self": len(sealed_servers(lab)) == 2})
    with pytest.raises(ModuleFailed, match="does not follow the leader"):
        run(params(lab, shares=cluster.shares, wait_timeout=1))
    assert len(sealed_servers(lab)) == 1


@pytest.fixture
def four(lab: Lab) -> FakeCluster:
    """Provide a leader, its follower, the sealed n3, and n4, which is unsealed and gets no more of the log."""
    found = lab.cluster("n1", "n2", "n3", "n4")
    lab.nodes["n3"].sealed = True
    lab.nodes["n4"].stuck_at = found.index - 1
    return found


def test_a_member_that_is_cut_off_keeps_no_other_sealed(lab: Lab, four: FakeCluster) -> None:
    options = params(lab, shares=four.shares, wait_timeout=1)
    assert run(options, check=True)["unsealed"] == run(options)["unsealed"] == [lab.nodes["n3"].url]
    assert sealed_servers(lab) == []


@pytest.mark.parametrize("sign", ["no follower", "another leader", "another cluster port", "a longer log"])
def test_a_server_with_a_sign_of_a_recovery_keeps_others_sealed(lab: Lab, four: FakeCluster, sign: str) -> None:
    status = lab.nodes["n4"].leader()
    if sign == "no follower":
        lab.nodes["n2"].stop()
    elif sign == "another leader":
        status["leader_address"] = lab.nodes["n3"].url
    elif sign == "another cluster port":
        status["leader_cluster_address"] = "https://127.0.0.1:1"
    else:
        status["raft_applied_index"] = four.index + 1
    lab.nodes["n4"].responses["sys/leader"] = (200, status)
    with pytest.raises(ModuleFailed, match="does not follow the leader"):
        run(params(lab, shares=four.shares, ignore=["unreachable"], wait_timeout=1))
    assert sealed_servers(lab) == ["n3"]


@pytest.mark.parametrize("is_lost", [False, True])
def test_a_limit_leaves_out_a_server_that_names_an_earlier_leader(lab: Lab, four: FakeCluster, is_lost: bool) -> None:
    keep_old_data(lab, "n4", four.index - 1, leader="n3")
    *others, limit, left_out = params(lab)["url"]
    options = lab.params(url=[limit], watched=[*others, limit, left_out], left_out=[*others, left_out], wait_timeout=1)
    with pytest.raises(ModuleFailed, match="does not follow") if is_lost else contextlib.nullcontext():
        run({**options, "shares": four.shares, "last": [limit] if is_lost else []})
    assert lab.nodes["n3"].sealed is is_lost


def test_a_holdfast_server_that_follows_waits_for_no_other(lab: Lab, cluster: FakeCluster) -> None:
    for node in lab.nodes.values():
        node.holdfast = True
    lab.nodes["n3"].sealed = False
    keep_old_data(lab, "n3", cluster.index - 1, leader="n2")
    run(params(lab, shares=cluster.shares, wait_timeout=1))
    assert sealed_servers(lab) == []


@pytest.mark.parametrize("is_alone", [False, True], ids=["one task", "the last host's task"])
def test_a_task_that_has_made_a_second_leader_fails(lab: Lab, cluster: FakeCluster, is_alone: bool) -> None:
    """No leader serves before the task, so it cannot know the old members."""
    lab.nodes["n1"].sealed = True
    lab.nodes["n3"].sealed = False
    keep_old_data(lab, "n3", cluster.index - 1, leader="n2")
    for name in ("n1", "n2"):
        lead_alone(lab, name, once_unsealed=["n1", "n2"])
    options = params(lab, shares=cluster.shares)
    if is_alone:
        lab.nodes["n2"].sealed = False
        options.update(url=[lab.nodes["n1"].url], watched=options["url"])
    with pytest.raises(ModuleFailed, match=f"two leaders: .*{lab.nodes['n2'].url}") as caught:
        run(options)
    assert lab.nodes["n1"].url in caught.value.result["unsealed"]


def test_two_leaders_from_before_the_task_keep_no_follower_sealed(lab: Lab, cluster: FakeCluster) -> None:
    lab.nodes["n2"].sealed = False
    lead_alone(lab, "n2")
    assert run(params(lab, shares=cluster.shares))["unsealed"] == [lab.nodes["n3"].url]


@pytest.mark.parametrize("lagging", [["n3"], ["n2", "n3"]])
def test_after_an_election_only_several_lagging_servers_fail_the_task(
    lab: Lab, cluster: FakeCluster, lagging: list[str]
) -> None:
    for name in lagging:
        keep_old_data(lab, name, cluster.index - 1)
    lead_alone(lab, "n1", once_unsealed=["n2", "n3"])
    with pytest.raises(ModuleFailed, match="does not follow") if len(lagging) > 1 else contextlib.nullcontext():
        run(params(lab, shares=cluster.shares, wait_timeout=1))
    assert sealed_servers(lab) == []


def test_a_task_for_one_server_watches_the_election_while_another_is_sealed(lab: Lab) -> None:
    """Earlier tasks have unsealed the old members n2 and n3. Both sides need some time for their election."""
    cluster = lab.cluster("n1", "n2", "n3", "n4")
    for name in ("n1", "n4"):
        lab.nodes[name].sealed = True
    keep_old_data(lab, "n3", cluster.index - 1, leader="n2")
    for name in ("n1", "n2"):
        lead_slowly(lab, name, readings=5)
    options = params(lab, shares=cluster.shares, wait_timeout=20)
    with pytest.raises(ModuleFailed, match="two leaders"):
        run({**options, "url": [lab.nodes["n1"].url], "watched": options["url"]})


def test_left_out_servers_that_do_not_follow_are_watched(lab: Lab) -> None:
    """The recovered n1 and n4 agree before the old members n2 and n3 have elected their own leader."""
    cluster = lab.cluster("n1", "n2", "n3", "n4")
    lab.nodes["n1"].sealed = True
    keep_old_data(lab, "n3", cluster.index - 1, leader="n2")
    lead_slowly(lab, "n2", readings=5)
    lab.nodes["n2"].stuck_at = cluster.index - 1
    first, *others = params(lab)["url"]
    options = lab.params(url=[first], watched=[first, *others], left_out=others, wait_timeout=20)
    with pytest.raises(ModuleFailed, match="two leaders"):
        run({**options, "shares": cluster.shares})


def lead_slowly(lab: Lab, name: str, readings: int) -> None:
    """Let a server lead once its status has been read several times since n1 was unsealed."""
    node = lab.nodes[name]
    status = node.leader
    count = itertools.count()

    def leader() -> dict[str, t.Any]:
        leads = not lab.nodes["n1"].sealed and next(count) >= readings
        return {**status(), "is_self": leads, "leader_address": node.url if leads else ""}

    node.leader = leader
