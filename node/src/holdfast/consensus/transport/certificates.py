# SPDX-License-Identifier: Apache-2.0
"""Rotation of this server's cluster certificate and trusted CAs while it runs.

The private key never changes; to revoke a server's access, remove it from the cluster. Each step atomically replaces
one file, so a crash always leaves a certificate and trusted CAs that match.
"""

from __future__ import annotations

import asyncio
import ssl
import warnings
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Protocol

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from holdfast.consensus.transport import credentials as transport_credentials

# Reading a certificate with a long node_id would issue this warning every time.
warnings.filterwarnings("ignore", "Attribute's length must be")

Contexts = tuple[ssl.SSLContext, ssl.SSLContext]  # for inbound and for outbound connections


def subject(node_id: str) -> x509.Name:
    """Return the certificate subject for a server, with its unmodified ID as the common name.

    X.509 limits a common name to 64 bytes. Only cluster members read these certificates, and every version accepts
    longer names.
    """
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, node_id, _validate=False)])


def contexts(credentials: transport_credentials.Credentials) -> Contexts:
    """Return the server and client TLS contexts. Raises WalError if the credentials are unusable."""
    return credentials.tls(server=True), credentials.tls(server=False)


def fingerprints(pem: str) -> tuple[str, ...]:
    """Return the hexadecimal SHA-256 fingerprint of each certificate in a PEM string. Raises ValueError."""
    return tuple(item.fingerprint(hashes.SHA256()).hex() for item in x509.load_pem_x509_certificates(pem.encode()))


class Port(Protocol):
    """The methods of the cluster transport that `Certificates` calls after a TLS certificate or CA changes."""

    def use(self, contexts: Contexts) -> None:
        """Use these TLS contexts for new connections on the cluster port."""

    def renew(self) -> None:
        """Reconnect to all other servers, because the certificates in use may no longer be trusted."""


class Certificates:
    """The cluster certificate and trusted CAs of a running server."""

    def __init__(self, folder: Path, credentials: transport_credentials.Credentials, port: Port) -> None:
        """Read the current certificates. `folder` is the identity directory. Raises WalError or ValueError."""
        self._folder = folder
        self.files = transport_credentials.read_files(folder)  # what the files should hold, by name
        self.changing = asyncio.Lock()  # held while a file and its entry in `files` may differ
        self._credentials = credentials
        self._port = port
        self.trusted: tuple[str, ...]  # fingerprints of the CAs
        self.issuer: str  # fingerprint of the CA that signed this server's certificate, or "" if it is not trusted
        self._read_fingerprints()

    def _read_fingerprints(self) -> None:
        authorities = x509.load_pem_x509_certificates(self._credentials.ca_pem.encode())
        own = x509.load_pem_x509_certificate(self.files[transport_credentials.CERTIFICATE])
        self.trusted = fingerprints(self._credentials.ca_pem)
        self.issuer = next(
            (mark for mark, authority in zip(self.trusted, authorities, strict=True) if _signed(own, authority)), ""
        )

    def request(self) -> str:
        """Return a certificate signing request (PEM) for this server's key."""
        key = serialization.load_pem_private_key(self.files[transport_credentials.KEY], None)
        assert isinstance(key, ec.EllipticCurvePrivateKey)
        name = subject(self._credentials.node_id)
        request = x509.CertificateSigningRequestBuilder().subject_name(name).sign(key, hashes.SHA256())
        return request.public_bytes(serialization.Encoding.PEM).decode()

    async def follow(self, authorities: Sequence[str]) -> None:
        """Store these CA certificates (PEM) as the only ones that this server trusts on the cluster port.

        Raises OSError, ValueError or WalError.
        """
        pem, before = "\n".join(authorities), set(self.trusted)
        if set(fingerprints(pem)) == before:
            return
        identity = transport_credentials.trusting(self.files[transport_credentials.NAME], pem)
        await self._change(transport_credentials.NAME, identity, pem)
        if before - set(self.trusted):
            self._port.renew()

    async def replace(self, certificate: str) -> None:
        """Store a new cluster certificate (PEM) for this server, and use it for new connections.

        Raises ValueError if it is for another server or from an untrusted CA. Also raises OSError or WalError.
        """
        new = x509.load_pem_x509_certificate(certificate.encode())
        own = x509.load_pem_x509_certificate(self.files[transport_credentials.CERTIFICATE])
        authorities = x509.load_pem_x509_certificates(self._credentials.ca_pem.encode())
        if (new.public_key(), new.subject) != (own.public_key(), own.subject):
            raise ValueError("the new certificate for the cluster port is for another server: its name or key differs")
        if not any(_signed(new, authority) for authority in authorities):
            raise ValueError("the new certificate for the cluster port is from a CA that this server does not trust")
        await self._change(transport_credentials.CERTIFICATE, certificate, self._credentials.ca_pem)

    async def _change(self, name: str, text: str, ca_pem: str) -> None:
        async with self.changing:
            await asyncio.to_thread(transport_credentials.replace_file, self._folder, name, text)
            self.files[name] = text.encode()
        self._credentials = replace(self._credentials, ca_pem=ca_pem)
        self._port.use(contexts(self._credentials))
        self._read_fingerprints()


def _signed(certificate: x509.Certificate, authority: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(authority)
    except (ValueError, TypeError, InvalidSignature, UnsupportedAlgorithm):
        return False
    return True
