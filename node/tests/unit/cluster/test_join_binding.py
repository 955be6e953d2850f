# SPDX-License-Identifier: Apache-2.0
"""Somebody between joiner and leader, or in the joiner's place: what a challenge is good for, for whom, how often and how long."""

from __future__ import annotations

import asyncio
import base64
import copy
import logging
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from holdfast.cluster.ca import ClusterCa, new_request
from holdfast.eventloop import clock
from tests.http_stub import CHALLENGE, Candidate, Server, certificate, eventually, serving

NewNode = Callable[..., Any]
JOIN = "sys/storage/raft/join"
Change = Callable[[dict[str, Any]], None]


class Relay:
    """Between a joiner and the leader `node`. `changes`: of a message, 1 to 4, on its way."""

    def __init__(self, node: Any, changes: dict[int, Change] | None = None) -> None:
        self._node = node
        self._changes = changes or {}
        self.seen: dict[int, dict[str, Any]] = {}

    async def __call__(self, path: str, body: dict[str, Any]) -> tuple[int, Any, dict[str, str]]:
        number = 1 if path == CHALLENGE else 3
        status, reply = await self._node.call("PUT", path, self._pass(number, body), token="")
        if status == 200:
            reply["data"] = self._pass(number + 1, reply["data"])
        return status, reply, {}

    def _pass(self, number: int, message: dict[str, Any]) -> dict[str, Any]:
        self.seen[number] = copy.deepcopy(message)
        if number in self._changes:
            self._changes[number](message)
        return message


def leaves(value: Any, *path: Any) -> Iterator[tuple[Any, ...]]:
    """Where the fields of a message are."""
    items = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    yield from (leaf for key, item in items for leaf in leaves(item, *path, key))
    if not isinstance(value, dict | list):
        yield path


def other(name: Any, value: Any) -> Any:
    """Something else that is as good by itself."""
    if name == "csr":
        return new_request("raft2")[1]
    if name in ("ca_pem", "cert_pem"):
        return ClusterCa.generate("x").cert_pem
    if isinstance(value, bool):
        return not value
    if isinstance(value, int):
        return value + 1
    text = str(value or "")
    return {"server_id": "raft3", "cluster_addr": "raft3.test:8201"}.get(
        name, ("B" if text[:1] == "A" else "A") + text[1:]
    )


async def joined(node: Any, relay: Relay, keys: list[str]) -> tuple[int, str]:
    """Join through the relay and enter the shares: the first answer that is no 200, with its text."""
    async with Server(relay) as server:
        answers = [(JOIN, {"leader_api_addr": server.url}), *(("sys/unseal", {"key": key}) for key in keys)]
        for path, body in answers:
            status, answer = await node.call("POST", path, body)
            if status != 200:
                return status, answer["errors"][0]
        await eventually(lambda: not node.core.sealed())
    return 200, ""


@pytest.mark.parametrize("number", [1, 2, 3, 4])
async def test_whoever_changes_any_field_of_a_message_ends_the_join(
    cluster: Any, new_node: NewNode, number: int
) -> None:
    honest, first = Relay(cluster), new_node("raft2")
    assert (await joined(first, honest, cluster.keys[:3]))[0] == 200
    await cluster.call("POST", "sys/storage/raft/remove-peer", {"server_id": "raft2"})
    await first.core.shutdown()
    found = list(leaves(honest.seen[number]))
    assert len(found) >= 3
    for path in found:

        def change(message: dict[str, Any], path: tuple[Any, ...] = path) -> None:
            for key in path[:-1]:
                message = message[key]
            message[path[-1]] = other(path[-1], message[path[-1]])

        node = new_node("raft2")
        status, text = await joined(node, Relay(cluster, {number: change}), cluster.keys[:3])
        assert status in (400, 500), path
        assert len(text) > 30, path
        assert node.core.sealed()
        assert not node.cluster.has_state()
        assert set(cluster.cluster.world.servers) <= ({"raft1", "raft2"} if number == 4 else {"raft1"}), path
        await node.core.shutdown()
        await cluster.cluster.remove_server("raft2")


async def test_a_challenge_for_somebody_else_opens_nowhere(cluster: Any, new_node: NewNode) -> None:
    """A stranger without shares asks for a challenge in its own name, or with its own key, and has the victim open it."""
    for name in ("evil", "raft2"):
        stranger = Candidate(cluster, name)
        _, made = await stranger.challenge()

        def swap(message: dict[str, Any], made: Any = made) -> None:
            message["challenge"] = made["data"]["challenge"]

        relay, node = Relay(cluster, {2: swap}), new_node("raft2")
        assert await joined(node, relay, cluster.keys[:3]) == (
            400,
            "error decrypting challenge: cipher: message authentication failed",
        )
        assert 3 not in relay.seen
        await node.core.shutdown()


