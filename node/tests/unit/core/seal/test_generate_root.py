# SPDX-License-Identifier: Apache-2.0
"""Tests of root token generation with unseal keys. Messages and fields are those of OpenBao 2.6.2."""

from __future__ import annotations

import asyncio
import base64
from typing import Any

import pysequoia
import pytest

from holdfast.storage.types import NoSpace

ATTEMPT, UPDATE = "sys/generate-root-token/attempt", "sys/generate-root-token/update"


async def begin(node: Any, **body: str) -> dict[str, Any]:
    status, answer = await node.call("PUT", ATTEMPT, body)
    assert status == 200, answer
    data: dict[str, Any] = answer["data"]
    return data


async def give(node: Any, share: str, nonce: str) -> tuple[int, Any]:
    status, answer = await node.call("PUT", UPDATE, {"key": share, "nonce": nonce})
    return status, answer["data"] if status == 200 else answer["errors"][0]


async def decoded(node: Any, encoded: str, otp: str) -> str:
    _, answer = await node.call("PUT", "sys/decode-token", {"encoded_token": encoded, "otp": otp}, token="")
    token: str = answer["data"]["token"]
    return token


async def test_the_last_share_returns_a_root_token_that_only_the_one_time_password_decodes(leader: Any) -> None:
    attempt = await begin(leader)
    nonce, otp = attempt["nonce"], attempt["otp"]
    assert (attempt["started"], attempt["complete"], attempt["progress"], attempt["required"]) == (True, False, 0, 3)
    assert len(otp) == attempt["otp_length"] == len(leader.token)
    for number, share in enumerate(leader.keys[:2], 1):
        status, found = await give(leader, share, nonce)
        assert (status, found["progress"], found["complete"], found["encoded_token"]) == (200, number, False, "")
    assert (await leader.call("GET", ATTEMPT))[1]["data"]["otp"] == ""  # returned only once
    status, found = await give(leader, leader.keys[2], nonce)
    assert (status, found["progress"], found["complete"]) == (200, 3, True)
    token = await decoded(leader, found["encoded_token"], otp)
    assert token != leader.token
    _, about = await leader.call("GET", "auth/token/lookup-self", token=token)
    assert (about["data"]["policies"], about["data"]["expire_time"], about["data"]["orphan"]) == (["root"], None, True)
    assert not (await leader.call("GET", ATTEMPT))[1]["data"]["started"]


async def test_the_root_token_can_be_encrypted_for_a_pgp_key(leader: Any) -> None:
    ann = pysequoia.Tsk.generate("ann <ann@example.com>")
    attempt = await begin(leader, pgp_key=base64.b64encode(bytes(ann.extract_certificate())).decode())
    assert (attempt["otp"], attempt["pgp_fingerprint"]) == ("", str(ann.extract_certificate().fingerprint).lower())
    for share in leader.keys[:3]:
        _, found = await give(leader, share, attempt["nonce"])
    message = pysequoia.decrypt(base64.b64decode(found["encoded_token"]), decryptor=ann.decryptor())
    token = bytes(message.bytes or b"").decode()
    assert (await leader.call("GET", "sys/mounts", token=token))[0] == 200


async def test_wrong_shares_make_no_token(leader: Any) -> None:
    nonce = (await begin(leader))["nonce"]
    before = await leader.call("LIST", "auth/token/accessors")
    first, second, third = leader.keys[:3]
    assert (await give(leader, first, nonce))[0] == 200
    assert await give(leader, first, nonce) == (
        400,
        "given key has already been provided during this generation operation",
    )
    assert (await give(leader, second, "another"))[0] == 400
    assert (await give(leader, "abcd", nonce)) == (400, "invalid key: key is shorter than minimum 16 bytes")
    assert (await give(leader, second, nonce))[0] == 200
    wrong = ("00" if third[:2] != "00" else "01") + third[2:]
    status, text = await give(leader, wrong, nonce)
    assert status == 400
    assert text.startswith("root generation aborted")
    assert (await leader.call("GET", ATTEMPT))[1]["data"]["progress"] == 0
    assert await leader.call("LIST", "auth/token/accessors") == before
    for share in (first, second, third):
        status, found = await give(leader, share, nonce)
    assert found["complete"]


