# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The recognition of a response that was cut off. No error quotes any part of one, because it may have secrets."""

from __future__ import annotations

import http.client
import json
import typing as t

INCOMPLETE = "the response is incomplete or is not HTTP"
WITHOUT_BODY = (http.HTTPStatus.NO_CONTENT, http.HTTPStatus.NOT_MODIFIED)


def is_malformed(error: BaseException) -> bool:
    """Return whether an error of http.client or urllib3 is about the bytes of a response, which it may then quote."""
    is_about_request = isinstance(error, (http.client.InvalidURL, http.client.RemoteDisconnected))
    return isinstance(error, http.client.HTTPException) and not is_about_request


def shows_its_end(headers: t.Any) -> bool:
    """Return whether the headers of a response announce a length or chunks."""
    has_length = headers.get("Content-Length", "").partition(",")[0].strip().isdecimal()
    return bool(has_length or "chunked" in headers.get("Transfer-Encoding", "").lower())


def is_cut(status: int, content: bytes) -> bool:
    """Return whether a response that has neither a length nor chunks lacks its end.

    To http.client, a response that ends within its headers is such a one.
    """
    if not content:
        return status not in WITHOUT_BODY
    if not content.startswith(b"{"):
        return False
    try:
        json.JSONDecoder().raw_decode(content.decode("utf-8", "replace"))
    except ValueError:
        return True
    return False
