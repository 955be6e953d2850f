# SPDX-License-Identifier: Apache-2.0
"""Tests of batch tokens: the table that OpenBao also passes, and what only holdfast does."""

from __future__ import annotations

import asyncio
import base64
import json
import os
import struct
import time
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives.serialization import Encoding

from holdfast.audit.registry import DEVICES
from holdfast.audit.types import AuditSettings
from holdfast.auth.token import batch
from holdfast.barrier.keyring import DataKey
from tests import batch_tokens
from tests.batch_tokens import BATCH, PASSWORD, ROLE, USER
from tests.cert_logins import PLAIN, ROOT
from tests.providers import Key

SELF, LOGIN = "auth/token/lookup-self", "auth/userpass/login/ann"


async def create(node: Any, token: str | None = None, **fields: Any) -> str:
    return str((await node.done("POST", "auth/token/create", BATCH | fields, token))["auth"]["client_token"])


async def works(node: Any, token: str) -> bool:
    status, _ = await node.call("GET", SELF, token=token)
    assert status in (200, 403)
    return bool(status == 200)


async def log_in(node: Any) -> Any:
    return (await node.done("POST", LOGIN, PASSWORD, ""))["auth"]


async def add_user(node: Any, **fields: Any) -> None:
    await node.done("POST", "sys/auth/userpass", {"type": "userpass"})
    await node.done("POST", USER, PASSWORD | fields)


def spelled(ciphertext: bytes) -> str:
    return batch.PREFIX + base64.urlsafe_b64encode(ciphertext).decode().rstrip("=")


@pytest.mark.usefixtures("frozen_clocks")
async def test_the_table(leader: Any) -> None:
    assert await batch_tokens.differences(partial(leader.call, address="127.0.0.1"), leader.token) == []


async def test_certificate_and_jwt_logins_get_batch_tokens(leader: Any) -> None:
    key = Key()
    for kind in ("cert", "jwt"):
        await leader.done("POST", f"sys/auth/{kind}", {"type": kind})
    await leader.done("POST", "auth/cert/certs/r", {"certificate": ROOT.pem, "token_type": "batch"})
    await leader.done("POST", "auth/jwt/config", {"jwt_validation_pubkeys": [key.pem]})
    role = {"role_type": "jwt", "user_claim": "sub", "bound_audiences": ["a"], "token_type": "batch"}
    await leader.done("POST", "auth/jwt/role/r", role)
    jwt = key.sign({"sub": "job", "aud": "a", "iat": int(time.time())})
    for response in (
        await leader.done("POST", "auth/cert/login", {}, "", chain=[PLAIN.certificate.public_bytes(Encoding.DER)]),
        await leader.done("POST", "auth/jwt/login", {"role": "r", "jwt": jwt}, ""),
    ):
        assert response["auth"]["token_type"] == "batch"
        assert await works(leader, response["auth"]["client_token"])


async def test_repeated_tokens_store_nothing_and_count_as_uses_of_the_key(leader: Any) -> None:
    await add_user(leader, token_type="batch")
    await log_in(leader)
    barrier = leader.core.unsealed().barrier
    before, uses = await leader.stored(), barrier.encryptions
    tokens = {(await log_in(leader))["client_token"], (await log_in(leader))["client_token"], await create(leader)}
    assert await leader.stored() == before
    assert (len(tokens), barrier.encryptions) == (3, uses + 3)


async def test_a_token_expires_with_its_ttl_or_its_parent(leader: Any, frozen_clocks: Any) -> None:
    parent = await create(leader, type="service", policies=["root"], ttl=60)
    child, other = await create(leader, parent), await create(leader)
    for passed, expected in ((59, [True, True]), (60, [False, True]), (3599, [False, True]), (3600, [False, False])):
        frozen_clocks.passed = passed
        assert [await works(leader, child), await works(leader, other)] == expected


@pytest.mark.parametrize("limit", ["token_period", "token_explicit_max_ttl"])
async def test_a_role_limits_the_ttl_and_warns_of_its_use_limit(leader: Any, limit: str) -> None:
    await leader.done("POST", ROLE, {"token_type": "default-batch", limit: 60, "token_num_uses": 1})
    response = await leader.done("POST", "auth/token/create/r", BATCH)
    assert "use limit" in " ".join(response["warnings"])
    data = (await leader.done("GET", SELF, token=response["auth"]["client_token"]))["data"]
    assert (data["creation_ttl"], data["num_uses"]) == (60, 0)


async def test_a_new_token_with_the_id_of_the_parent_revives_nothing(leader: Any) -> None:
    parent = {"type": "service", "policies": ["root"], "id": "custom"}
    child = await create(leader, await create(leader, **parent))
    await leader.done("POST", "auth/token/revoke", {"token": "custom"})
    await create(leader, **parent)
    assert not await works(leader, child)


async def test_disabling_the_auth_method_ends_its_tokens(leader: Any) -> None:
    await add_user(leader, token_type="batch")
    token = (await log_in(leader))["client_token"]
    await leader.done("DELETE", "sys/auth/userpass")
    await add_user(leader, token_type="batch")
    assert not await works(leader, token)


