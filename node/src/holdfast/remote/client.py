# SPDX-License-Identifier: Apache-2.0
"""The HTTPS client for joins and seals (reference/api.md: Joins).

A join needs no token, so anyone can choose its address. Whatever the remote side does, a call therefore ends at its
deadline, holds no thread afterwards, and never blocks the event loop.
"""

from __future__ import annotations

import asyncio
import base64
import contextlib
import functools
import importlib
import json
import re
import socket
import ssl
import tempfile
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urljoin, urlsplit

from holdfast import pem
from holdfast.remote.incomplete import INCOMPLETE, ends_in_headers, is_malformed

_REDIRECTS = (301, 302, 307, 308)
_MAX_REDIRECTS = 3
_MAX_RESPONSE_BYTES = 256 * 1024  # bytes; JSON decoding holds the GIL even in a thread
_MAX_TEXT = 500  # characters of a remote error message that are shown
_CONNECT_TIMEOUT_S, _READ_TIMEOUT_S = 5.0, 15.0  # seconds
_MAX_CERT_CHARS, _MAX_KEY_CHARS = 256 * 1024, 16 * 1024  # characters
_NO_KEY = "client_key is not an unencrypted PEM private key (RSA, EC, Ed25519)"
_NOT_ACCEPTED = "the server's certificate is not accepted"
_NO_CERTIFICATE = "client_cert is not a PEM certificate"
_BLOCK = re.compile(r"-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END", re.DOTALL)
# Algorithms in PKCS #8, as DER: rsaEncryption, id-ecPublicKey, id-Ed25519.
_KINDS = tuple(bytes.fromhex(text) for text in ("06092a864886f70d010101", "06072a8648ce3d0201", "06032b6570"))
DEADLINE = 20.0  # seconds for one call, all redirects included
# Dedicated threads, so that a slow remote server cannot use up those for disk access and policies. There are enough for
# two searches at once: the retry loop's, and that of a join through the API.
MAX_PARALLEL_SERVERS = 32  # servers from one search that are contacted in parallel
_THREADS = ThreadPoolExecutor(max_workers=2 * MAX_PARALLEL_SERVERS, thread_name_prefix="join")


def prepare() -> None:
    """Import urllib3 in the background before a join. Servers that do not need it start 70 ms faster."""
    _THREADS.submit(importlib.import_module, "urllib3")


Target = tuple[object, ...]
"""The server that a client contacts, together with its TLS settings."""


class RemoteError(Exception):
    """A request to another server that failed or was rejected. The message is one sentence.

    - `status`: the HTTP status of a well-formed API error, otherwise 0.
    - `trusted`: the response came from a server whose certificate was verified.
    - `transient`: the connection failed or the server is busy or failing, so a retry may succeed.
    """

    def __init__(self, reason: str, status: int = 0, *, trusted: bool = False, transient: bool = False) -> None:
        super().__init__(reason)
        self.transient = transient
        self.status = status
        self.trusted = trusted


class TlsMaterialError(ValueError):
    """Unusable PEM data. The message never contains a key. `pair` is True if the certificate and key do not match."""

    def __init__(self, reason: str, *, pair: bool = False) -> None:
        super().__init__(reason)
        self.pair = pair


