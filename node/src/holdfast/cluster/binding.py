# SPDX-License-Identifier: Apache-2.0
"""The cryptography that binds the four messages of a join to one server, key and cluster (reference/api.md: Joins).

1. The joiner sends its node_id and a certificate request.
2. The leader sends a secret, encrypted with the seal and bound to that server, that key and this cluster.
3. The joiner repeats its request and adds `answer`.
4. The leader sends the certificate and the members, and adds `proof`.

The secret is never sent in plaintext. `answer` and `proof` are HMACs, keyed with it, over the rest of their messages.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import json
import struct
from collections.abc import Mapping
from typing import Any

SECRET_SIZE = PROOF_SIZE = 24  # bytes
_CHALLENGE = b"holdfast join: challenge"
ANSWER, PROOF = "answer", "proof"  # names of the fields that hold the HMACs


def packed(*parts: bytes) -> bytes:
    """Concatenate the parts, each with a 4-byte length prefix, so that the encoding is unambiguous."""
    return b"".join(struct.pack(">I", len(part)) + part for part in parts)


def challenge_aad(cluster_id: str, node_id: str, public_key: bytes, ca_pem: str) -> bytes:
    """Return the additional authenticated data of a challenge. No other use of the seal has data of this form."""
    sums = (hashlib.sha256(part).digest() for part in (public_key, ca_pem.encode()))
    return packed(_CHALLENGE, cluster_id.encode(), node_id.encode(), *sums)


def digest(*messages: Mapping[str, Any]) -> bytes:
    """Return one SHA-256 hash over the given join messages, independent of their JSON formatting."""
    return hashlib.sha256(packed(*map(_canonical, messages))).digest()


def without(message: Mapping[str, Any], *names: str) -> dict[str, Any]:
    """Return a copy of a join message without the named fields."""
    return {name: value for name, value in message.items() if name not in names}


def proven(secret: bytes, field: str, message: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of a join message with an HMAC added in `field`, which proves that the sender knows `secret`."""
    return {**message, field: _proof(secret, field, message)}


def proves(secret: bytes, field: str, message: Mapping[str, Any]) -> bool:
    """Return whether a join message has a valid HMAC in `field`: its sender knew `secret`, and it was not altered."""
    given, made = str(message.get(field, "")), _proof(secret, field, without(message, field))
    return hmac.compare_digest(given.encode(), made.encode())


def _proof(secret: bytes, field: str, message: Mapping[str, Any]) -> str:
    mac = hmac.digest(secret, packed(field.encode(), _canonical(message)), "sha256")
    return base64.b64encode(mac[:PROOF_SIZE]).decode()


def _canonical(message: Mapping[str, Any]) -> bytes:
    return json.dumps(message, sort_keys=True, separators=(",", ":"), default=str).encode()
