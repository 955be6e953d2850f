# SPDX-License-Identifier: Apache-2.0
"""Tests of init, unseal, seal, leadership and restores. Messages and statuses are those of OpenBao 2.6.2."""

from __future__ import annotations

import asyncio
import base64
from collections.abc import Callable
from typing import Any

import pysequoia
import pytest

from holdfast.api.status import seal_status
from holdfast.barrier.keyring import Keyring
from holdfast.seals.shamir import Shamir
from holdfast.seals.types import UNSEAL_KEYS_KEY, open_root_key
from holdfast.storage.types import OutcomeUnknown, PreconditionFailed, Server, StorageError
from tests.shares import strange_share
from tests.stores import keys_of, value_of, values_of

NewNode = Callable[..., Any]

_SEALED = {"errors": ["Vault is sealed"]}


@pytest.mark.parametrize(
    ("body", "text"),
    [
        ({}, "shares must be at least one"),
        ({"secret_shares": 1}, "threshold must be at least one"),
        ({"secret_shares": 3, "secret_threshold": 5}, "threshold cannot be larger than shares"),
        ({"secret_shares": 5, "secret_threshold": 1}, "threshold must be greater than one for multiple shares"),
        ({"secret_shares": 0, "secret_threshold": 0}, "shares must be at least one"),
        ({"secret_shares": 300, "secret_threshold": 3}, "shares must be less than 256"),
        ({"secret_shares": "5", "secret_threshold": 3}, "cannot unmarshal string"),
        ({"secret_shares": 1, "secret_threshold": 1, "root_token_pgp_key": "rubbish"}, "root_token_pgp_key"),
        ({"secret_shares": 1, "secret_threshold": 1, "pgp_keys": ["x"]}, "key 1 of pgp_keys is not base64"),
        ({"secret_shares": 1, "secret_threshold": 1, "pgp_keys": ["eHh4"]}, "key 1 of pgp_keys cannot be used"),
        (
            {"secret_shares": 3, "secret_threshold": 2, "pgp_keys": ["eHh4"]},
            "count mismatch between number of provided PGP keys",
        ),
        ({"secret_shares": 1, "secret_threshold": 1, "recovery_shares": 5}, "not applicable to seal type shamir"),
    ],
)
async def test_bad_init_changes_nothing(new_node: NewNode, body: dict[str, Any], text: str) -> None:
    node = new_node()
    status, answer = await node.call("PUT", "sys/init", body)
    assert status == 400
    assert text in answer["errors"][0]
    assert await node.call("GET", "sys/init") == (200, {"initialized": False})
    assert not node.cluster.has_state()


async def test_uninitialised(new_node: NewNode) -> None:
    node = new_node()
    status, health = await node.call("GET", "sys/health")
    assert status == 501
    assert (health["sealed"], health["standby"], health["replication_performance_mode"]) == (True, True, "unknown")
    _, body = await node.call("GET", "sys/seal-status")
    assert (body["initialized"], body["t"], body["n"], body["storage_type"]) == (False, 0, 0, "raft")
    for path in ("sys/leader", "sys/storage/raft/configuration", "sys/nothing"):
        assert await node.call("GET", path) == (503, _SEALED)
    assert await node.call("PUT", "sys/unseal", {"key": "00" * 32}) == (400, {"errors": ["Vault is not initialized"]})
    assert (await node.call("POST", "sys/storage/raft/bootstrap"))[0] == 400


