# SPDX-License-Identifier: Apache-2.0
"""Tests that a join to an unresponsive address blocks no other request."""

from __future__ import annotations

import asyncio
import logging
import threading
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

import pytest

from holdfast.cluster.params import parse
from tests.http_stub import serving
from tests.polling import eventually

NewNode = Callable[..., Any]
JOIN = "sys/storage/raft/join"


@asynccontextmanager
async def hanging(piece: bytes = b"", pause: float = 0.01) -> AsyncIterator[str]:
    """Yield the address of a server that never finishes its response and sends `piece` repeatedly."""

    async def serve(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while True:
                writer.write(piece)
                await writer.drain()
                await asyncio.sleep(pause)
        except (ConnectionError, asyncio.CancelledError):
            writer.close()

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    try:
        yield f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
    finally:
        server.close()


async def asking(node: Any, address: str, **options: Any) -> asyncio.Task[Any]:
    """Start a join and return its task once it is waiting for `address`."""
    task = asyncio.create_task(node.call("POST", JOIN, {"leader_api_addr": address, **options}))
    await eventually(lambda: bool(task.done() or node.core._joiner._asking is not None))
    await asyncio.sleep(0.02)
    assert not task.done()
    return task


async def test_init_wins_over_a_pending_join(new_node: NewNode) -> None:
    node = new_node("raft1")
    async with hanging() as address:
        joining = await asking(node, address)
        await asyncio.wait_for(node.init(1, 1), 5)
        status, body = await asyncio.wait_for(joining, 5)
    assert status == 500
    assert "was cancelled because this server is being initialised" in body["errors"][0]
    assert node.core.initialized()
    await node.core.shutdown()


async def test_a_sealed_server_and_a_new_join_do_not_wait_for_an_earlier_one(cluster: Any, new_node: NewNode) -> None:
    node = new_node("raft2")
    async with hanging() as address, serving(cluster) as leader:
        first = await asking(node, address)
        assert (await asyncio.wait_for(node.call("PUT", "sys/unseal", {"key": cluster.keys[0]}), 5))[0] == 400
        assert "is being unsealed" in (await asyncio.wait_for(first, 5))[1]["errors"][0]
        second = await asking(node, address)
        assert await asyncio.wait_for(node.call("POST", JOIN, {"leader_api_addr": leader.url}), 5) == (
            200,
            {"joined": True},
        )
        assert "a newer join request replaced it" in (await asyncio.wait_for(second, 5))[1]["errors"][0]
        third = await asking(node, address)  # the held challenge is kept while this join waits
        await asyncio.wait_for(node.unseal(cluster.keys), 10)
        await asyncio.wait_for(third, 5)
        await eventually(lambda: not node.core.sealed())
    await node.core.shutdown()


async def test_a_join_is_cancelled_with_its_request(new_node: NewNode) -> None:
    node = new_node("raft1")
    async with hanging() as address:
        task = await asking(node, address)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        await eventually(lambda: not busy())
    assert node.core._joiner._asking is None


def busy() -> bool:
    """Return whether any join thread is working."""
    from holdfast.remote import client as remote_client

    return remote_client._THREADS._work_queue.qsize() > 0 or any(
        thread.name.startswith("join") and thread.is_alive() and not idle(thread) for thread in threading.enumerate()
    )


def idle(thread: threading.Thread) -> bool:
    """Return whether a thread of the pool is waiting for work."""
    import sys

    frame = sys._current_frames().get(thread.ident or 0)
    while frame is not None:
        if frame.f_code.co_name == "_post":
            return False
        frame = frame.f_back
    return True


@pytest.mark.parametrize("piece", [b"", b"x", b"HTTP/1.1 200 OK\r\nA: b\r\n", b"HTTP/1.1 200 OK\r\n\r\n{"])
async def test_an_endless_response_hits_the_deadline(
    new_node: NewNode, monkeypatch: pytest.MonkeyPatch, piece: bytes
) -> None:
    monkeypatch.setattr("holdfast.remote.client.DEADLINE", 0.2)
    node = new_node("raft1")
    async with hanging(piece, 0.05) as address:
        status, body = await asyncio.wait_for(node.call("POST", JOIN, {"leader_api_addr": address}), 5)
        assert status == 500
        assert address in body["errors"][0]
        await eventually(lambda: not busy())


async def test_a_held_challenge_refuses_init_until_it_is_dropped(cluster: Any, new_node: NewNode) -> None:
    node = new_node("raft2")
    async with serving(cluster) as server:
        assert (await node.call("POST", JOIN, {"leader_api_addr": server.url}))[0] == 200
    status, body = await node.call("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1})
    assert (status, body["errors"]) == (400, ["Vault is already initialized"])
    assert (await node.call("PUT", "sys/unseal", {"key": cluster.keys[0]}))[1]["progress"] == 1
    status, body = await node.call("PUT", "sys/unseal", {"reset": True})
    assert (status, body["progress"], body["initialized"]) == (200, 0, False)
    await node.init(1, 1)
    await node.core.shutdown()


async def test_only_one_of_several_concurrent_inits_succeeds(new_node: NewNode) -> None:
    node = new_node("raft1")
    body = {"secret_shares": 1, "secret_threshold": 1}
    answers = await asyncio.gather(*(node.call("PUT", "sys/init", body) for _ in range(3)))
    assert sorted(status for status, _ in answers) == [200, 400, 400]
    await node.core.shutdown()


async def test_retry_join_contacts_all_addresses_concurrently(
    cluster: Any, new_node: NewNode, monkeypatch: pytest.MonkeyPatch, caplog: Any
) -> None:
    monkeypatch.setattr("holdfast.cluster.joiner._RETRY_DELAY_S", 0.01)
    caplog.set_level(logging.INFO)
    node = new_node("raft2")
    async with hanging() as address, serving(cluster) as server:
        dead = "http://127.0.0.1:1"
        node.core.keep_joining([parse({"leader_api_addr": url}) for url in (address, dead, server.url)])
        await eventually(node.core.joining)
        asked = server.asked
        await asyncio.sleep(0.05)
        assert server.asked == asked  # no requests are sent while the server waits for unseal keys
        await node.unseal(cluster.keys)
        await eventually(lambda: not node.core.sealed())
    await node.core.shutdown()


async def test_retry_join_logs_each_reason_once_and_yields_to_init(
    new_node: NewNode, monkeypatch: pytest.MonkeyPatch, caplog: Any
) -> None:
    monkeypatch.setattr("holdfast.cluster.joiner._RETRY_DELAY_S", 0.01)
    node = new_node("raft1")
    node.core.keep_joining([parse({"leader_api_addr": "http://127.0.0.1:1"}), parse({"leader_api_addr": "nonsense"})])
    await eventually(lambda: "join failed, trying again" in caplog.messages)
    await asyncio.sleep(0.2)  # Further attempts fail for the same reasons.
    await asyncio.wait_for(node.init(1, 1), 5)
    told = [record for record in caplog.records if record.message == "join failed, trying again"]
    assert len(told) == 1
    assert "http://127.0.0.1:1: connection refused; nonsense: the address must be a URL" in told[0].fields["reasons"]
    await node.core.shutdown()
