# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The path blocks of an ACL policy in HCL or JSON that a server has accepted."""

from __future__ import annotations

import collections
import contextlib
import typing as t

from ..._base import hcl
from ..._base.errors import RaftError
from ..behaviour import acl


class Parsed(t.NamedTuple):
    """The path and the attributes of each block, and whether the policy assigns a key twice in HCL, at any level."""

    blocks: list[tuple[str, dict[str, t.Any]]]
    repeats_attribute: bool


def rules(policy: str) -> list[hcl.Block]:
    """Return the path blocks of a policy. Raise RaftError if it has a form that is not supported."""
    return hcl.blocks(_read(policy)[1], "path")


def parse(policy: str) -> Parsed:
    """Read the attributes of a policy's blocks. Raise RaftError like `rules`."""
    text, items = _read(policy)
    blocks = [(rule.label, _attributes(rule.body)) for rule in hcl.blocks(items, "path")]
    spellings = (text[token.start : token.end] for token in hcl.tokens(text) if token.kind != "comment")
    return Parsed(blocks, not hcl.is_json(text) and bool(acl.repeated_assignment(spellings)))


def _read(policy: str) -> tuple[str, hcl.Body]:
    """Return the text that counts, and its items."""
    with contextlib.suppress(RaftError):
        return policy, hcl.read(policy)
    text = _balanced(policy) if hcl.is_json(policy) else _without_open_assignment(policy)
    try:
        return text, hcl.read(text)
    except RaftError:
        raise RaftError("the policy has a form that cannot be read") from None


def _balanced(policy: str) -> str:
    """Return the first object of JSON. The servers ignore what follows it, and need no closing braces."""
    depth = 0
    for token in hcl.tokens(policy):
        depth += {"{": 1, "}": -1}.get(token.kind, 0)
        if not depth:
            return policy[: token.end]
    return policy + "}" * depth


def _without_open_assignment(policy: str) -> str:
    """Return HCL without a last assignment that has no value. The servers ignore it."""
    ending = collections.deque((token for token in hcl.tokens(policy) if token.kind != "comment"), maxlen=2)
    return policy[: ending[0].start] if ending and ending[-1].kind == "=" else policy


def _attributes(body: t.Sequence[hcl.Item]) -> dict[str, t.Any]:
    """Return the attributes of a block. Repeated lists and objects are joined."""
    lists: dict[str, list[t.Any]] = {}
    objects: dict[str, list[hcl.Item]] = {}
    scalars = {}
    for item in body:
        if hcl.as_blocks(item.data) and not item.labels:
            objects.setdefault(item.key, []).extend(item.body)
        elif isinstance(item.data, list):
            lists.setdefault(item.key, []).extend(item.data)
        else:
            scalars[item.key] = item.data
    joined_objects = {key: _attributes(items) for key, items in objects.items()}
    filled_lists = {key: values for key, values in lists.items() if values}
    return {**lists, **scalars, **joined_objects, **filled_lists}
