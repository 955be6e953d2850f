# SPDX-License-Identifier: Apache-2.0
"""The TLS context of a listener, the certificates of its clients, and explanations of TLS errors."""

from __future__ import annotations

import contextlib
import re
import socket
import ssl
import sys
from contextvars import ContextVar
from itertools import accumulate
from typing import Any

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.x509.oid import NameOID

from holdfast import pem
from holdfast.http.listener import Listener

_VERSIONS = {"tls12": ssl.TLSVersion.TLSv1_2, "tls13": ssl.TLSVersion.TLSv1_3}
_MAX_CHAIN_BYTES = 32_768  # A chain must fit into the head of a forwarded request.


_SUITE = re.compile(r"TLS_(RSA|ECDHE_RSA|ECDHE_ECDSA)_WITH_[A-Z0-9_]+")
_TLS13_SUITES = ("TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256")


class TlsError(Exception):
    """The certificate, key or CA cannot be used. The message is one sentence."""


connection: ContextVar[socket.socket] = ContextVar("connection")
"""The socket of the current task's TLS handshake, so that a failed handshake can still send a response."""

_PLAIN = b"HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n"


class _Handshake(ssl.SSLObject):
    """An SSLObject that sends the alert of a failed handshake.

    asyncio and uvloop would close the connection without it.
    """

    outgoing: ssl.MemoryBIO

    def do_handshake(self) -> None:
        """Run the handshake. If it fails, send the alert, or an HTTP error to a client that speaks plain HTTP."""
        try:
            super().do_handshake()
        except (ssl.SSLWantReadError, ssl.SSLWantWriteError):
            raise
        except ssl.SSLError as error:
            last_words = _PLAIN if error.reason == "HTTP_REQUEST" else self.outgoing.read()
            with contextlib.suppress(OSError, LookupError):
                connection.get().send(last_words)
            raise


class _Context(ssl.SSLContext):
    sslobject_class = _Handshake

    def wrap_bio(self, incoming: ssl.MemoryBIO, outgoing: ssl.MemoryBIO, *args: Any, **kwargs: Any) -> ssl.SSLObject:
        """Create the SSLObject, and give it access to its outgoing buffer."""
        made = super().wrap_bio(incoming, outgoing, *args, **kwargs)
        assert isinstance(made, _Handshake)
        made.outgoing = outgoing
        return made


