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

from holdfast.consensus.transport.hello import certificate_key_fingerprint
from holdfast.consensus.types import WalError
from holdfast.consensus.wal.repair_hints import repair_hint

NAME = "identity.json"
_NEW = NAME + ".new"
_PART = ".part"
_CERTIFICATE, _KEY = "node.crt", "node.key"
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
        for path in (self.certificate, self.key):
            try:
                path.read_bytes()
            except OSError as error:
                raise WalError(
                    f"{path} cannot be read: {error.strerror}; restore it; {repair_hint('', None)}"
                ) from None
        try:
            context.load_verify_locations(cadata=self.ca_pem)
            context.load_cert_chain(self.certificate, self.key)
        except (ssl.SSLError, ValueError):
            raise WalError(
                f"{self.certificate}, {self.key.name} and the CA in {NAME} beside them are damaged or do not belong "
                f"together: restore them; {repair_hint('', None)}"
            ) from None
        return context


def save(
    folder: Path, cluster_id: str, node_id: str, ca_pem: str, cert_pem: str, key_pem: str, addresses: dict[str, str]
) -> None:
    """Write a server's cluster certificate, key and CA to `folder`, replacing any earlier ones.

    The files are durable but count as leftovers until `confirm` is called.
    """
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    about = {"format": 1, "cluster_id": cluster_id, "node_id": node_id, "ca": ca_pem, "addresses": addresses}
    revoke(folder)
    for name, text in ((_NEW, json.dumps(about)), (_CERTIFICATE, cert_pem), (_KEY, key_pem)):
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


def trust(folder: Path, ca_pem: str) -> Credentials:
    """Replace the trusted CAs in this server's stored credentials for the cluster port.

    Return the updated credentials.

    Fields that a newer version stored are preserved. Raises OSError or WalError.
    """
    about = json.loads((folder / NAME).read_text(encoding="utf-8"))
    _write(folder, NAME, json.dumps({**about, "ca": ca_pem}))
    return _changed(folder)


def renew(folder: Path, cert_pem: str) -> Credentials:
    """Replace this server's stored certificate for the cluster port, and return the updated credentials.

    The private key stays the same. Raises OSError or WalError.
    """
    _write(folder, _CERTIFICATE, cert_pem)
    return _changed(folder)


def _changed(folder: Path) -> Credentials:
    _sync(folder)
    credentials = load(folder)
    assert credentials is not None
    return credentials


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
        return Credentials(
            about["cluster_id"],
            about["node_id"],
            about["ca"],
            folder / _CERTIFICATE,
            folder / _KEY,
            dict(about["addresses"]),
        )
    except FileNotFoundError:
        return None
    except (OSError, ValueError, KeyError, TypeError) as error:
        reason = getattr(error, "strerror", None) or str(error) or type(error).__name__
        raise WalError(
            f"the server's identity file {path} cannot be used ({reason}): restore it; {repair_hint('', None)}"
        ) from None
