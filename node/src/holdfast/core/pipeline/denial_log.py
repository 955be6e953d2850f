# SPDX-License-Identifier: Apache-2.0
"""Logging of rejected tokens, denied requests, wrong unseal keys and rejected joins.

Each category is rate-limited separately, and no secrets are logged.
"""

from __future__ import annotations

import logging

from holdfast.core.request import Request
from holdfast.logical.response import ApiError, denied
from holdfast.telemetry.rate_limit import RateLimitedLog
from holdfast.telemetry.redact import MASK, MIN_TOKEN_CHARS

_LOGGER = logging.getLogger("holdfast.core")
_TOKEN = "a token was refused"  # noqa: S105
_NO_TOKEN = "a request without a token was refused"  # noqa: S105
_POLICY = "the policies of a token do not permit a request"
_SHARE = "an unseal share was refused"
_JOIN = "a join was refused"
_BY_PATH = {
    "sys/unseal": _SHARE,
    "sys/storage/raft/join": _JOIN,
    "sys/storage/raft/bootstrap/challenge": _JOIN,
    "sys/storage/raft/bootstrap/answer": _JOIN,
}
_DENIED = denied(by_policy=True).errors
_MAX_TEXT = 300  # Maximum characters in a logged field.


class DenialLog:
    """A rate-limited log of the requests that one server rejected for security reasons."""

    def __init__(self) -> None:
        self._lines = {kind: RateLimitedLog(_LOGGER) for kind in (_TOKEN, _NO_TOKEN, _POLICY, _SHARE, _JOIN)}

    def note(self, request: Request, error: Exception) -> None:
        """Log a failed request if it was denied with 403, or if it was a rejected unseal or join."""
        if not isinstance(error, ApiError):
            return
        kind = ""
        if error.status == 403:
            kind = _POLICY if error.errors == _DENIED else _TOKEN if request.token else _NO_TOKEN
        elif 400 <= error.status < 500:
            kind = _BY_PATH.get(request.path, "")
        if not kind:
            return
        fields = {"path": request.path, "operation": request.operation.value if request.operation else ""}
        if request.remote_addr:
            fields["remote_address"] = request.remote_addr
        if request.client is not None:
            fields["display_name"] = request.client.entry.display_name
        if kind is _JOIN and request.data.get("server_id"):
            fields["server_id"] = str(request.data["server_id"])
        if kind not in (_POLICY, _NO_TOKEN):
            fields["reason"] = "; ".join(error.errors)
        secret = request.token if len(request.token) >= MIN_TOKEN_CHARS else MASK
        self._lines[kind].line(kind, {name: text.replace(secret, MASK)[:_MAX_TEXT] for name, text in fields.items()})
