# SPDX-License-Identifier: Apache-2.0
"""Tests of recovery keys, seal migration and seal key rotation. Messages and fields are those of OpenBao 2.6.2."""

from __future__ import annotations

import asyncio
import base64
import json
from collections.abc import Callable
from typing import Any

import pytest

from holdfast.api.status import seal_status
from holdfast.barrier import shamir
from holdfast.barrier.keyring import KEYRING_KEY, BarrierError, Keyring
from holdfast.barrier.memory import Key
from holdfast.core.seal.configured import ConfiguredSeals
from holdfast.seals.registry import seal_of_shares
from holdfast.seals.types import (
    RECOVERY_CONFIG_KEY,
    RECOVERY_KEY_KEY,
    SEAL_CONFIG_KEY,
    SEAL_KEY_KEY,
    UNSEAL_KEYS_KEY,
    open_root_key,
)
from tests.pocket import PocketSettings
from tests.polling import eventually
from tests.shares import strange_share

NewNode = Callable[..., Any]
OLD, NEW = b"\7" * 32, b"\10" * 32
RECOVERY = {"recovery_shares": 5, "recovery_threshold": 3}


@pytest.fixture(autouse=True)
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("holdfast.core.seal.unseal._RETRY_DELAY_S", 0.01)
    monkeypatch.setattr("holdfast.core.seal.migration._RETRY_DELAY_S", 0.01)


def seals(*keys: bytes, old: bool = False) -> ConfiguredSeals:
    """Return the seals of a configuration with `seal "pocket"`. With `old`, the block has `disabled = true`."""
    settings = PocketSettings(keys)
    return ConfiguredSeals(None, settings) if old else ConfiguredSeals(settings)


async def initialised(node: Any) -> dict[str, Any]:
    """Initialise a cluster with recovery keys and wait until its first server leads."""
    status, body = await node.call("PUT", "sys/init", RECOVERY)
    assert status == 200, body
    node.keys, node.token = body["recovery_keys"], body["root_token"]
    await eventually(node.core.active_since)
    found: dict[str, Any] = body
    return found


async def stored(node: Any, key: str) -> bytes:
    item = await node.storage.get(key)
    return b"" if item is None else item.value


def about(node: Any, *fields: str) -> tuple[Any, ...]:
    status = seal_status(node.core)
    return tuple(status[field] for field in fields)


async def give(node: Any, *shares: str, **more: Any) -> tuple[int, Any]:
    status, body = 0, None
    for share in shares:
        status, body = await node.call("PUT", "sys/unseal", {"key": share, **more})
    return status, body


async def test_init_returns_recovery_keys(pocket: Any) -> None:
    node = await pocket("raft1")
    assert about(node, "type", "recovery_seal", "t", "n", "initialized") == ("pocket", True, 0, 0, False)
    body = await initialised(node)
    assert (body["keys"], body["keys_base64"], len(body["recovery_keys"])) == ([], [], 5)
    assert [base64.b64decode(key).hex() for key in body["recovery_keys_base64"]] == body["recovery_keys"]
    _, status = await node.call("GET", "sys/seal-status")
    assert (status["type"], status["recovery_seal"], status["recovery_seal_type"]) == ("pocket", True, "shamir")
    assert (status["t"], status["n"], status["sealed"], status["migration"]) == (3, 5, False, False)
    config = json.loads(await stored(node, RECOVERY_CONFIG_KEY))
    assert (config["type"], config["secret_shares"], config["secret_threshold"]) == ("shamir", 5, 3)
    assert json.loads(await stored(node, SEAL_CONFIG_KEY))["secret_shares"] == 1
    assert not await stored(node, SEAL_KEY_KEY)
    await node.core.shutdown()


