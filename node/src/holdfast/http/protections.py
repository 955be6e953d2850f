# SPDX-License-Identifier: Apache-2.0
"""Request headers that ask for a security feature.

An unsupported feature is refused, because the client would otherwise assume that the response has it.
"""

from __future__ import annotations

from holdfast.core.request import Request
from holdfast.logical.fields import parse_duration
from holdfast.logical.response import ApiError

_WRAP_TTL = b"x-vault-wrap-ttl"
_WRAP_FORMAT = b"x-vault-wrap-format"
_MFA = b"x-vault-mfa"
_INLINE_AUTH = b"x-vault-inline-auth-path"


def check_headers(request: Request) -> None:
    """Validate the response wrapping, MFA and inline authentication headers, and set `request.wrap_ttl`.

    Raise ApiError 400 for an invalid or unsupported one, before the request has any effect.
    """
    headers = request.headers
    if _WRAP_TTL in headers:
        request.wrap_ttl = _wrap_ttl(headers[_WRAP_TTL].decode("latin-1"))
        if request.wrap_ttl and headers.get(_WRAP_FORMAT) == b"jwt":
            raise ApiError(400, "wrapping tokens in the form of a JWT are not supported; leave X-Vault-Wrap-Format out")
    if _MFA in headers:
        _check_mfa(headers[_MFA].decode("latin-1"))
    if headers.get(_INLINE_AUTH):
        raise ApiError(400, "X-Vault-Inline-Auth-Path is not supported; log in first and send the token")


def _wrap_ttl(text: str) -> float:
    """Parse the wrap TTL. An empty value or zero means no wrapping, as in OpenBao."""
    try:
        seconds = parse_duration(text)
    except ValueError as error:
        raise ApiError(400, f"error parsing X-Vault-Wrap-TTL header: {error}") from None
    if seconds < 0:
        raise ApiError(400, "error parsing X-Vault-Wrap-TTL header: requested wrap ttl cannot be negative")
    return seconds


def _check_mfa(text: str) -> None:
    """Refuse a malformed MFA header, as OpenBao does. A valid one is ignored, because no auth method here uses MFA."""
    name, separator, value = text.partition(":")
    if separator and not (name and value):
        missing = "method value" if name else "method name or ID"
        raise ApiError(
            400, f'failed to parse X-Vault-MFA header: invalid data in header "X-Vault-MFA"; missing {missing}'
        )
