# SPDX-License-Identifier: Apache-2.0
"""Small PKI, SSH and transit mounts at m/ for the converter's tests. `changes` has further fields, by storage key."""

from __future__ import annotations

import base64
from collections.abc import Callable, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from holdfast.engines import asymmetric
from holdfast.engines.pki.authority import Authority
from tests.unit.convert.snapshots import Snapshot

Records = Mapping[str, dict[str, Any]]
Mount = Callable[[Snapshot], str]  # It returns the prefix of the mount's data.
KEY = Ed25519PrivateKey.generate()
PRIVATE, OTHER_PRIVATE = (asymmetric.private_bytes(key).decode() for key in (KEY, Ed25519PrivateKey.generate()))
PUBLIC = KEY.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()
_NAME, _NOW = x509.Name.from_rfc4514_string("CN=ca"), datetime.now(UTC)
CA, LEAF = (
    x509.CertificateBuilder(_NAME, _NAME, KEY.public_key(), serial, _NOW, _NOW + timedelta(1)).sign(KEY, None)
    for serial in (1, 0x0102)
)


def _mount(kind: str, records: Records, changes: Records) -> Mount:
    def fill(old: Snapshot) -> str:
        data = old.mount("m/", kind)
        for name in {*records, *changes}:
            old.put(data + name, records.get(name, {}) | changes.get(name, {}))
        return data

    return fill


def pki(changes: Mapping[str, Any] = {}) -> Mount:
    authority = Authority({"config/key/k": {"id": "k", "name": "", "private_key": PRIVATE}})
    authority.add_issuer(CA, "i")
    return _mount("pki", authority.records() | {"role/r": {"generate_lease": False}}, changes)


def ssh(changes: Mapping[str, Any] = {}) -> Mount:
    ca = {"config/ca_public_key": {"key": PUBLIC}, "config/ca_private_key": {"key": PRIVATE}}
    return _mount(
        "ssh", {**ca, "roles/r": {"key_type": "ca", "allow_user_certificates": True, "role_version": 3}}, changes
    )


def transit(**settings: Any) -> Mount:
    version = dict.fromkeys(("key", "hmac_key"), base64.b64encode(bytes(32)).decode())
    numbers = dict.fromkeys(("latest_version", "archive_version", "min_decryption_version"), 1)
    policy = {"name": "k", "type": 0, "keys": {"1": version}, **numbers}
    return _mount("transit", {"policy/k": policy | settings, "archive/k": {"keys": [{}, version]}}, {})
