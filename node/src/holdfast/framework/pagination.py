# SPDX-License-Identifier: Apache-2.0
"""The answers of LIST and SCAN, page by page."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Mapping
from typing import Any

from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.framework.view import View
from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError, Response

PAGE = (
    Parameter("after", help="List what comes after this key."),
    Parameter("limit", "int", "List no more than so many keys."),
)
_AFTER_SLASH = "0"  # the next character: what begins with it comes behind a folder


async def list_page(view: View, prefix: str, data: Mapping[str, Any]) -> Response:
    """The answer of a LIST, cut by the parameters `after` and `limit`. Raises ApiError 404 without keys."""
    after, limit = page_bounds(data)
    return listing(await view.list(prefix, after, limit))


async def scan_page(view: View, prefix: str, data: Mapping[str, Any]) -> Response:
    """The answer of a SCAN: every key below `prefix`, relative to it, folder by folder as OpenBao has them.

    `after` and `limit`, which OpenBao takes for a LIST only, cut it in the order of the keys.
    """
    after, limit = page_bounds(data)
    keys: list[str] = []
    async for page in view.scan(prefix, prefix + after if after else ""):
        keys += (key[len(prefix) :] for key in page)
        if limit and len(keys) >= limit:
            break
    if not keys:
        return Response({})
    return Response({"keys": keys[:limit] if limit else keys if after else await _by_folder(keys)})


async def _by_folder(keys: list[str]) -> list[str]:
    """Sorted keys as a walk meets them that takes the keys of a folder first, and then its last folder."""
    found: list[str] = []
    waiting = [(0, len(keys), 0)]  # folders: from which key to which they go, and how long their own path is
    with TimeSlicer() as rest:
        while waiting:
            first, end, length = waiting.pop()
            while first < end:
                await rest()
                key = keys[first]
                slash = key.find("/", length)
                if slash < 0:
                    found.append(key)
                    first += 1
                else:
                    after = bisect_left(keys, key[:slash] + _AFTER_SLASH, first, end)
                    waiting.append((first, after, _shared_folder(key, keys[after - 1], slash + 1)))
                    first = after
    return found


def _shared_folder(first: str, last: str, known: int) -> int:
    """The length of the deepest folder that holds both; they are the same up to `known`. A key may have thousands of folders, so
    those that hold nothing else are left out."""
    end = min(len(first), len(last))
    while known < end:
        middle = (known + end + 1) // 2
        if first[known:middle] == last[known:middle]:
            known = middle
        else:
            end = middle - 1
    return first.rfind("/", 0, known) + 1


def page_bounds(data: Mapping[str, Any]) -> tuple[str, int]:
    """Return `after` and `limit`, 0 for none. Raises ApiError 400."""
    limit = 0 if data.get("limit") == "max" else fields.integer(data, "limit") if data else 0
    return str(data.get("after") or ""), max(0, limit)


def listing(keys: list[str]) -> Response:
    """Return the response to a LIST. Raises ApiError 404 without keys."""
    if not keys:
        raise ApiError(404)
    return Response({"keys": keys})
