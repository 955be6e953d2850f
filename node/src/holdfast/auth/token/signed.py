# SPDX-License-Identifier: Apache-2.0
"""Vault's signed tokens, which clients still hold after a move from Vault (develop/formats.md: Conversion)."""

from __future__ import annotations

import base64
import hmac

from holdfast.barrier.memory import Buffer
from holdfast.protobuf import Message

SIGNING_KEY = "core/index-header-hmac-key"  # Exists only in data that came from OpenBao or Vault.
_PREFIX = "hvs."
_LENGTHS = range(36, 512)  # A shorter token is an ID itself.


def token_id(token: str, key: Buffer | None) -> str:
    """Return the ID inside a token that was signed with `key`. Return any other text unchanged."""
    if key is None or not token.startswith(_PREFIX) or len(token) not in _LENGTHS:
        return token
    text = token.removeprefix(_PREFIX)
    try:
        signed = Message(base64.b64decode(text + "=" * (-len(text) % 4), b"-_", validate=True))
        if hmac.compare_digest(hmac.digest(key, signed.raw(3), "sha256"), signed.raw(2)):
            return Message(signed.raw(3)).text(1)
    except ValueError:
        pass
    return token
