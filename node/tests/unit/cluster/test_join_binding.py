# SPDX-License-Identifier: Apache-2.0
"""Tests that a join challenge is bound to one server, one use and a time limit, despite tampering or impersonation."""

from __future__ import annotations

import asyncio
import base64
import copy
import logging
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from holdfast.cluster import binding
from holdfast.cluster.ca import ClusterCa, new_request
from holdfast.eventloop import clock
from tests.http_stub import CHALLENGE, Candidate, Server, certificate, serving
from tests.polling import eventually

NewNode = Callable[..., Any]
JOIN = "sys/storage/raft/join"
Change = Callable[[dict[str, Any]], None]


class Relay:
    """A proxy between a joiner and the leader `node`. `changes` maps a message number (1 to 4) to a change to apply."""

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
    """Yield the path of every field in a message."""
    items = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    yield from (leaf for key, item in items for leaf in leaves(item, *path, key))
    if not isinstance(value, dict | list):
        yield path


def other(name: Any, value: Any) -> Any:
    """Return a different value that is also valid for the field `name`."""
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
    """Join through the relay and enter the unseal keys. Return the status and error of the first failed response."""
    async with Server(relay) as server:
        answers = [(JOIN, {"leader_api_addr": server.url}), *(("sys/unseal", {"key": key}) for key in keys)]
        for path, body in answers:
            status, answer = await node.call("POST", path, body)
            if status != 200:
                return status, answer["errors"][0]
        await eventually(lambda: not node.core.sealed())
    return 200, ""


@pytest.mark.parametrize("number", [1, 2, 3, 4])
async def test_tampering_with_any_message_field_aborts_the_join(cluster: Any, new_node: NewNode, number: int) -> None:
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


@pytest.mark.parametrize(
    ("field", "error"), [("proof", "altered in transit"), ("cluster", "unknown format"), ("peers", "unknown format")]
)
async def test_an_incomplete_admission_does_not_start_raft(
    cluster: Any, new_node: NewNode, monkeypatch: pytest.MonkeyPatch, field: str, error: str
) -> None:
    proven = binding.proven

    def without_field(secret: bytes, name: str, message: dict[str, Any]) -> dict[str, Any]:
        return binding.without(proven(secret, name, binding.without(message, field)), field)

    monkeypatch.setattr(binding, "proven", without_field)
    node = new_node("raft2")
    status, text = await joined(node, Relay(cluster), cluster.keys[:3])
    assert status == 500
    assert error in text
    assert node.core.sealed()
    assert not node.cluster.has_state()
    await node.core.shutdown()


@pytest.mark.parametrize("retry", [False, True])
async def test_a_challenge_that_arrives_after_an_init_is_dropped(cluster: Any, new_node: NewNode, retry: bool) -> None:
    node = new_node("raft2")
    relay = Relay(cluster)

    async def initialise_first(path: str, body: dict[str, Any]) -> tuple[int, Any, dict[str, str]]:
        await node.init(1, 1)
        return await relay(path, body)

    async with Server(initialise_first) as server:
        await node.call("POST", JOIN, {"leader_api_addr": server.url, "retry": retry})
        await eventually(lambda: 2 in relay.seen)
        await asyncio.sleep(1)
    assert not node.core.joining()
    assert not (await node.unseal())["sealed"]
    await node.core.shutdown()


async def test_a_challenge_issued_to_another_server_is_rejected(cluster: Any, new_node: NewNode) -> None:
    """An attacker without unseal keys requests a challenge with its own name or key, and has the victim decrypt it."""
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


async def test_an_answer_cannot_be_replayed(cluster: Any) -> None:
    """Otherwise a removed server could rejoin by replaying its answer, without unseal keys or a token."""
    joiner = Candidate(cluster)
    _, made = await joiner.challenge()
    body = joiner.answer(made["data"])
    answers = await asyncio.gather(*(joiner.send(dict(body)) for _ in range(5)))
    assert sorted(status for status, _ in answers) == [200, 400, 400, 400, 400]
    await cluster.cluster.remove_server("raft2")
    status, reply = await joiner.send(body)
    assert (status, reply["errors"]) == (
        400,
        ["invalid answer given: the join challenge was answered before, and works only once"],
    )
    assert set(cluster.cluster.world.servers) == {"raft1"}


