# SPDX-License-Identifier: Apache-2.0
"""Tests of join retries: the single retry loop, `join-status`, and the loss of the leader between the phases."""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, ClassVar

import pytest

from holdfast.api.status import seal_status
from holdfast.cluster.params import parse
from holdfast.discovery.registry import PROVIDERS
from holdfast.discovery.types import Finder
from holdfast.seals.types import Seal
from tests.http_stub import Server, certificate, reasons, serving
from tests.polling import eventually

NewNode = Callable[..., Any]
JOIN = "sys/storage/raft/join"
STATUS = "sys/storage/raft/join-status"
NOT_PENDING: dict[str, Any] = {"pending": False, "since": None, "attempts": 0, "candidates": []}
NO_LEADER = "local node not active but active cluster node not found"


@pytest.fixture(autouse=True)
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("holdfast.cluster.joiner._RETRY_DELAY_S", 0.01)


async def status(node: Any) -> dict[str, Any]:
    code, body = await node.call("GET", STATUS, token="")
    assert code == 200
    return dict(body)


async def status_when(node: Any, condition: Callable[[dict[str, Any]], bool]) -> dict[str, Any]:
    async def matching_status() -> dict[str, Any] | None:
        current = await status(node)
        return current if condition(current) else None

    return await eventually(matching_status)


def flaky(node: Any, path: str, failures: int, status: int = 500, text: str = NO_LEADER) -> Server:
    """Serve `node` over HTTP, failing the first `failures` requests whose path ends in `path`."""
    left = [failures]

    async def answer(asked: str, body: dict[str, Any]) -> tuple[int, Any, dict[str, str]]:
        if asked.endswith(path) and left[0]:
            left[0] -= 1
            return status, {"errors": [text]}, {}
        return *(await node.call("PUT", asked, body, token="")), {}

    return Server(answer)


def refusing(status: int, text: str, context: Any = None) -> Server:
    async def answer(_: str, __: dict[str, Any]) -> tuple[int, Any, dict[str, str]]:
        return status, {"errors": [text]}, {}

    return Server(answer, context)


async def test_status_until_a_leader_comes_up(new_node: NewNode, caplog: Any) -> None:
    first, second = new_node("raft1"), new_node("raft2")
    assert await status(second) == NOT_PENDING
    async with serving(first) as server:
        body = {"leader_api_addr": server.url, "retry": True}
        assert await second.call("POST", JOIN, body) == (200, {"joined": False})
        found = await status_when(second, lambda now: now["attempts"] >= 3)
        assert found["pending"] is True
        assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ", found["since"])
        address = server.url.removeprefix("http://")
        assert found["candidates"] == [{"address": address, "class": "no_answer"}]
        assert reasons(caplog) == (
            f"join failed, trying again: {server.url}: the server responded with 503: Vault is sealed"
        ), "once, and only here"
        await first.init()
        await first.unseal()
        await eventually(second.core.joining)
        assert (await status(second)) == {**found, "attempts": (await status(second))["attempts"], "candidates": []}
        await second.unseal(first.keys)
        await eventually(lambda: not second.core.sealed())
        await status_when(second, lambda now: now == NOT_PENDING)
    await second.core.shutdown()
    await first.core.shutdown()


async def test_a_refusal_is_classified_when_the_server_is_trusted(new_node: NewNode, tmp_path: Path) -> None:
    pem, context = certificate(tmp_path)
    node = new_node("raft2")
    async with refusing(400, "in use by a live server", context) as refuses, refusing(503, "Vault is sealed") as plain:
        stanzas = [{"leader_api_addr": refuses.url, "leader_ca_cert": pem}, {"leader_api_addr": plain.url}]
        node.core.keep_joining([parse(stanza) for stanza in stanzas])
        found = await status_when(node, lambda now: now["attempts"] >= 1)
        assert found["candidates"] == sorted(
            (
                {"address": refuses.url.removeprefix("https://"), "class": "refused"},
                {"address": plain.url.removeprefix("http://"), "class": "no_answer"},
            ),
            key=lambda candidate: candidate["address"],
        )
    await node.core.shutdown()


