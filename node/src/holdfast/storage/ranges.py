# SPDX-License-Identifier: Apache-2.0
"""Helpers for key ranges in a database that sorts strings by code point, as Python does."""

from __future__ import annotations

from collections.abc import Callable

_MAX_CODE_POINT = 0x10FFFF
_SURROGATES = range(0xD800, 0xE000)  # these never occur in a valid string
_MIN_PAGE_KEYS, _MAX_PAGE_KEYS = 16, 1000  # smallest and largest page size, in keys


def end_of(prefix: str) -> str | None:
    """Return the smallest string greater than all strings that start with `prefix`, or None if there is none."""
    while prefix and ord(prefix[-1]) == _MAX_CODE_POINT:
        prefix = prefix[:-1]
    if not prefix:
        return None
    following = ord(prefix[-1]) + 1
    return prefix[:-1] + chr(_SURROGATES.stop if following in _SURROGATES else following)


def children(page: Callable[[str, int], list[str]], prefix: str, after: str, limit: int) -> list[str]:
    """Return the immediate children of `prefix` like `Storage.list`, skipping the contents of each folder.

    `page(first, size)` returns up to `size` sorted keys that start with `prefix`, beginning at `first`.
    """
    result: list[str] = []
    first, size = prefix + after, _MIN_PAGE_KEYS
    while keys := page(first, size):
        full, folder = len(keys) == size, ""
        for key in keys:
            head, slash, _ = key[len(prefix) :].partition("/")
            child = head + slash
            if child > after:
                result.append(child)
                after = child
                if len(result) == limit:
                    return result
            if slash:
                folder = head
                break
        if folder:
            first, size = prefix + folder + "0", _MIN_PAGE_KEYS  # "0" sorts right after "/", so this skips the folder
        elif full:
            first, size = keys[-1], min(2 * size, _MAX_PAGE_KEYS)
        else:
            break
    return result
