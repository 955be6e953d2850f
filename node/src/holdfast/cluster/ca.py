# SPDX-License-Identifier: Apache-2.0
"""The cluster port's own CA and the node certificates it signs (develop/architecture.md: cluster port)."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from holdfast.consensus.transport.certificates import subject

RAFT_TLS_KEY = "core/raft/tls"
_FORMAT = 1
_CA_DAYS = _CERT_DAYS = 3650  # access is revoked by removing the member, not by expiry
_SKEW = timedelta(hours=1)
_HOST_NAME = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9._-]{0,62}[A-Za-z0-9])?", re.ASCII)


class CertificateError(ValueError):
    """An unusable certificate request or key. The message is one sentence."""


@dataclass(frozen=True, slots=True)
class ClusterCa:
    """The cluster's CA certificate and private key, in PEM format."""

    cert_pem: str
    key_pem: str = field(repr=False)

    @classmethod
    def generate(cls, cluster_id: str) -> ClusterCa:
        """Return a new CA with an EC P-256 key, named after the cluster's UUID."""
        key = ec.generate_private_key(ec.SECP256R1())
        name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, f"holdfast cluster {cluster_id}"[:64])])
        now = datetime.now(UTC)
        usage = x509.KeyUsage(False, False, False, False, False, True, True, False, False)
        certificate = (
            x509.CertificateBuilder()
            .subject_name(name)
            .issuer_name(name)
            .public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(now - _SKEW)
            .not_valid_after(now + timedelta(days=_CA_DAYS))
            .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
            .add_extension(usage, critical=True)
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
            .sign(key, hashes.SHA256())
        )
        return cls(_pem(certificate), _key_pem(key))

    def to_bytes(self) -> bytes:
        """Serialise the CA's certificate and private key as JSON, for storing at core/raft/tls inside the barrier."""
        return json.dumps({"format": _FORMAT, "ca_cert": self.cert_pem, "ca_key": self.key_pem}).encode()

    @classmethod
    def from_bytes(cls, value: bytes) -> ClusterCa:
        """Decode the result of `to_bytes`. Raises CertificateError for other formats, such as OpenBao's keyring."""
        try:
            fields = json.loads(value)
            if fields["format"] == _FORMAT:
                return cls(fields["ca_cert"], fields["ca_key"])
        except (ValueError, LookupError, TypeError):
            pass
        raise CertificateError("core/raft/tls does not hold a cluster CA of a known format")

    def sign(self, csr_pem: str, node_id: str) -> str:
        """Return a certificate (PEM) for the key in a CSR, with `node_id` as its common name.

        Names in the CSR are ignored, because the leader decides which server a key belongs to. Raises CertificateError.
        """
        public_key = requested_key(csr_pem)
        issuer = x509.load_pem_x509_certificate(self.cert_pem.encode())
        key = serialization.load_pem_private_key(self.key_pem.encode(), None)
        assert isinstance(key, ec.EllipticCurvePrivateKey)
        now = datetime.now(UTC)
        usage = x509.KeyUsage(True, False, False, False, False, False, False, False, False)
        purposes = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
        builder = (
            x509.CertificateBuilder()
            .subject_name(subject(node_id))
            .issuer_name(issuer.subject)
            .public_key(public_key)
            .serial_number(x509.random_serial_number())
            .not_valid_before(now - _SKEW)
            .not_valid_after(min(now + timedelta(days=_CERT_DAYS), issuer.not_valid_after_utc))
            .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
            .add_extension(usage, critical=True)
            .add_extension(x509.ExtendedKeyUsage(purposes), critical=False)
            .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(key.public_key()), critical=False)
        )
        if _HOST_NAME.fullmatch(node_id):
            builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(node_id)]), critical=False)
        return _pem(builder.sign(key, hashes.SHA256()))

    def trusted_by(self, ca_pem: str) -> bool:
        """Return whether this CA's certificate is among the CA certificates in `ca_pem`, which the cluster trusts."""
        own = x509.load_pem_x509_certificate(self.cert_pem.encode())
        try:
            return own in x509.load_pem_x509_certificates(ca_pem.encode())
        except ValueError:
            return False


def requested_key(csr_pem: str) -> ec.EllipticCurvePublicKey:
    """Return the public key of a CSR (PEM) after verifying its signature. Raises CertificateError."""
    unusable = (ValueError, TypeError, x509.InvalidVersion, InvalidSignature, UnsupportedAlgorithm)
    try:
        request = x509.load_pem_x509_csr(csr_pem.encode())
        public_key = request.public_key()
    except unusable:
        raise CertificateError("csr is not a PEM certificate request") from None
    # Check the key type first. Anyone can send a CSR, and verifying a large key of another type takes 50 ms.
    if not isinstance(public_key, ec.EllipticCurvePublicKey) or not isinstance(public_key.curve, ec.SECP256R1):
        raise CertificateError("the csr must be for an EC P-256 key")
    try:
        valid = request.is_signature_valid
    except unusable:
        valid = False
    if not valid:
        raise CertificateError("the signature of the csr is not valid")
    return public_key


def public_bytes(csr_pem: str) -> bytes:
    """Return the public key of a CSR as a DER-encoded SubjectPublicKeyInfo. Raises CertificateError."""
    return requested_key(csr_pem).public_bytes(
        serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
    )


def new_request(node_id: str) -> tuple[str, str]:
    """Return a new private key and a CSR for it, both in PEM format."""
    key = ec.generate_private_key(ec.SECP256R1())
    request = x509.CertificateSigningRequestBuilder().subject_name(subject(node_id)).sign(key, hashes.SHA256())
    return _key_pem(key), request.public_bytes(serialization.Encoding.PEM).decode()


def _pem(certificate: x509.Certificate) -> str:
    return certificate.public_bytes(serialization.Encoding.PEM).decode()


def _key_pem(key: ec.EllipticCurvePrivateKey) -> str:
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    ).decode()
