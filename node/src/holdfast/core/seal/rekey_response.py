# SPDX-License-Identifier: Apache-2.0
"""The final response of a rekey, which is stored for a day in case the client does not receive it.

It is encrypted with the last key share and the rekey nonce, neither of which is stored. It does not depend on the
barrier, so a sealed server can return it too.

See docs/decisions/0023.
"""

from __future__ import annotations

import contextlib
import hmac
import json
import os
import struct
import time
from typing import Any, Final

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from holdfast.barrier.memory import Key
from holdfast.storage.types import PreconditionFailed, Storage

RESPONSE_KEY: Final = "core/rekey-response"
LIFETIME: Final = 86_400  # seconds
_HEAD = struct.Struct(">Q12s")  # The expiry as a Unix time, and the cipher's nonce.


def encrypt(response: dict[str, Any], share: Key, nonce: str) -> bytes:
    """Encrypt a rekey response, and return the value to store at RESPONSE_KEY."""
    iv = os.urandom(12)
    head = _HEAD.pack(int(time.time()) + LIFETIME, iv)
    return head + _cipher(share, nonce).encrypt(iv, json.dumps(response).encode(), head)


async def read(storage: Storage, share: Key, nonce: str) -> dict[str, Any] | None:
    """Return the stored response if it is unexpired and was encrypted for this share and nonce, or else None.

    Raises StorageError.
    """
    item = await storage.get(RESPONSE_KEY)
    if item is None or _expired(item.value):
        return None
    head, ciphertext = item.value[: _HEAD.size], item.value[_HEAD.size :]
    try:
        response: dict[str, Any] = json.loads(_cipher(share, nonce).decrypt(_HEAD.unpack(head)[1], ciphertext, head))
    except InvalidTag:
        return None
    return response


async def remove_expired(storage: Storage) -> None:
    """Delete the stored response of the last rekey, which holds its new key shares, if it has expired.

    Raises StorageError.
    """
    item = await storage.get(RESPONSE_KEY)
    if item is not None and _expired(item.value):
        with contextlib.suppress(PreconditionFailed):  # Another rekey has replaced it.
            await storage.transaction({RESPONSE_KEY: item.version}, {}, [RESPONSE_KEY])


def _expired(value: bytes) -> bool:
    return len(value) < _HEAD.size or _HEAD.unpack_from(value)[0] <= time.time()


def _cipher(share: Key, nonce: str) -> AESGCM:
    return AESGCM(hmac.digest(share, b"holdfast rekey response " + nonce.encode(errors="replace"), "sha256"))
