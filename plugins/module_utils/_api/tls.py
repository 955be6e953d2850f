# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The files that a client's TLS needs, read once and judged at once. Private to holdfast.raft.

What is wrong with them is a RaftError that names the option and the file: no waiting mends it, and OpenSSL's own words tell neither.
"""

from __future__ import annotations

import os
import re
import ssl
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError

PARTIAL_CHAIN = getattr(ssl, "VERIFY_X509_PARTIAL_CHAIN", 0x80000)  # OpenSSL's flag, which Python names since 3.10
HASHED = re.compile(r"[0-9a-f]{8}\.\d+")  # as C(openssl rehash) calls them; OpenSSL reads no others of a directory


def check_files(**files: str | None) -> None:
    """Raises RaftError when a file, by the option that names it, is not there or may not be read."""
    for name, path in files.items():
        if path and not os.path.exists(path):
            raise RaftError(f"{name}: {path} does not exist on the host where the module runs")
        if path and not os.access(path, os.R_OK):
            raise RaftError(f"{name}: {path} cannot be read by the user that the module runs as")


def trust(context: ssl.SSLContext, ca_cert: str | None, ca_path: str | None, otherwise: t.Callable[[], str]) -> None:
    """Has C(context) trust the CAs in a file or else a directory, without both the system's. C(otherwise) names the file to take where
    the system has none. Raises RaftError."""
    name, path = ("ca_cert", ca_cert) if ca_cert else ("ca_path", ca_path)
    if path and os.path.isdir(path):
        if not any(HASHED.fullmatch(file) for file in os.listdir(path)):
            raise RaftError(f"{name}: {path} has no certificates under the names that OpenSSL looks for; run: openssl rehash {path}")
        context.load_verify_locations(capath=path)
    elif path:
        if not _has_certificates(context, path):
            raise RaftError(f"{name}: {path} holds no CA certificates in PEM (text that begins with -----BEGIN CERTIFICATE-----)")
    else:
        context.load_default_certs()
        if not _system_has_authorities():
            context.load_verify_locations(cafile=otherwise())


def identify(context: ssl.SSLContext, certificate: str, key: str | None) -> None:
    """Has C(context) show a client certificate; without C(key) the key is in the same file. Raises RaftError, also for an encrypted
    key: OpenSSL would ask for its passphrase at the terminal, and wait for ever."""
    place = f"client_key: {key}" if key else f"client_cert: {certificate}"

    def refuse() -> str:
        raise RaftError(f"{place} holds an encrypted key; give it without a passphrase: openssl pkey -in FILE -out NEW")

    try:
        context.load_cert_chain(certificate, key, refuse)
    except ssl.SSLError as exc:
        if not _has_certificates(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), certificate):
            reason = f"client_cert: {certificate} holds no certificate in PEM (text that begins with -----BEGIN CERTIFICATE-----)"
        elif exc.reason == "KEY_VALUES_MISMATCH":
            reason = f"{place} holds the key of another certificate than that in {certificate}"
        elif key:
            reason = f"{place} holds no private key in PEM"
        else:
            reason = f"{place} holds no private key in PEM; name the key's file with client_key"
        raise RaftError(reason) from None


def _has_certificates(context: ssl.SSLContext, path: str) -> bool:
    """Whether C(path) holds certificates, which C(context) trusts then."""
    try:
        context.load_verify_locations(cafile=path)
    except ssl.SSLError:
        return False
    return True


def _system_has_authorities() -> bool:
    """Whether there is anything where OpenSSL looks for CAs: a small container may have none."""
    paths = ssl.get_default_verify_paths()
    return bool(paths.cafile or (paths.capath and os.listdir(paths.capath)))
