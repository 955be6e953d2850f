# SPDX-License-Identifier: Apache-2.0
"""The recognition of a response that was cut off. No error quotes any part of one, because it may have secrets."""

from __future__ import annotations

import http.client
from typing import Any

INCOMPLETE = "the response is incomplete or is not HTTP"


def is_malformed(error: BaseException) -> bool:
    """Return whether an error of urllib3 is about the bytes of a response, which it or its causes may then quote."""
    import urllib3  # Importing it takes long, and only a failed request gets here.

    if not isinstance(error, urllib3.exceptions.ProtocolError | urllib3.exceptions.DecodeError):
        return False
    return not any(isinstance(cause, OSError | http.client.InvalidURL) for cause in error.args)


def ends_in_headers(response: Any, content: bytes) -> bool:
    """Return whether the connection has ended before the body, which urllib3 takes for an empty one."""
    return not content and not response.chunked and response.length_remaining is None