async def test_there_is_one_loop_for_the_last_retry_and_the_stanzas(new_node: NewNode) -> None:
    node = new_node("raft2")
    async with refusing(503, "x") as stanza, refusing(503, "x") as first, refusing(503, "x") as second:
        node.core.keep_joining([parse({"leader_api_addr": stanza.url})])
        for server in (first, first, second):
            assert (await node.call("POST", JOIN, {"leader_api_addr": server.url, "retry": True}))[0] == 200
        found = await status_when(node, lambda now: now["attempts"] >= 3)
        assert [item["address"] for item in found["candidates"]] == sorted(
            server.url.removeprefix("http://") for server in (stanza, second)
        )
        assert first.asked <= 2  # it was given up
        asked = stanza.asked, second.asked
        # A failed join stops neither of them.
        assert (await node.call("POST", JOIN, {"leader_api_addr": "http://127.0.0.1:1"}))[0] == 500
        await eventually(lambda: stanza.asked > asked[0] + 1 and second.asked > asked[1] + 1)
        # A reset stops the requested retry, but not the configured stanzas.
        assert (await node.call("PUT", "sys/unseal", {"reset": True}))[0] == 200
        await asyncio.sleep(0.05)
        asked = stanza.asked, second.asked
        await eventually(lambda: stanza.asked > asked[0] + 1)
        assert second.asked == asked[1]
    await node.core.shutdown()


class Changing:
    """A provider that returns `found`, which the test changes."""

    keys: ClassVar[Mapping[str, bool]] = {"token": True}
    found: ClassVar[list[str]] = []

    def parse(self, settings: Mapping[str, str]) -> Finder:
        return self

    async def addresses(self) -> list[str]:
        return list(self.found)


async def test_every_round_searches_again(
    cluster: Any, new_node: NewNode, monkeypatch: pytest.MonkeyPatch, caplog: Any
) -> None:
    monkeypatch.setitem(PROVIDERS, "changing", Changing)
    caplog.set_level(logging.DEBUG)
    node = new_node("raft2")
    async with serving(cluster) as server:
        body = {"auto_join": "provider=changing token=hunter2", "auto_join_scheme": "http", "retry": True}
        assert await node.call("POST", JOIN, body) == (200, {"joined": False})
        found = await status_when(node, lambda now: now["attempts"] >= 2)
        assert found["candidates"] == []
        monkeypatch.setattr(Changing, "found", ["127.0.0.1:1", server.url.removeprefix("http://")])
        await eventually(node.core.joining)
    assert "auto_join: no server was found (provider=changing token=<hidden>)" in reasons(caplog)
    assert "hunter2" not in " ".join(str(vars(record)) for record in caplog.records)
    await node.core.shutdown()


async def test_phase_two_is_retried_after_leader_loss_without_new_unseal_keys(
    cluster: Any, new_node: NewNode, caplog: Any
) -> None:
    """`retry_join` retries by itself if phase two returns 500 during a leader change."""
    node = new_node("raft2")
    async with flaky(cluster, "bootstrap/answer", 2) as server:
        node.core.keep_joining([parse({"leader_api_addr": server.url})])
        await eventually(node.core.joining)
        await node.unseal(cluster.keys)
        await eventually(lambda: not node.core.sealed())
    assert NO_LEADER in reasons(caplog)
    await node.core.shutdown()


