# SPDX-License-Identifier: Apache-2.0
"""Paginated responses to LIST and SCAN requests."""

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
    Parameter("after", help="List only the keys after this one."),
    Parameter("limit", "int", "Maximum number of keys to list."),
)
_AFTER_SLASH = "0"  # The character after "/". A name followed by it sorts after every key in the folder of that name.


async def list_page(view: View, prefix: str, data: Mapping[str, Any]) -> Response:
    """Return the response to a LIST, limited by the parameters `after` and `limit`.

    Raises ApiError 404 if there are no keys.
    """
    after, limit = page_bounds(data)
    return listing(await view.list(prefix, after, limit))


async def scan_page(view: View, prefix: str, data: Mapping[str, Any]) -> Response:
    """Return the response to a SCAN: all keys below `prefix`, relative to it, grouped by folder as in OpenBao.

    With `after` or `limit`, which OpenBao supports only for LIST, return one page in sorted order instead.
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
    """Reorder sorted keys depth-first: a folder's own keys first, then its subfolders from last to first."""
    found: list[str] = []
    waiting = [(0, len(keys), 0)]  # Folders to visit, as (start index, end index, length of the folder's path).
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
    """Return the path length of the deepest folder that contains both keys, whose first `known` characters are equal.

    A key may be nested thousands of levels deep, so this lets the caller skip folders that contain only one subfolder.
    """
    end = min(len(first), len(last))
    while known < end:
        middle = (known + end + 1) // 2
        if first[known:middle] == last[known:middle]:
            known = middle
        else:
            end = middle - 1
    return first.rfind("/", 0, known) + 1


def page_bounds(data: Mapping[str, Any]) -> tuple[str, int]:
    """Return the `after` and `limit` parameters of a request.

    A limit of 0 means none. Raises ApiError 400 for an invalid limit.
    """
    limit = 0 if data.get("limit") == "max" else fields.integer(data, "limit") if data else 0
    return str(data.get("after") or ""), max(0, limit)


def listing(keys: list[str]) -> Response:
    """Return the response to a LIST with these keys. Raises ApiError 404 if there are none."""
    if not keys:
        raise ApiError(404)
    return Response({"keys": keys})
