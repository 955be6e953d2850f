# SPDX-License-Identifier: Apache-2.0
"""What this server shows and trusts on the cluster port, and how both are replaced while it runs.

The key stays: who has to be kept out is removed from the cluster. Each step is one file that is replaced as a whole, so that a
crash leaves a certificate and trusted CAs that go together.
"""

from __future__ import annotations

import asyncio
import ssl
import warnings
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Protocol

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from holdfast.consensus.transport import credentials as transport_credentials

# Of a certificate with a long node_id, whenever it is read.
warnings.filterwarnings("ignore", "Attribute's length must be")

Contexts = tuple[ssl.SSLContext, ssl.SSLContext]  # for the connections that are accepted, and for those that are made


def subject(node_id: str) -> x509.Name:
    """What the certificate of a server says: its id, whatever text that is, as its peers compare it.

    X.509 has 64 bytes for a common name. Only servers of the cluster read these certificates, and no version of them minds more.
    """
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, node_id, _validate=False)])


def contexts(credentials: transport_credentials.Credentials) -> Contexts:
    """Raises JournalError."""
    return credentials.tls(server=True), credentials.tls(server=False)


def fingerprints(pem: str) -> tuple[str, ...]:
    """SHA-256 of each certificate in a text, in hexadecimal. Raises ValueError."""
    return tuple(item.fingerprint(hashes.SHA256()).hex() for item in x509.load_pem_x509_certificates(pem.encode()))


class Port(Protocol):
    """Who makes and accepts connections."""

    def use(self, contexts: Contexts) -> None:
        """New connections go by these from now on."""

    def renew(self) -> None:
        """Those that there are go by certificates that may be worth nothing any more."""


class Certificates:
    """Of one running server."""

    def __init__(self, folder: Path, credentials: transport_credentials.Credentials, port: Port) -> None:
        """`folder`: that of the identity. Raises OSError, ValueError."""
        self._folder = folder
        self._credentials = credentials
        self._port = port
        self.trusted: tuple[str, ...]  # fingerprints of the CAs
        self.issuer: str  # fingerprint of the one that has signed our certificate, "" when it is not among them
        self._look()

    def _look(self) -> None:
        authorities = x509.load_pem_x509_certificates(self._credentials.ca_pem.encode())
        own = x509.load_pem_x509_certificate(self._credentials.certificate.read_bytes())
        self.trusted = fingerprints(self._credentials.ca_pem)
        self.issuer = next(
            (mark for mark, authority in zip(self.trusted, authorities, strict=True) if _signed(own, authority)), ""
        )

    def request(self) -> str:
        """A certificate request (PEM) for this server's key."""
        key = serialization.load_pem_private_key(self._credentials.key.read_bytes(), None)
        assert isinstance(key, ec.EllipticCurvePrivateKey)
        name = subject(self._credentials.node_id)
        request = x509.CertificateSigningRequestBuilder().subject_name(name).sign(key, hashes.SHA256())
        return request.public_bytes(serialization.Encoding.PEM).decode()

    async def follow(self, authorities: Sequence[str]) -> None:
        """Trust exactly these CAs (PEM) from now on, after a restart too. Raises OSError, ValueError, JournalError."""
        pem, before = "\n".join(authorities), set(self.trusted)
        if set(fingerprints(pem)) == before:
            return
        await self._change(lambda: transport_credentials.trust(self._folder, pem))
        if before - set(self.trusted):
            self._port.renew()

    async def replace(self, certificate: str) -> None:
        """Show this certificate (PEM) from now on. Raises OSError, JournalError, and ValueError when it is not for us."""
        new = x509.load_pem_x509_certificate(certificate.encode())
        own = x509.load_pem_x509_certificate(self._credentials.certificate.read_bytes())
        authorities = x509.load_pem_x509_certificates(self._credentials.ca_pem.encode())
        if (new.public_key(), new.subject) != (own.public_key(), own.subject):
            raise ValueError("the new certificate is for another server")
        if not any(_signed(new, authority) for authority in authorities):
            raise ValueError("the new certificate is of a CA that is not trusted here")
        await self._change(lambda: transport_credentials.renew(self._folder, certificate))

    async def _change(self, write: Callable[[], transport_credentials.Credentials]) -> None:
        self._credentials = await asyncio.to_thread(write)
        self._port.use(contexts(self._credentials))
        self._look()


def _signed(certificate: x509.Certificate, authority: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(authority)
    except (ValueError, TypeError, InvalidSignature):
        return False
    return True
