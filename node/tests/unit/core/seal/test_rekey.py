# SPDX-License-Identifier: Apache-2.0
"""Tests of rekeying and root key rotation: authorisation, when new keys take effect, and how standbys follow."""

from __future__ import annotations

import base64
from typing import Any

import pysequoia
import pytest

from holdfast.core.seal import rekey as module
from holdfast.storage.types import Event, OutcomeUnknown, StorageError
from tests.polling import eventually
from tests.stores import BACKENDS, values_of

ROOT, RECOVERY, OLDER = "sys/rotate/root", "sys/rotate/recovery", "sys/rekey"


@pytest.fixture(params=BACKENDS)
def backend(request: pytest.FixtureRequest) -> Any:
    """Run each test also on a storage backend that suspends at every call."""
    return request.param


async def ask(node: Any, method: str, path: str, **body: Any) -> dict[str, Any]:
    """Send a request that must return 200, and return its data, with or without an envelope."""
    status, answer = await node.call(method, path, body)
    assert status == 200, answer
    found: dict[str, Any] = answer.get("data", answer)
    return found


async def refused(node: Any, path: str, **body: Any) -> str:
    status, answer = await node.call("POST", path, body)
    assert status == 400, answer
    return str(answer["errors"][0])


async def give(node: Any, path: str, shares: list[str], nonce: str) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for share in shares:
        found = await ask(node, "POST", path, key=share, nonce=nonce)
    return found


async def rekeyed(node: Any, path: str = ROOT, **wanted: Any) -> dict[str, Any]:
    """Perform a rekey and return the response to the last key."""
    body = {"secret_shares": 4, "secret_threshold": 2, **wanted}
    attempt = await ask(node, "POST", f"{path}/init", **body)
    return await give(node, f"{path}/update", node.keys[: attempt["required"]], attempt["nonce"])


async def unseals(node: Any, restart: Any, shares: list[str]) -> bool:
    """Return whether these keys unseal the server after a restart."""
    await node.core.shutdown()
    again = await restart(node)
    node.core, node.pipeline = again.core, again.pipeline
    for share in shares:
        status, _ = await node.call("PUT", "sys/unseal", {"key": share})
        if status != 200:
            return False
    await eventually(node.core.is_active)
    return True


@pytest.mark.parametrize("path", [ROOT, OLDER])
async def test_only_the_new_keys_unseal_after_a_rekey(leader: Any, restart: Any, path: str) -> None:
    old, root_key = leader.keys, bytes(leader.core._unsealed_state.barrier.keyring.root_key)
    before = await ask(leader, "GET", f"{path}/init")
    assert {name: before[name] for name in ("started", "t", "n", "required")} == {
        "started": False, "t": 0, "n": 0, "required": 3,
    }  # fmt: skip
    made = await rekeyed(leader, path)
    assert (made["complete"], len(made["keys"]), made["verification_required"]) == (True, 4, False)
    assert [base64.b64decode(share).hex() for share in made["keys_base64"]] == made["keys"]
    assert bytes(leader.core._unsealed_state.barrier.keyring.root_key) != root_key
    assert not (await ask(leader, "GET", f"{path}/init"))["started"]
    status = await ask(leader, "GET", "sys/seal-status")
    assert (status["t"], status["n"]) == (2, 4)
    assert not await unseals(leader, restart, old[:2])
    assert await unseals(leader, restart, made["keys"][2:])
    assert (await leader.call("GET", "auth/token/lookup-self"))[0] == 200


