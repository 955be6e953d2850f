# SPDX-License-Identifier: Apache-2.0
"""Conversion of exceptions into error responses."""

from __future__ import annotations

import logging
import traceback

from holdfast.core.request import Request
from holdfast.http.envelope import api_error, errors
from holdfast.http.message import EarlyReply, Reply
from holdfast.logical.response import ApiError, StandbyError
from holdfast.telemetry.rate_limit import RateLimitedLog

NO_ACTIVE_NODE = "local node not active but active cluster node not found"


_MAX_FRAMES = 30  # Only the last frames of a traceback are logged.


def unexpected_error_log(logger: logging.Logger) -> RateLimitedLog:
    """Return the log for unexpected errors.

    It is rate-limited, because a client may be able to trigger one repeatedly.
    """
    return RateLimitedLog(logger, burst=20, rate=0.2, level=logging.ERROR)


def reply_for(error: Exception, request: Request, lines: RateLimitedLog) -> Reply:
    """Return the response for an error from `Pipeline.refused`.

    An unexpected error is logged with its traceback, and the client gets only the request ID.
    """
    if isinstance(error, ApiError):
        return api_error(error, request.request_id)
    if isinstance(error, EarlyReply):
        return error.reply
    if isinstance(error, StandbyError):
        return errors(500, NO_ACTIVE_NODE)
    fields = {
        "request_id": request.request_id,
        "method": request.method,
        "path": request.path,
        "error": type(error).__name__,
        "traceback": "".join(traceback.format_exception(error, limit=-_MAX_FRAMES)),
    }
    lines.line("unexpected error", fields)
    return errors(500, f"internal error, request id {request.request_id}")