async def test_pgp_encrypted_unseal_keys_are_readable_only_by_their_holders(new_node: NewNode) -> None:
    node = new_node()
    keepers = [pysequoia.Tsk.generate(f"{name} <{name}@example.com>") for name in ("ann", "bob", "eve")]
    keys = [base64.b64encode(bytes(keeper.extract_certificate())).decode() for keeper in keepers]
    wish = {"secret_shares": 3, "secret_threshold": 2, "pgp_keys": keys, "root_token_pgp_key": keys[0]}
    status, body = await node.call("PUT", "sys/init", wish)
    assert status == 200
    assert [base64.b64decode(key).hex() for key in body["keys_base64"]] == body["keys"]

    def read(message: str, keeper: pysequoia.Tsk) -> str:
        found = pysequoia.decrypt(base64.b64decode(message), decryptor=keeper.decryptor())
        return bytes(found.bytes or b"").decode()

    with pytest.raises(Exception, match=r"decrypt|session key"):
        read(body["keys_base64"][1], keepers[0])
    for message, keeper in list(zip(body["keys_base64"], keepers, strict=True))[1:]:
        assert (await node.call("PUT", "sys/unseal", {"key": read(message, keeper)}))[0] == 200
    assert not node.core.sealed()
    token = read(body["root_token"], keepers[0])
    assert (await node.call("GET", "auth/token/lookup-self", token=token))[0] == 200


async def test_init_is_durable_sealed_and_happens_once(new_node: NewNode) -> None:
    node = new_node()
    status, body = await node.call("PUT", "sys/init", {"secret_shares": 5, "secret_threshold": 3})
    assert status == 200
    assert [len(key) for key in body["keys"]] == [66] * 5
    assert [base64.b64decode(key).hex() for key in body["keys_base64"]] == body["keys"]
    assert body["root_token"].startswith("s.")
    assert len(body["root_token"]) == 26
    assert node.cluster.flushed == 1
    assert not node.cluster.eligible
    assert node.core.sealed()
    status, again = await node.call("PUT", "sys/init", {"secret_shares": 5, "secret_threshold": 3})
    assert (status, again) == (400, {"errors": ["Vault is already initialized"]})
    status, health = await node.call("GET", "sys/health")
    assert (status, health["initialized"]) == (503, True)
    assert (await node.call("GET", "sys/storage/raft/configuration")) == (503, _SEALED)


async def test_nothing_secret_is_stored_in_the_clear(new_node: NewNode) -> None:
    node = new_node()
    await node.init(1, 1)
    kek, stored = bytes.fromhex(node.keys[0]), node.cluster.world.storage
    values = list((await values_of(stored)).values())
    root_key = await open_root_key(Shamir(kek), await value_of(stored, UNSEAL_KEYS_KEY))
    for secret in (kek, root_key, node.token.encode(), base64.b64encode(root_key), b"PRIVATE KEY"):
        assert not any(secret in value for value in values)


