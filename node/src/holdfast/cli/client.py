# SPDX-License-Identifier: Apache-2.0
"""The HTTP client of the command line. It makes one API call at a time, configured by BAO_* and VAULT_* variables."""

from __future__ import annotations

import os
import re
import ssl
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, BinaryIO, NoReturn
from urllib.parse import quote, unquote, urlencode, urljoin, urlsplit

import click
import urllib3

from holdfast import durations, pem
from holdfast.cli import curl, text_files
from holdfast.cli.proxy import proxy_for
from holdfast.logical import numbers
from holdfast.remote.incomplete import INCOMPLETE, ends_in_headers, is_malformed

_DEFAULT_ADDRESS = "https://127.0.0.1:8200"
_REDIRECTS = (301, 302, 307, 308)
_CHUNK_BYTES = 256 * 1024
_ENVELOPE = {"request_id", "lease_id", "lease_duration", "renewable", "data", "warnings", "auth", "wrap_info"}

_UNKNOWN_ISSUER = (18, 19, 20, 21)  # OpenSSL's X509_V_ERR_… codes
_PREFLIGHT = "sys/internal/ui/mounts/"  # This request only determines the path of the next one.
_HEADER = re.compile(r"(?!x-vault-)[\w-]+=[ -~]*", re.ASCII | re.IGNORECASE)
_LOGIN = re.compile(r"auth/.+/(login(/[^/]+)?|oidc/(auth_url|callback))")
_USER = re.compile(r"[^/]*@")  # the credentials in a URL


class ClientError(click.ClickException):
    """A request failed. The message is for standard error.

    `status` is the HTTP status, or 0 without a response. `errors` are the server's messages, and `answer` is its whole
    response.
    """

    exit_code = 2

    def __init__(
        self, text: str, status: int = 0, errors: tuple[str, ...] = (), answer: Mapping[str, Any] | None = None
    ) -> None:
        super().__init__(text)
        self.status = status
        self.errors = errors
        self.answer = answer or {}


def token_file() -> Path:
    """Return the file in which `login` stores the token, shared with bao and vault.

    Raise RuntimeError without a home directory.
    """
    return Path(variable("TOKEN_PATH") or Path.home() / ".vault-token")


def variable(name: str, environ: Mapping[str, str] | None = None) -> str:
    """Return the environment variable BAO_<name>, else VAULT_<name>, else ""."""
    source = os.environ if environ is None else environ
    return source.get(f"BAO_{name}") or source.get(f"VAULT_{name}") or ""


def _is_set(name: str) -> bool:
    return variable(name).lower() in ("1", "true", "t", "yes")


@dataclass(frozen=True, slots=True)
class Settings:
    """Connection settings. `timeout` is in seconds, and applies to connecting and to each read."""

    address: str = _DEFAULT_ADDRESS
    token: str = field(default="", repr=False)
    ca_cert: str = ""
    ca_bytes: str = field(default="", repr=False)  # PEM
    ca_path: str = ""
    client_cert: str = ""
    client_key: str = ""
    tls_server_name: str = ""
    skip_verify: bool = False
    namespace: str = ""
    wrap_ttl: str = ""
    wrap_sys: bool = False  # Also wrap below sys/, where most commands need the response itself.
    headers: tuple[str, ...] = ()  # NAME=VALUE
    disable_redirects: bool = False  # follow no redirect
    as_curl: bool = False  # print the request, and send nothing
    timeout: float = 60.0

    @classmethod
    def from_environment(cls, **given: Any) -> Settings:
        """Return the settings from the environment, overridden by the non-empty arguments.

        Raise ClientError for an invalid value.
        """
        token = variable("TOKEN")
        if not token:
            try:
                token = text_files.read(token_file()).strip()
            except (click.ClickException, RuntimeError):
                token = ""
        try:
            timeout = durations.parse(variable("CLIENT_TIMEOUT")) or 60.0
        except ValueError:
            raise ClientError("BAO_CLIENT_TIMEOUT is not a duration such as 30 (seconds), 90s or 2m") from None
        values: dict[str, Any] = {
            "address": variable("ADDR"),
            "token": token,
            "ca_cert": variable("CACERT"),
            "ca_bytes": variable("CACERT_BYTES"),
            "ca_path": variable("CAPATH"),
            "client_cert": variable("CLIENT_CERT"),
            "client_key": variable("CLIENT_KEY"),
            "tls_server_name": variable("TLS_SERVER_NAME"),
            "skip_verify": _is_set("SKIP_VERIFY"),
            "namespace": variable("NAMESPACE"),
            "wrap_ttl": variable("WRAP_TTL"),
            "disable_redirects": _is_set("DISABLE_REDIRECTS"),
            "timeout": timeout,
        }
        values |= {name: value for name, value in given.items() if value not in (None, "", False)}
        if not values["address"]:
            from holdfast.cli import local_server  # Only this case needs the parser of HCL.

            own = local_server.settings()
            values["address"] = own.get("address", _DEFAULT_ADDRESS)
            if not (values["ca_cert"] or values["ca_path"]):
                values["ca_bytes"] = values["ca_bytes"] or own.get("ca_bytes", "")
        return cls(**values)


