# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The conversion of the exceptions of requests to the collection's.

The new exception's class says whether the request may have been sent, and its `port_state` what became of the
connection.
"""

from __future__ import annotations

import contextlib
import re
import typing as t

from .._base.connections import PortState, ProxyFailure, describe_failure, is_timeout, port_state_of
from .._base.errors import NoConnection, OutcomeUnknown, Stalled, Unreachable, Untrusted
from .._base.symptoms import Rejection, note_connection
from .incomplete import INCOMPLETE, is_malformed

MAX_WRAPPERS = 8
# A proxy from the environment reports a closed port. PySocks and http.client have its status only in their messages.
PROXY_REFUSAL = re.compile(r"0x05:|Tunnel connection failed: \d+ Connection refused", re.IGNORECASE)
TLS_OPTIONS = ("ca_cert", "ca_path", "client_cert", "client_key", "tls_server_name")
# OpenSSL's words, in lower case and with spaces. The first match counts.
REJECTIONS: dict[str, Rejection] = {
    "certificate has expired": "expired",
    "certificate is not yet valid": "not_yet_valid",
    "certificate expired": "client_expired",
    "unknown ca": "client_unknown",
    "certificate required": "client_required",
    "bad certificate": "client_required",
    "address mismatch": "other_name",
    "hostname mismatch": "other_name",
    "doesn't match": "other_name",  # This is from urllib3, for a certificate that lacks `tls_server_name`.
    "certificate verify failed": "unknown_ca",
    "certificate unknown": "unknown_ca",
}


class ConnectFailed(Exception):
    """The error of an attempt to connect. It is no OSError, so that urllib3 passes it on unchanged."""

    def __init__(self, error: Exception) -> None:
        super().__init__(error)
        self.error = error


def describe_origins(origins: t.Mapping[str, str], *options: str) -> str:
    """Return the end of an error message that names the environment variables behind `options`, or ""."""
    return "".join(f"; {option} comes from {origins[option]}" for option in options if option in origins)


@contextlib.contextmanager
def transport_errors(url: str, origins: t.Mapping[str, str] | None = None, has_ca: bool = True) -> t.Iterator[None]:
    """Convert exceptions from requests to Unreachable or one of its subclasses, keeping only the innermost reason.

    With `origins` and `has_ca`, the errors of a new connection also name the options that may have caused them.
    """
    import requests  # pylint: disable=import-outside-toplevel
    import urllib3  # pylint: disable=import-outside-toplevel

    origins = origins or {}
    try:
        yield
    except ConnectFailed as exc:
        if not isinstance(exc.error, ProxyFailure):
            note_connection(url, port_state_of(exc.error))
        raise _no_connection(url, port_state_of(exc.error), describe_failure(exc.error), origins) from None
    except requests.exceptions.SSLError as exc:
        raise _tls_error(url, exc, origins, has_ca) from exc
    except requests.exceptions.ConnectTimeout:
        raise _no_connection(url, "silent", "timed out", origins) from None
    except requests.exceptions.ReadTimeout:
        raise _stalled(url, origins) from None
    except (requests.exceptions.ChunkedEncodingError, requests.exceptions.ContentDecodingError):
        raise incomplete_response(url) from None  # requests raises the first for any body that breaks off.
    except requests.exceptions.ConnectionError as exc:
        if any(map(is_malformed, _causes(exc))):
            raise incomplete_response(url) from None
        raise _connection_error(url, exc, origins) from exc
    except requests.exceptions.InvalidHeader:  # its message contains the header, which may be the token
        raise Unreachable(
            f"cannot send a request to {url}: the token or the namespace cannot be sent in a header", url=url
        ) from None
    except (requests.exceptions.RequestException, urllib3.exceptions.HTTPError, OSError) as exc:
        # requests does not wrap every HTTPError, for example the one for an invalid host name.
        raise Unreachable(f"cannot send a request to {url}: {_reason(exc)}", url=url) from exc
    note_connection(url, "open")


def incomplete_response(url: str) -> OutcomeUnknown:
    """Return the error for a response that was cut off or garbled."""
    advice = "Check the server's log, and any proxy or load balancer on the way"
    return OutcomeUnknown(f"the request to {url} failed: {INCOMPLETE}. {advice}", url=url)


def _no_connection(url: str, port_state: PortState, reason: str, origins: t.Mapping[str, str]) -> NoConnection:
    if port_state == "silent":
        reason += describe_origins(origins, "timeout")
    return NoConnection(url, port_state, reason)


def _stalled(url: str, origins: t.Mapping[str, str]) -> Stalled:
    return Stalled(url, describe_origins(origins, "timeout"))


def _connection_error(url: str, error: Exception, origins: t.Mapping[str, str]) -> Unreachable:
    """Convert the failure of an open connection, or of one through a proxy from the environment."""
    from urllib3 import exceptions  # pylint: disable=import-outside-toplevel

    reason = _reason(error)
    causes = _causes(error)
    if rejection := rejection_in(reason):
        return _untrusted(url, rejection, reason, origins)
    if PROXY_REFUSAL.search(reason):
        return NoConnection(url, "closed", reason)
    # urllib3 also blames the proxy for a connection that ends after the request.
    was_reset = isinstance(causes[-1], ConnectionResetError)
    if not was_reset and any(isinstance(cause, exceptions.ProxyError) for cause in causes):
        return NoConnection(url, "unreachable", f"{reason}, at the proxy from the environment")
    if isinstance(causes[-1], exceptions.NewConnectionError):
        return NoConnection(url, "unreachable", reason)
    if is_timeout(causes[-1]) or isinstance(causes[-1], exceptions.ReadTimeoutError):
        return _stalled(url, origins)
    return OutcomeUnknown(f"{url} closed the connection unexpectedly: {reason}", url=url)


def _tls_error(url: str, error: Exception, origins: t.Mapping[str, str], has_ca: bool) -> Unreachable:
    """Convert an error of OpenSSL, which never translates its messages."""
    reason = _reason(error)
    rejection = rejection_in(reason)
    if not has_ca and "certificate verify failed" in reason:
        reason += "; name the file of the server's CA with ca_cert (in the playbooks: holdfast_ca_cert)"
    if "WRONG_VERSION_NUMBER" in str(error) or "RECORD_LAYER_FAILURE" in str(error):
        reason += "; the server seems to listen without TLS: set holdfast_node_tls_cert_src, or use an http address"
    if rejection:
        return _untrusted(url, rejection, reason, origins)
    return Unreachable(f"no TLS connection to {url}: {reason}", url=url)


def _untrusted(url: str, rejection: Rejection, reason: str, origins: t.Mapping[str, str]) -> Untrusted:
    note_connection(url, rejection)
    message = f"no TLS connection to {url}: {reason}{describe_origins(origins, *TLS_OPTIONS)}"
    return Untrusted(message, rejection, url=url)


def rejection_in(reason: str) -> Rejection | None:
    """Return why a certificate was rejected or missed, by either side, if that is what OpenSSL's error says."""
    text = reason.lower().replace("_", " ")
    return next((rejection for phrase, rejection in REJECTIONS.items() if phrase in text), None)