@dataclass(frozen=True, slots=True)
class TlsMaterial:
    """The TLS settings of a client: PEM strings and the server name to verify.

    All are optional, but `cert` and `key` go together. `ca` replaces the system's CAs, and so does `directory_cas`,
    which has no size limit. `prefix` is put before the names of these settings in error messages.
    """

    ca: str = ""
    cert: str = ""
    key: str = field(default="", repr=False)
    servername: str = ""
    directory_cas: str = ""
    prefix: str = field(default="leader_", compare=False)

    def context(self) -> ssl.SSLContext:
        """Return a cached client context that verifies the server and needs TLS 1.2 or later.

        Raises TlsMaterialError.
        """
        try:
            return _context(self)
        except OSError as error:
            reason = error.strerror or type(error).__name__
            raise TlsMaterialError(
                "the certificates cannot be read, because no temporary file can be written to pass them to OpenSSL: "
                f"{reason}"
            ) from None

    def _context(self) -> ssl.SSLContext:
        """Build the TLS context.

        Only OpenSSL parses the PEM data, from temporary files. It releases the GIL meanwhile and runs no costly checks
        on a key's primes.
        """
        if bool(self.cert) != bool(self.key):
            raise TlsMaterialError(f"{self.prefix}client_cert and {self.prefix}client_key must be given together")
        for name, text, most in (
            ("ca_cert", self.ca, _MAX_CERT_CHARS),
            ("client_cert", self.cert, _MAX_CERT_CHARS),
            ("client_key", self.key, _MAX_KEY_CHARS),
        ):
            if len(text) > most:
                raise TlsMaterialError(f"{self.prefix}{name} has more than {most} characters")
        key_text = pem.only(self.key)
        if self.cert and not _plain_key(key_text):
            raise TlsMaterialError(self.prefix + (_NO_KEY if "BEGIN CERTIFICATE" in self.cert else _NO_CERTIFICATE))
        with tempfile.TemporaryDirectory(prefix="holdfast-") as folder:  # mode 0700, and deleted at once
            trusted = pem.only(self.ca, pem.CERTIFICATE) if self.ca.strip() else self.directory_cas
            try:
                context = ssl.create_default_context(cafile=_file(folder, "ca.pem", trusted) if trusted else None)
            except ssl.SSLError:
                raise TlsMaterialError(f"{self.prefix}ca_cert is not a PEM certificate") from None
            context.minimum_version = ssl.TLSVersion.TLSv1_2
            context.verify_flags = (
                ssl.VERIFY_X509_TRUSTED_FIRST | ssl.VERIFY_X509_PARTIAL_CHAIN
            )  # any given certificate is a trust anchor, as in Go
            if self.cert:
                cert = _file(folder, "cert.pem", pem.only(self.cert, pem.CERTIFICATE))
                key = _file(folder, "key.pem", key_text)
                try:
                    context.load_cert_chain(cert, key, password=_no_password)
                except _EncryptedError:
                    raise TlsMaterialError(self.prefix + _NO_KEY) from None
                except ssl.SSLError as error:
                    raise self._fault(error, cert) from None
        return context

    def _fault(self, error: ssl.SSLError, cert: str) -> TlsMaterialError:
        if error.reason in ("KEY_VALUES_MISMATCH", "NO_CERTIFICATE_ASSIGNED"):  # the latter: a different key type
            return TlsMaterialError(f"{self.prefix}client_key does not belong to {self.prefix}client_cert", pair=True)
        try:
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cert)
        except ssl.SSLError:
            return TlsMaterialError(self.prefix + _NO_CERTIFICATE)
        return TlsMaterialError(self.prefix + _NO_KEY)


class _EncryptedError(Exception):
    pass


def _no_password() -> bytes:
    """Reject an encrypted private key when OpenSSL asks for its password.

    Without a callback, OpenSSL would prompt on the server's terminal. Given any password, it would run as many key
    derivation rounds as the file specifies, which can take minutes of CPU time.
    """
    raise _EncryptedError


def _plain_key(text: str) -> bool:
    """Return whether a PEM string holds a type of key that OpenSSL loads quickly.

    DSA keys are excluded, because OpenSSL computes with their numbers however large they are.
    """
    blocks = _BLOCK.findall(text)
    if any(kind not in ("PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY", "EC PARAMETERS") for kind, _ in blocks):
        return False
    for kind, body in blocks:
        if kind == "PRIVATE KEY":
            try:
                start = base64.b64decode("".join(body.split())[:64] + "==")
            except ValueError:
                return False
            if not any(number in start for number in _KINDS):
                return False
    return bool(blocks)


def _file(folder: str, name: str, text: str) -> str:
    path = Path(folder) / name
    path.touch(mode=0o600)
    path.write_text(text.strip() + "\n", encoding="utf-8", errors="replace")
    return str(path)


@functools.lru_cache(maxsize=16)
def _context(material: TlsMaterial) -> ssl.SSLContext:
    return material._context()