def server_context(listener: Listener) -> ssl.SSLContext:
    """Return a TLS context with the listener's certificate, protocol versions and client verification."""
    context = _Context(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = _VERSIONS[listener.tls_min_version]
    context.maximum_version = _VERSIONS[listener.tls_max_version]
    if listener.tls_cipher_suites:
        context.set_ciphers(listener.tls_cipher_suites)
    context.set_alpn_protocols(["http/1.1"])
    context.num_tickets = 1  # As in Go. OpenSSL makes two, and few clients use any.
    _load_chain(context, listener)
    if listener.tls_client_ca_file and not listener.tls_disable_client_certs:
        try:
            pem.load_cas(context, listener.tls_client_ca_file)
        except (OSError, ssl.SSLError) as error:
            raise TlsError(f"cannot use tls_client_ca_file {listener.tls_client_ca_file}: {_reason(error)}") from None
        # As in Go, any certificate in the file is a trust anchor.
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        wanted = listener.tls_require_and_verify_client_cert
        context.verify_mode = ssl.CERT_REQUIRED if wanted else ssl.CERT_OPTIONAL
    if listener.tls_cert_logins:
        # As in Go, a CA's name constraints do not apply to a common name such as user.name.
        context.hostname_checks_common_name = False
        # A ticket has the client's certificate without its intermediates. The session cache of TLS 1.2 has both.
        context.num_tickets = 0
        context.options |= ssl.OP_NO_TICKET | ssl.OP_NO_RENEGOTIATION
    return context


def client_chain(session: ssl.SSLObject) -> list[bytes]:
    """Return the certificates that a client has sent, in DER, as far as they fit into 32 KiB.

    The handshake has verified the first, and that the client has its key. The others may be anything.
    """
    if session.getpeercert(binary_form=True) is None:
        return []
    if sys.version_info >= (3, 13):
        chain = session.get_unverified_chain()
    else:
        certificates = session._sslobj.get_unverified_chain()  # type: ignore[attr-defined]
        chain = [ssl.PEM_cert_to_DER_cert(certificate.public_bytes()) for certificate in certificates]
    sizes = accumulate(map(len, chain))
    return [der for der, size in zip(chain, sizes, strict=True) if size <= _MAX_CHAIN_BYTES]


_HINTS = {
    "UNSUPPORTED_PROTOCOL": (
        'it does not speak TLS 1.3; tls_min_version = "tls12" lets it in '
        "(in the inventory: holdfast_node_tls_min_version: tls12)"
    ),
    "PEER_DID_NOT_RETURN_A_CERTIFICATE": (
        "it has sent no client certificate, which tls_require_and_verify_client_cert asks for"
    ),
    "HTTP_REQUEST": "it speaks plain HTTP; its address must begin with https://",
}


def explain_handshake_error(error: ssl.SSLError) -> str:
    """Return the reason why a client's handshake failed."""
    return _HINTS.get(error.reason or "") or getattr(error, "verify_message", "") or _reason(error)


def cipher_names(text: str) -> str:
    """Convert a comma-separated list of Go's cipher suite names into OpenSSL's format. TLS 1.3 suites are left out.

    Raise ValueError for a suite that OpenSSL does not have.
    """
    found = []
    for name in filter(None, (part.strip() for part in text.split(","))):
        if name in _TLS13_SUITES:
            continue
        exchange, _, cipher = name.removeprefix("TLS_").partition("_WITH_")
        parts = cipher.replace("AES_", "AES").replace("_CBC", "").replace("POLY1305_SHA256", "POLY1305").split("_")
        known = "-".join(([] if exchange == "RSA" else exchange.split("_")) + parts)
        try:
            if not _SUITE.fullmatch(name):
                raise ValueError
            ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).set_ciphers(known)
        except (ValueError, ssl.SSLError):
            raise ValueError(f"this server's TLS library has no cipher suite {name}") from None
        found.append(known)
    return ":".join(found)


def _load_chain(context: ssl.SSLContext, listener: Listener) -> None:
    try:
        pem.load_pair(context, listener.tls_cert_file, listener.tls_key_file)
    except (OSError, ssl.SSLError, ValueError) as error:
        files = f"tls_cert_file {listener.tls_cert_file} with tls_key_file {listener.tls_key_file}"
        reason = explain(listener.tls_cert_file, listener.tls_key_file) or _reason(error)
        raise TlsError(f"cannot use {files}: {reason}") from None


def _reason(error: Exception) -> str:
    if isinstance(error, ssl.SSLError):
        return (error.reason or "it is not valid PEM").replace("_", " ").lower()
    return (getattr(error, "strerror", None) or str(error)).lower()


_ENCRYPTED = re.compile(rb"^-----BEGIN ENCRYPTED PRIVATE KEY-----|^Proc-Type: 4,ENCRYPTED", re.MULTILINE)


def explain(certificate: str, key: str) -> str:
    """Return why a TLS certificate file and key file cannot be used together, or "" if no cause is found."""
    try:
        contents = {path: pem.read(path).encode() for path in (certificate, key)}
    except OSError:
        return ""
    for path, data in contents.items():
        if b"-----BEGIN " not in data:
            return f"{path} is not PEM, which begins with -----BEGIN: convert it with openssl"
    if _ENCRYPTED.search(contents[key]):
        return f"{key} is encrypted, and a server cannot ask for a passphrase: openssl pkey -in {key} -out NEW"
    try:
        own = serialization.load_pem_private_key(contents[key], None).public_key()
        chain = x509.load_pem_x509_certificates(contents[certificate])
        fits = [item.public_key() == own for item in chain]
    except (ValueError, TypeError, UnsupportedAlgorithm):
        return ""
    if True not in fits:
        return f"the key in {key} does not belong to a certificate in {certificate}"
    if not fits[0]:
        return f'{certificate} begins with the certificate of "{_name(chain[0])}"; the server\'s own must come first'
    return ""


def _name(certificate: x509.Certificate) -> str:
    names = certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    return str(names[0].value) if names else certificate.subject.rfc4514_string()
