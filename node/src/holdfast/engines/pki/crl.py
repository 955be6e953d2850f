# SPDX-License-Identifier: Apache-2.0
"""Revocations and the CRLs that follow from them (docs/decisions/0047). This module does no I/O.

No CRL is stored. Any server signs it from the revocations, the time of the last change and the clock.
"""

from __future__ import annotations

import base64
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding

from holdfast.engines.asymmetric import PrivateKey
from holdfast.engines.pki.authority import Authority, Issuer
from holdfast.engines.pki.certificates import scheme
from holdfast.engines.pki.encoding import INTEGER, SEQUENCE, children, der_time, element
from holdfast.framework.records import Record
from holdfast.logical import fields

STATE_KEY = "crls/state"
# The stored number of each revocation_signature_algorithm, with its name, its type of key and the size of its hash.
ALGORITHMS = {
    0: ("", "", 0),
    **{
        first + offset: (name.format(bits), kind, bits)
        for first, name, kind in (
            (4, "SHA{}WithRSA", "rsa"),
            (10, "ECDSAWithSHA{}", "ec"),
            (13, "SHA{}WithRSAPSS", "rsa"),
        )
        for offset, bits in enumerate((256, 384, 512))
    },
    16: ("Ed25519", "ed25519", 0),
}
_BIT_STRING = 0x03


@dataclass(frozen=True, slots=True)
class Edition:
    """The number of a mount's CRLs, and the Unix times of their thisUpdate and nextUpdate."""

    number: int
    start: int
    end: int

    @classmethod
    def current(cls, state: Record | None, config: Record, now: float) -> Edition:
        """Return the edition at the time `now`. A new one begins when half of the lifetime has passed, or sooner."""
        number, changed = (state["number"], min(state["changed"], int(now))) if state else (1, 0)
        expiry, grace = (int(fields.parse_duration(config[name])) for name in ("expiry", "auto_rebuild_grace_period"))
        step = max(1, min(expiry // 2, expiry - grace if grace < expiry else expiry))
        renewals = (int(now) - changed) // step
        return cls(number + renewals, changed + renewals * step, changed + renewals * step + expiry)

    def next_state(self, now: float) -> Record:
        """Return the state after a change. Its number also follows the clock, so that it rises even after a restore."""
        return {"number": max(self.number + 1, int(now * 1000)), "changed": int(now)}


def revocation(certificate: x509.Certificate, issuer_id: str, now: float) -> Record:
    """Return the record of a new revocation."""
    return {
        "certificate_bytes": base64.b64encode(certificate.public_bytes(Encoding.DER)).decode(),
        "revocation_time": int(now),
        "revocation_time_utc": fields.format_time(now),
        "issuer_id": issuer_id,
    }


class Entry(NamedTuple):
    """A revocation, with the serial number and the issuer's name in DER. `der` is its entry in a CRL."""

    issuer_id: str
    issuer_name: bytes
    serial: bytes
    der: bytes

    @classmethod
    def of(cls, record: Record) -> Entry:
        """Return the entry for a stored revocation."""
        parts = children(children(base64.b64decode(record["certificate_bytes"]))[0])
        serial, _, name = parts[:3] if parts[0][0] == INTEGER else parts[1:4]  # The version is optional.
        return cls(
            record.get("issuer_id") or "", name, serial, element(SEQUENCE, serial + der_time(record["revocation_time"]))
        )


def revoked_issuers(authority: Authority) -> list[Entry]:
    """Return the entries for the mount's revoked issuers."""
    revoked = [one for one in authority.issuers.values() if one.record.get("revoked")]
    return [
        Entry.of(revocation(one.certificate, parent, one.record["revocation_time"]))
        for one in revoked
        for parent in authority.parents(one)[:1]
    ]


def signer_for(authority: Authority, issuer: Issuer) -> Issuer | None:
    """Return the issuer that signs the CRL of `issuer`, or None if it has no CRL."""
    return next(
        (one for one in (issuer, *authority.issuers.values()) if one.may("crl-signing") and one.is_like(issuer)), None
    )


def belongs_to(authority: Authority, issuer: Issuer) -> Callable[[Entry], bool]:
    """Return a test for the entries of an issuer's CRL. The name decides if an entry's issuer has been deleted."""
    alike = {name: one.is_like(issuer) for name, one in authority.issuers.items()}
    name, own = issuer.subject.public_bytes(), Entry.of(revocation(issuer.certificate, "", 0))
    itself = own.serial if own.issuer_name == name else b""
    return lambda entry: alike.get(entry.issuer_id, entry.issuer_name == name) and entry.serial != itself


def sign(issuer: Issuer, key: PrivateKey, edition: Edition, entries: Iterable[bytes]) -> bytes:
    """Return a CRL in DER. The entries are put into an empty CRL, because the library would encode each one again."""
    name, _, bits = ALGORITHMS.get(issuer.record.get("revocation_signature_algorithm", 0), ALGORITHMS[0])
    empty = (
        x509.CertificateRevocationListBuilder()
        .issuer_name(issuer.subject)
        .last_update(datetime.fromtimestamp(edition.start, UTC))
        .next_update(datetime.fromtimestamp(edition.end, UTC))
        .add_extension(issuer.identifier, critical=False)
        .add_extension(x509.CRLNumber(edition.number), critical=False)
        .sign(key, **scheme(key, bits, name.endswith("PSS")))
    )
    *head, extensions = children(empty.tbs_certlist_bytes)
    listed = b"".join(entries)
    body = element(SEQUENCE, b"".join([*head, element(SEQUENCE, listed) if listed else b"", extensions]))
    digest: Any = empty.signature_hash_algorithm
    if isinstance(key, rsa.RSAPrivateKey):
        padding: Any = empty.signature_algorithm_parameters
        signature = key.sign(body, padding, digest)
    elif isinstance(key, ec.EllipticCurvePrivateKey):  # All servers then return the same bytes.
        signature = key.sign(body, ec.ECDSA(digest, deterministic_signing=True))
    else:
        signature = key.sign(body)
    return element(SEQUENCE, body + head[1] + element(_BIT_STRING, b"\0" + signature))
