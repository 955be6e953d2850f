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


def encrypt(key: str, parts: t.Iterable[t.Mapping[str, t.Any]]) -> list[str]:
    """Encrypt the parts of a message, one at a time."""
    encrypted = []
    for number, part in enumerate(parts):
        compressed = zlib.compress(json.dumps(part).encode(), 1)
        encrypted.append(base64.b64encode(_apply(key, number, compressed)).decode())
    return encrypted


def decrypt(key: str, encrypted: t.Iterable[str]) -> dict[str, t.Any]:
    """Return the message, in which the nested mappings of all parts are merged."""
    message: dict[str, t.Any] = {}
    for number, part in enumerate(encrypted):
        compressed = _apply(key, number, base64.b64decode(part))
        _merge(message, json.loads(zlib.decompress(compressed)))
    return message


def _merge(message: dict[str, t.Any], part: t.Mapping[str, t.Any]) -> None:
    for name, value in part.items():
        if isinstance(message.get(name), dict):
            _merge(message[name], value)
        else:
            message[name] = value


def _apply(key: str, number: int, content: bytes) -> bytes:
    stream = hashlib.shake_256(bytes.fromhex(key) + number.to_bytes(8, "big")).digest(len(content))
    return (int.from_bytes(content, "little") ^ int.from_bytes(stream, "little")).to_bytes(len(content), "little")
