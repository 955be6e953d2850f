# SPDX-License-Identifier: GPL-3.0-or-later
"""Builders for a Shamir seal, a new cluster's state and its snapshot, in the layout of OpenBao or holdfast.

The entry names come from real snapshots. tests/servers/test_stored_keys.py compares them with those of running servers.
"""

from __future__ import annotations

import base64
import dataclasses
import gzip
import hashlib
import io
import json
import os
import random
import tarfile
import typing as t

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.shamir import multiply

RANDOM = random.Random(0)
NAMES = {
    "openbao": (
        "core/root-key",
        "core/shamir-kek",
        "core/versions/2.0.0-HEAD",
        "core/wrapping/jwtkey",
        "core/mounts/1c92b200",
        "core/lock",
    ),
    "vault": (
        "core/master",
        "core/shamir-kek",
        "core/mounts",
        "core/auth",
        "core/versions/2.0.1",
        "core/wrapping/jwtkey",
    ),
    "holdfast": (
        "core/root-key",
        "core/shamir-kek",
        "core/mounts/1c92b200",
        "core/auth/d98ad207",
        "core/raft/tls",
        "core/cluster/local/info",
    ),
    "none": (),  # Only the entries that every snapshot must have.
}


def archive(state: bytes, sealed_by: str, index: int = 7) -> bytes:
    """Return a snapshot archive. `sealed_by` represents the seal key."""
    servers = [{"Suffrage": 0, "ID": "n1", "Address": "127.0.0.1:8201"}]
    meta = json.dumps(
        {"Version": 1, "Index": index, "Term": 2, "Size": len(state), "Configuration": {"Servers": servers}}
    ).encode()
    sums = "".join(
        f"{hashlib.sha256(data).hexdigest()}  {name}\n" for name, data in (("meta.json", meta), ("state.bin", state))
    )
    out = io.BytesIO()
    with gzip.GzipFile(fileobj=out, mode="wb", mtime=0) as stream, tarfile.open(fileobj=stream, mode="w") as tar:
        for name, data in (
            ("meta.json", meta),
            ("state.bin", state),
            ("SHA256SUMS", sums.encode()),
            ("SHA256SUMS.sealed", f"{sealed_by} {sums}".encode()),
        ):
            info = tarfile.TarInfo(name)
            info.size = len(data)
            tar.addfile(info, io.BytesIO(data))
    return out.getvalue()


@dataclasses.dataclass
class Seal:
    """A Shamir seal. Any `threshold` of the base64 `shares` recover the key-encryption key, which protects `blob`."""

    shares: list[str]
    threshold: int
    blob: bytes

    @classmethod
    def make(cls, shares: int, threshold: int) -> Seal:
        kek, iv = os.urandom(32), os.urandom(12)
        sealed = iv + AESGCM(kek).encrypt(iv, json.dumps([base64.b64encode(os.urandom(32)).decode()]).encode(), None)
        parts = [kek] if threshold == 1 else split(kek, shares, threshold)
        return cls(
            [base64.b64encode(part).decode() for part in parts], threshold, b"\x0a" + varint(len(sealed)) + sealed
        )

    def state(self, layout: str = "openbao", kind: str = "shamir") -> bytes:
        config = {"type": kind, "secret_shares": len(self.shares), "secret_threshold": self.threshold}
        values = {"core/seal-config": json.dumps(config).encode(), "core/hsm/barrier-unseal-keys": self.blob}
        values.update(
            {name: b"\0\0\0\1\2" + os.urandom(28) for name in ("core/keyring", "logical/x/y", *NAMES[layout])}
        )
        return b"".join(record(name, values[name]) for name in sorted(values))


def record(name: str, value: bytes) -> bytes:
    """Encode one record of state.bin."""
    key = name.encode()
    body = b"\x0a" + varint(len(key)) + key + b"\x12" + varint(len(value)) + value
    return varint(len(body)) + body


def varint(number: int) -> bytes:
    out = b""
    while number > 0x7F:
        out += bytes([number & 0x7F | 0x80])
        number >>= 7
    return out + bytes([number])


def split(secret: bytes, shares: int, threshold: int) -> list[bytes]:
    """Split a secret into Shamir shares over GF(2^8), with the x coordinate as the last byte."""
    polynomials = [[byte, *os.urandom(threshold - 1)] for byte in secret]
    return [bytes([_at(p, x) for p in polynomials] + [x]) for x in RANDOM.sample(range(1, 256), shares)]


def _at(polynomial: t.Sequence[int], x: int) -> int:
    value = 0
    for coefficient in reversed(polynomial):
        value = multiply(value, x) ^ coefficient
    return value
