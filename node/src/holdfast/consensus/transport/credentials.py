# SPDX-License-Identifier: Apache-2.0
"""A server's credentials for the cluster port, stored with mode 0600 in `identity/` in the data directory.

`identity.json` marks the server as having data. It appears once the first write-ahead log is complete, and if it exists
without a log, the server refuses to start. Until then it is named `identity.json.new`, and the other files are treated
as unconfirmed leftovers.
"""

from __future__ import annotations

import json
import os
import ssl
from dataclasses import dataclass
from pathlib import Path

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm

from holdfast.consensus.transport.hello import certificate_key_fingerprint
from holdfast.consensus.types import WalError
from holdfast.consensus.wal.repair_hints import damage_message, read_failure_message

NAME = "identity.json"
_NEW = NAME + ".new"
_PART = ".part"
CERTIFICATE, KEY = "node.crt", "node.key"
# X509_V_FLAG_NO_CHECK_TIME. Access is revoked by removing a member, not by expiry. Checking validity periods would only
# let a wrong clock, or a member that missed a renewal, break communication.
_NO_CHECK_TIME = ssl.VerifyFlags(0x200000)


@dataclass(frozen=True, slots=True)
class Credentials:
    """A server's identity and TLS files for the cluster port.

    `addresses` holds the members' addresses from when the server joined. They are dialled until it receives a
    configuration.
    """

    cluster_id: str
    node_id: str
    ca_pem: str
    certificate: Path
    key: Path
    addresses: dict[str, str]

    def key_fingerprint(self) -> str:
        """Return the fingerprint of this server's key. Raises OSError, or ValueError if the certificate is damaged."""
        return certificate_key_fingerprint(x509.load_pem_x509_certificate(self.certificate.read_bytes()))

    def tls(self, server: bool) -> ssl.SSLContext:
        """Return a TLS 1.3 context that presents this server's certificate and requires one from the cluster's CA.

        Raises WalError if the files are unreadable or damaged.
        """
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if server else ssl.PROTOCOL_TLS_CLIENT)
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        context.check_hostname = False  # the name in the certificate is the node_id, compared after the handshake
        context.verify_mode = ssl.CERT_REQUIRED
        context.verify_flags |= _NO_CHECK_TIME
        own_pem = _read(self.certificate)
        _read(self.key)  # OpenSSL's error would not name the file
        try:
            context.load_verify_locations(cadata=self.ca_pem)
            context.load_cert_chain(self.certificate, self.key, password="")  # never prompt for a password
            for pem in (self.ca_pem.encode(), own_pem):  # this parser is stricter than OpenSSL's
                for certificate in x509.load_pem_x509_certificates(pem):
                    certificate.public_key()
        except (ssl.SSLError, ValueError, TypeError, x509.InvalidVersion, UnsupportedAlgorithm):
            finding = (
                f"{self.certificate}, {self.key.name} and the CA in {NAME} beside them are damaged or do not belong "
                "together: restore them"
            )
            raise WalError(damage_message(finding)) from None
        return context


def read_files(folder: Path) -> dict[str, bytes]:
    """Return the contents of the confirmed credentials' files by name. Raises WalError."""
    return {name: _read(folder / name) for name in (NAME, CERTIFICATE, KEY)}


def _read(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        raise WalError(read_failure_message(path, error)) from None


def save(
    folder: Path, cluster_id: str, node_id: str, ca_pem: str, cert_pem: str, key_pem: str, addresses: dict[str, str]
) -> None:
    """Write a server's cluster certificate, key and CA to `folder`, replacing any earlier ones.

    The files are durable but count as leftovers until `confirm` is called.
    """
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    about = {"format": 1, "cluster_id": cluster_id, "node_id": node_id, "ca": ca_pem, "addresses": addresses}
    revoke(folder)
    for name, text in ((_NEW, json.dumps(about)), (CERTIFICATE, cert_pem), (KEY, key_pem)):
        _write(folder, name, text)
    _sync(folder)


def _write(folder: Path, name: str, text: str) -> None:
    temporary = folder / (name + _PART)
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600)
    with os.fdopen(descriptor, "w", encoding="utf-8") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    os.rename(temporary, folder / name)


def trusting(identity: bytes, ca_pem: str) -> str:
    """Return the contents of an identity file with other trusted CAs, preserving the fields of newer versions."""
    return json.dumps({**json.loads(identity), "ca": ca_pem})


def replace_file(folder: Path, name: str, text: str) -> None:
    """Atomically and durably replace one file of the stored credentials. Raises OSError."""
    _write(folder, name, text)
    _sync(folder)


def confirm(folder: Path) -> None:
    """Confirm the saved credentials once the server's first write-ahead log is complete.

    From then on, the server refuses to start without that log. Raises OSError.
    """
    os.rename(folder / _NEW, folder / NAME)
    _sync(folder)


def revoke(folder: Path) -> None:
    """Mark this server's cluster credentials as unconfirmed.

    It can then start without its Raft data once that is deleted.

    Raises OSError.
    """
    if (folder / NAME).exists():
        os.rename(folder / NAME, folder / _NEW)
        _sync(folder)


def is_confirmed(folder: Path) -> bool | None:
    """Return whether the credentials in `folder` are confirmed, which means that the server has Raft data.

    Return None if there are no credentials.
    """
    names = {name for name in _names(folder) if not name.endswith(_PART)}
    return None if not names else NAME in names or _NEW not in names


def discard(folder: Path) -> None:
    """Delete the credentials that an unfinished initialization or join left in `folder`. Raises OSError."""
    for name in sorted(_names(folder), key=_NEW.__eq__):  # delete the "unconfirmed" marker last
        (folder / name).unlink()
    if folder.is_dir():
        folder.rmdir()


def _names(folder: Path) -> list[str]:
    return os.listdir(folder) if folder.is_dir() else []


def _sync(folder: Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY | os.O_CLOEXEC)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def load(folder: Path) -> Credentials | None:
    """Return the stored credentials, or None if there are none. Raises WalError if they are unreadable."""
    path = folder / NAME
    try:
        about = json.loads(path.read_text(encoding="utf-8"))
        cluster_id, node_id, ca_pem = about["cluster_id"], about["node_id"], about["ca"]
        addresses = dict(about["addresses"])
        if not all(isinstance(text, str) for text in (cluster_id, node_id, ca_pem, *addresses.values())):
            raise TypeError("a field has the wrong type")
    except FileNotFoundError:
        return None
    except OSError as error:
        raise WalError(read_failure_message(path, error)) from None
    except (ValueError, KeyError, TypeError, RecursionError) as error:
        reason = str(error) or type(error).__name__
        finding = f"the server's identity file {path} cannot be used ({reason}): restore it"
        raise WalError(damage_message(finding)) from None
    return Credentials(cluster_id, node_id, ca_pem, folder / CERTIFICATE, folder / KEY, addresses)