async def test_a_retry_leaves_a_held_challenge_and_the_shares_alone(cluster: Any, new_node: NewNode) -> None:
    node = new_node("raft2")
    async with serving(cluster) as server:
        assert (await node.call("POST", JOIN, {"leader_api_addr": server.url}))[0] == 200
        assert (await node.call("PUT", "sys/unseal", {"key": cluster.keys[0]}))[1]["progress"] == 1
        body = {"leader_api_addr": "http://127.0.0.1:1", "retry": True}
        assert await node.call("POST", JOIN, body) == (200, {"joined": False})
        assert seal_status(node.core)["progress"] == 1
        await node.unseal(cluster.keys[1:])
        await eventually(lambda: not node.core.sealed())
    await node.core.shutdown()


async def test_a_join_without_retry_reports_failure_to_the_key_holder(cluster: Any, new_node: NewNode) -> None:
    node = new_node("raft2")
    async with flaky(cluster, "bootstrap/answer", 1) as server:
        assert (await node.call("POST", JOIN, {"leader_api_addr": server.url}))[0] == 200
        for key in cluster.keys[:2]:
            await node.call("PUT", "sys/unseal", {"key": key})
        code, body = await node.call("PUT", "sys/unseal", {"key": cluster.keys[2]})
        assert (code, body["errors"]) == (
            500,
            [
                "failed to join raft cluster: failed to send answer to raft leader node: "
                f"{server.url}: the server responded with 500: {NO_LEADER}"
            ],
        )
        assert (await status(node))["pending"] is True
        await node.unseal(cluster.keys)
        await eventually(lambda: not node.core.sealed())
    await node.core.shutdown()


async def test_a_refused_answer_ends_the_attempt(cluster: Any, new_node: NewNode) -> None:
    node = new_node("raft2")
    async with flaky(cluster, "bootstrap/answer", 1, 400, "no cluster_addr provided") as server:
        node.core.keep_joining([parse({"leader_api_addr": server.url})])
        await eventually(node.core.joining)
        for key in cluster.keys[:2]:
            await node.call("PUT", "sys/unseal", {"key": key})
        code, body = await node.call("PUT", "sys/unseal", {"key": cluster.keys[2]})
        assert code == 500
        assert "no cluster_addr provided" in body["errors"][0]
        await node.unseal(cluster.keys)
        await eventually(lambda: not node.core.sealed())
    await node.core.shutdown()


