# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of reading certificates with Debian 12's version of cryptography, which has fewer features."""

from __future__ import annotations

import datetime
import pathlib
import typing as t

import cryptography
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.x509.oid import NameOID

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._host.pki import certificate as pki_certificate
from ansible_collections.holdfast.raft.plugins.module_utils._host.pki import x509 as pki_x509
from ansible_collections.holdfast.raft.plugins.modules import holdfast_pki
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

START = datetime.datetime(2026, 1, 1, tzinfo=datetime.timezone.utc)
KEYS: dict[str, t.Callable[[], t.Any]] = {
    "ec": lambda: ec.generate_private_key(ec.SECP384R1()),
    "rsa": lambda: rsa.generate_private_key(65537, 2048),
    "ed25519": ed25519.Ed25519PrivateKey.generate,
}


class Old:
    """A certificate with the interface of cryptography 38."""

    def __init__(self, certificate: x509.Certificate) -> None:
        self._certificate = certificate

    def __getattr__(self, name: str) -> t.Any:
        if name in ("verify_directly_issued_by", "not_valid_before_utc", "not_valid_after_utc"):
            raise AttributeError(name)
        return getattr(self._certificate, name)


def named(name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])


def signed(key: t.Any, name: str = "ca", **how: t.Any) -> t.Any:
    builder = x509.CertificateBuilder(
        named(name), named(name), key.public_key(), 1, START, START + datetime.timedelta(days=1)
    )
    return builder.sign(key, None if isinstance(key, ed25519.Ed25519PrivateKey) else hashes.SHA256(), **how)


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("kind", KEYS)
@pytest.mark.parametrize("release", [Old, lambda certificate: certificate])
def test_the_issuer_is_verified(kind: str, release: t.Callable[[t.Any], t.Any]) -> None:
    ca, same_name, other_name = (signed(KEYS[kind](), name) for name in ("ca", "ca", "other"))
    found = release(ca)
    assert pki_x509.issued_by(found, ca)
    assert not pki_x509.issued_by(found, same_name)
    assert not pki_x509.issued_by(found, other_name)
    assert not pki_x509.issued_by(found, signed(KEYS["ec" if kind != "ec" else "rsa"]()))
    assert (pki_x509.not_before(found), pki_x509.not_after(found)) == (START, START + datetime.timedelta(days=1))


def test_an_unverifiable_signature_is_an_error() -> None:
    """It must not be treated as a different issuer, which would replace the CA."""
    how = padding.PSS(padding.MGF1(hashes.SHA256()), padding.PSS.DIGEST_LENGTH)
    ca = signed(KEYS["rsa"](), rsa_padding=how)
    assert pki_x509.issued_by(ca, ca)

    class Older(Old):
        @property
        def signature_hash_algorithm(self) -> t.NoReturn:
            raise pki_x509.UnsupportedAlgorithm("Signature algorithm OID: 1.2.840.113549.1.1.10 not recognized")

    with pytest.raises(RaftError, match=r"cannot check a certificate .*install 42 or later"):
        pki_x509.issued_by(Older(ca), ca)  # type: ignore[arg-type]


def test_a_bundle_of_certificates_is_parsed(tls: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    both = b"of the company\n" + (tls / "ca.pem").read_bytes() + (tls / "server.pem").read_bytes()
    found = pki_certificate.certificates_in(both)
    monkeypatch.delattr(x509, "load_pem_x509_certificates", raising=False)
    assert pki_certificate.certificates_in(both) == found
    assert len(found) == 2
    assert pki_certificate.certificates_in(b"none") == []


def test_an_outdated_cryptography_is_refused_before_any_write(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cryptography, "__version__", "3.3.2")
    with pytest.raises(ModuleFailed, match=r"cryptography is too old \(3\.3\.2 in .*pip install 'cryptography>=3\.4'"):
        run_module(holdfast_pki.main, {"path": str(tmp_path / "pki")})
    assert list(tmp_path.iterdir()) == []
    for enough in ("3.4.8", "38.0.4", "42.0.0.dev1"):
        monkeypatch.setattr(cryptography, "__version__", enough)
        pki_x509.require_library()
