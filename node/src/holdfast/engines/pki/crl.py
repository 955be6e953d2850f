# SPDX-License-Identifier: Apache-2.0
"""Revocations and the CRLs that follow from them (docs/decisions/0047). This module does no I/O.

No CRL is stored. Any server signs it from the revocations, the time of the last change and the clock.
"""

from __future__ import annotations

import base64
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property
from typing import NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from holdfast.engines.asymmetric import PrivateKey
from holdfast.engines.pki.authority import Authority, Issuer
from holdfast.engines.pki.certificates import scheme, signed_like
from holdfast.engines.pki.encoding import INTEGER, SEQUENCE, children, der_time, element, pem
from holdfast.framework.records import Record
from holdfast.logical import fields

STATE_KEY = "crls/state"
# The stored number of each revocation_signature_algorithm, with its name, its type of key and the size of its hash.
ALGORITHMS = {
    0: ("", "", 0),
    4: ("SHA256WithRSA", "rsa", 256),
    5: ("SHA384WithRSA", "rsa", 384),
    6: ("SHA512WithRSA", "rsa", 512),
    10: ("ECDSAWithSHA256", "ec", 256),
    11: ("ECDSAWithSHA384", "ec", 384),
    12: ("ECDSAWithSHA512", "ec", 512),
    13: ("SHA256WithRSAPSS", "rsa", 256),
    14: ("SHA384WithRSAPSS", "rsa", 384),
    15: ("SHA512WithRSAPSS", "rsa", 512),
    16: ("Ed25519", "ed25519", 0),
}


@dataclass(frozen=True, slots=True)
class Edition:
    """The number of a mount's CRLs, and the Unix times of their thisUpdate and nextUpdate."""

    number: int
    start: int
    end: int

    @classmethod
    def current(cls, state: Record | None, config: Record, now: float) -> Edition:
        """Return the edition at the time `now`. A new one begins when half of the lifetime has passed, or sooner."""
        number = state["number"] if state else 1
        changed = min(state["changed"], int(now)) if state else 0
        expiry = int(fields.parse_duration(config["expiry"]))
        grace = int(fields.parse_duration(config["auto_rebuild_grace_period"]))
        latest_renewal = expiry - grace if grace < expiry else expiry
        step = max(1, min(expiry // 2, latest_renewal))
        renewals = (int(now) - changed) // step
        start = changed + renewals * step
        return cls(number + renewals, start, start + expiry)

    def next_state(self, now: float) -> Record:
        """Return the state after a change. Its number also follows the clock, so that it rises even after a restore."""
        return {"number": max(self.number + 1, int(now * 1000)), "changed": int(now)}


@dataclass(frozen=True)
class Published:
    """A signed CRL. Its other forms are made once, when a client first asks for them."""

    der: bytes

    @cached_property
    def text(self) -> str:
        """Return the CRL in PEM, without a final line break."""
        return pem("X509 CRL", self.der)

    @cached_property
    def file_text(self) -> str:
        """Return the CRL in PEM, with a final line break."""
        return self.text + "\n"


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
        certificate = base64.b64decode(record["certificate_bytes"])
        parts = children(children(certificate)[0])
        if parts[0][0] != INTEGER:  # Skip the optional version.
            parts = parts[1:]
        serial, _, name = parts[:3]
        der = element(SEQUENCE, serial + der_time(record["revocation_time"]))
        return cls(record.get("issuer_id") or "", name, serial, der)


def revoked_issuers(authority: Authority) -> list[Entry]:
    """Return the entries for the mount's revoked issuers."""
    entries = []
    for issuer in authority.issuers.values():
        if not issuer.record.get("revoked"):
            continue
        if parents := authority.parents(issuer):
            record = revocation(issuer.certificate, parents[0], issuer.record["revocation_time"])
            entries.append(Entry.of(record))
    return entries


def algorithm_of(issuer: Issuer) -> tuple[str, str, int]:
    """Return the entry of ALGORITHMS for an issuer's CRLs and OCSP responses."""
    return ALGORITHMS.get(issuer.record.get("revocation_signature_algorithm", 0), ALGORITHMS[0])


def signer_for(authority: Authority, issuer: Issuer) -> Issuer | None:
    """Return the issuer that signs the CRL of `issuer`, or None if it has no CRL."""
    for candidate in (issuer, *authority.issuers.values()):
        if candidate.may("crl-signing") and candidate.is_like(issuer):
            return candidate
    return None


def belongs_to(authority: Authority, issuer: Issuer) -> Callable[[Entry], bool]:
    """Return a test for the entries of an issuer's CRL. The name decides if an entry's issuer has been deleted."""
    alike = {name: other.is_like(issuer) for name, other in authority.issuers.items()}
    name = issuer.subject.public_bytes()
    own_entry = Entry.of(revocation(issuer.certificate, "", 0))
    own_serial = own_entry.serial if own_entry.issuer_name == name else b""

    def belongs(entry: Entry) -> bool:
        if entry.serial == own_serial:
            return False
        if entry.issuer_id in alike:
            return alike[entry.issuer_id]
        return entry.issuer_name == name

    return belongs


def sign(issuer: Issuer, key: PrivateKey, edition: Edition, entries: Iterable[bytes]) -> bytes:
    """Return a CRL in DER. The entries are put into an empty CRL, because the library would encode each one again."""
    name, _, bits = algorithm_of(issuer)
    empty = (
        x509.CertificateRevocationListBuilder()
        .issuer_name(issuer.subject)
        .last_update(datetime.fromtimestamp(edition.start, UTC))
        .next_update(datetime.fromtimestamp(edition.end, UTC))
        .add_extension(issuer.identifier, critical=False)
        .add_extension(x509.CRLNumber(edition.number), critical=False)
        .sign(key, **scheme(key, bits, name.endswith("PSS")))
    )
    version, algorithm, _name, *times, extensions = children(empty.tbs_certlist_bytes)
    listed = b"".join(entries)
    revoked_list = element(SEQUENCE, listed) if listed else b""
    parts = [version, algorithm, issuer.subject.public_bytes(), *times, revoked_list, extensions]
    return signed_like(empty, element(SEQUENCE, b"".join(parts)), key)
