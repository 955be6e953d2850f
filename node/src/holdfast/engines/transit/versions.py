# SPDX-License-Identifier: Apache-2.0
"""The types of transit keys, and the key material of one version in OpenBao's form."""

from __future__ import annotations

import base64
import secrets
import time
from collections.abc import Callable
from functools import cached_property
from typing import NamedTuple

from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.ciphers.aead import AESGCM, ChaCha20Poly1305

from holdfast.engines import asymmetric
from holdfast.engines.asymmetric import PrivateKey, PublicKey
from holdfast.framework.records import Record
from holdfast.logical import fields

_HMAC_KEY_BYTES = _SEED_BYTES = 32


class KeyType(NamedTuple):
    """A type of key. `family` is aes, chacha, or a type of asymmetric key."""

    name: str
    family: str
    bits: int

    @property
    def signs(self) -> bool:
        """Return whether the key is asymmetric."""
        return self.family in asymmetric.SIZES

    @property
    def encrypts(self) -> bool:
        """Return whether the key can encrypt."""
        return self.family not in ("ec", "ed25519")


# By the number that OpenBao and Vault store.
TYPES = (
    KeyType("aes256-gcm96", "aes", 256),
    KeyType("ecdsa-p256", "ec", 256),
    KeyType("ed25519", "ed25519", 0),
    KeyType("rsa-2048", "rsa", 2048),
    KeyType("rsa-4096", "rsa", 4096),
    KeyType("chacha20-poly1305", "chacha", 256),
    KeyType("ecdsa-p384", "ec", 384),
    KeyType("ecdsa-p521", "ec", 521),
    KeyType("aes128-gcm96", "aes", 128),
    KeyType("rsa-3072", "rsa", 3072),
)


def to_base64(value: bytes) -> str:
    """Return bytes as text."""
    return base64.b64encode(value).decode()


async def generate(kind: KeyType, gone: Callable[[], bool] = bool) -> Record:
    """Return the record of a new version."""
    if kind.signs:
        material = _material(await asymmetric.generate(kind.family, kind.bits, gone))
    else:
        material = {"key": to_base64(secrets.token_bytes(kind.bits // 8))}
    now = time.time()
    hmac_key = to_base64(secrets.token_bytes(_HMAC_KEY_BYTES))
    return {**material, "hmac_key": hmac_key, "time": fields.format_time(now), "creation_time": int(now)}


def _material(key: PrivateKey) -> Record:
    if isinstance(key, ed25519.Ed25519PrivateKey):
        public = key.public_key().public_bytes_raw()
        return {"key": to_base64(key.private_bytes_raw() + public), "public_key": to_base64(public)}
    if isinstance(key, rsa.RSAPrivateKey):
        numbers = key.private_numbers()
        public_numbers = numbers.public_numbers
        rsa_key = {"N": public_numbers.n, "E": public_numbers.e, "D": numbers.d, "Primes": [numbers.p, numbers.q]}
        return {"rsa_key": rsa_key}
    point = key.public_key().public_numbers()
    text = asymmetric.public_pem(key.public_key())
    return {"ec_x": point.x, "ec_y": point.y, "ec_d": key.private_numbers().private_value, "public_key": text}


class Version:
    """One version of a key. Its material is parsed when it is first used."""

    def __init__(self, kind: KeyType, number: int, record: Record) -> None:
        self.kind = kind
        self.number = number
        self.record = record

    @cached_property
    def cipher(self) -> AESGCM | ChaCha20Poly1305:
        """Return the cipher of a symmetric key."""
        key = base64.b64decode(self.record["key"])
        if self.kind.family == "aes":
            return AESGCM(key)
        return ChaCha20Poly1305(key)

    @cached_property
    def hmac_key(self) -> bytes:
        """Return the key for HMACs. Only a version from a very old Vault has none."""
        return base64.b64decode(self.record.get("hmac_key") or "")

    @cached_property
    def private(self) -> PrivateKey:
        """Return the private key of an asymmetric key."""
        if self.kind.family == "ed25519":
            return ed25519.Ed25519PrivateKey.from_private_bytes(base64.b64decode(self.record["key"])[:_SEED_BYTES])
        if self.kind.family == "ec":
            return ec.derive_private_key(int(str(self.record["ec_d"])), asymmetric.CURVES[self.kind.bits])
        stored = self.record["rsa_key"]
        n, e, d, p, q = (int(str(number)) for number in (stored["N"], stored["E"], stored["D"], *stored["Primes"]))
        if n.bit_length() != self.kind.bits or p * q != n:
            raise ValueError("not an RSA key of this size")
        parts = rsa.rsa_crt_dmp1(d, p), rsa.rsa_crt_dmq1(d, q), rsa.rsa_crt_iqmp(p, q)
        numbers = rsa.RSAPrivateNumbers(p, q, d, *parts, rsa.RSAPublicNumbers(e, n))
        return numbers.private_key(unsafe_skip_rsa_key_validation=True)

    @cached_property
    def public(self) -> PublicKey:
        """Return the public key. OpenSSL prepares an RSA key at its first use, so it is worth keeping."""
        return self.private.public_key()

    @cached_property
    def public_text(self) -> str:
        """Return the public key as the API shows it."""
        key = self.public
        if isinstance(key, ed25519.Ed25519PublicKey):
            return to_base64(key.public_bytes_raw())
        return asymmetric.public_pem(key)

    def describe(self) -> Record | int:
        """Return the version as a read of its key shows it."""
        if not self.kind.signs:
            return int(self.record["creation_time"])
        name = f"P-{self.kind.bits}" if self.kind.family == "ec" else self.kind.name
        return {
            "certificate_chain": "",
            "creation_time": self.record["time"],
            "name": name,
            "public_key": self.public_text,
        }

    def exported(self, use: str) -> str:
        """Return the part of the version that an export asks for."""
        if use == "public-key":
            return self.public_text
        if use == "hmac-key":
            return to_base64(self.hmac_key)
        if self.kind.family not in ("rsa", "ec"):
            return str(self.record["key"])
        text = asymmetric.private_bytes(self.private).decode()
        return text.strip() if self.kind.family == "ec" else text
