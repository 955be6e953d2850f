# SPDX-License-Identifier: Apache-2.0
"""Tests of leadership takeover and restores on slow storage. Status endpoints never wait for the storage."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

import pytest

from holdfast.api.status import health_status, leader_status, seal_status
from holdfast.cli.dev import start_dev
from holdfast.core.lifecycle import serving
from holdfast.core.mounts.entry import MountEntry
from holdfast.storage.inmem import InmemStorage
from holdfast.storage.types import Event, Item, StorageError
from tests.stores import keys_of, values_of

MOUNTS = "core/mounts"


class Gate:
    """A blocker that holds reads of one key until `open` is set. `at` is set while a read waits."""

    def __init__(self, storage: Any, key: str, monkeypatch: pytest.MonkeyPatch) -> None:
        self.at = asyncio.Event()
        self.open = asyncio.Event()
        self.reads = 0
        self.error: Exception | None = None
        real = storage.get

        async def get(name: str) -> Item | None:
            if name == key:
                self.reads += 1
                self.at.set()
                await self.open.wait()
                if self.error is not None:
                    error, self.error = self.error, None
                    raise error
            found: Item | None = await real(name)
            return found

        monkeypatch.setattr(storage, "get", get)


@pytest.fixture
def gate(leader: Any, monkeypatch: pytest.MonkeyPatch) -> Gate:
    """Block reads of the mount table, which happen in the middle of a load."""
    return Gate(leader.storage, MOUNTS, monkeypatch)


async def take_over(node: Any) -> None:
    node.cluster.world.elect(None)
    node.cluster.world.elect(node.cluster)


async def test_requests_wait_for_the_new_leader_to_load_its_state(leader: Any, gate: Gate) -> None:
    await take_over(leader)
    await gate.at.wait()
    request = asyncio.create_task(leader.call("GET", "auth/token/lookup-self"))
    await asyncio.sleep(0.01)
    assert not request.done()
    assert health_status(leader.core)["standby"] is False
    assert seal_status(leader.core)["sealed"] is False
    assert leader_status(leader.core)["is_self"] is True
    gate.open.set()
    assert (await request)[0] == 200


async def test_requests_wait_for_a_server_that_was_just_unsealed(dev: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """A standalone server has no term, but it must still load its state before it responds."""
    await dev.call("PUT", "sys/seal")
    gate = Gate(dev.storage, MOUNTS, monkeypatch)
    unsealing = asyncio.create_task(dev.unseal())
    await gate.at.wait()
    request = asyncio.create_task(dev.call("GET", "auth/token/lookup-self"))
    await asyncio.sleep(0.01)
    assert not request.done()
    gate.open.set()
    assert (await request)[0] == 200
    await unsealing


async def test_a_request_waits_a_bounded_time(leader: Any, gate: Gate, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(serving, "LOAD_TIMEOUT_S", 0.05)
    await take_over(leader)
    assert await leader.call("GET", "auth/token/lookup-self") == (
        503,
        {"errors": ["the active node is still loading the stored state; try again in a moment"]},
    )
    gate.open.set()
    await leader.followed()
    assert (await leader.call("GET", "auth/token/lookup-self"))[0] == 200


async def test_a_term_that_ends_in_the_middle_of_a_load(leader: Any, gate: Gate) -> None:
    """State read in an earlier term is discarded, because another leader may have written in between."""
    await take_over(leader)
    await gate.at.wait()
    leader.cluster.world.elect(None)
    assert (await leader.call("GET", "auth/token/lookup-self"))[0] == 307
    mounts = [key for key, value in (await values_of(leader.storage, "core/mounts/")).items() if value]
    leader.cluster.world.elect(leader.cluster)
    request = asyncio.create_task(leader.call("GET", "sys/mounts"))
    await asyncio.sleep(0.01)
    await leader.cluster.world.storage.transaction({}, {}, mounts)  # what that leader did
    gate.open.set()
    status, body = await request
    assert status == 200
    assert "sys/" not in body["data"]
    assert gate.reads >= 2


async def test_a_state_that_is_replaced_in_the_middle_of_a_load(leader: Any, gate: Gate) -> None:
    world = leader.cluster.world
    before = await values_of(world.storage)
    assert (await leader.call("POST", "sys/policies/acl/p", {"policy": 'path "x" { capabilities = ["read"] }'}))[
        0
    ] == 204
    await take_over(leader)
    await gate.at.wait()
    gate.at.clear()
    await world.storage.transaction({}, before, set(await keys_of(world.storage)) - set(before))
    leader.cluster.emit(Event.STATE_REPLACED)
    request = asyncio.create_task(leader.call("LIST", "sys/policies/acl"))
    await asyncio.sleep(0.01)
    assert not request.done()
    gate.open.set()
    assert (await request)[1]["data"]["keys"] == ["default", "root"]
    assert gate.reads >= 2
    assert not leader.core.sealed()


async def test_a_request_while_a_replaced_state_is_loaded_waits(leader: Any, gate: Gate) -> None:
    """The term is unchanged, but the state in memory is stale and its keys are gone."""
    leader.cluster.emit(Event.STATE_REPLACED)
    await gate.at.wait()
    request = asyncio.create_task(leader.call("GET", "auth/token/lookup-self"))
    await asyncio.sleep(0.01)
    assert not request.done()
    gate.open.set()
    assert (await request)[0] == 200


class GoingBack(InmemStorage):
    """A storage that reports a rollback to its listener when `went_back` is called."""

    went_back: Callable[[], None]

    def on_replaced(self, listener: Callable[[], None]) -> None:
        self.went_back = listener


async def test_a_standalone_server_reloads_after_its_storage_is_rolled_back(new_node: Any) -> None:
    node = new_node(raft=False, backend=GoingBack)
    answer = await start_dev(node.core)
    node.token = answer["root_token"]
    before = await values_of(node.storage)
    assert (await node.call("POST", "sys/mounts/team", {"type": "kv"}))[0] == 204
    await node.storage.transaction({}, before, set(await keys_of(node.storage)) - set(before))
    node.storage.went_back()
    assert (await node.call("POST", "team/a", {"v": 1}))[0] == 404
    assert "team/" not in (await node.call("GET", "sys/mounts"))[1]["data"]
    await node.core.shutdown()


async def test_the_state_of_another_cluster_in_the_middle_of_a_load_seals(
    leader: Any, gate: Gate, new_node: Any
) -> None:
    other = new_node("other")
    await other.init(2, 2)
    await take_over(leader)
    await gate.at.wait()
    world = leader.cluster.world
    await world.storage.transaction({}, {}, await keys_of(world.storage))
    await world.storage.transaction({}, await values_of(other.cluster.world.storage))
    leader.cluster.emit(Event.STATE_REPLACED)
    request = asyncio.create_task(leader.call("GET", "auth/token/lookup-self"))
    await asyncio.sleep(0.01)
    gate.open.set()
    assert await request == (503, {"errors": ["Vault is sealed"]})
    await leader.followed()
    status = seal_status(leader.core)
    assert (status["sealed"], status["t"], status["n"]) == (True, 2, 2)


async def test_sealing_in_the_middle_of_a_load_ends_it(leader: Any, gate: Gate) -> None:
    await take_over(leader)
    await gate.at.wait()
    request = asyncio.create_task(leader.call("GET", "auth/token/lookup-self"))
    await asyncio.sleep(0.01)
    task = leader.core._loader._task
    leader.core._close()
    assert await request == (503, {"errors": ["Vault is sealed"]})
    gate.open.set()
    await asyncio.gather(task, return_exceptions=True)
    assert leader.core.sealed()
    await leader.unseal()
    assert (await leader.call("GET", "auth/token/lookup-self"))[0] == 200


async def test_a_load_is_retried_after_a_storage_error(leader: Any, gate: Gate) -> None:
    gate.error = StorageError("the database is away")
    gate.open.set()
    await take_over(leader)
    assert (await leader.call("GET", "auth/token/lookup-self"))[0] == 200
    assert gate.reads >= 2


async def test_a_request_that_a_restore_overtakes_is_no_server_error(leader: Any, monkeypatch: Any) -> None:
    """Nothing is read or written with the keys of the earlier state once it has been replaced."""
    gate = Gate(leader.storage, "sys/policy/p", monkeypatch)
    request = asyncio.create_task(leader.call("GET", "sys/policies/acl/p"))
    await gate.at.wait()
    other = Gate(leader.storage, MOUNTS, monkeypatch)
    leader.cluster.emit(Event.STATE_REPLACED)
    write = asyncio.create_task(leader.core._unsealed_state.barrier.transaction({}, {"a": b"1"}))
    with pytest.raises(Exception, match="sealed"):
        await write
    gate.open.set()
    await asyncio.sleep(0.01)
    other.open.set()
    assert (await request)[0] in (404, 503)
    assert (await leader.call("GET", "auth/token/lookup-self"))[0] == 200
    assert await leader.storage.get("a") is None


async def test_a_mount_that_is_made_during_a_load_is_there_afterwards(leader: Any, gate: Gate) -> None:
    """A state with the same keys is restored, and a write arrives before the load has finished."""
    table, keyring = leader.core._unsealed_state.mounts, leader.core._unsealed_state.barrier.keyring
    leader.cluster.emit(Event.STATE_REPLACED)
    await gate.at.wait()
    leader.core._unsealed_state.barrier.open(keyring)
    made = asyncio.create_task(table.enable(MountEntry("late/", "kv", options={"version": "1"})))
    await asyncio.sleep(0.01)
    gate.open.set()
    await made
    await leader.followed()
    assert "late/" in (await leader.call("GET", "sys/mounts"))[1]["data"]


async def test_status_never_waits_for_storage(leader: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    before = seal_status(leader.core), leader_status(leader.core)

    async def stuck(*_: Any) -> None:
        raise AssertionError("storage was asked")

    for name in ("get", "list", "transaction", "read_barrier"):
        monkeypatch.setattr(leader.storage, name, stuck)
    assert (seal_status(leader.core), leader_status(leader.core)) == before
    assert health_status(leader.core)["initialized"] is True
    assert leader.core.initialized()
