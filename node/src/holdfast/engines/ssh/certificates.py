# SPDX-License-Identifier: Apache-2.0
"""OpenSSH's public keys and certificates. This module does no I/O.

Certificates are encoded here, because the library's builder cannot sign with rsa-sha2-256, which is OpenBao's default.
"""

from __future__ import annotations

import base64
import secrets
import struct
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_ssh_public_key

from holdfast import decoding
from holdfast.engines.asymmetric import PrivateKey, PublicKey, checked_public, reading
from holdfast.logical.response import ApiError

# Other forms of a public key by their first line: the form's name, and what ssh-keygen calls it.
_OTHER_FORMS = {
    "---- BEGIN SSH2 PUBLIC KEY": ("RFC 4716", "RFC4716"),
    "-----BEGIN PUBLIC KEY": ("PEM", "PKCS8"),
    "-----BEGIN RSA PUBLIC KEY": ("PKCS #1", "PEM"),
}
# The type and size of a key, by its name in SSH.
KEY_TYPES = {
    "ssh-rsa": ("rsa", 0),
    "ssh-ed25519": ("ed25519", 0),
    "ecdsa-sha2-nistp256": ("ec", 256),
    "ecdsa-sha2-nistp384": ("ec", 384),
    "ecdsa-sha2-nistp521": ("ec", 521),
}
CERTIFICATE_TYPES = {"user": 1, "host": 2}
_CURVE_HASHES = {256: hashes.SHA256(), 384: hashes.SHA384(), 521: hashes.SHA512()}


@dataclass(frozen=True, slots=True)
class SshKey:
    """A public key, with the name of its type and its encoding in SSH."""

    key: PublicKey
    name: str
    blob: bytes

    @classmethod
    def of(cls, key: PublicKey) -> SshKey:
        """Encode a key. Raises ApiError 400 for a curve that SSH lacks."""
        with reading("key_bits", "an EC key with 256, 384 or 521 bits"):
            name, encoded = key.public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).split()
        return cls(key, name.decode(), base64.b64decode(encoded))

    @classmethod
    def parse(cls, text: str) -> SshKey:
        """Parse the field `public_key`, which is the line of a .pub file or its base64 part. Raises ApiError 400."""
        text = decoding.without_mark(text).lstrip()
        for first_line, (form, option) in _OTHER_FORMS.items():
            if text.startswith(first_line):
                command = f"ssh-keygen -i -m {option} -f FILE"
                raise ApiError(400, f"invalid public_key: it is in {form} form; convert it with {command}")
        with reading("public_key", "an RSA, ECDSA or Ed25519 key as in a .pub file"):
            words = text.split(None, 2)
            encoded = words[1] if len(words) > 1 else words[0]
            blob = base64.b64decode(encoded, validate=True)
            name_length = int.from_bytes(blob[:4])
            name = blob[4 : 4 + name_length].decode()
            if name.startswith("sk-"):  # The library would load it as a plain key.
                raise ApiError(400, "invalid public_key: hardware keys (sk-) are not supported")
            if name not in KEY_TYPES:
                raise ValueError
            key = load_ssh_public_key(f"{name} {encoded}".encode())
            return cls(checked_public(key, "public_key"), name, blob)

    @property
    def line(self) -> str:
        """Return the key as a line of authorized_keys."""
        return f"{self.name} {base64.b64encode(self.blob).decode()}\n"


@dataclass(frozen=True, slots=True)
class Certificate:
    """The contents of a certificate. `start` and `end` are Unix times."""

    subject: SshKey
    kind: str
    key_id: str
    principals: Sequence[str]
    start: int
    end: int
    options: Mapping[str, str]
    extensions: Mapping[str, str]
    serial: int = field(default_factory=lambda: secrets.randbits(64))


class Signer:
    """The key of a CA."""

    def __init__(self, key: PrivateKey) -> None:
        self.key = key
        self.public = SshKey.of(key.public_key())

    def sign(self, certificate: Certificate, algorithm: str) -> str:
        """Return the line of a certificate file. `algorithm` matters only for an RSA key."""
        subject = certificate.subject
        name = f"{subject.name}-cert-v01@openssh.com"
        body = b"".join(
            [
                _strings(name, secrets.token_bytes(32)),
                subject.blob.removeprefix(_strings(subject.name)),
                struct.pack(">QI", certificate.serial, CERTIFICATE_TYPES[certificate.kind]),
                _strings(certificate.key_id, _strings(*certificate.principals)),
                struct.pack(">QQ", certificate.start, certificate.end),
                _strings(_pairs(certificate.options), _pairs(certificate.extensions), b"", self.public.blob),
            ]
        )
        signed = body + _strings(self._signature(body, algorithm))
        return f"{name} {base64.b64encode(signed).decode()}\n"

    def _signature(self, body: bytes, algorithm: str) -> bytes:
        key = self.key
        if isinstance(key, rsa.RSAPrivateKey):
            digest = hashes.SHA512() if algorithm == "rsa-sha2-512" else hashes.SHA256()
            return _strings(f"rsa-sha2-{digest.digest_size * 8}", key.sign(body, padding.PKCS1v15(), digest))
        if isinstance(key, ec.EllipticCurvePrivateKey):
            numbers = decode_dss_signature(key.sign(body, ec.ECDSA(_CURVE_HASHES[key.key_size])))
            encoded = [number.to_bytes(number.bit_length() // 8 + 1) for number in numbers]
            return _strings(self.public.name, _strings(*encoded))
        return _strings(self.public.name, key.sign(body))


def _strings(*values: str | bytes) -> bytes:
    parts: list[bytes] = []
    for value in values:
        encoded = value.encode() if isinstance(value, str) else value
        parts += len(encoded).to_bytes(4), encoded
    return b"".join(parts)


def _pairs(options: Mapping[str, str]) -> bytes:
    parts = []
    for name, value in sorted(options.items()):
        content = _strings(value) if value else value  # An empty value is not wrapped in a second string.
        parts.append(_strings(name, content))
    return b"".join(parts)
