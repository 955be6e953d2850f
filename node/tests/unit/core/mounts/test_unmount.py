# SPDX-License-Identifier: Apache-2.0
"""Tests that background cleanup deletes only the data of mounts that our own unmount has marked."""

from __future__ import annotations

import gzip
import json
from collections.abc import Callable
from typing import Any

import pytest

from holdfast.core.mounts.entry import DATA_PREFIX, MOUNT_PREFIX, UNMOUNTED_PREFIX
from holdfast.storage.types import NoSpace, OutcomeUnknown
from tests.polling import eventually
from tests.stores import BACKENDS, keys_of, value_of, values_of


@pytest.fixture(params=BACKENDS)
def backend(request: pytest.FixtureRequest) -> Any:
    """Run each test also on a storage backend that suspends at every call."""
    return request.param


async def keys(node: Any) -> set[str]:
    return set(await keys_of(node.storage, DATA_PREFIX))


def mount_uuid(node: Any, path: str) -> str:
    return str(node.core._unsealed_state.mounts.mounts[path].entry.uuid)


async def filled(node: Any) -> None:
    assert (await node.call("POST", "sys/mounts/one", {"type": "kv"}))[0] == 204
    assert (await node.call("POST", "sys/mounts/two", {"type": "kv-v2"}))[0] == 204
    for number in range(20):
        assert (await node.call("POST", f"one/s{number}", {"v": number}))[0] == 204
        assert (await node.call("POST", f"two/data/s{number}", {"data": {"v": number}}))[0] == 200


async def leads_again(node: Any) -> None:
    """Re-elect the node and wait for the new leader's one-off background work."""
    node.cluster.world.elect(None)
    node.cluster.world.elect(node.cluster)
    await node.followed()
    for task in list(node.core._unsealed_state._tasks):
        frame = task.get_coro().cr_frame
        if frame is not None and not any(
            word in repr(frame.f_locals) for word in ("sweep", "Rotation", "DataKeys", "_tend")
        ):
            await task


async def old_layout(node: Any, *, packed: bool) -> None:
    """Rewrite the mount table as Vault and older OpenBao store it: one value for all mounts."""
    barrier = node.core._unsealed_state.barrier
    stored = await values_of(barrier, MOUNT_PREFIX)
    entries = [json.loads(value) for value in stored.values()]
    value = json.dumps({"type": "mounts", "entries": entries}).encode() + b"\n"
    await barrier.transaction({}, {"core/mounts": b"G" + gzip.compress(value) if packed else value}, list(stored))


@pytest.mark.parametrize("packed", [False, True])
async def test_a_state_with_the_older_mount_table_keeps_its_data(leader: Any, packed: bool) -> None:
    await filled(leader)
    before, raw = (
        await keys(leader),
        json.loads(await value_of(leader.core._unsealed_state.barrier, f"{MOUNT_PREFIX}{mount_uuid(leader, 'one/')}")),
    )
    await old_layout(leader, packed=packed)
    await leads_again(leader)
    assert await keys(leader) == before
    assert (await leader.call("GET", "one/s7"))[1]["data"] == {"v": 7}
    assert (await leader.call("GET", "two/data/s7"))[1]["data"]["data"] == {"v": 7}
    barrier = leader.core._unsealed_state.barrier
    assert await barrier.get("core/mounts") is None, "the leader has stored one entry per mount"
    assert json.loads(await value_of(barrier, f"{MOUNT_PREFIX}{raw['uuid']}")) == raw
    assert (await leader.call("DELETE", "sys/mounts/one"))[0] == 204
    assert mount_uuid(leader, "two/") in {key.split("/")[1] for key in await keys(leader)}
    await leads_again(leader)
    assert (await leader.call("GET", "two/data/s7"))[0] == 200


async def test_data_of_unknown_mounts_is_kept(leader: Any) -> None:
    barrier = leader.core._unsealed_state.barrier
    await barrier.transaction({}, {"logical/00000000-1111-2222-3333-444444444444/x": b"theirs"})
    await leads_again(leader)
    assert await value_of(barrier, "logical/00000000-1111-2222-3333-444444444444/x") == b"theirs"