async def test_reset_ends_an_answer_that_is_tried_again(
    cluster: Any, new_node: NewNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("holdfast.cluster.joiner._ARRIVAL_WAIT_S", 0.01)
    node = new_node("raft2")
    async with flaky(cluster, "bootstrap/answer", 1_000_000) as server:
        body = {"leader_api_addr": server.url, "retry": True}
        assert await node.call("POST", JOIN, body) == (200, {"joined": False})
        await eventually(node.core.joining)
        await node.unseal(cluster.keys)
        found = await status_when(node, lambda now: now["attempts"] >= 2)
        assert found["pending"] is True
        code, body = await node.call("POST", JOIN, body)
        assert code == 500
        assert "an earlier join of this server is being completed" in body["errors"][0]
        assert (await node.call("PUT", "sys/unseal", {"reset": True}))[0] == 200
        await status_when(node, lambda now: now == NOT_PENDING)
        await node.init(1, 1)
    await node.core.shutdown()


@pytest.mark.parametrize(("code", "text"), [(500, NO_LEADER), (400, "no cluster_addr provided")])
async def test_an_auto_unseal_server_retries_until_it_has_joined(
    pocket: Any, caplog: Any, code: int, text: str
) -> None:
    """After a failed answer, the server drops its challenge and requests a new one."""
    first, second = await pocket("raft1"), await pocket("raft2")
    await first.call("PUT", "sys/init", {})
    await eventually(lambda: first.core.active_since())
    async with flaky(first, "bootstrap/answer", 2, code, text) as server:
        assert (await second.call("POST", JOIN, {"leader_api_addr": server.url}))[0] == 500
        assert not second.core.initialized(), "it can be joined again"
        second.core.keep_joining([parse({"leader_api_addr": server.url})])
        await eventually(lambda: not second.core.sealed())
    assert reasons(caplog).count(text) == 2, "once for the join, and once for the loop"
    for node in (first, second):
        await node.core.shutdown()


async def test_a_cancelled_join_leaves_no_unanswered_challenge(pocket: Any) -> None:
    first, second = await pocket("raft1"), await pocket("raft2")
    await first.call("PUT", "sys/init", {})
    await eventually(lambda: first.core.active_since())
    opening = asyncio.Event()

    async def never(_: str) -> Seal:
        opening.set()
        await asyncio.sleep(60)
        raise AssertionError

    usable, second.core.seals.usable = second.core.seals.usable, never
    async with serving(first) as server:
        caller = asyncio.create_task(second.call("POST", JOIN, {"leader_api_addr": server.url}))
        await asyncio.wait_for(opening.wait(), 5)
        caller.cancel()
        await asyncio.wait({caller}, timeout=5)
        assert not second.core.initialized()
        second.core.seals.usable = usable
        assert (await second.call("POST", JOIN, {"leader_api_addr": server.url}))[0] == 200
        await eventually(lambda: not second.core.sealed())
    for node in (first, second):
        await node.core.shutdown()


async def test_a_different_seal_or_cluster_is_reported_as_a_mismatch(
    pocket: Any, new_node: NewNode, tmp_path: Path, caplog: Any
) -> None:
    first, other, shares = await pocket("raft1"), await pocket("raft2", b"\10" * 32), new_node("raft3")
    await first.call("PUT", "sys/init", {})
    await eventually(lambda: first.core.active_since())
    pem, context = certificate(tmp_path)
    async with serving(first, context) as server:
        join = {"leader_api_addr": server.url, "leader_ca_cert": pem, "retry": True}
        for node, text in ((other, "message authentication failed"), (shares, "mismatching seal types")):
            caplog.clear()
            assert await node.call("POST", JOIN, join) == (200, {"joined": False})
            found = await status_when(node, lambda now: now["attempts"] >= 1 and bool(now["candidates"]))
            assert found["candidates"] == [{"address": server.url.removeprefix("https://"), "class": "mismatch"}]
            assert text in reasons(caplog)
            assert not node.core.initialized()
    for node in (first, other, shares):
        await node.core.shutdown()


async def test_servers_in_every_state_report_their_join_status(cluster: Any, new_node: NewNode, dev: Any) -> None:
    joined, sealed = new_node("raft2"), new_node("raft3")
    async with serving(cluster) as server:
        for node in (joined, sealed):
            assert (await node.call("POST", JOIN, {"leader_api_addr": server.url}))[0] == 200
            assert (await status(node))["pending"] is True
        await joined.unseal(cluster.keys)
        await eventually(lambda: not joined.core.sealed())
        await sealed.unseal(cluster.keys)
        await eventually(lambda: not sealed.core.sealed())
    await cluster.call("PUT", "sys/seal", token=cluster.token)
    of_sealed = await status(cluster)
    assert of_sealed.pop("raft_applied_index") > 0
    assert isinstance(of_sealed.pop("has_leader"), bool)
    assert of_sealed == NOT_PENDING
    for node in (joined, dev, new_node("raft4")):
        assert await status(node) == NOT_PENDING
    await cluster.unseal()
    await cluster.call("POST", "sys/storage/raft/remove-peer", {"server_id": "raft3"})
    assert sealed.core.removed()
    assert await status(sealed) == NOT_PENDING
    for node in (joined, sealed):
        await node.core.shutdown()


def slow(node: Any, release: asyncio.Event | None = None) -> Server:
    """Serve `node` over HTTP with a delay, so that it responds after any other server, and not before `release`."""

    async def answer(asked: str, body: dict[str, Any]) -> tuple[int, Any, dict[str, str]]:
        if release is not None:
            await release.wait()
        await asyncio.sleep(0.05)
        return *(await node.call("PUT", asked, body, token="")), {}

    return Server(answer)


async def test_another_cluster_that_always_answers_first_does_not_keep_a_server_out(pocket: Any) -> None:
    """Any client can request a join with `retry`, in addition to the configured stanzas."""
    right, wrong, node = await pocket("raft1"), await pocket("raft1", b"\10" * 32), await pocket("raft2")
    for first in (right, wrong):
        await first.call("PUT", "sys/init", {})
        await eventually(lambda first=first: first.core.active_since())
    async with slow(right) as server, serving(wrong) as other:
        node.core.keep_joining([parse({"leader_api_addr": server.url})])
        assert (await node.call("POST", JOIN, {"leader_api_addr": other.url, "retry": True}))[0] == 200
        await eventually(lambda: not node.core.sealed())
        assert node.cluster.cluster_id() == right.cluster.cluster_id()
    for first in (right, wrong, node):
        await first.core.shutdown()


async def test_a_challenge_that_the_unseal_keys_cannot_decrypt_is_replaced(cluster: Any, new_node: NewNode) -> None:
    """The challenge may be stale or from another cluster, so the server must not keep it."""
    wrong, node = new_node("raft1"), new_node("raft2")
    await wrong.init(1, 1)
    await wrong.unseal()
    release = asyncio.Event()
    async with slow(cluster, release) as server, serving(wrong) as other:
        node.core.keep_joining([parse({"leader_api_addr": url}) for url in (server.url, other.url)])
        await eventually(lambda: node.core.joining() == other.url)
        release.set()
        status, body = await node.call("PUT", "sys/unseal", {"key": cluster.keys[0]})
        assert (status, "error decrypting challenge" in body["errors"][0]) == (400, True)
        await eventually(lambda: node.core.joining() == server.url)
        await node.unseal(cluster.keys)
        await eventually(lambda: not node.core.sealed())
    for first in (wrong, node):
        await first.core.shutdown()


async def test_a_round_that_ends_late_leaves_a_held_challenge_and_the_shares_alone(
    cluster: Any, new_node: NewNode
) -> None:
    """The retry loop must also keep running."""
    node, late = new_node("raft2"), asyncio.Event()

    async def answer(asked: str, body: dict[str, Any]) -> tuple[int, Any, dict[str, str]]:
        await late.wait()
        return *(await cluster.call("PUT", asked, body, token="")), {}

    async with Server(answer) as stanza, serving(cluster) as server:
        node.core.keep_joining([parse({"leader_api_addr": stanza.url})])
        await eventually(lambda: stanza.asked == 1)
        assert (await node.call("POST", JOIN, {"leader_api_addr": server.url}))[0] == 200
        await node.call("PUT", "sys/unseal", {"key": cluster.keys[0]})
        late.set()
        await asyncio.sleep(0.1)
        assert (node.core.joining(), seal_status(node.core)["progress"]) == (server.url, 1)
        await node.call("PUT", "sys/unseal", {"reset": True})
        await eventually(lambda: node.core.joining() == stanza.url)
    await node.core.shutdown()


async def test_retries_continue_after_an_unexpected_error(
    cluster: Any, new_node: NewNode, monkeypatch: pytest.MonkeyPatch, caplog: Any
) -> None:
    node = new_node("raft2")
    first, left = node.core._joiner._asker.first, [2]

    async def no_thread(*arguments: Any) -> Any:
        if left[0]:
            left[0] -= 1
            raise RuntimeError("can't start new thread")
        return await first(*arguments)

    monkeypatch.setattr(node.core._joiner._asker, "first", no_thread)
    async with serving(cluster) as server:
        node.core.keep_joining([parse({"leader_api_addr": server.url})])
        await eventually(node.core.joining)
    assert reasons(caplog) == "join failed, trying again: the join attempt failed unexpectedly: can't start new thread"
    await node.core.shutdown()
