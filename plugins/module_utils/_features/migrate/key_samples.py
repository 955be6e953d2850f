# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Ciphertexts, signatures and HMACs of the old cluster's transit keys, which the new cluster must accept.

No request stores anything.
"""

from __future__ import annotations

import base64
import typing as t

from ..._cluster.contents.source import Json, Source, Unreadable
from .tables import TRANSIT_KEY_TYPES

Samples = t.Mapping[str, t.Sequence[t.Sequence[str]]]  # The kind and the text of each sample, by the path of its key.
MESSAGE = {"input": base64.b64encode(b"holdfast migration").decode()}
# For each kind, the field that says whether a key can make it, and the path that does. `encrypt` would create a key
# that was just deleted.
MAKERS = {
    "ciphertext": ("supports_encryption", "datakey/wrapped"),
    "signature": ("supports_signing", "sign"),
    "hmac": ("", "hmac"),
}


def make(reader: Source, mount: str, name: str, key: Json) -> list[t.Sequence[str]]:
    """Return samples of the first and the last version that may make them. `key` has the key's settings."""
    samples: list[t.Sequence[str]] = []
    if key["type"] not in TRANSIT_KEY_TYPES or any(map(key.get, ("derived", "imported_key", "soft_deleted"))):
        return samples  # Its mount cannot move.
    first_version = max(key["min_decryption_version"], key["min_encryption_version"])
    for version in sorted({first_version, key["latest_version"]}):
        for kind, (ability, path) in MAKERS.items():
            if key.get(ability, True):
                body = {"key_version": version}
                if kind != "ciphertext":
                    body.update(MESSAGE)
                response = reader.ask(f"{mount}{path}/{name}", body)
                samples.append((kind, response[kind]))
    return samples


def rejected(reader: Source, mount: str, name: str, samples: t.Iterable[t.Sequence[str]]) -> list[str]:
    """Return the kinds of samples that a key does not accept.

    A ciphertext is authenticated, so only its own key decrypts it.
    """

    def accepts(kind: str, text: str) -> bool:
        try:
            if kind == "ciphertext":
                return bool(reader.ask(f"{mount}decrypt/{name}", {kind: text}).get("plaintext"))
            return bool(reader.ask(f"{mount}verify/{name}", {kind: text, **MESSAGE}).get("valid"))
        except Unreadable as exc:
            if exc.status == 403:
                raise
            return False

    return sorted({kind for kind, text in samples if not accepts(kind, text)})
