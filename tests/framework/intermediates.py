# SPDX-License-Identifier: GPL-3.0-or-later
"""A company's CA, whose root issues intermediates, which issue the servers' certificates."""

from __future__ import annotations

import datetime
import ipaddress

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID


class Issued:
    """A new certificate and its key. Without an issuer it is a root. A server's certificate is for 127.0.0.1.

    It is valid for 90 days, and `age_days` old. With `renews`, it has the key of that certificate.
    """

    def __init__(
        self,
        name: str,
        issuer: Issued | None = None,
        is_ca: bool = True,
        age_days: float = 1 / 24,
        renews: Issued | None = None,
    ) -> None:
        self.key = renews.key if renews else ec.generate_private_key(ec.SECP256R1())
        self.name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
        signer = issuer or self
        start = datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(days=age_days)
        end = start + datetime.timedelta(days=90)
        serial = x509.random_serial_number()
        builder = x509.CertificateBuilder(signer.name, self.name, self.key.public_key(), serial, start, end)
        builder = builder.add_extension(x509.BasicConstraints(ca=is_ca, path_length=None), critical=True)
        if not is_ca:
            address = x509.IPAddress(ipaddress.ip_address("127.0.0.1"))
            builder = builder.add_extension(x509.SubjectAlternativeName([address]), critical=False)
        self.pem = builder.sign(signer.key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()
        self.key_pem = self.key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        ).decode()
