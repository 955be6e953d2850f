# SPDX-License-Identifier: Apache-2.0
"""Tests that replaced keys cannot decrypt newer data, and that no single failure during a rekey loses the keys."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import logging
from typing import Any

import pysequoia
import pytest

from holdfast.api.snapshot import _EXCLUDED_PREFIXES
from holdfast.barrier.keyring import BarrierError, DataKey, Keyring
from holdfast.core import snapshot_sealer
from holdfast.core.request import Request
from holdfast.core.seal import rekey_response
from holdfast.logical.response import ApiError, Operation
from holdfast.storage.types import NotLeader, Unavailable
from tests.polling import eventually
from tests.stores import keys_of, values_of
from tests.unit.core.seal.test_auto_unseal import NEW, OLD, seals
from tests.unit.core.seal.test_rekey import RECOVERY, ROOT, ask, give, refused, rekeyed, unseals, with_auto_unseal

LAST = "sys/rotate/last-response"


@pytest.fixture(autouse=True)
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in (
        "seal.unseal._RETRY_DELAY_S",
        "seal.migration._RETRY_DELAY_S",
        "lifecycle.loader._POLL_INTERVAL_S",
        "seal.rotation._POLL_INTERVAL_S",
    ):
        monkeypatch.setattr(f"holdfast.core.{name}", 0.01)


def keyring(node: Any) -> Keyring:
    found: Keyring = node.core.unsealed().barrier.keyring
    return found


async def reconfigured(node: Any, restart: Any, own: Any, *, migrate: bool) -> Any:
    await node.core.shutdown()
    again = await restart(node, seals=own)
    for share in node.keys[:3] if migrate else ():
        await again.done("PUT", "sys/unseal", {"key": share, "migrate": True})
    await eventually(again.core.is_active)
    return again


def reasons(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [record.fields["reason"] for record in caplog.records if "new data key" in record.message]


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ("rekey", "a rekey"),
        ("verified rekey", "a rekey"),
        ("root key", "the root key was replaced"),
        ("to a seal", "the seal was migrated"),
        ("from a seal", "the seal was migrated"),
        ("seal key", "the seal has a new key"),
    ],
)
async def test_old_keys_decrypt_no_new_data_in_a_snapshot(
    leader: Any, pocket: Any, restart: Any, caplog: pytest.LogCaptureFixture, change: str, reason: str
) -> None:
    caplog.set_level(logging.INFO)
    automatic = change in ("from a seal", "seal key")
    node = await with_auto_unseal(pocket, recovery_shares=5, recovery_threshold=3) if automatic else leader
    await node.done("POST", "sys/mounts/kv", {"type": "kv"})
    await eventually(lambda: node.core.unsealed().barrier.has_reserved_uses)
    old, before = keyring(node), await values_of(node.storage)
    if change.endswith("rekey"):
        made = await rekeyed(node, require_verification=change != "rekey")
        await give(node, f"{ROOT}/verify", made["keys"][:2] if change != "rekey" else [], made["verification_nonce"])
    elif change == "root key":
        await node.done("POST", ROOT)
    else:
        own = {"to a seal": seals(NEW), "from a seal": seals(OLD, old=True), "seal key": seals(NEW, OLD)}[change]
        node = await reconfigured(node, restart, own, migrate=change != "seal key")
    await eventually(lambda: bool(reasons(caplog)))
    await node.done("POST", "kv/today", {"v": 1})
    await asyncio.sleep(0.05)  # The leader checks several times whether a rotation is due.
    assert reasons(caplog) == [reason]
    assert keyring(node).root_key != old.root_key
    opened = []
    for name, value in (await values_of(node.storage)).items():
        with contextlib.suppress(BarrierError):
            if value != before.get(name) and old.decrypt(name, value):
                opened.append(name)
    assert opened == ["core/upgrade/1"]
    assert opened[0].startswith(_EXCLUDED_PREFIXES)
    await node.core.shutdown()


async def test_new_recovery_keys_rotate_the_data_key(pocket: Any) -> None:
    node = await with_auto_unseal(pocket, recovery_shares=1, recovery_threshold=1)
    await rekeyed(node, RECOVERY)
    assert keyring(node).active_term == 2
    await node.core.shutdown()


async def test_a_key_upgrade_record_expires_after_a_day_under_any_leader(
    leader: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    for _ in range(2):
        await leader.done("POST", "sys/rotate")
    monkeypatch.setattr(DataKey, "age", lambda key: 86_400.0 if key.term == 2 else 86_000.0)
    leader.cluster.world.elect(None)
    leader.cluster.world.elect(leader.cluster)
    await leader.followed()
    await leader.core.unsealed().data_keys._forget_upgrades()
    assert await keys_of(leader.storage, "core/upgrade/") == ["core/upgrade/2"]


@pytest.mark.parametrize("change", ["rekey", "root key"])
async def test_a_server_that_missed_the_key_upgrade_record_recovers(leader: Any, standby: Any, change: str) -> None:
    """After a rekey, the server needs the new unseal keys."""
    loader = standby.core._loader
    loader._watching.cancel()
    if change == "rekey":
        standby.keys = (await rekeyed(leader))["keys"]
    else:
        await leader.done("POST", ROOT)
    await leader.storage.transaction({}, {}, ["core/upgrade/1"])
    token = (await leader.done("POST", "auth/token/create"))["auth"]["client_token"]
    assert (await standby.call("GET", "auth/token/lookup-self", token=token))[0] == 503
    await loader.wait(10)
    assert standby.core.sealed() is (change == "rekey")
    await standby.core.seal_config_cache.refresh()
    await standby.unseal()
    leader.cluster.world.elect(standby.cluster)
    await standby.done("GET", "auth/token/lookup-self", token=token)


async def last_share(node: Any, path: str = ROOT, **wanted: Any) -> dict[str, str]:
    """Begin a rekey, and return the body of the request that will complete it."""
    attempt = await ask(node, "POST", f"{path}/init", **{"secret_shares": 2, "secret_threshold": 2, **wanted})
    await give(node, f"{path}/update", node.keys[:2], attempt["nonce"])
    return {"key": node.keys[2], "nonce": attempt["nonce"]}


class FailingDevice:
    async def request(self, request: Any) -> None:
        return None

    async def response(self, request: Any, outcome: Any) -> None:
        raise OSError("the disk is full")


@pytest.mark.parametrize("wrap", [0, 60])
async def test_new_keys_are_sent_although_their_audit_entry_fails(leader: Any, restart: Any, wrap: float) -> None:
    body = await last_share(leader)
    leader.pipeline.audit.devices = [FailingDevice()]
    assert (await leader.call("GET", f"{ROOT}/init"))[0] == 500
    answer = await leader.done("POST", f"{ROOT}/update", body, wrap=wrap)
    assert "no audit device has recorded this response" in answer["warnings"][0]
    leader.pipeline.audit.devices = []
    if wrap:
        answer = await leader.done("POST", "sys/wrapping/unwrap", None, answer["wrap_info"]["token"])
    assert await unseals(leader, restart, answer["data"]["keys"])


async def test_a_rekey_changes_nothing_if_the_client_has_disconnected(leader: Any, restart: Any) -> None:
    request = Request(Operation.UPDATE, f"{ROOT}/update", await last_share(leader), leader.token, abandoned=True)
    with pytest.raises(ApiError, match="nothing was changed"):
        await leader.pipeline.run(request)
    assert await unseals(leader, restart, leader.keys[:3])


async def test_a_lost_response_is_sent_again_by_the_next_leader(
    leader: Any, standby: Any, restart: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def moved(*_: Any) -> None:
        raise NotLeader("not leader")

    body = await last_share(leader)
    monkeypatch.setattr(leader.core.unsealed().wrapping, "wrap", moved)
    status, answer = await leader.call("POST", f"{ROOT}/update", body, wrap=60)
    assert (status, "repeat this request" in answer["errors"][-1]) == (500, True)
    leader.cluster.world.elect(standby.cluster)
    await standby.done("DELETE", f"{ROOT}/init")
    for other in ({"key": leader.keys[0]}, {"nonce": "another"}):
        assert await refused(standby, f"{ROOT}/update", **(body | other)) == "no rotation in progress"
    assert (await standby.call("POST", f"{ROOT}/update", body, token=""))[0] == 403
    await leader.core.seal()
    for server in (leader, standby):
        assert "a server of this cluster is unsealed" in await refused(server, LAST, **body)
    await ask(standby, "POST", f"{ROOT}/init", secret_shares=1, secret_threshold=1)
    made = await ask(standby, "POST", f"{ROOT}/update", **body)
    assert (await ask(standby, "GET", f"{ROOT}/init"))["progress"] == 0
    await leader.core.shutdown()
    assert await unseals(standby, restart, made["keys"])


async def test_a_server_that_died_before_its_response_sends_it_while_sealed(leader: Any, restart: Any) -> None:
    body = await last_share(leader)
    made = await ask(leader, "POST", f"{ROOT}/update", **body)
    assert not any(made["keys"][0].encode() in value for value in (await leader.stored()).values())
    assert not await unseals(leader, restart, leader.keys[:2])
    leader.cluster.world.elect(None)
    assert "knows of no rekey" in await refused(leader, LAST, key=leader.keys[0], nonce=body["nonce"])
    assert (await ask(leader, "POST", LAST, **body))["keys"] == made["keys"]


@pytest.mark.parametrize("end", ["a day", "the next rekey", "delete"])
async def test_the_stored_response_is_eventually_removed(leader: Any, clocks: Any, end: str) -> None:
    body = await last_share(leader)
    leader.keys = (await ask(leader, "POST", f"{ROOT}/update", **body))["keys"]
    await rekey_response.remove_expired(leader.storage)
    assert await leader.stored(rekey_response.RESPONSE_KEY)
    if end == "a day":
        clocks.passed = 86_401
    elif end == "delete":
        await leader.done("DELETE", f"{ROOT}/backup")
    else:
        made = await rekeyed(leader, require_verification=True)
        await give(leader, f"{ROOT}/verify", made["keys"][:2], made["verification_nonce"])
    assert await refused(leader, f"{ROOT}/update", **body) == "no rotation in progress"
    await rekey_response.remove_expired(leader.storage)
    assert not await leader.stored(rekey_response.RESPONSE_KEY)


@pytest.mark.parametrize("failure", ["the storage fails", "the server is sealed"])
async def test_new_keys_are_sent_despite_failures_after_their_commit(
    leader: Any, restart: Any, monkeypatch: pytest.MonkeyPatch, failure: str
) -> None:
    async def away(*_: Any) -> None:
        raise Unavailable("away")

    body, storage = await last_share(leader), leader.cluster.world.storage
    real = storage.transaction
    with monkeypatch.context() as patch:

        async def transaction(expected: Any, puts: Any, deletes: Any) -> Any:
            version = await real(expected, puts, deletes)
            if "core/seal-config" in puts:
                patch.setattr(storage, "get", away) if failure == "the storage fails" else leader.core._close()
            return version

        patch.setattr(storage, "transaction", transaction)
        made = await ask(leader, "POST", f"{ROOT}/update", **body)
        assert leader.core.sealed() or keyring(leader).active_term == 2
    assert await unseals(leader, restart, made["keys"])


@pytest.mark.parametrize("end", ["cancel", "change of leader", "verify"])
async def test_the_backup_has_the_valid_shares(leader: Any, end: str) -> None:
    holder = pysequoia.Tsk.generate("ann <ann@example.com>")
    public = base64.b64encode(bytes(holder.extract_certificate())).decode()
    wanted: dict[str, Any] = {"secret_shares": 1, "secret_threshold": 1, "pgp_keys": [public], "backup": True}

    def plain(made: dict[str, Any]) -> list[str]:
        return [
            bytes(pysequoia.decrypt(bytes.fromhex(made["keys"][0]), decryptor=holder.decryptor()).bytes or b"").decode()
        ]

    valid = await rekeyed(leader, **wanted)
    leader.keys = plain(valid)
    waiting = await rekeyed(leader, require_verification=True, **wanted)
    assert (await ask(leader, "GET", f"{ROOT}/backup"))["nonce"] == waiting["nonce"]
    if end == "cancel":
        await leader.done("DELETE", f"{ROOT}/init")
    elif end == "verify":
        await give(leader, f"{ROOT}/verify", plain(valid := waiting), waiting["verification_nonce"])
    leader.cluster.world.elect(None)
    leader.cluster.world.elect(leader.cluster)
    assert list((await ask(leader, "GET", f"{ROOT}/backup"))["keys"].values()) == [valid["keys"]]


@pytest.mark.parametrize(
    ("change", "text"),
    [
        ("nothing", ""),
        ("root key", ""),
        ("seal key", "an earlier key of the seal protects the snapshot"),
        ("unseal keys", "the restore has changed the unseal keys"),
        ("recovery keys", "the restore has changed the recovery keys"),
        ("first recovery keys", "the restore has changed the recovery keys"),
        ("seal", "the snapshot has the seal shamir, not pocket"),
        ("forgotten seal key", "a different seal key protects the snapshot"),
    ],
)
async def test_a_restore_reports_whether_different_keys_are_needed(
    leader: Any, pocket: Any, restart: Any, change: str, text: str
) -> None:
    node = leader
    if change.endswith(("recovery keys", "seal key")):
        shares = {} if change.startswith("first") else {"recovery_shares": 1, "recovery_threshold": 1}
        node = await with_auto_unseal(pocket, **shares)
    saved = await values_of(node.storage)
    if change == "root key":
        await node.done("POST", ROOT)
    elif change == "first recovery keys":
        await ask(node, "POST", f"{RECOVERY}/init", secret_shares=1, secret_threshold=1)
    elif change.endswith("keys"):
        await rekeyed(node, ROOT if change == "unseal keys" else RECOVERY)
    elif change != "nothing":
        node = await reconfigured(node, restart, seals(NEW, OLD), migrate=change == "seal")
        await eventually(lambda: keyring(node).active_term == 2)
        node = await reconfigured(node, restart, seals(NEW), migrate=False) if change.startswith("forgotten") else node
    compare = await snapshot_sealer.watch(node.core)
    await node.storage.transaction({}, saved, set(await keys_of(node.storage)) - set(saved))
    assert [warning[: len(text)] for warning in await compare()] == ([text] if text else [])
    await node.core.shutdown()


async def test_a_response_that_an_earlier_version_left_behind_is_not_sent(leader: Any) -> None:
    body = await last_share(leader)
    leader.keys = (await ask(leader, "POST", f"{ROOT}/update", **body))["keys"]
    stale = await leader.stored(rekey_response.RESPONSE_KEY)
    await rekeyed(leader)
    await leader.storage.transaction({}, stale)
    assert await refused(leader, f"{ROOT}/update", **body) == "no rotation in progress"


async def test_a_restore_leaves_leader_and_standby_in_the_same_state(leader: Any, standby: Any) -> None:
    """A leader that alone stayed unsealed would hide that the other servers need the snapshot's keys."""
    states = [await values_of(leader.storage)]
    await rekeyed(leader)
    states.append(await values_of(leader.storage))
    for state in states:
        state.pop("core/upgrade/1", None)
        await leader.storage.transaction({}, state, set(await keys_of(leader.storage)) - set(state))
        for server in (standby, leader):
            await server.replaced()
        await asyncio.sleep(0.05)
    assert (leader.core.sealed(), standby.core.sealed()) == (True, True)
