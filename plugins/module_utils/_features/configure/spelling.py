# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rules that tell a server's own spelling of a written value from a value that it has ignored.

This module does no I/O.
"""

from __future__ import annotations

import re
import typing as t

from . import values
from .change import Change
from .entries import Entry, Fields

MASK = re.compile(r"x{5,}|\*{3,}|<redacted>")
LEFT_TO_THE_SERVER = ("system", "default")
BOOLEAN_DIGITS = {"true": "1", "false": "0"}
# A part of the name of a field that restricts.
LIMIT = re.compile(r"cidr|ttl|period|bound|allowed|denied|max_|num_uses|policies")
CREATED_ONCE = re.compile(r".+/keys/[^/]+")  # A write to an existing key changes none of its settings.


def _words(value: t.Any) -> set[str]:
    """Return the parts of a value, regardless of their case, order and container."""
    words = set()
    if isinstance(value, dict):
        for key, item in value.items():
            for word in _words(item) or [""]:
                pair = f"{key}={word}" if word else str(key)
                words.add(pair.lower())
    elif isinstance(value, list):
        for item in value:
            words.update(_words(item))
    elif value is not None:
        for part in str(value).lower().split(","):
            if word := part.strip():
                words.add(BOOLEAN_DIGITS.get(word, word))
    return words


def resembles(wanted: t.Any, actual: t.Any) -> bool:
    """Return whether `actual` is `wanted` in another form, or with a part of it masked."""
    if isinstance(wanted, str) and isinstance(actual, str) and MASK.search(actual):
        return bool(re.fullmatch(".*".join(map(re.escape, MASK.split(actual))), wanted, re.DOTALL))
    return _words(wanted) == _words(actual)


def stored_forms(name: str, wanted: Fields, actual: Fields) -> Fields:
    """Return the fields in which the server keeps the declared field `name`.

    That is the field of the same name, or else those with its value.
    """
    if name in actual:
        return {name: actual[name]}
    if isinstance(wanted.get(name), bool) or values.is_empty(wanted.get(name)):
        return {}
    forms = {}
    for field, value in actual.items():
        if field in wanted:
            continue
        if resembles(wanted[name], value) or values.same(name, wanted[name], value):
            forms[field] = value
    return forms


def is_own_name(name: str, entry: Entry) -> bool:
    """Return whether a declared field only repeats the name at the end of the entry's path."""
    return name.endswith("name") and str(entry.data[name]).lower() == entry.path.rpartition("/")[2].lower()


def is_accepted(name: str, before: Fields | None, after: Change, listed: t.Callable[[], t.Collection[str]]) -> bool:
    """Return whether the server has accepted a field that differs right after it was written.

    `before` is the object before that write, and `listed` returns the fields in the help of its path.
    """
    path = after.entry.path
    wanted = after.entry.data[name]
    actual = after.actual or {}
    forms = stored_forms(name, after.entry.data, actual)
    has_acted = any(before is None or before.get(field) != value for field, value in forms.items())
    if name not in actual:
        is_instruction = not LIMIT.search(name)  # A limit that no read shows is not enforced.
        if is_own_name(name, after.entry) or (has_acted and before is not None):
            return True
        if forms or is_instruction:
            return name in listed()
        return False
    if isinstance(actual[name], bool):
        return False
    if not isinstance(actual[name], (list, dict)) and (values.is_empty(wanted) or wanted in LEFT_TO_THE_SERVER):
        return has_acted or not (wanted is None or LIMIT.search(name) or CREATED_ONCE.fullmatch(path))
    if isinstance(actual[name], (int, float)):
        return False
    is_overridden = any(other != name and resembles(value, actual[name]) for other, value in after.entry.data.items())
    if resembles(wanted, actual[name]):
        return True
    return has_acted and not is_overridden and not values.is_empty(actual[name])
