# SPDX-License-Identifier: Apache-2.0
"""Tests of data key rotation: manual, automatic, and how standbys pick up the new key."""

from __future__ import annotations

import asyncio
import json
from typing import Any

import pytest

from holdfast.barrier.barrier import Barrier
from holdfast.barrier.keyring import KEYRING_KEY, DataKey, Keyring
from holdfast.core.lifecycle import loader as loader_module
from holdfast.core.seal import rotation as module
from holdfast.storage.inmem import InmemStorage
from holdfast.storage.types import Event, StorageError
from tests.polling import eventually
from tests.stores import BACKENDS, keys_of, value_of, values_of

RANGE = "max_operations must be in the range [1000000,3865470566]"


@pytest.fixture(params=BACKENDS)
def backend(request: pytest.FixtureRequest) -> Any:
    """Run each test also on a storage backend that suspends at every call."""
    return request.param


async def status(node: Any) -> dict[str, Any]:
    body: dict[str, Any] = (await node.call("GET", "sys/key-status"))[1]["data"]
    return body


def term(node: Any) -> int:
    """Return the term of the key that the server encrypts with."""
    return int(node.core._unsealed_state.barrier.keyring.active_term)


def stored_count(leader: Any, value: bytes) -> int:
    return Keyring.open(leader.core._unsealed_state.barrier.keyring.root_key, value).active.encryptions


@pytest.mark.parametrize("path", ["sys/rotate", "sys/rotate/keyring"])
async def test_new_values_use_the_new_key_and_old_ones_stay_readable(leader: Any, path: str) -> None:
    await leader.call("POST", "sys/mounts/kv", {"type": "kv"})
    await leader.call("POST", "kv/old", {"v": 1})
    before = await status(leader)
    assert (await leader.call("POST", path))[0] == 204
    after = await status(leader)
    assert (before["term"], after["term"]) == (1, 2)
    assert after["install_time"] > before["install_time"]
    await leader.call("POST", "kv/new", {"v": 2})
    assert [(await leader.call("GET", f"kv/{name}"))[1]["data"]["v"] for name in ("old", "new")] == [1, 2]
    stored = await values_of(leader.storage, "logical/")
    assert {value[3] for value in stored.values()} == {1, 2}


async def test_rotation_needs_sudo(leader: Any) -> None:
    await leader.call("PUT", "sys/policies/acl/p", {"policy": 'path "sys/rotate*" { capabilities = ["update"] }'})
    token = (await leader.call("POST", "auth/token/create", {"policies": ["p"]}))[1]["auth"]["client_token"]
    assert (await leader.call("POST", "sys/rotate", token=token))[0] == 403
    assert (await leader.call("POST", "sys/rotate/keyring", token=token))[0] == 403


async def test_rotated_keys_are_stored_in_openbaos_format(leader: Any) -> None:
    """core/upgrade/<term> holds the new key, encrypted with the old one. The root key is encrypted with the new one."""
    old = leader.core._unsealed_state.barrier.keyring
    await leader.call("POST", "sys/rotate")
    new = leader.core._unsealed_state.barrier.keyring
    one = Barrier(leader.storage)
    one.open(Keyring(old.root_key, [old.active]))
    upgrade = json.loads(one.decrypt("core/upgrade/1", await value_of(leader.storage, "core/upgrade/1")))
    assert (upgrade["Term"], upgrade["Version"]) == (2, 1)
    root = json.loads(new.decrypt("core/root-key", await value_of(leader.storage, "core/root-key")))
    assert root == {"Term": 1, "Version": 1, "Value": root["Value"], "InstallTime": "0001-01-01T00:00:00Z"}
    assert old.root_key.base64() == root["Value"].encode()


async def test_uses_are_counted_and_stored_ahead(leader: Any) -> None:
    await leader.call("POST", "sys/mounts/kv", {"type": "kv"})
    before = (await status(leader))["encryptions"]
    for number in range(700):
        await leader.call("POST", "kv/a", {"v": number})
        if number % 50 == 0:
            await asyncio.sleep(0)
            used, stored = leader.core._unsealed_state.barrier.encryptions, await value_of(leader.storage, KEYRING_KEY)
            assert stored_count(leader, stored) >= used
    assert 700 <= (await status(leader))["encryptions"] - before <= 702  # and one for each block
    barrier = leader.core._unsealed_state.barrier
    leader.cluster.world.elect(None)
    leader.cluster.world.elect(leader.cluster)
    await leader.followed()
    assert (await status(leader))["encryptions"] >= 700 + before
    await eventually(lambda: barrier.has_reserved_uses)


async def test_rotation_settings(leader: Any) -> None:
    for path in ("sys/rotate/config", "sys/rotate/keyring/config"):
        found = (await leader.call("GET", path))[1]["data"]
        assert found == {"enabled": True, "interval": 0, "max_operations": 3_865_470_566}
    refusals = {
        "interval must be greater or equal to 24h0m0s": {"interval": "23h"},
        RANGE: {"max_operations": 999_999},
    }
    for text, fields in refusals.items():
        assert await leader.call("POST", "sys/rotate/config", fields) == (400, {"errors": [text]})
    assert (await leader.call("POST", "sys/rotate/config", {"max_operations": 2**32}))[1] == {"errors": [RANGE]}
    assert (await leader.call("POST", "sys/rotate/config", {"interval": "48h", "max_operations": 10**6}))[0] == 204
    assert (await leader.call("POST", "sys/rotate/keyring/config", {"enabled": False}))[0] == 204
    leader.cluster.world.elect(None)
    leader.cluster.world.elect(leader.cluster)
    found = (await leader.call("GET", "sys/rotate/config"))[1]["data"]
    assert found == {"enabled": False, "interval": "48h0m0s", "max_operations": 10**6}


