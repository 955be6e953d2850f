# SPDX-License-Identifier: Apache-2.0
"""The check whether a client gains a permission when some of its policy rules stop applying. It does no I/O.

A rule restricts a client if it denies, if it limits requests, or if it takes priority over a rule that grants more.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Mapping
from dataclasses import replace

from holdfast.core.policy.acl import Permission, Rule

_TEMPLATE = re.compile(r"\{\{\s*(.*?)\s*\}\}")
_METADATA = "identity.entity.metadata."


def expanded(rule: Rule, values: Mapping[str, str] | None) -> Rule | None:
    """Return `rule` with the identity templates in its path replaced by an entity's `values`, or None if it never applies.

    Templates stay in the path if their value is unknown. With `values` None, that is true of all.
    """
    names = _TEMPLATE.findall(rule.path)
    if not names or values is None:
        return rule
    if any(name.startswith(_METADATA) and name not in values for name in names):
        return None
    path = _TEMPLATE.sub(lambda found: values.get(found[1], found[0]), rule.path)
    return replace(rule, path=path.removesuffix("*"), prefix=rule.prefix or path.endswith("*"))


def restricts(lost: Rule, kept: Iterable[Rule]) -> bool:
    """Return whether a client with the rules `kept` could do more without the rule `lost`. In doubt, return True."""
    granted = lost.permission.capabilities
    if "deny" in granted:
        return True
    limits = lost.permission != Permission(granted)
    unknown = "{{" in lost.path
    if unknown:
        lost = replace(lost, path=lost.path.partition("{{")[0], prefix=True)
    others = [rule for rule in kept if overlap(lost, rule)]
    if not (limits or unknown) and any(_priority(rule) == _priority(lost) for rule in others):
        return False  # Another rule for the same path keeps its priority, and grants no more than both did.
    return any(
        (unknown or _priority(lost) >= _priority(rule)) and (limits or not rule.permission.capabilities <= granted)
        for rule in others
        if rule.permission.capabilities - {"deny"}
    )


def overlap(one: Rule, other: Rule) -> bool:
    """Return whether some path matches both rules, ignoring case."""
    first, second = one.path.lower().split("/"), other.path.lower().split("/")
    for count, (left, right) in enumerate(zip(first, second, strict=False), 1):
        left_open, right_open = one.prefix and count == len(first), other.prefix and count == len(second)
        if left_open or right_open:
            return (
                "+" in (left, right)
                or (left_open and right.startswith(left))
                or (right_open and left.startswith(right))
            )
        if left != right and "+" not in (left, right):
            return False
    return len(first) == len(second)


def _priority(rule: Rule) -> tuple[float, bool, int, int, str]:
    """Return a value that is greatest for the rule that decides a request, as in `Acl.find`."""
    segments = rule.path.split("/")
    if "+" in segments:
        first: float = sum(len(segment) + 1 for segment in segments[: segments.index("+")])
    else:
        first = len(rule.path) if rule.prefix else math.inf
    return first, not rule.prefix, -segments.count("+"), len(rule.path), rule.path
