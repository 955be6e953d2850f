# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The path blocks of an ACL policy in HCL or JSON that a server has accepted."""

from __future__ import annotations

import collections
import json
import typing as t

from ..._base import policy_tokens
from ..._base.errors import RaftError


class Parsed(t.NamedTuple):
    """The path and the attributes of each block, and whether one of them sets an attribute twice in HCL."""

    blocks: list[tuple[str, dict[str, t.Any]]]
    repeats_attribute: bool


def parse(policy: str) -> Parsed:
    """Read a policy. Raise RaftError if it has a form that is not supported, such as an escape that JSON lacks."""
    words = collections.deque(policy_tokens.tokens(policy))
    is_json = bool(words) and words[0] == "{"
    if not is_json:
        words = collections.deque(["{", *words, "}"])
    bodies = []
    try:
        for name, groups in _value(words):
            if name == "path":
                for group in _each(groups):
                    bodies += [(path, body) for path, value in group for body in _each(value)]
        blocks = [(path, _plain(body)) for path, body in bodies]
        repeats = any(len(dict(body)) < len(body) for _path, body in bodies)
    except (IndexError, TypeError, ValueError):
        raise RaftError("the policy has a form that cannot be read") from None
    return Parsed(blocks, repeats and not is_json)


def _each(value: t.Any) -> list[t.Any]:
    return value if isinstance(value, list) else [value]


def _value(words: collections.deque[str]) -> t.Any:
    """Remove the next value from `words`, and return it. An object is a tuple of pairs, as names may repeat."""
    word = words.popleft()
    if word not in ("[", "{"):
        return json.loads(word, strict=False)
    items = []
    while words[0] not in ("]", "}"):
        items.append(_value(words) if word == "[" else _pair(words))
    words.popleft()
    return items if word == "[" else tuple(items)


def _pair(words: collections.deque[str]) -> tuple[str, t.Any]:
    """Remove the next attribute or block from `words`. A block's label becomes an object with one name."""
    name = str(json.loads(words.popleft(), strict=False))
    if words[0] in ("=", ":"):
        words.popleft()
    elif words[0] != "{":
        while words[1] != "{":
            del words[1]  # A server ignores further labels.
        return name, (_pair(words),)
    return name, _value(words)


def _plain(value: t.Any) -> t.Any:
    """Return a value with dictionaries for its objects. Repeated lists and objects are joined."""
    if isinstance(value, list):
        return [_plain(item) for item in value]
    if not isinstance(value, tuple):
        return value
    joined: dict[str, t.Any] = {}
    for name, item in value:
        can_join = isinstance(item, (list, tuple)) and isinstance(joined.get(name), type(item))
        joined[name] = joined[name] + item if can_join else item
    return {name: _plain(item) for name, item in joined.items()}
