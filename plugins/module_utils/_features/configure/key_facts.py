# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The declared fields that a CA's certificate or public key reveals. This module does no I/O."""

from __future__ import annotations

import contextlib
import datetime
import re
import typing as t

from ..._base.duration import seconds
from ..._base.errors import RaftError
from ..._host.pki import x509
from . import values
from .entries import Fields, texts_in

with contextlib.suppress(ImportError):  # x509.require_library reports it.
    from cryptography.hazmat.primitives.asymmetric import ec, rsa
    from cryptography.x509 import BasicConstraints, Certificate, DNSName, NameConstraints

TOLERANCE_S = 300  # Certificates are backdated a little, and a run takes time.
SUBJECT_OIDS = {
    "country": "2.5.4.6",
    "locality": "2.5.4.7",
    "province": "2.5.4.8",
    "street_address": "2.5.4.9",
    "organization": "2.5.4.10",
    "ou": "2.5.4.11",
    "postal_code": "2.5.4.17",
}


def declared_end(fields: Fields, start: float) -> float | None:
    """Return when a CA that is made at `start` should expire, or None if the server chooses.

    Raise RaftError for an invalid value.
    """
    if fields.get("not_after"):
        text = re.sub(r"\.\d+", "", str(fields["not_after"])).replace("Z", "+00:00")
        try:
            return datetime.datetime.fromisoformat(text).timestamp()
        except ValueError:
            raise RaftError("not_after must be a time such as 2040-01-01T00:00:00Z") from None
    if values.is_empty(fields.get("ttl")):
        return None
    return start + seconds(fields["ttl"])


def of_certificate(fields: Fields, certificate: Certificate) -> Fields:
    """Return the actual value of each declared field that a certificate contradicts."""
    facts = {**_key(certificate), **_constraints(certificate)}
    for name, oid in SUBJECT_OIDS.items():
        facts[name] = [part.value for part in certificate.subject if part.oid.dotted_string == oid]
    differences = {}
    for name, value in facts.items():
        is_left_to_server = not fields.get(name) or fields[name] == "0"
        if name == "max_path_length":  # Without a limit of its own, a CA inherits that of its issuer.
            is_left_to_server = fields.get(name) in (None, -1, "-1")
        if not (is_left_to_server or values.same(name, fields[name], value)):
            differences[name] = value
    host_names = x509.host_names(certificate)
    for name in ("alt_names", "ip_sans"):
        declared = " ".join(texts_in(fields.get(name))).replace(",", " ").split()
        # Servers spell other names in their own way.
        if any(re.fullmatch(r"[a-z\d.*-]+", host) and host not in host_names for host in declared):
            differences[name] = host_names
    with contextlib.suppress(RaftError):  # An invalid lifetime is refused only before a CA is made.
        differences.update(_lifetime(fields, certificate))
    return differences


def _lifetime(fields: Fields, certificate: Certificate) -> Fields:
    start = x509.not_before(certificate).timestamp() + seconds(fields.get("not_before_duration") or 30)
    end = x509.not_after(certificate)
    wanted_end = declared_end(fields, start)
    if wanted_end is None or abs(wanted_end - end.timestamp()) <= TOLERANCE_S:
        return {}
    if fields.get("not_after"):
        return {"not_after": f"{end:%Y-%m-%dT%H:%M:%SZ}"}
    if fields.get("not_before"):  # The certificate does not tell when it was made.
        return {}
    return {"ttl": f"{(end.timestamp() - start) / 3600:.0f}h, until {end:%Y-%m-%d}"}


def _key(certificate: Certificate) -> Fields:
    key = certificate.public_key()
    if isinstance(key, rsa.RSAPublicKey):
        return {"key_type": "rsa", "key_bits": key.key_size}
    if isinstance(key, ec.EllipticCurvePublicKey):
        return {"key_type": "ec", "key_bits": key.key_size}
    return {"key_type": "ed25519"}


def _constraints(certificate: Certificate) -> Fields:
    facts: dict[str, t.Any] = {"max_path_length": -1, "permitted_dns_domains": [], "excluded_dns_domains": []}
    for extension in certificate.extensions:
        value = extension.value
        if isinstance(value, BasicConstraints) and value.path_length is not None:
            facts["max_path_length"] = value.path_length
        if isinstance(value, NameConstraints):
            for kind, names in (("permitted", value.permitted_subtrees), ("excluded", value.excluded_subtrees)):
                facts[f"{kind}_dns_domains"] = [name.value for name in names or () if isinstance(name, DNSName)]
    return facts


def of_ssh_key(fields: Fields, public_key: str) -> Fields:
    """Return the type of an SSH CA's key if it is not the declared one, which may be a short name such as `ec`."""
    algorithm = public_key.partition(" ")[0]
    return {} if str(fields.get("key_type") or "") in algorithm else {"key_type": algorithm}
