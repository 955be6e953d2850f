# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The path blocks of an ACL policy in HCL or JSON that a server has accepted."""

from __future__ import annotations

import typing as t

from ..._base import hcl
from ..._base.errors import RaftError


class Parsed(t.NamedTuple):
    """The path and the attributes of each block, and whether one of them sets an attribute twice in HCL."""

    blocks: list[tuple[str, dict[str, t.Any]]]
    repeats_attribute: bool


def rules(policy: str) -> list[hcl.Block]:
    """Return the path blocks of a policy. Raise RaftError if it has a form that is not supported."""
    try:
        return hcl.blocks(hcl.read(policy), "path")
    except RaftError:
        raise RaftError("the policy has a form that cannot be read") from None


def parse(policy: str) -> Parsed:
    """Read the attributes of a policy's blocks. Raise RaftError like `rules`."""
    blocks = []
    repeats = False
    for rule in rules(policy):
        attributes = _attributes(rule.body)
        blocks.append((rule.label, attributes))
        repeats = repeats or len(attributes) < len(rule.body)
    return Parsed(blocks, repeats and not hcl.is_json(policy))


def _attributes(body: t.Sequence[hcl.Item]) -> dict[str, t.Any]:
    """Return the attributes of a block. Repeated lists and objects are joined."""
    attributes: dict[str, t.Any] = {}
    objects: dict[str, list[hcl.Item]] = {}
    for item in body:
        earlier = attributes.get(item.key)
        if isinstance(item.data, dict) and not item.labels:
            objects.setdefault(item.key, []).extend(item.body)
            attributes[item.key] = _attributes(objects[item.key])
        elif isinstance(item.data, list) and isinstance(earlier, list):
            attributes[item.key] = earlier + item.data
        else:
            attributes[item.key] = item.data
    return attributes