async def test_a_standby_accepts_tokens_of_old_and_new_keys_also_as_leader(leader: Any, standby: Any) -> None:
    await leader.done("POST", "sys/mounts/kv", {"type": "kv"})
    await leader.done("POST", "kv/a", {"a": "b"})
    await leader.done("POST", "sys/policies/acl/app", {"policy": batch_tokens.POLICY})
    standby.cluster.answers = True
    tokens = [await create(leader)]
    await leader.done("POST", "sys/rotate")
    tokens.append(await create(leader))
    for token in tokens:
        assert (await standby.call("GET", "kv/a", token=token))[0] == 200
    await leader.cluster.step_down()
    await standby.followed()
    assert [await works(standby, token) for token in tokens] == [True, True]


async def test_only_the_exact_token_works(leader: Any) -> None:
    token = await create(leader)
    ciphertext = base64.urlsafe_b64decode(token[2:] + "==")
    barrier = leader.core.unsealed().barrier
    plaintext = barrier.decrypt("batch token", ciphertext)
    term, nonce = barrier.keyring.active_term, os.urandom(12)
    without_associated_data = barrier.keyring.ciphers[term].encrypt(nonce, plaintext, None)
    forged = [
        *(spelled(ciphertext[:at] + bytes([ciphertext[at] ^ 1]) + ciphertext[at + 1 :]) for at in (0, 3, 4, 5, 20, -1)),
        *(token[:-1], token + "=", token + "A", token[:9] + "." + token[9:], token + "é", "hv" + token, "b."),
        "b." + "." * 100,
        "b." + "A" * 40_000,
        spelled(barrier.encrypt("logical/a/b", plaintext)),
        spelled(struct.pack(">IB", term, 1) + nonce + without_associated_data),
    ]
    assert [text for text in forged if await works(leader, text)] == []
    assert await works(leader, spelled(ciphertext))


async def test_a_replaced_key_verifies_tokens_only_as_long_as_it_issued_them(
    leader: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    barrier = leader.core.unsealed().barrier
    unused_keyring = barrier.keyring
    await leader.done("POST", "sys/rotate")
    token = await create(leader)
    plaintext = barrier.decrypt("batch token", base64.urlsafe_b64decode(token[2:] + "=="))
    assert not await works(leader, spelled(unused_keyring.encrypt("batch token", plaintext)))
    await leader.done("POST", "sys/rotate")
    for age, expected in ((3600, True), (3601, False)):
        monkeypatch.setattr(DataKey, "age", lambda _, age=age: age)
        assert await works(leader, token) == expected


@pytest.mark.parametrize("at_once", [False, True])
@pytest.mark.parametrize("ttls", [(600, 1200, 1201), (1800, 600, 1200), (600, 1800, 1200)])
async def test_each_replaced_key_lasts_for_the_longest_of_its_ttls(
    leader: Any, monkeypatch: pytest.MonkeyPatch, ttls: tuple[int, ...], at_once: bool
) -> None:
    barrier = leader.core.unsealed().barrier
    transaction = barrier.transaction

    async def slow_transaction(*arguments: Any, **options: Any) -> Any:
        await asyncio.sleep(0)
        return await transaction(*arguments, **options)

    monkeypatch.setattr(barrier, "transaction", slow_transaction)
    tokens_by_limit = {}
    for factor in (2, 1, 3):
        requests = [create(leader, ttl=factor * ttl) for ttl in ttls]
        tokens = await asyncio.gather(*requests) if at_once else [await request for request in requests]
        tokens_by_limit[factor * max(ttls)] = tokens
        await leader.done("POST", "sys/rotate")
    for limit, tokens in tokens_by_limit.items():
        for age in (limit, limit + 1):
            monkeypatch.setattr(DataKey, "age", lambda _, age=age: age)
            assert {await works(leader, token) for token in tokens} == {age == limit}


async def test_a_token_that_no_request_could_carry_is_refused(leader: Any) -> None:
    status, response = await leader.call("POST", "auth/token/create", BATCH | {"meta": {"a": "x" * 25_000}})
    assert (status, "use a service token" in response["errors"][0]) == (400, True)


async def test_a_token_can_be_wrapped_and_is_hashed_in_the_audit_log(new_node: Any, tmp_path: Path) -> None:
    leader, log = new_node(audit=AuditSettings(by_api=True, kinds=DEVICES)), tmp_path / "audit.log"
    await leader.init()
    await leader.unseal()
    await leader.done("PUT", "sys/audit/file", {"type": "file", "options": {"file_path": str(log)}})
    wrapped = await leader.done("POST", "auth/token/create", BATCH, wrap=60)
    unwrapped = await leader.done("POST", "sys/wrapping/unwrap", {}, wrapped["wrap_info"]["token"])
    token = unwrapped["auth"]["client_token"]
    digest = (await leader.done("POST", "sys/audit-hash/file", {"input": token}))["data"]["hash"]
    assert await works(leader, token)
    await leader.core.shutdown()
    auth = json.loads(log.read_text().splitlines()[-1])["auth"]
    assert (auth["client_token"], auth["token_type"], "accessor" in auth) == (digest, "batch", False)
    assert token not in log.read_text()
