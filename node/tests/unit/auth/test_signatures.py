# SPDX-License-Identifier: Apache-2.0
"""Tests of the keys that verify JWTs."""

from __future__ import annotations

from datetime import UTC, datetime

import jwt
import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding

from holdfast.auth import signatures

ISSUERS = {"root": "root", "other": "other", "middle": "root", "leaf": "middle", "next": "middle"}
KEYS = {name: Ed25519PrivateKey.generate() for name in ISSUERS}


def pem(name: str) -> str:
    subject, issuer = (x509.Name.from_rfc4514_string(f"CN={one}") for one in (name, ISSUERS[name]))
    now, constraints = datetime.now(UTC), x509.BasicConstraints(name not in ("leaf", "next"), None)
    builder = x509.CertificateBuilder(issuer, subject, KEYS[name].public_key(), 1, now, now)
    return (
        builder.add_extension(constraints, critical=True)
        .sign(KEYS[ISSUERS[name]], None)
        .public_bytes(Encoding.PEM)
        .decode()
    )


@pytest.mark.parametrize(
    ("given", "used"),
    [
        ("leaf middle root", "leaf"),
        ("leaf root middle", "leaf"),
        ("leaf root", "leaf"),
        ("leaf middle next middle", "leaf next"),
        ("root middle leaf", "root leaf"),
        ("root other", "root other"),
    ],
)
def test_no_later_ca_of_a_chain_signs_tokens(given: str, used: str) -> None:
    found = signatures.from_pem(["".join(map(pem, given.split()))])
    assert [one.key for one in found] == [KEYS[name].public_key() for name in used.split()]


@pytest.mark.filterwarnings("error")
def test_a_token_is_verified_without_a_warning_of_pyjwt() -> None:
    token = jwt.encode({"sub": "job"}, jwt.Key.load(KEYS["other"], "EdDSA"))
    keys = signatures.from_pem([pem("root"), pem("other")])
    assert signatures.verified(token, keys, signatures.ALGORITHMS) == {"sub": "job"}