class Sockets:
    """The sockets of one call, tracked so that they can be shut down while a thread is blocked on them."""

    def __init__(self, unix_socket: str = "") -> None:
        self._unix_socket = unix_socket
        self._open: list[socket.socket] = []
        self._cut = False

    def add(self, sock: socket.socket) -> None:
        """Track a new socket of this HTTP call, so that `cut` can shut it down.

        Raises OSError if the call has already ended.
        """
        if self._cut:
            raise OSError("the request was cancelled or timed out before the connection was established")
        self._open.append(sock.dup())

    def cut(self) -> None:
        """Shut down all sockets of this HTTP call, which unblocks any thread that waits on them."""
        self._cut = True
        for sock in self._open:
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)
            sock.close()

    def pools(self) -> dict[str, Any]:
        """Return urllib3 pool classes whose connections are tracked by this object."""
        import urllib3

        sockets = self

        class Plain(urllib3.connection.HTTPConnection):
            def _new_conn(self) -> socket.socket:
                local = sockets._unix_socket and (self.host, self.port) == ("localhost", 80)  # else a redirect
                sock = _connect_unix(sockets._unix_socket) if local else super()._new_conn()
                sockets.add(sock)
                return sock

        class Secure(urllib3.connection.HTTPSConnection):
            def _new_conn(self) -> socket.socket:
                sock = super()._new_conn()
                sockets.add(sock)
                return sock

        class PlainPool(urllib3.HTTPConnectionPool):
            ConnectionCls = Plain

        class SecurePool(urllib3.HTTPSConnectionPool):
            ConnectionCls = Secure

        return {"http": PlainPool, "https": SecurePool}


def _connect_unix(path: str) -> socket.socket:
    sock = socket.socket(socket.AF_UNIX)
    try:
        sock.settimeout(_CONNECT_TIMEOUT_S)
        sock.connect(path)
    except OSError:
        sock.close()
        raise
    return sock


class RemoteClient:
    """A client for the API of one remote server. Create it with `open`."""

    def __init__(self, address: str, tls: TlsMaterial, context: ssl.SSLContext, unix_socket: str = "") -> None:
        self._unix_socket = unix_socket
        self.address = address
        self._tls = tls
        self._context = context

    @classmethod
    async def open(cls, address: str, tls: TlsMaterial, unix_socket: str = "") -> RemoteClient:
        """Return a client for `address`. If `unix_socket` is set, http://localhost connects to it.

        Raises TlsMaterialError, or RemoteError for an invalid address.
        """
        address = _lower_scheme(address.rstrip("/"))
        context = await asyncio.get_running_loop().run_in_executor(_THREADS, tls.context)
        try:
            parts = urlsplit(address)
            usable = parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
            usable = usable and not parts.query and not parts.fragment and "@" not in address
            usable = usable and address.isprintable() and " " not in address
        except ValueError:
            usable = False
        if not usable:
            raise RemoteError(
                "the address must be a URL like https://10.0.0.1:8200, without user name, query (?) or fragment (#)"
            )
        return cls(address, tls, context, unix_socket)

    @property
    def endpoint(self) -> str:
        """Return the address as host:port, with brackets around an IPv6 host."""
        parts = urlsplit(self.address)
        host = f"[{parts.hostname}]" if ":" in (parts.hostname or "") else parts.hostname
        return f"{host}:{parts.port or (443 if parts.scheme == 'https' else 80)}"

    @property
    def target(self) -> Target:
        """Return a comparison key that is equal for clients with the same server URL and TLS settings."""
        parts = urlsplit(self.address)
        return parts.scheme, self.endpoint, parts.path, self._tls

    @property
    def verifies(self) -> bool:
        """Return whether the client uses HTTPS, and so verifies the server's certificate."""
        return self.address.startswith("https:")

    async def post(self, path: str, body: dict[str, Any]) -> dict[str, Any]:
        """Send a request like `call`, and return the `data` field of the response."""
        data = (await self.call(path, body)).get("data")
        if not isinstance(data, dict):
            raise RemoteError("the response does not come from a Vault-compatible server")
        return data

    async def call(self, path: str, body: dict[str, Any], headers: Mapping[str, str] | None = None) -> dict[str, Any]:
        """PUT `body` to /v1/`path`, follow redirects and return the decoded response. Raises RemoteError.

        The call times out after DEADLINE seconds. Cancelling it closes the connection at once.
        """
        sockets = Sockets(self._unix_socket)
        loop = asyncio.get_running_loop()
        try:
            async with asyncio.timeout(DEADLINE):
                return await loop.run_in_executor(_THREADS, self._post, path, body, headers or {}, sockets)
        except TimeoutError:
            raise RemoteError(f"no response within {DEADLINE:g} s") from None
        finally:
            sockets.cut()

    def _post(self, path: str, body: dict[str, Any], more: Mapping[str, str], sockets: Sockets) -> dict[str, Any]:
        url = f"{self.address}/v1/{path}"
        for _ in range(_MAX_REDIRECTS + 1):
            status, headers, text = self.send(
                "PUT",
                url,
                json.dumps(body).encode(),
                {"Content-Type": "application/json", "X-Vault-Request": "true", **more},
                sockets,
            )
            if status not in _REDIRECTS:
                return _document(status, text, url.startswith("https:"))
            try:
                target = urljoin(url, headers.get("Location", ""))
            except ValueError:
                target = url
            target = _lower_scheme(target)
            if url.startswith("https:") and not target.startswith("https:"):
                raise RemoteError("the server redirects from https to http, which is refused")
            if not target.startswith(("http://", "https://")) or target == url:
                raise RemoteError("the server redirects to no usable address")
            url = target
        raise RemoteError(f"the remote server responded with more than {_MAX_REDIRECTS} redirects")

    def send(
        self,
        method: str,
        url: str,
        body: bytes | None,
        headers: Mapping[str, str],
        sockets: Sockets,
        limit: int = _MAX_RESPONSE_BYTES,
    ) -> tuple[int, Any, bytes]:
        """Send one request, and return the response's status, its headers and up to `limit` bytes of its body.

        This blocks. Raises RemoteError.
        """
        import urllib3  # see `prepare`

        options: dict[str, Any] = {
            "timeout": urllib3.Timeout(connect=_CONNECT_TIMEOUT_S, read=_READ_TIMEOUT_S),
            "retries": False,
        }
        if _lower_scheme(url).startswith("https:"):
            options["ssl_context"] = self._context
            if self._tls.servername:
                options |= {"server_hostname": self._tls.servername, "assert_hostname": self._tls.servername}
        try:
            with urllib3.PoolManager(**options) as pool:
                pool.pool_classes_by_scheme = sockets.pools()
                response = pool.request(method, url, body=body, headers=headers, redirect=False, preload_content=False)
                text = response.read(limit)
                response.release_conn()
                if ends_in_headers(response, text):
                    raise RemoteError(INCOMPLETE, transient=True)
                return response.status, response.headers, text
        except urllib3.exceptions.HTTPError as error:
            raise RemoteError(_reason(error), transient=not _reason(error).startswith(_NOT_ACCEPTED)) from None
        except (OSError, ValueError) as error:
            raise RemoteError(f"{type(error).__name__}: {error}") from None