class Client:
    """A client for the API at `settings.address`.

    It follows one redirect, but never from https to http (reference/api.md: Standbys).
    """

    def __init__(self, settings: Settings) -> None:
        scheme, separator, rest = settings.address.partition("://")
        settings = replace(settings, address=scheme.lower() + separator + rest)  # Later checks compare the scheme.
        parts = urlsplit(settings.address)
        if parts.scheme not in ("http", "https") or not parts.hostname:
            shown = _USER.sub("", settings.address)
            raise ClientError(f"the address {shown} is not a URL such as https://127.0.0.1:8200 (BAO_ADDR)")
        for name, value in (
            ("TOKEN", settings.token),
            ("NAMESPACE", settings.namespace),
            ("WRAP_TTL", settings.wrap_ttl),
        ):
            if not value.isascii() or not value.isprintable():
                raise ClientError(
                    f"BAO_{name} has a character that cannot be sent, such as a line break; nothing was sent"
                )
        for header in settings.headers:
            if not _HEADER.fullmatch(header):
                raise ClientError("-header takes NAME=VALUE, and NAME must not begin with X-Vault-; nothing was sent")
        self.settings = settings
        self._options: dict[str, Any] = {"timeout": urllib3.Timeout(settings.timeout), "retries": False}
        if parts.scheme == "https":
            self._options |= _tls(settings)
        self._pools: dict[str, urllib3.PoolManager] = {}  # by proxy

    def with_settings(self, **settings: Any) -> Client:
        """Return a new client with this client's settings, overridden by the keyword arguments.

        Raise ClientError if the resulting settings are invalid.
        """
        return Client(replace(self.settings, **settings))

    def get(self, path: str) -> Any:
        """Send a GET request, and return the decoded response or None if it is empty. Raise ClientError on failure."""
        return self._call("GET", path)

    def put(self, path: str, body: Mapping[str, Any] | None = None) -> Any:
        """Send a PUT request with a JSON body, and return the response like `get`."""
        return self._call("PUT", path, numbers.encode(body or {}))

    def read(self, path: str, parameters: Mapping[str, Any] | None = None) -> Any:
        """Read a path that the user gave. Return None if it does not exist, and raise ClientError on failure."""
        try:
            return _with_data(self._call("GET", path.strip("/"), parameters=parameters))
        except ClientError as error:
            if error.status != 404 or error.errors:
                raise
            # A deleted version gives a 404 that includes the deletion time.
            return error.answer if error.answer.get("data") or error.answer.get("warnings") else None

    def send(
        self, method: str, path: str, body: Mapping[str, Any] | None = None, parameters: Mapping[str, Any] | None = None
    ) -> Any:
        """Send a write to a path that the user gave.

        Return the response, or {} if it is empty. Raise ClientError on failure.
        """
        data = None if body is None else numbers.encode(body)
        return _with_data(self._call(method, path.strip("/"), data, parameters)) or {}

    def download(self, path: str) -> tuple[Iterator[bytes], int | None]:
        """Return the chunks of a streamed response, and its length if known.

        Raise ClientError, also while the chunks are read.
        """
        response = self._request("GET", path, None, stream=True)
        if response.status != 200:
            raise self._failure("GET", path, response.status, b"".join(self._pieces(response)))
        length = response.headers.get("content-length")
        return self._pieces(response), int(length) if length else None

    def upload(self, path: str, file: BinaryIO) -> Any:
        """POST the content of a file, and return the response. Raise ClientError on failure."""
        size = file.seek(0, os.SEEK_END)
        # The response comes only when the restore has finished, so there is no read timeout.
        response = self._request("POST", path, file, headers={"Content-Length": str(size)}, patience=None)
        if response.status not in (200, 204):
            raise self._failure("POST", path, response.status, response.data)
        try:
            return _with_data(numbers.decode(response.data)) or {}
        except ValueError:  # A 204 has its warnings in headers.
            return {"warnings": re.findall(r'299 - "([^"]*)"', response.headers.get("warning", ""))}

    def raw(
        self, method: str, path: str, body: bytes | None = None, parameters: Mapping[str, Any] | None = None
    ) -> bytes:
        """Send a request, and return the body of its response. Raise ClientError on failure."""
        response = self._request(method, path, body, parameters=parameters)
        data = response.data
        if not 200 <= response.status < 300 and not (path == "sys/health" and response.status in (429, 472, 473)):
            raise self._failure(method, path, response.status, data)
        return data

    def _call(
        self, method: str, path: str, body: bytes | None = None, parameters: Mapping[str, Any] | None = None
    ) -> Any:
        data = self.raw(method, path, body, parameters)
        if not data.strip():
            return None
        try:
            return numbers.decode(data)
        except ValueError:
            raise ClientError(
                f"the response of {_origin(self.settings.address)} to {method} {path} is not JSON"
                + ("; holdfast read -format=raw prints it" if method == "GET" else "")
            ) from None

    def _request(
        self,
        method: str,
        path: str,
        body: Any,
        stream: bool = False,
        headers: Mapping[str, str] | None = None,
        patience: float | None = -1.0,
        parameters: Mapping[str, Any] | None = None,
    ) -> urllib3.BaseHTTPResponse:
        url = f"{self.settings.address.rstrip('/')}/v1/{quote(path)}"
        if given := {name: value for name, value in (parameters or {}).items() if value not in (None, "")}:
            url += "?" + urlencode(given, doseq=True)
        timeout = self.settings.timeout if patience == -1.0 else patience
        for _ in range(2):
            if hasattr(body, "seek"):
                body.seek(0)
            if self.settings.as_curl and not path.startswith(_PREFLIGHT):
                self._show(method, url, self._headers(method, path, body), body)
            proxy = proxy_for(url, os.environ)
            try:
                response = self._pool(proxy).request(
                    method,
                    url,
                    body=body,
                    headers=self._headers(method, path, body) | dict(headers or {}),
                    preload_content=not stream,
                    redirect=False,
                    timeout=urllib3.Timeout(connect=self.settings.timeout, read=timeout),
                )
            except (urllib3.exceptions.HTTPError, OSError) as error:
                way = f" through the proxy {_origin(proxy)}" if proxy else ""
                raise ClientError(f"cannot reach {_origin(url)}{way}: {_reason(error)}") from None
            if not stream and ends_in_headers(response, response.data):
                raise ClientError(f"cannot reach {_origin(url)}: {INCOMPLETE}")
            if (
                self.settings.disable_redirects
                or response.status not in _REDIRECTS
                or "location" not in response.headers
            ):
                return response
            target = urljoin(url, response.headers["location"])
            if url.startswith("https:") and urlsplit(target).scheme != "https":
                raise ClientError(f"{_origin(url)} redirects from https to {_origin(target)}, which is refused")
            response.release_conn()
            url = target
        raise ClientError(f"{_origin(self.settings.address)} redirects more than once")

    def _show(self, method: str, url: str, headers: Mapping[str, str], body: Any) -> NoReturn:
        """Print the request as a curl command and exit. Raise ClientError if the body is a file."""
        if not isinstance(body, bytes | None):
            raise ClientError(
                "-output-curl-string cannot print a request that uploads a file: use curl --data-binary @FILE"
            )
        mine = self.settings
        options = {
            "--cacert": mine.ca_cert,
            "--capath": mine.ca_path,
            "--cert": mine.client_cert,
            "--key": mine.client_key,
        }
        said = {name: value for name, value in headers.items() if name != "User-Agent"}
        shown = curl.command(method, url, said, body, options)
        click.echo(shown.replace("curl", "curl --insecure", 1) if mine.skip_verify else shown)
        raise click.exceptions.Exit(0)

    def _pool(self, proxy: str) -> urllib3.PoolManager:
        """Return the connection pool for a proxy, or the direct one for "".

        Raise ClientError if the proxy is invalid.
        """
        if proxy not in self._pools:
            self._pools[proxy] = _proxy_manager(proxy, self._options) if proxy else urllib3.PoolManager(**self._options)
        return self._pools[proxy]

    def _failure(self, method: str, path: str, status: int, data: bytes) -> ClientError:
        """Return the error for a failed request, with a hint where the cause is known."""
        if b"HTTP request to an HTTPS server" in data:
            origin = _origin(self.settings.address).partition("://")[2]
            return ClientError(f"this server speaks HTTPS: set BAO_ADDR=https://{origin}", status)
        try:
            answer = numbers.decode(data)
            errors = tuple(str(text) for text in answer.get("errors") or ())
        except (ValueError, AttributeError):
            answer, errors = None, ()
        reason = "; ".join(" ".join(text.split()) for text in errors) or "no reason given"
        if status == 403 and _LOGIN.fullmatch(path):
            reason += (
                "; no auth method is at this path, the login is locked after failures, the entity is disabled, "
                "or this address may not use it"
            )
        elif status == 403 and not self.settings.token:
            reason += "; no token was given: set BAO_TOKEN, or run holdfast login"
        elif (
            status == 403 and errors and set(errors) <= {"permission denied", "invalid token"}
        ):  # A policy denial has a different message.
            reason += f"; the entity is disabled or deleted, or this server does not know the token {_where_token_is()}"
        elif "no handler for route" in reason and not path.startswith(("auth/", "sys/")):
            reason = (
                f"{reason.rstrip('.')}; to mount an engine there: holdfast secrets enable "
                f"-path={path.partition('/')[0]} kv-v2"
            )
        return ClientError(f"{method} {path} failed with status {status}: {reason}", status, errors, answer)

    def _headers(self, method: str, path: str, body: Any) -> dict[str, str]:
        given = (header.partition("=") for header in self.settings.headers)
        headers = {"X-Vault-Request": "true", "User-Agent": "holdfast", **{name: value for name, _, value in given}}
        if self.settings.token:
            headers["X-Vault-Token"] = self.settings.token
        if self.settings.namespace:
            headers["X-Vault-Namespace"] = self.settings.namespace
        if self.settings.wrap_ttl and (self.settings.wrap_sys or not path.startswith("sys/")):
            headers["X-Vault-Wrap-TTL"] = self.settings.wrap_ttl
        if isinstance(body, bytes):
            headers["Content-Type"] = "application/merge-patch+json" if method == "PATCH" else "application/json"
        return headers

    def _pieces(self, response: urllib3.BaseHTTPResponse) -> Iterator[bytes]:
        broken = f"the snapshot is incomplete, because the connection to {_origin(self.settings.address)} broke"
        piece = b""
        try:
            for piece in response.stream(_CHUNK_BYTES):
                yield piece
        except (urllib3.exceptions.HTTPError, OSError):
            raise ClientError(broken) from None
        if ends_in_headers(response, piece):
            raise ClientError(broken)


