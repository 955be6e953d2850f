# SPDX-License-Identifier: Apache-2.0
"""Test certificates: CAs, the certificates that they issue, and TLS contexts."""

from __future__ import annotations

import contextlib
import datetime
import ipaddress
import ssl
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID

PrivateKey = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey


@dataclass(frozen=True, slots=True)
class Issued:
    """A certificate and its key, stored in the files `cert` and `key`."""

    certificate: x509.Certificate
    private: PrivateKey
    cert: Path
    key: Path

    @property
    def pem(self) -> str:
        return self.cert.read_text()


def _general_name(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host)


def issue(
    directory: Path,
    name: str,
    issuer: Issued | None = None,
    *,
    ca: bool = False,
    hours: float = 1,
    hosts: Sequence[str] = ("127.0.0.1",),
    private: PrivateKey | None = None,
) -> Issued:
    """Issue a certificate for `hosts` that is a month old and expires in `hours`, self-signed if there is no `issuer`.

    `name` names the subject and the files. Like many private certificates, it has no key identifiers, which Python's
    default context requires since 3.13. The server must accept it all the same.
    """
    private = private or ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
    now = datetime.datetime.now(datetime.UTC)
    certificate = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer.certificate.subject if issuer else subject)
        .public_key(private.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(days=30))
        .not_valid_after(now + datetime.timedelta(hours=hours))
        .add_extension(x509.BasicConstraints(ca=ca, path_length=None), critical=True)
        .add_extension(x509.SubjectAlternativeName(map(_general_name, hosts)), critical=False)
        .sign(issuer.private if issuer else private, hashes.SHA256())
    )
    found = Issued(certificate, private, directory / f"{name}.crt", directory / f"{name}.key")
    found.cert.write_bytes(certificate.public_bytes(Encoding.PEM))
    found.key.write_bytes(private.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    return found


def chain(directory: Path) -> tuple[Issued, Issued, Issued]:
    """Return a root CA, an intermediate CA and a server certificate."""
    root = issue(directory, "root", ca=True)
    middle = issue(directory, "middle", root, ca=True)
    return root, middle, issue(directory, "server", middle)


def signing_request(subject: str = "CN=a.test", *extensions: x509.ExtensionType) -> str:
    """Return a CSR in PEM for a new P-256 key."""
    builder = x509.CertificateSigningRequestBuilder(x509.Name.from_rfc4514_string(subject))
    for extension in extensions:
        builder = builder.add_extension(extension, critical=False)
    request = builder.sign(ec.generate_private_key(ec.SECP256R1()), hashes.SHA256())
    return request.public_bytes(Encoding.PEM).decode()


def rsa_public_key(bits: int, exponent: int = 65537) -> rsa.RSAPublicKey:
    """Return a public key of any size at no cost. It has no private key."""
    return rsa.RSAPublicNumbers(exponent, 2**bits - 1).public_key()


def serving(issued: Issued) -> ssl.SSLContext:
    """Return a server TLS context for the certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(issued.cert, issued.key)
    return context


def shake_hands(client: ssl.SSLContext, server: ssl.SSLContext, session: ssl.SSLSession | None = None) -> ssl.SSLObject:
    """Perform a handshake in memory and return the client side. Raise the error if either side rejects it."""
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    sides = (
        client.wrap_bio(back, there, server_hostname="127.0.0.1", session=session),
        server.wrap_bio(there, back, server_side=True),
    )
    for _ in range(4):
        for side in sides:
            with contextlib.suppress(ssl.SSLWantReadError):
                side.do_handshake()
    return sides[0]
