# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Encryption of the values on their way from the sandbox to the controller.

It is needed because Ansible logs a command's output with -vvv. Hosts have only Python's standard library, so the key
stream comes from SHAKE-256. The connection protects against changes.
"""

from __future__ import annotations

import base64
import hashlib
import json
import secrets
import typing as t
import zlib


def new_key() -> str:
    """Return a key, which must encrypt only one message."""
    return secrets.token_hex(32)


def encrypt(key: str, message: t.Any) -> str:
    compressed = zlib.compress(json.dumps(message).encode(), 1)
    return base64.b64encode(_apply(key, compressed)).decode()


def decrypt(key: str, encrypted: str) -> t.Any:
    compressed = _apply(key, base64.b64decode(encrypted))
    return json.loads(zlib.decompress(compressed))


def _apply(key: str, content: bytes) -> bytes:
    stream = hashlib.shake_256(bytes.fromhex(key)).digest(len(content))
    return (int.from_bytes(content, "little") ^ int.from_bytes(stream, "little")).to_bytes(len(content), "little")