async def test_automatic_rotation_before_the_operation_limit(leader: Any) -> None:
    await leader.call("POST", "sys/rotate/config", {"max_operations": 10**6})
    barrier = leader.core._unsealed_state.barrier
    barrier.open(barrier.keyring.counted(10**6 - 600), barrier.opened, 10**6 - 1_100)
    for _ in range(300):
        barrier.encrypt("a", b"1")
    await eventually(lambda: term(leader) == 2)
    assert barrier.encryptions < 1000


@pytest.mark.parametrize(("enabled", "expected"), [(True, 2), (False, 1)])
async def test_automatic_rotation_after_the_interval(
    leader: Any, monkeypatch: pytest.MonkeyPatch, enabled: bool, expected: int
) -> None:
    monkeypatch.setattr(DataKey, "age", lambda _: 90_000.0)
    await leader.call("POST", "sys/rotate/config", {"interval": "24h", "enabled": enabled})
    if enabled:
        await eventually(lambda: term(leader) == 2)
    await asyncio.sleep(0.02)
    assert term(leader) >= expected


async def test_automatic_rotation_after_a_restore(leader: Any) -> None:
    """The snapshot's encryption count is stale. A new cluster keeps its first key, although its state looks similar."""
    assert term(leader) == 1
    await eventually(lambda: leader.core._unsealed_state.barrier.has_reserved_uses)
    world = leader.cluster.world
    before = await values_of(world.storage)
    await leader.call("POST", "sys/mounts/kv", {"type": "kv"})
    await world.storage.transaction({}, before, set(await keys_of(world.storage)) - set(before))
    leader.cluster.emit(Event.STATE_REPLACED)
    await eventually(lambda: leader.core._unsealed_state.barrier._keyring is not None and term(leader) == 2)
    assert (await leader.call("GET", "auth/token/lookup-self"))[0] == 200


async def test_a_key_whose_uses_were_not_counted_is_rotated(leader: Any) -> None:
    barrier, storage = leader.core._unsealed_state.barrier, leader.storage
    await storage.transaction({}, {KEYRING_KEY: barrier.keyring.counted(0).seal()})  # as in data of format 2
    leader.cluster.world.elect(None)
    leader.cluster.world.elect(leader.cluster)
    await leader.followed()
    await eventually(lambda: term(leader) == 2)


async def test_a_standby_reads_values_encrypted_with_the_new_key(leader: Any, standby: Any) -> None:
    """A standby needs the new key at once, because it looks up the tokens of forwarded requests itself."""
    standby.cluster.answers = isinstance(leader.cluster.world.storage, InmemStorage)
    await leader.call("POST", "sys/mounts/kv", {"type": "kv"})
    for number in range(1, 5):
        assert (await leader.call("POST", "sys/rotate"))[0] == 204
        assert (await leader.call("POST", "kv/a", {"v": number}))[0] == 204
        token = (await leader.call("POST", "auth/token/create", {}))[1]["auth"]["client_token"]
        assert (await standby.call("POST", "kv/a", {"v": 9}, token=token))[0] == 307
        found = await standby.call("GET", "kv/a", token=token)
        assert found[0] == 307 or found[1]["data"] == {"v": number}
    assert term(standby) == 5
    leader.cluster.world.elect(standby.cluster)
    assert (await standby.call("GET", "kv/a"))[1]["data"] == {"v": 4}


async def test_an_idle_standby_picks_up_new_keys(leader: Any, standby: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(loader_module, "_POLL_INTERVAL_S", 0.001)
    standby.core._loader._watching.cancel()
    standby.core._loader._watching = asyncio.create_task(standby.core._loader._watch())
    await leader.call("POST", "sys/rotate")
    await eventually(lambda: term(standby) == 2)


async def test_a_key_upgrade_record_stays_until_every_server_has_the_key(
    leader: Any, standby: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    data_keys = leader.core._unsealed_state.data_keys
    await leader.call("POST", "sys/rotate")
    leader.cluster.world.dead.add("raft2")
    monkeypatch.setattr(module, "_POLL_INTERVAL_S", 1.0)  # the fake servers were last heard from 1.5 s ago
    await asyncio.sleep(0.001)
    monkeypatch.setattr(module, "_GRACE_PERIOD_S", 0.5)
    await data_keys._forget_upgrades()
    assert await keys_of(leader.storage, "core/upgrade/") == ["core/upgrade/1"]
    monkeypatch.setattr(module, "_POLL_INTERVAL_S", 10.0)
    monkeypatch.setattr(module, "_GRACE_PERIOD_S", 0.0)
    await data_keys._forget_upgrades()
    assert await keys_of(leader.storage, "core/upgrade/") == []


async def test_a_rotation_that_cannot_be_stored_changes_nothing(leader: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    await eventually(lambda: leader.core._unsealed_state.barrier.has_reserved_uses)
    with monkeypatch.context() as patch:

        async def fail(*_: Any) -> None:
            raise StorageError("the disk is full")

        patch.setattr(leader.cluster.world.storage, "transaction", fail)
        assert (await leader.call("POST", "sys/rotate"))[0] == 500
    assert term(leader) == 1
    assert (await leader.call("POST", "sys/rotate"))[0] == 204
    assert term(leader) == 2
