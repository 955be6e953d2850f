# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Loading and validation of a client's TLS files.

A bad file raises a RaftError that names the option and the file. OpenSSL's own errors name neither, and retrying cannot
help.
"""

from __future__ import annotations

import contextlib
import os
import re
import ssl
import typing as t

from .._base import pem, secret_files
from .._base.errors import RaftError
from .._base.memory_file import memory_file
from .._base.reading import decode

PARTIAL_CHAIN = getattr(ssl, "VERIFY_X509_PARTIAL_CHAIN", 0x80000)  # OpenSSL's flag, which has a name since Python 3.10
# the file names from `openssl rehash`; OpenSSL ignores others in a CA directory
HASHED = re.compile(r"[0-9a-f]{8}\.\d+")


class BadFile(RaftError):
    """The file that the option `option` names cannot be used."""

    def __init__(self, option: str, reason: str) -> None:
        super().__init__(f"{option}: {reason}")
        self.option = option


def check_files(**files: str | None) -> None:
    """Raise RaftError if one of the files is missing or unreadable. The keywords are the option names."""
    for name, path in files.items():
        if path and not os.path.exists(path):
            raise BadFile(name, f"{path} does not exist on the host where the module runs")
        if path and not os.access(path, os.R_OK):
            raise BadFile(name, f"{path} cannot be read by the user that the module runs as")


def trust(context: ssl.SSLContext, ca_cert: str | None, ca_path: str | None, otherwise: t.Callable[[], str]) -> None:
    """Load the trusted CAs into `context` from `ca_cert`, or else `ca_path`, or else the system. Raises RaftError.

    `otherwise` returns the file to use if the system has no CAs.
    """
    name, path = ("ca_cert", ca_cert) if ca_cert else ("ca_path", ca_path)
    if path and os.path.isdir(path):
        if not any(HASHED.fullmatch(file) for file in os.listdir(path)):
            raise BadFile(
                name, f"{path} has no certificates under the names that OpenSSL looks for; run: openssl rehash {path}"
            )
        context.load_verify_locations(capath=path)
    elif path:
        if not _has_certificates(context, path):
            raise BadFile(
                name, f"{path} holds no CA certificates in PEM (text that begins with -----BEGIN CERTIFICATE-----)"
            )
    else:
        context.load_default_certs()
        if not _system_has_authorities():
            context.load_verify_locations(cafile=otherwise())


def identify(context: ssl.SSLContext, certificate: str, key: str | None) -> None:
    """Load a client certificate into `context`. Without `key`, the private key must be in the certificate's file.

    Raises RaftError for unusable files. That includes an encrypted key, because OpenSSL would block on a passphrase
    prompt.
    """
    option = "client_key" if key else "client_cert"
    place = key or certificate

    def refuse() -> str:
        remedy = "give it without a passphrase: openssl pkey -in FILE -out NEW"
        raise BadFile(option, f"{place} holds an encrypted key; {remedy}")

    try:
        load_pair(context, certificate, key, refuse)
    except ssl.SSLError as exc:
        if not _has_certificates(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), certificate):
            option = "client_cert"
            reason = f"{certificate} holds no certificate in PEM (text that begins with -----BEGIN CERTIFICATE-----)"
        elif exc.reason == "KEY_VALUES_MISMATCH":
            reason = f"{place} holds the key of another certificate than that in {certificate}"
        elif key:
            reason = f"{place} holds no private key in PEM"
        else:
            reason = f"{place} holds no private key in PEM; name the key's file with client_key"
        raise BadFile(option, reason) from None


def load_cas(context: ssl.SSLContext, path: str) -> None:
    """Make `context` trust the certificates in a file. Raises OSError, which includes ssl.SSLError."""
    if certificates := pem.only(decode(secret_files.read(path))):
        context.load_verify_locations(cadata=certificates)
    else:  # Only OpenSSL reads a TRUSTED CERTIFICATE.
        context.load_verify_locations(cafile=path)


def load_pair(context: ssl.SSLContext, certificate: str, key: str | None, password: t.Callable[[], str] = str) -> None:
    """Load a certificate and its key, which may be in one file. Raises OSError, which includes ssl.SSLError."""
    with _blocks_of(certificate, pem.CERTIFICATE) as chain_path, _blocks_of(key or certificate, pem.KEY) as key_path:
        context.load_cert_chain(chain_path, key_path, password)


def _blocks_of(path: str, kind: tuple[str, ...]) -> t.ContextManager[str]:
    return unnamed_file(pem.only(decode(secret_files.read(path)), kind))


@contextlib.contextmanager
def unnamed_file(text: str) -> t.Iterator[str]:
    """Provide a path from which OpenSSL can read `text`. No file is left behind, and on Linux none reaches a disk."""
    with memory_file() as stream:
        stream.write(text.encode())
        stream.seek(0)
        yield f"/dev/fd/{stream.fileno()}"


def verifying_context() -> ssl.SSLContext:
    """Return a client context that trusts no CA yet. As in Go, an intermediate CA can be a trust anchor too."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= PARTIAL_CHAIN
    return context


def unverified_context() -> ssl.SSLContext:
    """Return a client context that accepts any certificate. Never send a secret through it."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


def served_chain(stream: ssl.SSLSocket) -> str:
    """Return the certificates that a server has sent, in PEM. Before Python 3.10, only the first can be read."""
    if hasattr(stream, "get_unverified_chain"):
        return "".join(map(ssl.DER_cert_to_PEM_cert, stream.get_unverified_chain()))
    connection = t.cast(t.Any, stream)._sslobj  # Python 3.13 has made this method public.
    if hasattr(connection, "get_unverified_chain"):
        return "".join(certificate.public_bytes() for certificate in connection.get_unverified_chain() or ())
    return ssl.DER_cert_to_PEM_cert(stream.getpeercert(True) or b"")


def _has_certificates(context: ssl.SSLContext, path: str) -> bool:
    """Load the certificates in `path` into `context` as trusted, and return whether there were any."""
    try:
        load_cas(context, path)
    except ssl.SSLError:
        return False
    return True


def _system_has_authorities() -> bool:
    """Return whether OpenSSL's default locations contain any CAs. A minimal container may have none."""
    paths = ssl.get_default_verify_paths()
    return bool(paths.cafile or (paths.capath and os.listdir(paths.capath)))