@pytest.mark.parametrize(
    ("body", "text"),
    [
        (
            {"secret_shares": 5, "pgp_keys": ["x"]},
            "parameters secret_shares,pgp_keys not applicable to seal type pocket",
        ),
        (
            {"recovery_shares": 5},
            "invalid recovery configuration: threshold must be greater than one for multiple shares",
        ),
        ({"recovery_shares": 1}, "invalid recovery configuration: threshold must be at least one"),
        ({"recovery_threshold": 3}, "invalid recovery configuration: threshold cannot be larger than shares"),
        (
            {"recovery_shares": 256, "recovery_threshold": 2},
            "invalid recovery configuration: shares must be less than 256",
        ),
        ({"recovery_shares": -1}, "invalid recovery configuration: shares and threshold must not be negative"),
        ({**RECOVERY, "recovery_pgp_keys": ["x"]}, "invalid recovery configuration: count mismatch between number of"),
        ({**RECOVERY, "recovery_pgp_keys": ["x"] * 5}, "key 1 of recovery_pgp_keys is not base64"),
    ],
)
async def test_invalid_init_requests_with_auto_unseal(pocket: Any, body: dict[str, Any], text: str) -> None:
    node = await pocket("raft1")
    status, answer = await node.call("PUT", "sys/init", body)
    assert (status, text in answer["errors"][0]) == (400, True), answer
    assert not node.core.initialized()
    await node.core.shutdown()


async def test_recovery_keys_generate_a_root_token(pocket: Any) -> None:
    node = await pocket("raft1")
    await initialised(node)
    _, begun = await node.call("PUT", "sys/generate-root-token/attempt", {})
    for share in node.keys[:3]:
        body = {"key": share, "nonce": begun["data"]["nonce"]}
        status, answer = await node.call("PUT", "sys/generate-root-token/update", body)
        assert status == 200, answer
    assert answer["data"]["complete"]
    await node.core.shutdown()