async def test_every_submitted_key_is_validated(leader: Any) -> None:
    assert await refused(leader, f"{ROOT}/update", key=leader.keys[0], nonce="x") == "no rotation in progress"
    assert await refused(leader, f"{ROOT}/update", key=leader.keys[0]) == "missing required field 'nonce'"
    attempt = await ask(leader, "POST", f"{ROOT}/init", secret_shares=1, secret_threshold=1)
    assert await refused(leader, f"{ROOT}/init", secret_shares=1, secret_threshold=1) == "rotation already in progress"
    nonce = attempt["nonce"]
    assert f'nonce for rotation is "{nonce}"' in await refused(leader, f"{ROOT}/update", key=leader.keys[0], nonce="x")
    assert (await give(leader, f"{ROOT}/update", leader.keys[:1], nonce))["progress"] == 1
    assert "already been provided" in await refused(leader, f"{ROOT}/update", key=leader.keys[0], nonce=nonce)
    assert (await give(leader, f"{ROOT}/update", leader.keys[1:2], nonce))["progress"] == 2
    wrong = bytearray.fromhex(leader.keys[2])
    wrong[-2] ^= 1  # The last byte is the share's number.
    assert "shares" in await refused(leader, f"{ROOT}/update", key=wrong.hex(), nonce=nonce)
    assert (await ask(leader, "GET", f"{ROOT}/init"))["progress"] == 0
    assert (await leader.call("DELETE", f"{ROOT}/init"))[0] == 204
    assert (await ask(leader, "GET", f"{ROOT}/init"))["started"] is False


@pytest.mark.parametrize(
    ("body", "text"),
    [
        ({}, "shares must be at least one"),
        ({"secret_shares": 3}, "threshold must be at least one"),
        ({"secret_shares": 3, "secret_threshold": 1}, "threshold must be greater than one for multiple shares"),
        ({"secret_shares": 3, "secret_threshold": 4}, "threshold cannot be larger than shares"),
        ({"secret_shares": 256, "secret_threshold": 4}, "shares must be less than 256"),
        ({"secret_shares": 1, "secret_threshold": 1, "pgp_keys": ["a", "b"]}, "count mismatch"),
        ({"secret_shares": 1, "secret_threshold": 1, "pgp_keys": ["a"]}, "key 1 of pgp_keys"),
        ({"secret_shares": 1, "secret_threshold": 1, "backup": True}, "without providing PGP keys"),
    ],
)
async def test_invalid_rekey_parameters_are_refused_at_init(leader: Any, body: Any, text: str) -> None:
    for path in (ROOT, OLDER):
        assert text in await refused(leader, f"{path}/init", **body)
    assert not (await ask(leader, "GET", f"{ROOT}/init"))["started"]


async def test_rekey_with_required_verification(leader: Any, restart: Any) -> None:
    made = await rekeyed(leader, require_verification=True)
    assert made["verification_required"]
    assert "verification must be performed" in await refused(
        leader, f"{ROOT}/update", key=leader.keys[0], nonce=made["nonce"]
    )
    new, nonce = made["keys"], made["verification_nonce"]
    state = await ask(leader, "GET", f"{ROOT}/verify")
    assert state == {"nonce": nonce, "started": True, "t": 2, "n": 4, "progress": 0}
    assert (await ask(leader, "POST", f"{ROOT}/verify", key=new[0], nonce=nonce))["progress"] == 1
    assert "already been provided" in await refused(leader, f"{ROOT}/verify", key=new[0], nonce=nonce)
    again = await ask(leader, "DELETE", f"{ROOT}/verify")
    assert (again["progress"], again["nonce"] == nonce) == (0, False)
    await ask(leader, "POST", f"{ROOT}/verify", key=new[0], nonce=again["nonce"])
    # shares with the same index would be rejected before they are combined
    old = next(key for key in leader.keys if key[-2:] != new[0][-2:])
    text = await refused(leader, f"{ROOT}/verify", key=old, nonce=again["nonce"])
    assert "incorrect key shares supplied" in text
    nonce = (await ask(leader, "GET", f"{ROOT}/verify"))["nonce"]
    assert nonce != again["nonce"]
    values = await values_of(leader.storage, "core/seal-config")
    await ask(leader, "POST", f"{ROOT}/verify", key=new[1], nonce=nonce)
    assert await values_of(leader.storage, "core/seal-config") == values, "the old shares are valid until now"
    assert await ask(leader, "POST", f"{ROOT}/verify", key=new[3], nonce=nonce) == {"nonce": nonce, "complete": True}
    assert await unseals(leader, restart, new[:2])


