# SPDX-License-Identifier: Apache-2.0
"""A peer's identity: the hello in the first frame of a connection, and the name and key in its certificate."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from typing import Any

import msgpack
from cryptography import x509
from cryptography.hazmat.primitives import serialization

from holdfast.consensus.transport import codec
from holdfast.consensus.types import FORMAT, OLDEST_PEER


@dataclass(frozen=True, slots=True)
class Hello:
    """A server's description of itself, sent as the first frame of a connection.

    - `format`: the highest data format that it can read.
    - `since`: its `Member.since`, as far as it knows.
    - `life`: its process number (consensus/transport/clone_guard.py).
    - `seals`: the same as `ServerHealth.seals`.
    - `term`: a term of its incarnation (consensus/raft/incarnation.py), or 0 if it has none.

    A newer version may append more fields.
    """

    node_id: str
    cluster_id: str
    address: str
    api_addr: str
    version: str
    format: int = FORMAT
    since: int = 0
    life: int = 0
    seals: tuple[str, ...] = ()
    term: int = 0

    def pack(self) -> bytes:
        """Encode this server description as the payload of a hello frame."""
        packed: bytes = msgpack.packb(
            [
                self.format,
                self.node_id,
                self.cluster_id,
                self.address,
                self.api_addr,
                self.version,
                self.since,
                self.life,
                1,  # Nothing reads this field, but the next ones must keep their positions.
                self.seals,
                self.term,
            ]
        )
        return packed

    @staticmethod
    def unpack(payload: bytes) -> Hello:
        """Decode the payload of a hello frame. Raises WireError if it is malformed."""
        try:
            fields = msgpack.unpackb(payload)
        except (ValueError, TypeError, msgpack.UnpackException):
            raise codec.WireError("the peer's hello message is not msgpack") from None
        if not isinstance(fields, list) or len(fields) < 6 or type(fields[0]) is not int:
            raise codec.WireError("the peer's hello message has an unknown format")
        if not OLDEST_PEER <= fields[0] <= codec.MAX_NUMBER:
            raise codec.WireError(
                f"the peer reads data formats up to {fields[0]}, and this version needs {OLDEST_PEER}: upgrade the peer"
            )
        if not all(isinstance(f, str) for f in fields[1:6]):
            raise codec.WireError("the peer's hello message has a field of the wrong type")
        node_id, cluster_id, address, api_addr, version = fields[1:6]
        seals = fields[9] if len(fields) > 9 and isinstance(fields[9], list) else []
        known = tuple(name for name in seals if isinstance(name, str))
        since, life, term = (_number(fields, position) for position in (6, 7, 10))
        return Hello(node_id, cluster_id, address, api_addr, version, fields[0], since, life, known, term)

    def check(self, peer: str, cluster_id: str) -> None:
        """Raise WireError unless this hello has the node ID `peer` from the certificate, and this `cluster_id`."""
        if self.node_id != peer:
            raise codec.WireError(f"a peer calls itself {self.node_id}, but has the certificate of {peer}")
        if self.cluster_id != cluster_id:
            raise codec.WireError("the peer belongs to another cluster")


def _number(fields: list[Any], position: int) -> int:
    """Return an optional numeric field of a hello, or 0 if it is missing or invalid."""
    value = fields[position] if position < len(fields) else 0
    return value if type(value) is int and 0 <= value <= codec.MAX_NUMBER else 0


def key_fingerprint(public_key: bytes) -> str:
    """Return the fingerprint of a public key, given as a DER-encoded SubjectPublicKeyInfo."""
    return hashlib.sha256(public_key).hexdigest()[:32]


def certificate_key_fingerprint(certificate: x509.Certificate) -> str:
    """Return the fingerprint of a certificate's public key."""
    form = serialization.PublicFormat.SubjectPublicKeyInfo
    return key_fingerprint(certificate.public_key().public_bytes(serialization.Encoding.DER, form))


def peer_key_fingerprint(transport: Any) -> str:
    """Return the fingerprint of the key that the peer authenticated with, or "" if it sent no certificate."""
    tls = transport.get_extra_info("ssl_object")
    certificate = tls.getpeercert(binary_form=True) if tls is not None else None
    return certificate_key_fingerprint(x509.load_der_x509_certificate(certificate)) if certificate else ""


def common_names(transport: Any) -> list[str]:
    """Return all common names in the subject of the peer's certificate."""
    certificate = transport.get_extra_info("peercert") or {}
    return [value for rdn in certificate.get("subject", ()) for key, value in rdn if key == "commonName"]