def _where_token_is() -> str:
    """Return a hint for a rejected token: which variable or file it came from, and how to replace it."""
    name = next((f"{product}_TOKEN" for product in ("BAO", "VAULT") if os.environ.get(f"{product}_TOKEN")), "")
    return f"in {name}: unset {name}, or set another" if name else f"in {token_file()}: run holdfast login"


def _with_data(answer: Any) -> Any:
    """Return `{"data": answer}` for a bare JSON response, as some sys/ endpoints send.

    Return other responses unchanged.
    """
    return {"data": answer} if isinstance(answer, dict) and answer and not answer.keys() & _ENVELOPE else answer


def _tls_context(settings: Settings) -> ssl.SSLContext:
    """Return a TLS context that trusts the first configured source of CA certificates, or else the system's.

    Raise OSError or ValueError if they cannot be read.
    """
    if not (settings.ca_cert or settings.ca_bytes or settings.ca_path):
        return ssl.create_default_context()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if settings.ca_cert:
        pem.load_cas(context, settings.ca_cert)
        return context
    if settings.ca_bytes:
        certificates = pem.blocks(settings.ca_bytes, pem.CERTIFICATE)
    else:
        certificates = pem.certificates_below(Path(settings.ca_path))
    context.load_verify_locations(cadata="".join(certificates))
    return context


