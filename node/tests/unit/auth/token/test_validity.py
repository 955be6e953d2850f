# SPDX-License-Identifier: Apache-2.0
"""Tables of the stored states and signatures with which a token is accepted."""

from __future__ import annotations

import base64
import dataclasses
import hmac
from typing import Any
from unittest import mock

import pytest

from holdfast import protobuf
from holdfast.auth.token import records
from holdfast.auth.token.entry import TokenEntry
from holdfast.auth.token.signed import token_id
from holdfast.logical.response import ApiError

ORPHANING = {"num_uses": records.RELEASING}
KEY = b"k" * 32
CONTENT = protobuf.part(1, b"hvs.inner")
SIGNATURE = hmac.digest(KEY, CONTENT, "sha256")


@pytest.mark.parametrize(
    ("prefix", "signature", "key", "is_valid"),
    [
        ("hvs.", SIGNATURE, KEY, True),
        ("hvs.", SIGNATURE, b"other", False),
        ("hvs.", SIGNATURE, None, False),
        ("hvs.", SIGNATURE[:16], KEY, False),
        ("hvs.?", SIGNATURE, KEY, False),
        ("", SIGNATURE, KEY, False),
    ],
    ids=["signed", "another key", "no key", "half a signature", "malformed", "no prefix"],
)
def test_a_token_from_vault_needs_its_signature(prefix: str, signature: bytes, key: Any, is_valid: bool) -> None:
    message = protobuf.part(2, signature) + protobuf.part(3, CONTENT)
    token = prefix + base64.urlsafe_b64encode(message).decode().rstrip("=")
    assert token_id(token, key) == ("hvs.inner" if is_valid else token)


@pytest.mark.parametrize(
    "state",
    [
        {"expires": 1.0, "num_uses": 1},
        {"num_uses": records.SPENT},
        {"num_uses": records.REVOKED},
        ORPHANING,
        "deleted",
        "newer",
    ],
)
async def test_every_operation_checks_the_stored_token_again(dev: Any, state: Any) -> None:
    """A token may become invalid after its request was authenticated, and before it is cleaned up."""
    unsealed = dev.core.unsealed()
    tokens = unsealed.tokens
    entry = TokenEntry("a", "", ["default"], "auth/token/create", "token", 0.0)
    salted = await tokens.create("parent-token", entry)
    child = dataclasses.replace(entry, accessor="b", parent=salted)
    await tokens.create("child-token", child)
    assert await tokens.use("child-token")

    key = records.ID_PREFIX + salted
    if state == "deleted":
        await unsealed.barrier.transaction({}, {}, [key])
    elif state == "newer":
        await unsealed.barrier.transaction({}, {key: entry.to_bytes().replace(b'"format":4', b'"format":99')})
    else:
        await unsealed.barrier.transaction({}, {key: dataclasses.replace(entry, **state).to_bytes()})

    assert not await tokens.use("parent-token", count=False)
    assert bool(await tokens.use("child-token")) == (state == ORPHANING)
    assert not await tokens.take(salted, mock.AsyncMock())
    with pytest.raises(ApiError, match="bad token"):
        await tokens.update(salted, lambda _: None)
    with pytest.raises(ApiError, match="no parent found"):
        await tokens.create("another-child", child)