async def test_rekey_with_pgp_keys_and_a_backup(leader: Any) -> None:
    assert await refused_read(leader, f"{ROOT}/backup") == "no backed-up keys found"
    keepers = [pysequoia.Tsk.generate(f"{name} <{name}@example.com>") for name in ("ann", "bob")]
    keys = [base64.b64encode(bytes(keeper.extract_certificate())).decode() for keeper in keepers]
    made = await rekeyed(leader, secret_shares=2, pgp_keys=keys, backup=True)
    prints = [str(keeper.extract_certificate().fingerprint).lower() for keeper in keepers]
    assert made["pgp_fingerprints"] == prints
    shares = [
        bytes(pysequoia.decrypt(base64.b64decode(message), decryptor=keeper.decryptor()).bytes or b"").decode()
        for message, keeper in zip(made["keys_base64"], keepers, strict=True)
    ]
    assert [len(share) for share in shares] == [66, 66]
    for path in (f"{ROOT}/backup", f"{OLDER}/backup"):
        kept = await ask(leader, "GET", path)
        assert kept["keys"] == {owner: [share] for owner, share in zip(prints, made["keys"], strict=True)}
        assert kept["nonce"] == made["nonce"]
    assert (await leader.call("DELETE", f"{ROOT}/backup"))[0] == 204
    assert await refused_read(leader, f"{ROOT}/backup") == "no backed-up keys found"


async def refused_read(node: Any, path: str) -> str:
    status, answer = await node.call("GET", path)
    assert status == 400
    return str(answer["errors"][0])


async def test_standbys_follow_a_rekey_without_unseal_keys(leader: Any, standby: Any) -> None:
    """The standby has been idle since before the rotations, whose records are its only way to the new root key."""
    await leader.call("POST", "sys/mounts/kv", {"type": "kv"})
    for number in range(3):
        assert (await leader.call("POST", "sys/rotate"))[0] == 204
        leader.keys = (await rekeyed(leader))["keys"]
        assert (await leader.call("POST", ROOT))[0] == 204
        assert (await leader.call("POST", "kv/a", {"v": number}))[0] == 204
    leader.cluster.world.elect(standby.cluster)
    assert (await standby.call("GET", "kv/a"))[1]["data"] == {"v": 2}
    await standby.call("POST", "kv/a", {"v": 9})
    made = await rekeyed_by(standby, leader.keys)
    leader.cluster.world.elect(leader.cluster)
    assert (await leader.call("GET", "kv/a"))[1]["data"] == {"v": 9}
    assert made["complete"]


async def rekeyed_by(node: Any, shares: list[str]) -> dict[str, Any]:
    node.keys = shares
    return await rekeyed(node)


async def test_a_state_from_before_a_rekey_is_restored(leader: Any, restart: Any) -> None:
    """The keys in memory lead to the old root key, so the old unseal keys are valid again."""
    world, old = leader.cluster.world, leader.keys
    await eventually(lambda: leader.core._unsealed_state.barrier.has_reserved_uses)
    before = await values_of(world.storage)
    await rekeyed(leader)
    await world.storage.transaction({}, before)
    leader.cluster.emit(Event.STATE_REPLACED)
    await leader.followed()
    assert (await leader.call("GET", "auth/token/lookup-self"))[0] == 200
    assert await unseals(leader, restart, old[:3])


async def test_root_key_rotation_keeps_the_unseal_keys(leader: Any, restart: Any) -> None:
    root_key = bytes(leader.core._unsealed_state.barrier.keyring.root_key)
    assert (await leader.call("POST", ROOT))[0] == 204
    assert bytes(leader.core._unsealed_state.barrier.keyring.root_key) != root_key
    assert await unseals(leader, restart, leader.keys[:3])


async def test_an_attempt_ends_with_the_term(leader: Any) -> None:
    await ask(leader, "POST", f"{ROOT}/init", secret_shares=1, secret_threshold=1)
    leader.cluster.world.elect(None)
    leader.cluster.world.elect(leader.cluster)
    assert not (await ask(leader, "GET", f"{ROOT}/init"))["started"]