def _tls(settings: Settings) -> dict[str, Any]:
    try:
        context = _tls_context(settings)
    except (OSError, ValueError):  # This includes ssl.SSLError.
        where = settings.ca_cert or ("in BAO_CACERT_BYTES" if settings.ca_bytes else settings.ca_path)
        raise ClientError(f"cannot read the CA certificates {where}") from None
    context.verify_flags = (
        ssl.VERIFY_X509_TRUSTED_FIRST | ssl.VERIFY_X509_PARTIAL_CHAIN
    )  # As in Go, any given certificate is a trust anchor.
    if settings.skip_verify:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    if settings.client_cert:
        try:
            pem.load_pair(context, settings.client_cert, settings.client_key or settings.client_cert)
        except (OSError, ValueError) as error:
            # OpenSSL's own messages, such as "PEM lib", do not say what is wrong.
            reason = "they are not a PEM certificate and its unencrypted key"
            if isinstance(error, OSError) and not isinstance(error, ssl.SSLError):
                reason = error.strerror or reason
            key = settings.client_key or settings.client_cert
            raise ClientError(
                f"cannot use the client certificate {settings.client_cert} with the key in {key}: {reason}"
            ) from None
    options: dict[str, Any] = {"ssl_context": context}
    if settings.skip_verify:
        options |= {"cert_reqs": ssl.CERT_NONE, "assert_hostname": False}
    if settings.tls_server_name:
        options["server_hostname"] = settings.tls_server_name
        if not settings.skip_verify:
            options["assert_hostname"] = settings.tls_server_name
    return options