async def test_a_challenge_expires_after_ten_minutes(
    cluster: Any, new_node: NewNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    joiner, node, began = Candidate(cluster), new_node("raft2"), clock.now()
    _, made = await joiner.challenge()
    relay = Relay(cluster)
    async with Server(relay) as server:
        assert (await node.call("POST", JOIN, {"leader_api_addr": server.url}))[0] == 200
        monkeypatch.setattr(clock, "now", lambda: began + 3 * 3600)
        status, reply = await joiner.send(joiner.answer(made["data"]))
        assert (status, reply["errors"]) == (400, ["invalid answer given: the join challenge is older than 10 minutes"])
        first = relay.seen[1]
        await node.unseal(cluster.keys)  # entering the unseal keys took three hours
        await eventually(lambda: not node.core.sealed())
        assert relay.seen[1] != first, "it has asked anew by itself"
    await node.core.shutdown()


async def test_the_id_of_a_live_member_is_refused_in_both_phases(cluster: Any, new_node: NewNode) -> None:
    """Such a join would take the member's vote away."""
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


async def test_unseal_keys_apply_only_to_the_join_they_were_entered_for(cluster: Any, new_node: NewNode) -> None:
    node = new_node("raft2")
    async with serving(cluster) as first, serving(cluster) as second:
        assert "leader_api_addr" not in (await node.call("GET", "sys/seal-status"))[1]
        for server in (first, second):  # no unseal key was entered yet, so the second join replaces the first
            assert (await node.call("POST", JOIN, {"leader_api_addr": server.url}))[0] == 200
            assert (await node.call("GET", "sys/seal-status"))[1]["leader_api_addr"] == server.url
        await node.call("PUT", "sys/unseal", {"key": cluster.keys[0]})
        status, body = await node.call("POST", JOIN, {"leader_api_addr": first.url})
        assert status == 400
        assert f"to join through {second.url}" in body["errors"][0]
        assert (await node.call("GET", "sys/seal-status"))[1]["progress"] == 1
        await node.call("PUT", "sys/unseal", {"reset": True})
        assert (await node.call("POST", JOIN, {"leader_api_addr": first.url}))[0] == 200
        body = (await node.call("GET", "sys/seal-status"))[1]
        assert (body["progress"], body["leader_api_addr"]) == (0, first.url)


async def test_a_join_over_http_logs_a_warning(cluster: Any, new_node: NewNode, tmp_path: Path, caplog: Any) -> None:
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


async def test_an_auto_seal_decrypts_only_its_own_challenge(pocket: Callable[..., Awaitable[Any]]) -> None:
    """An auto-unseal server answers without an operator, so any caller of `join` chooses the data that it decrypts."""
    first, second = await pocket("raft1"), await pocket("raft2")
    await first.call("PUT", "sys/init", {})
    await eventually(lambda: first.core.active_since())
    _, made = await first.call(
        "PUT", CHALLENGE, {"server_id": "raft2", "cluster_addr": "raft2.test:8201", "csr": new_request("raft2")[1]}
    )
    stored = await first.storage.get("core/hsm/barrier-unseal-keys")
    for blob in (made["data"]["challenge"], base64.b64encode(stored.value).decode()):
        relay = Relay(first, {2: lambda message, blob=blob: message.update(challenge=blob)})
        status, text = await joined(second, relay, [])
        assert (status, "message authentication failed" in text) == (500, True)
        assert 3 not in relay.seen
        assert not second.core.initialized()
    assert (await joined(second, Relay(first), []))[0] == 200
    for node in (first, second):
        await node.core.shutdown()