async def test_a_pending_retry_does_not_undo_a_manual_seal(pocket: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """The task that waited for the initialisation is still asleep when the operator seals the server."""
    monkeypatch.setattr("holdfast.core.seal.unseal._RETRY_DELAY_S", 1)
    node = await pocket("raft1")
    retries = node.core._unsealing
    await asyncio.sleep(0.01)
    await initialised(node)
    assert (await node.call("PUT", "sys/seal"))[0] == 204
    await asyncio.wait([retries])
    assert node.core.sealed()
    await node.core.shutdown()


async def test_a_manually_sealed_server_waits_for_recovery_keys(pocket: Any) -> None:
    """The recovery keys only authorise the unseal. The seal does the decryption."""
    node = await pocket("raft1")
    await initialised(node)
    assert (await node.call("PUT", "sys/seal"))[0] == 204
    status, body = await give(node, *node.keys[:2], strange_share(node.keys))
    assert (status, "these key shares do not combine to" in body["errors"][0]) == (400, True), body
    assert node.core.sealed()
    assert (await give(node, *node.keys[:3]))[1]["sealed"] is False
    await node.core.shutdown()


async def test_seal_migration_from_shamir_to_auto_unseal_and_back(restart: Any, leader: Any) -> None:
    shares = leader.keys
    kek = shamir.combine_key([Key.from_hex(key) for key in shares[:3]], 3)
    before = await open_root_key(seal_of_shares(kek), await stored(leader, UNSEAL_KEYS_KEY))
    # The new configuration, and a restart.
    node = await again(restart, leader, seals=seals(OLD))
    assert about(node, "type", "migration", "recovery_seal", "t", "n") == ("pocket", True, True, 3, 5)
    status, body = await give(node, shares[0])
    assert (status, "migrate option not provided and seal migration is pending" in body["errors"][0]) == (400, True)
    status, body = await give(node, *shares[:3], migrate=True)
    assert (status, body["sealed"]) == (200, False)
    await changed(node, "pocket")
    assert about(node, "type", "migration", "recovery_seal", "t", "n") == ("pocket", False, True, 3, 5)
    assert await stored(node, RECOVERY_KEY_KEY)
    assert not await stored(node, SEAL_KEY_KEY)
    assert (await node.call("GET", "sys/mounts"))[0] == 200
    with pytest.raises(BarrierError):  # so the old keys and an old copy of the data cannot decrypt current data
        Keyring.open(before, await stored(node, KEYRING_KEY))

    # From now on the server unseals itself. With the old configuration it explains why it cannot.
    node = await again(restart, node, seals=seals(OLD))
    await eventually(lambda: not node.core.sealed())
    late = await again(restart, node)
    status, body = await give(late, *shares[:3])
    assert (status, "configuration has no block for it" in body["errors"][0]) == (503, True), body

    # Migrate back. The original keys become unseal keys again.
    node = await again(restart, node, seals=seals(OLD, old=True))
    assert about(node, "type", "migration", "recovery_seal", "t", "n") == ("shamir", True, False, 3, 5)
    assert (await give(node, *shares[1:4], migrate=True))[1]["sealed"] is False
    await changed(node, "shamir")
    assert not await stored(node, RECOVERY_KEY_KEY)
    assert not await stored(node, RECOVERY_CONFIG_KEY)
    node = await again(restart, node)
    assert about(node, "type", "migration", "recovery_seal", "t", "n") == ("shamir", False, False, 3, 5)
    assert (await give(node, *shares[2:]))[1]["sealed"] is False
    await node.core.shutdown()


async def test_seal_migration_waits_until_every_server_has_the_new_seal(restart: Any, three: Any, caplog: Any) -> None:
    node = await again(restart, three, seals=seals(OLD))
    await give(node, *three.keys[:3], migrate=True)
    await eventually(lambda: "raft2, raft3 cannot open pocket/7 yet" in caplog.text)
    assert about(node, "migration") == (True,)
    await node.cluster.remove_server("raft2")
    await eventually(lambda: "not changed yet: raft3 cannot open pocket/7 yet" in caplog.text)
    await node.cluster.remove_server("raft3")
    await changed(node, "pocket")
    await node.core.shutdown()


async def test_migrate_is_refused_without_a_pending_migration(leader: Any) -> None:
    await leader.call("PUT", "sys/seal")
    status, body = await give(leader, leader.keys[0], migrate=True)
    assert (status, body["errors"]) == (400, ["no seal migration is in progress; leave migrate out"])


async def test_seal_key_rotation(pocket: Any, restart: Any, caplog: Any) -> None:
    """Afterwards the old key can be removed, because nothing depends on it, not even the recovery keys."""
    node = await pocket("raft1", OLD)
    await initialised(node)
    node = await again(restart, node, seals=seals(NEW, OLD))
    await eventually(lambda: not node.core.sealed())

    async def keys_are_rewrapped() -> bool:
        return {(await stored(node, key))[:1] for key in (UNSEAL_KEYS_KEY, RECOVERY_KEY_KEY)} == {NEW[:1]}

    await eventually(keys_are_rewrapped)
    node = await again(restart, node, seals=seals(NEW))
    await eventually(node.core.active_since)
    await node.core.unsealed().keyholders.prove(shamir.combine_key([Key.from_hex(key) for key in node.keys[:3]], 3))
    node = await again(restart, node, seals=seals(OLD))
    await eventually(lambda: "no key in the pocket fits" in node.core.unsealer.trouble)
    await node.core.shutdown()


async def test_migration_to_shamir_needs_recovery_keys(pocket: Any, restart: Any, caplog: Any) -> None:
    """The recovery keys would become the unseal keys."""
    node = await pocket("raft1")
    await node.call("PUT", "sys/init", {})
    node = await again(restart, node, seals=seals(OLD, old=True))
    status, body = await give(node, "00" * 32 + "01", migrate=True)
    assert (status, "needs recovery keys, and this cluster has none" in body["errors"][0]) == (400, True), body
    await node.core.shutdown()


async def test_a_forced_restore_auto_unseals_if_the_seal_key_matches(pocket: Any) -> None:
    """Two clusters share a seal key, and a third has a different one."""
    one, other, third = await pocket("raft1"), await pocket("raft2"), await pocket("raft3", NEW)
    for node in (one, other, third):
        await initialised(node)
    for source, opens in ((other, True), (third, False)):
        one.cluster.world.storage = source.cluster.world.storage
        await one.replaced()
        await eventually(lambda: bool(one.core.unsealer.trouble) or not one.core.sealed())
        assert one.core.sealed() is not opens
    assert "no key in the pocket fits" in one.core.unsealer.trouble
    for node in (one, other, third):
        await node.core.shutdown()


async def changed(node: Any, kind: str) -> None:
    """Wait until the cluster's seal type is `kind`."""

    async def seal_is_migrated() -> bool:
        return json.loads(await stored(node, SEAL_CONFIG_KEY))["type"] == kind

    await eventually(seal_is_migrated)
    await node.call("GET", "sys/seal-status")


async def again(restart: Any, node: Any, **options: Any) -> Any:
    """Shut the server down and return it restarted."""
    await node.core.shutdown()
    return await restart(node, **options)