def _reason(exc: BaseException) -> str:
    """Return the message of the innermost exception, without the object addresses that urllib3 includes."""
    innermost = _causes(exc)[-1]
    verify = getattr(innermost, "verify_message", "")
    message = innermost.args[-1] if innermost.args else innermost
    text = getattr(innermost, "strerror", None) or str(message)
    # "...: Failed to resolve 'name' ([Errno -2] ...)"
    text = re.sub(r"^.* \(\[Errno -?\d+\] (.*)\)$", r"\1", text)
    # "HTTPSConnection(host='...'): Failed to establish ...: [Errno 111] ..."
    text = re.sub(r"^.*\[Errno -?\d+\] ", "", text)
    return f"{text} ({verify})" if verify and verify not in text else text


def _causes(exc: BaseException) -> list[BaseException]:
    """Return `exc` and the exceptions inside it, from the outermost to the innermost."""
    causes = [exc]
    while len(causes) <= MAX_WRAPPERS and (inner := _wrapped_error(causes[-1])):
        causes.append(inner)
    return causes


def _wrapped_error(exc: BaseException) -> BaseException | None:
    """Return the exception that requests or urllib3 has wrapped in `exc`, or None."""
    for candidate in (getattr(exc, "reason", None), *exc.args):
        if isinstance(candidate, BaseException):
            return candidate
    return None if exc.args else exc.__cause__