def _lower_scheme(address: str) -> str:
    scheme, separator, rest = address.partition("://")
    return scheme.lower() + separator + rest if separator else address


def _reason(error: Exception) -> str:
    """Return a message for the innermost cause of a urllib3 error, which is the most specific."""
    if is_malformed(error):
        return INCOMPLETE
    cause: BaseException = error
    seen = 0
    while seen < 8:
        inner = getattr(cause, "reason", None) or cause.__cause__ or cause.__context__
        if not isinstance(inner, BaseException):
            break
        cause, seen = inner, seen + 1
    if isinstance(cause, ssl.SSLCertVerificationError):
        return f"{_NOT_ACCEPTED}: {cause.verify_message}"
    if isinstance(cause, ConnectionRefusedError):
        return "connection refused"
    text = str(cause) or type(cause).__name__
    return text.split("): ", 1)[-1] if "object at 0x" in text or "Pool(" in text else text


def _document(status: int, text: bytes, trusted: bool) -> dict[str, Any]:
    try:
        document = json.loads(text) if text else {}
    except (ValueError, RecursionError):
        document = {}
    if not isinstance(document, dict):
        document = {}
    if status != 200:
        errors, transient = document.get("errors"), status in (412, 429) or status >= 500
        if not isinstance(errors, list):
            raise RemoteError(
                f"the server responded with {status}, but not with a Vault API error", transient=transient
            )
        shown = "; ".join(str(error).strip() for error in errors)[:_MAX_TEXT]
        raise RemoteError(
            f"the server responded with {status}" + (f": {shown}" if shown else ""),
            status,
            trusted=trusted,
            transient=transient,
        )
    return document