async def test_an_answer_counts_once(cluster: Any) -> None:
    """A removed server came back with its old answer, without shares or token."""
    joiner = Candidate(cluster)
    _, made = await joiner.challenge()
    body = joiner.answer(made["data"])
    answers = await asyncio.gather(*(joiner.send(dict(body)) for _ in range(5)))
    assert sorted(status for status, _ in answers) == [200, 400, 400, 400, 400]
    await cluster.cluster.remove_server("raft2")
    status, reply = await joiner.send(body)
    assert (status, reply["errors"]) == (400, ["invalid answer given: its challenge was answered before"])
    assert set(cluster.cluster.world.servers) == {"raft1"}


async def test_a_challenge_is_good_for_ten_minutes(
    cluster: Any, new_node: NewNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    joiner, node, began = Candidate(cluster), new_node("raft2"), clock.now()
    _, made = await joiner.challenge()
    relay = Relay(cluster)
    async with Server(relay) as server:
        assert (await node.call("POST", JOIN, {"leader_api_addr": server.url}))[0] == 200
        monkeypatch.setattr(clock, "now", lambda: began + 3 * 3600)
        status, reply = await joiner.send(joiner.answer(made["data"]))
        assert (status, reply["errors"]) == (400, ["invalid answer given: its challenge is older than 10 minutes"])
        first = relay.seen[1]
        await node.unseal(cluster.keys)  # the shares have taken three hours
        await eventually(lambda: not node.core.sealed())
        assert relay.seen[1] != first, "it has asked anew by itself"
    await node.core.shutdown()


async def test_the_id_of_a_live_member_is_refused_in_both_phases(cluster: Any, new_node: NewNode) -> None:
    """Such a join took the member's vote away."""
    joiner = Candidate(cluster)
    _, made = await joiner.challenge()
    member = new_node("raft2")
    assert (await joined(member, Relay(cluster), cluster.keys[:3]))[0] == 200
    await cluster.cluster.promote("raft2")
    for status, reply in (await joiner.send(joiner.answer(made["data"])), await joiner.challenge()):
        assert status == 400
        assert "raft2 is a live member" in reply["errors"][0]
    assert cluster.cluster.world.servers["raft2"].voter
    cluster.cluster.world.dead.add("raft2")  # its data is gone
    assert (await joiner.challenge())[0] == 200
    await member.core.shutdown()


async def test_shares_are_for_the_join_that_they_were_entered_for(cluster: Any, new_node: NewNode) -> None:
    node = new_node("raft2")
    async with serving(cluster) as first, serving(cluster) as second:
        assert "leader_api_addr" not in (await node.call("GET", "sys/seal-status"))[1]
        for server in (first, second):  # no share yet: the second takes the place of the first
            assert (await node.call("POST", JOIN, {"leader_api_addr": server.url}))[0] == 200
            assert (await node.call("GET", "sys/seal-status"))[1]["leader_api_addr"] == server.url
        await node.call("PUT", "sys/unseal", {"key": cluster.keys[0]})
        status, body = await node.call("POST", JOIN, {"leader_api_addr": first.url})
        assert status == 400
        assert f"to join by way of {second.url}" in body["errors"][0]
        assert (await node.call("GET", "sys/seal-status"))[1]["progress"] == 1
        await node.call("PUT", "sys/unseal", {"reset": True})
        assert (await node.call("POST", JOIN, {"leader_api_addr": first.url}))[0] == 200
        body = (await node.call("GET", "sys/seal-status"))[1]
        assert (body["progress"], body["leader_api_addr"]) == (0, first.url)


async def test_a_join_over_http_is_warned_of(cluster: Any, new_node: NewNode, tmp_path: Path, caplog: Any) -> None:
    caplog.set_level(logging.INFO)
    pem, context = certificate(tmp_path)
    for tls in (context, None):
        async with serving(cluster, tls) as server:
            body = {"leader_api_addr": server.url, "leader_ca_cert": pem}
            assert (await new_node("raft2").call("POST", JOIN, body))[0] == 200
            told = [
                record
                for record in caplog.records
                if getattr(record, "fields", {}).get("leader_api_addr") == server.url
            ]
            levels = [record.levelno for record in told]
            assert levels == ([logging.INFO] if tls else [logging.INFO, logging.WARNING])


async def test_a_seal_without_shares_opens_only_its_own_challenge(pocket: Callable[..., Awaitable[Any]]) -> None:
    """Such a server answers by itself, so whoever may ask it to join decides what it opens."""
    first, second = await pocket("raft1"), await pocket("raft2")
    await first.call("PUT", "sys/init", {})
    await eventually(lambda: first.core.active_since())
    _, made = await first.call(
        "PUT", CHALLENGE, {"server_id": "raft2", "cluster_addr": "raft2.test:8201", "csr": new_request("raft2")[1]}
    )
    stored = await first.storage.get("core/hsm/barrier-unseal-keys")
    for blob in (made["data"]["challenge"], base64.b64encode(stored.value).decode()):
        relay = Relay(first, {2: lambda message, blob=blob: message.update(challenge=blob)})  # type: ignore[misc]
        status, text = await joined(second, relay, [])
        assert (status, "message authentication failed" in text) == (500, True)
        assert 3 not in relay.seen
        assert not second.core.initialized()
    assert (await joined(second, Relay(first), []))[0] == 200
    for node in (first, second):
        await node.core.shutdown()