async def test_an_interrupted_unmount_is_finished_by_the_next_leader(leader: Any, monkeypatch: Any) -> None:
    await filled(leader)
    uuid = mount_uuid(leader, "one/")
    storage = leader.cluster.world.storage
    transaction, calls = storage.transaction, 0

    async def lost(preconditions: Any, puts: Any, deletes: Any = ()) -> Any:
        nonlocal calls
        calls += 1
        if calls > 1:
            raise OutcomeUnknown("leadership moved")
        return await transaction(preconditions, puts, deletes)

    monkeypatch.setattr(storage, "transaction", lost)
    assert (await leader.call("DELETE", "sys/mounts/one"))[0] == 500
    monkeypatch.setattr(storage, "transaction", transaction)
    assert any(key.startswith(f"{DATA_PREFIX}{uuid}/") for key in await keys(leader))
    await leads_again(leader)
    assert not any(key.startswith(f"{DATA_PREFIX}{uuid}/") for key in await keys(leader))
    assert await leader.core._unsealed_state.barrier.list(UNMOUNTED_PREFIX) == []


async def test_an_interrupted_unmount_is_retried(leader: Any, monkeypatch: Any) -> None:
    """The cleanup does not wait for a new leader, which would leave the data and an auth method's tokens in place."""
    monkeypatch.setattr("holdfast.core.lifecycle.unsealed._RETRY_DELAY_S", 0.01)
    await filled(leader)
    storage, gone = leader.cluster.world.storage, mount_uuid(leader, "one/")
    real, tried = storage.transaction, []

    async def transaction(preconditions: Any, puts: Any, deletes: Any = ()) -> Any:
        if any(key.startswith(DATA_PREFIX) for key in deletes):
            tried.append(deletes)
            if len(tried) < 3:
                raise NoSpace("the disk is nearly full")
        return await real(preconditions, puts, deletes)

    monkeypatch.setattr(storage, "transaction", transaction)
    assert (await leader.call("DELETE", "sys/mounts/one"))[0] >= 500

    async def data_is_deleted() -> bool:
        return not any(gone in key for key in await keys(leader))

    await eventually(data_is_deleted)


async def test_an_unmount_that_a_restore_overtakes_deletes_nothing_more(leader: Any, monkeypatch: Any) -> None:
    await filled(leader)
    storage = leader.cluster.world.storage
    saved = await values_of(storage)
    transaction: Callable[..., Any] = storage.transaction
    uuid = mount_uuid(leader, "one/")

    async def restored(preconditions: Any, puts: Any, deletes: Any = ()) -> Any:
        result = await transaction(preconditions, puts, deletes)
        if any(key.startswith(UNMOUNTED_PREFIX) for key in puts):
            monkeypatch.setattr(storage, "transaction", transaction)
            # the snapshot from before the unmount, with the mount and its data
            await transaction({}, saved, set(await keys_of(storage)) - set(saved))
            await leader.replaced()
        return result

    monkeypatch.setattr(storage, "transaction", restored)
    assert (await leader.call("DELETE", "sys/mounts/one"))[0] == 204
    assert sum(key.startswith(f"{DATA_PREFIX}{uuid}/") for key in await keys(leader)) == 20
    assert (await leader.call("GET", "one/s7"))[1]["data"] == {"v": 7}


async def test_an_unmount_marker_for_an_existing_mount_deletes_nothing(leader: Any) -> None:
    """Such a state can be assembled by hand or from two points in time."""
    await filled(leader)
    before = await keys(leader)
    barrier = leader.core._unsealed_state.barrier
    await barrier.transaction({}, {UNMOUNTED_PREFIX + mount_uuid(leader, "one/"): b"{}"})
    await leads_again(leader)
    assert await keys(leader) == before
    assert await barrier.list(UNMOUNTED_PREFIX) == []