def _proxy_manager(proxy: str, options: Mapping[str, Any]) -> urllib3.PoolManager:
    try:
        parts = urllib3.util.parse_url(proxy)
        headers = urllib3.make_headers(proxy_basic_auth=unquote(parts.auth)) if parts.auth else None
        return urllib3.ProxyManager(proxy, proxy_headers=headers, **options)
    except (urllib3.exceptions.HTTPError, ValueError):
        raise ClientError(
            f"{_USER.sub('', proxy)} is not a usable proxy: give a URL such as http://proxy:3128"
        ) from None


def _origin(url: str) -> str:
    """Return the scheme, host and port of a URL, without any credentials."""
    parts = urlsplit(url)
    return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"


def _reason(error: BaseException) -> str:
    """Describe the innermost cause of a connection error."""
    if is_malformed(error):
        return INCOMPLETE
    while True:
        inner = getattr(error, "reason", None) or error.__cause__ or error.__context__
        if not isinstance(inner, BaseException) or inner is error:
            break
        error = inner
    if isinstance(error, ssl.SSLCertVerificationError):
        unknown = error.verify_code in _UNKNOWN_ISSUER
        hint = "; name the cluster's CA with BAO_CACERT (on a server: /etc/holdfast/default/ca.pem)" if unknown else ""
        return f"its certificate is not accepted ({error.verify_message}){hint}"
    if isinstance(error, ssl.SSLError) and error.reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
        return "it does not speak HTTPS: set BAO_ADDR=http://… if it has no TLS"
    text = str(getattr(error, "strerror", None) or error)
    return text.rsplit(": ", 1)[-1] if "object at 0x" in text else text