@pytest.mark.parametrize(
    ("body", "text"),
    [
        ({"otp": "abc"}, "OTP string has incorrect length"),
        ({"otp": "é" * 13}, "OTP string has incorrect length"),
        ({"otp": "\ud800" * 26}, "OTP string has incorrect length"),
        ({"otp": "a" * 26, "pgp_key": "YWJj"}, "give otp or pgp_key, not both"),
        ({"pgp_key": "YWJj"}, "key 1 of pgp_key cannot be used"),
        ({"pgp_key": "?"}, "key 1 of pgp_key is not base64"),
    ],
)
async def test_invalid_attempts_are_refused(leader: Any, body: dict[str, str], text: str) -> None:
    status, answer = await leader.call("PUT", ATTEMPT, body)
    assert status == 400
    assert text in answer["errors"][0]
    assert not (await leader.call("GET", ATTEMPT))[1]["data"]["started"]


async def test_one_at_a_time_until_it_is_cancelled(leader: Any) -> None:
    nonce = (await begin(leader))["nonce"]
    status, answer = await leader.call("PUT", ATTEMPT, {})
    assert (status, answer["errors"]) == (400, ["root generation already in progress for this namespace"])
    assert (await give(leader, leader.keys[0], nonce))[0] == 200
    assert (await leader.call("DELETE", ATTEMPT))[0] == 204
    assert await give(leader, leader.keys[1], nonce) == (400, "no root generation in progress")
    assert (await begin(leader))["progress"] == 0
    assert (await leader.call("DELETE", ATTEMPT))[0] == 204
    assert (await leader.call("DELETE", ATTEMPT))[0] == 204


async def test_unseal_keys_alone_are_not_enough(leader: Any) -> None:
    """The request also needs a token with permission, which the default policy does not grant."""
    nonce = (await begin(leader))["nonce"]
    _, body = await leader.call("POST", "auth/token/create", {"policies": ["default"]})
    for token in ("", body["auth"]["client_token"]):
        assert (await leader.call("PUT", UPDATE, {"key": leader.keys[0], "nonce": nonce}, token=token))[0] == 403
        assert (await leader.call("DELETE", ATTEMPT, token=token))[0] == 403


async def test_an_attempt_ends_with_the_leaders_term(leader: Any) -> None:
    await begin(leader)
    leader.cluster.world.elect(None)
    leader.cluster.world.elect(leader.cluster)
    assert not (await leader.call("GET", ATTEMPT))[1]["data"]["started"]


async def test_the_attempt_survives_a_failure_to_store_the_token(leader: Any, monkeypatch: Any) -> None:
    """The key holders only enter their keys again. They need no new attempt or one-time password."""
    nonce = (await begin(leader))["nonce"]
    tokens = leader.core.unsealed().tokens

    async def full(*_: Any) -> None:
        raise NoSpace("the disk is full")

    with monkeypatch.context() as patch:
        patch.setattr(tokens, "create", full)
        for share in leader.keys[:3]:
            status, _ = await give(leader, share, nonce)
        assert status == 507
    for share in leader.keys[:3]:
        status, found = await give(leader, share, nonce)
    assert (status, found["complete"]) == (200, True)


@pytest.mark.parametrize("body", [{}, {"encoded_token": "!!", "otp": "aa"}, {"encoded_token": "aaaa", "otp": "aa"}])
async def test_decode_token_refuses_invalid_input(leader: Any, body: dict[str, str]) -> None:
    assert (await leader.call("PUT", "sys/decode-token", body, token=""))[0] == 400


async def test_a_token_is_made_before_a_cancellation_or_not_at_all(leader: Any, monkeypatch: Any) -> None:
    """A cancellation that returned 204 must not be followed by a token or affect the next attempt."""
    store = leader.core.unsealed().tokens
    real, begun = store.create, asyncio.Event()

    async def slow(token: str, entry: Any) -> str:
        begun.set()
        await asyncio.sleep(0.05)
        salted: str = await real(token, entry)
        return salted

    monkeypatch.setattr(store, "create", slow)
    nonce = (await begin(leader))["nonce"]
    for share in leader.keys[:2]:
        await give(leader, share, nonce)
    last = asyncio.create_task(give(leader, leader.keys[2], nonce))
    await begun.wait()
    cancelled = asyncio.create_task(leader.call("DELETE", ATTEMPT))
    await asyncio.sleep(0)
    status, found = await last
    assert (status, found["complete"]) == (200, True)
    assert (await cancelled)[0] == 204
    assert (await begin(leader))["started"]
    assert (await leader.call("GET", ATTEMPT))[1]["data"]["started"]