async def test_an_interrupted_init_is_detected(new_node: NewNode) -> None:
    node = new_node()
    node.cluster.fail_bootstrap = True
    status, body = await node.call("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1})
    assert status == 500
    assert "wipe its data directory" in body["errors"][0]
    assert (await node.call("GET", "sys/init"))[1] == {"initialized": False}
    status, body = await node.call("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1})
    assert status == 400
    assert "initialisation was interrupted" in body["errors"][0]


@pytest.mark.parametrize(
    ("error", "advice"),
    [
        (StorageError("no room"), "no room; {wipe} and init again"),
        (
            OutcomeUnknown("gone"),
            "gone; {wipe} and init again; if it then reports that it is already initialised and you have no keys for "
            "it, ",
        ),
        (PreconditionFailed("k"), "another server has initialised this storage; {wipe} and join the others"),
    ],
)
async def test_a_failed_init_releases_the_shared_storage(
    new_node: NewNode, monkeypatch: pytest.MonkeyPatch, error: StorageError, advice: str
) -> None:
    """The error must not advise wiping storage that other servers use."""
    node = new_node()
    node.storage.shared = True

    async def fail(*_: object) -> None:
        assert node.storage.reserved == node.cluster.cluster_id()
        raise error

    monkeypatch.setattr(node.storage, "transaction", fail)
    shares = {"secret_shares": 1, "secret_threshold": 1}
    status, body = await node.call("PUT", "sys/init", shares)
    wipe = "stop the server, wipe the path of its ha_storage block (not that of storage), start it"
    assert status == 500
    assert body["errors"][0].startswith("initialisation failed: " + advice.format(wipe=wipe))
    assert node.storage.reserved == ""
    node.storage.reserved = node.cluster.cluster_id()  # as after a kill
    status, body = await node.call("PUT", "sys/init", shares)
    assert (status, wipe in body["errors"][0], node.storage.reserved) == (400, True, "")


async def test_init_is_refused_on_the_storage_of_another_cluster(new_node: NewNode) -> None:
    node = new_node()
    node.storage.reserved = "other"
    status, body = await node.call("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1})
    assert (status, "nothing was changed" in body["errors"][0]) == (500, True)
    assert not node.cluster.has_state()


@pytest.mark.parametrize(
    ("body", "text"),
    [
        ({}, "'key' must be specified in request body as JSON, or 'reset' set to true"),
        ({"key": ""}, "'key' must be specified in request body as JSON, or 'reset' set to true"),
        ({"key": "zz"}, "'key' must be a valid hex or base64 string"),
        ({"key": "00"}, "'key' must be a valid hex or base64 string"),
        ({"key": "YWJj"}, "key is shorter than minimum 16 bytes"),
        ({"key": base64.b64encode(bytes(34)).decode()}, "key is longer than maximum 33 bytes"),
        ({"key": 5}, "failed to decode JSON input"),
        ({"reset": "yes"}, "failed to decode JSON input"),
        ({"key": "00" * 32, "migrate": True}, "no seal migration"),
    ],
)
async def test_unusable_shares(new_node: NewNode, body: dict[str, Any], text: str) -> None:
    node = new_node()
    await node.init()
    status, answer = await node.call("PUT", "sys/unseal", body)
    assert status == 400
    assert text in answer["errors"][0]
    assert seal_status(node.core)["progress"] == 0


async def test_unseal_keys_are_not_validated_before_init(new_node: NewNode) -> None:
    refused = (400, {"errors": ["Vault is not initialized"]})
    assert await new_node().call("PUT", "sys/unseal", {"key": "YWJj"}) == refused


async def test_unseal_as_recorded(new_node: NewNode) -> None:
    node = new_node()
    await node.init()
    one, two, three = node.keys[:3]
    _, body = await node.call("PUT", "sys/unseal", {"key": one})
    assert (body["progress"], body["sealed"], body["t"], body["n"]) == (1, True, 3, 5)
    nonce = body["nonce"]
    assert nonce
    _, body = await node.call("PUT", "sys/unseal", {"key": one})
    assert (body["progress"], body["nonce"]) == (1, nonce)
    _, body = await node.call("PUT", "sys/unseal", {"reset": True})
    assert (body["progress"], body["nonce"]) == (0, "")
    await node.call("PUT", "sys/unseal", {"key": one})
    await node.call("PUT", "sys/unseal", {"key": base64.b64encode(bytes.fromhex(two)).decode()})
    status, body = await node.call("PUT", "sys/unseal", {"key": strange_share(node.keys)})
    assert (status, body["errors"]) == (
        400,
        [
            "unable to retrieve stored keys: invalid key: failed to decrypt keys from storage: "
            "cipher: message authentication failed"
        ],
    )
    assert seal_status(node.core)["progress"] == 0
    assert not node.cluster.eligible
    for key in (one, two, three):
        status, body = await node.call("PUT", "sys/unseal", {"key": key})
    assert (status, body["sealed"], body["progress"], body["nonce"]) == (200, False, 0, "")
    assert body["cluster_name"].startswith("vault-cluster-")
    assert body["cluster_id"] == node.cluster.cluster_id()
    assert node.cluster.eligible
    assert (await node.call("PUT", "sys/unseal", {"key": one}))[1]["sealed"] is False
    assert await node.call("PUT", "sys/unseal", {"reset": True}) == (400, {"errors": ["vault is unsealed"]})
    status, health = await node.call("GET", "sys/health")
    assert (status, health["standby"], health["replication_performance_mode"]) == (200, False, "primary")
    _, leader = await node.call("GET", "sys/leader")
    assert leader["is_self"] is True
    assert leader["leader_cluster_address"] == "https://raft1.test:8201"
    status, body = await node.call("POST", "sys/storage/raft/bootstrap")
    assert status == 500
    assert "cluster already has state" in body["errors"][0]
    await node.core.shutdown()


async def test_a_restarted_node_is_sealed_and_keeps_its_data(leader: Any, restart: Callable[[Any], Any]) -> None:
    await leader.call("POST", "sys/mounts/kv1", {"type": "kv"})
    assert (await leader.call("POST", "kv1/a", {"v": "one"}))[0] == 204
    await leader.core.shutdown()
    again = await restart(leader)
    assert again.core.sealed()
    assert (await again.call("GET", "kv1/a")) == (503, _SEALED)
    await again.unseal()
    status, body = await again.call("GET", "kv1/a")
    assert (status, body["data"], body["lease_duration"]) == (200, {"v": "one"}, 2764800)
    await again.core.shutdown()


async def test_sealing_a_leader_waits_a_bounded_time_for_the_handover(leader: Any, monkeypatch: Any) -> None:
    asked: list[float] = []

    async def transfer(to: str | None = None, timeout: float = 10.0) -> None:
        asked.append(timeout)
        raise StorageError("nobody took over")

    monkeypatch.setattr(leader.cluster, "transfer_leadership", transfer)
    leader.cluster.world.servers["raft2"] = Server("raft2", "127.0.0.1:1", True, False, False)
    assert (await leader.call("PUT", "sys/seal"))[0] == 204
    assert leader.core.sealed()
    assert asked == [3.0]


async def test_seal_needs_sudo_and_drops_everything(leader: Any) -> None:
    _, body = await leader.call("POST", "auth/token/create", {"policies": ["default"]})
    weak = body["auth"]["client_token"]
    assert (await leader.call("PUT", "sys/seal", token=weak))[0] == 403
    assert (await leader.call("PUT", "sys/seal", token=""))[0] == 403
    assert (await leader.call("PUT", "sys/seal"))[0] == 204
    assert leader.core.sealed()
    assert not leader.cluster.eligible
    assert (await leader.call("PUT", "sys/seal", token=""))[0] == 204
    assert (await leader.call("GET", "auth/token/lookup-self")) == (503, _SEALED)


async def test_step_down_of_a_single_server(leader: Any) -> None:
    assert (await leader.call("PUT", "sys/step-down"))[0] == 204
    assert (await leader.call("GET", "sys/health"))[0] == 429
    assert (await leader.call("GET", "auth/token/lookup-self"))[0] == 307
    leader.cluster.world.elect(leader.cluster)
    assert (await leader.call("GET", "auth/token/lookup-self"))[0] == 200


async def test_a_new_term_without_an_event_reloads_caches(leader: Any) -> None:
    assert (await leader.call("GET", "auth/token/lookup-self"))[0] == 200
    world = leader.cluster.world
    await world.storage.transaction({}, {}, await keys_of(world.storage, "core/mounts/"))
    assert "sys/" in (await leader.call("GET", "sys/mounts"))[1]["data"]  # cached
    world.term += 1
    assert "sys/" not in (await leader.call("GET", "sys/mounts"))[1]["data"]


async def test_a_token_deleted_from_storage_is_refused_at_once(leader: Any) -> None:
    assert (await leader.call("GET", "auth/token/lookup-self"))[0] == 200
    storage = leader.cluster.world.storage
    await storage.transaction({}, {}, await keys_of(storage, "sys/token/id/"))
    assert (await leader.call("GET", "auth/token/lookup-self"))[0] == 403


async def _replace(node: Any, other: Any) -> None:
    """Simulate a restore by replacing the whole state of `node` with that of `other`."""
    target, source = node.cluster.world.storage, other.cluster.world.storage
    await target.transaction({}, {}, await keys_of(target))
    await target.transaction({}, await values_of(source))
    await node.replaced()


async def test_restore_of_another_cluster_seals_under_its_shares_at_once(leader: Any, new_node: NewNode) -> None:
    other = new_node("other")
    await other.init(2, 2)
    await other.unseal()
    await other.call("POST", "sys/mounts/kv1", {"type": "kv"})
    await other.call("POST", "kv1/a", {"v": "other"})
    await _replace(leader, other)
    assert leader.core.sealed()
    body = seal_status(leader.core)
    assert (body["t"], body["n"], body["progress"]) == (2, 2, 0)
    for key in leader.keys[:1]:
        await leader.call("PUT", "sys/unseal", {"key": key})
    status, _ = await leader.call("PUT", "sys/unseal", {"key": leader.keys[1]})
    assert status == 400
    body = await leader.unseal(other.keys)
    assert body["sealed"] is False
    status, read = await leader.call("GET", "kv1/a", token=other.token)
    assert (status, read["data"]) == (200, {"v": "other"})
    assert (await leader.call("GET", "kv1/a"))[0] == 403
    # The CA that the members of this cluster trust has survived the restore, so that servers can still join.
    await leader.call("GET", "kv1/a", token=other.token)
    assert leader.core._unsealed_state.ca.trusted_by(leader.cluster.ca_pem())
    await other.core.shutdown()


async def test_unseal_does_not_wait_for_a_leader_without_quorum(leader: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """The first server to be unsealed after a full restart has no quorum yet."""
    await leader.call("PUT", "sys/seal")
    monkeypatch.setattr("holdfast.core.seal.unseal._LEADER_TIMEOUT_S", 1e9)
    monkeypatch.setattr("holdfast.core.seal.unseal._PEER_TIMEOUT_S", 0.0)
    monkeypatch.setattr(type(leader.cluster.world), "candidates", lambda _world: [])
    monkeypatch.setattr(type(leader.cluster), "can_elect", lambda _cluster: False)
    async with asyncio.timeout(10):
        for key in leader.keys[:3]:
            status, body = await leader.call("PUT", "sys/unseal", {"key": key})
    assert (status, body["sealed"]) == (200, False)
    assert not leader.cluster.is_leader()


async def test_restore_under_the_same_keyring_stays_unsealed_with_fresh_caches(leader: Any) -> None:
    world = leader.cluster.world
    before = await values_of(world.storage)
    await leader.call("POST", "sys/mounts/kv1", {"type": "kv"})
    _, body = await leader.call("POST", "auth/token/create", {"policies": ["default"]})
    later = body["auth"]["client_token"]
    await world.storage.transaction({}, {}, await keys_of(world.storage))
    await world.storage.transaction({}, before)
    await leader.replaced()
    assert not leader.core.sealed()
    assert (await leader.call("GET", "kv1/a"))[0] == 404
    assert (await leader.call("GET", "auth/token/lookup-self", token=later))[0] == 403
    assert (await leader.call("GET", "auth/token/lookup-self"))[0] == 200


async def test_an_undecryptable_keyring_is_a_clear_error(new_node: NewNode) -> None:
    node = new_node()
    await node.init(1, 1)
    await node.cluster.world.storage.transaction({}, {"core/keyring": Keyring.generate().seal()})
    status, body = await node.call("PUT", "sys/unseal", {"key": node.keys[0]})
    assert status == 500
    assert "keyring" in body["errors"][0]
    assert node.core.sealed()


async def test_a_storage_error_during_init(new_node: NewNode, monkeypatch: pytest.MonkeyPatch) -> None:
    node = new_node()

    async def fail() -> None:
        raise StorageError("the disk is full")

    monkeypatch.setattr(node.cluster, "flush", fail)
    status, body = await node.call("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1})
    assert status == 500
    assert "the disk is full" in body["errors"][0]


async def test_every_key_of_seal_status(leader: Any) -> None:
    assert set(seal_status(leader.core)) == {
        "type", "initialized", "sealed", "t", "n", "progress", "nonce", "recovery_seal", "version", "commit_date",
        "build_date", "migration", "cluster_name", "cluster_id", "storage_type", "removed_from_cluster",
    }  # fmt: skip