async def test_a_rekey_that_cannot_be_stored_changes_nothing(
    leader: Any, restart: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    attempt = await ask(leader, "POST", f"{ROOT}/init", secret_shares=1, secret_threshold=1)
    await give(leader, f"{ROOT}/update", leader.keys[:2], attempt["nonce"])
    with monkeypatch.context() as patch:

        async def fail(*_: Any) -> None:
            raise StorageError("the disk is full")

        patch.setattr(leader.cluster.world.storage, "transaction", fail)
        status, _ = await leader.call("POST", f"{ROOT}/update", {"key": leader.keys[2], "nonce": attempt["nonce"]})
        assert status == 500
    assert await unseals(leader, restart, leader.keys[:3])


@pytest.mark.parametrize("arrives", [True, False])
async def test_new_keys_are_returned_when_the_commit_outcome_is_unknown(
    leader: Any, monkeypatch: pytest.MonkeyPatch, arrives: bool
) -> None:
    """Otherwise the new keys could be lost, and the cluster could not be unsealed after its next restart."""
    monkeypatch.setattr(module, "_OUTCOME_TIMEOUT_S", 0.2)
    attempt = await ask(leader, "POST", f"{ROOT}/init", secret_shares=1, secret_threshold=1)
    await give(leader, f"{ROOT}/update", leader.keys[:2], attempt["nonce"])
    storage = leader.cluster.world.storage
    transaction = storage.transaction

    async def lost(*args: Any) -> None:
        if arrives:
            await transaction(*args)
        raise OutcomeUnknown("leadership moved")

    with monkeypatch.context() as patch:
        patch.setattr(storage, "transaction", lost)
        status, answer = await leader.call("POST", f"{ROOT}/update", {"key": leader.keys[2], "nonce": attempt["nonce"]})
    assert (status, len(answer["data"]["keys"])) == (200, 1)
    assert bool(answer["warnings"]) is not arrives


async def with_auto_unseal(pocket: Any, **wanted: int) -> Any:
    node = await pocket("raft9")
    _, made = await node.call("PUT", "sys/init", wanted)
    node.keys, node.token = made.get("recovery_keys", []), made["root_token"]
    await eventually(node.core.is_active)
    return node


async def test_rekey_of_recovery_keys(pocket: Any) -> None:
    node = await with_auto_unseal(pocket, recovery_shares=5, recovery_threshold=3)
    old = node.keys
    made = await rekeyed(node, RECOVERY)
    assert len(made["keys"]) == 4
    attempt = await ask(node, "POST", f"{RECOVERY}/init", secret_shares=1, secret_threshold=1)
    assert attempt["required"] == 2
    await give(node, f"{RECOVERY}/update", old[:1], attempt["nonce"])
    assert await refused(node, f"{RECOVERY}/update", key=old[1], nonce=attempt["nonce"])
    found = await give(node, f"{RECOVERY}/update", made["keys"][:2], attempt["nonce"])
    assert found["complete"]
    root_key = bytes(node.core._unsealed_state.barrier.keyring.root_key)
    node.keys = found["keys"]
    found = await rekeyed(node, ROOT)
    assert (found["complete"], found["keys"]) == (True, [])
    assert bytes(node.core._unsealed_state.barrier.keyring.root_key) != root_key
    assert "with auto-unseal" in await refused(node, f"{ROOT}/init", require_verification=True)
    await node.core.shutdown()


async def test_the_first_recovery_keys_need_a_token(pocket: Any) -> None:
    node = await with_auto_unseal(pocket)
    body = {"secret_shares": 3, "secret_threshold": 2}
    assert "no recovery keys" in await refused(node, "sys/rekey-recovery-key/init", **body)
    assert "no recovery keys" in await refused(node, f"{ROOT}/init", **body)
    made = await ask(node, "POST", f"{RECOVERY}/init", **body)
    assert (made["complete"], len(made["keys"])) == (True, 3)
    node.keys = made["keys"]
    assert (await rekeyed(node, RECOVERY))["complete"]
    await node.core.shutdown()


async def test_recovery_rekey_is_refused_with_a_shamir_seal(leader: Any) -> None:
    assert (
        await refused(leader, f"{RECOVERY}/init", secret_shares=1, secret_threshold=1) == "recovery keys not supported"
    )
