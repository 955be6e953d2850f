# SPDX-License-Identifier: Apache-2.0
"""The development server, which starts empty, initialized and unsealed, with KV version 2 at secret/."""

from __future__ import annotations

import ipaddress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID

from holdfast.core.core import HoldfastCore


def certificate(folder: Path, host: str) -> tuple[str, str]:
    """Create a self-signed certificate for this machine and `host`.

    Return the paths of the certificate and its key.
    """
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "holdfast -dev-tls")])
    names: list[x509.GeneralName] = []
    for name in dict.fromkeys(("localhost", "127.0.0.1", "::1", host)):
        try:
            names.append(x509.IPAddress(ipaddress.ip_address(name)))
        except ValueError:
            names += [x509.DNSName(name)] if name else []
    now = datetime.now(UTC)
    made = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(subject)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - timedelta(hours=1))
        .not_valid_after(now + timedelta(days=365))
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(x509.SubjectAlternativeName(names), critical=False)
        .sign(key, hashes.SHA256())
    )
    files = folder / "ca.pem", folder / "tls.key"
    files[0].write_bytes(made.public_bytes(Encoding.PEM))
    files[1].write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    return str(files[0]), str(files[1])


async def start_dev(core: HoldfastCore, root_token: str = "") -> dict[str, Any]:
    """Initialize the server with one unseal key and unseal it. Return the response of sys/init."""
    answer = await core.initialize({"secret_shares": 1, "secret_threshold": 1}, root_token=root_token, dev=True)
    await core.unseal({"key": answer["keys"][0]})
    return answer


async def open_dev_server(core: HoldfastCore, api_addr: str, root_token: str, ca_cert: str = "") -> str:
    """Initialize and unseal `core`.

    Return the text for the terminal, which includes the root token and the unseal key.
    """
    trust = f"    $ export BAO_CACERT='{ca_cert}'\n" if ca_cert else ""
    keys = await start_dev(core, root_token)
    return (
        "WARNING! dev mode is enabled: everything is in memory and gone when this process ends. "
        "Never run it in production.\n\n"
        f"    $ export BAO_ADDR='{api_addr}'\n{trust}\n"
        f"Web UI: {api_addr}/ui/\n"
        f"Unseal Key: {keys['keys_base64'][0]}\n"
        f"Root Token: {keys['root_token']}\n"
    )
