# SPDX-License-Identifier: Apache-2.0
"""Identity templates in the paths of policy rules, such as `{{identity.entity.name}}`. This module does no I/O."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace

from holdfast.core.paths import Paths
from holdfast.core.policy.acl import Rule

_TEMPLATE = re.compile(r"\{\{\s*(.*?)\s*\}\}", re.DOTALL)
_KNOWN = re.compile(
    r"identity\.(entity|groups\.(ids|names)\..+)\.(id|name|metadata\..+)"
    r"|identity\.entity\.aliases\.auth_[^.]+\.(id|name|(custom_)?metadata\..+)"
)
_UNSAFE = re.compile(r"[/*+]")


def unknown(path: str) -> list[str]:
    """Return the templates in a rule's path that never have a value."""
    return [name for name in _TEMPLATE.findall(path) if not _KNOWN.fullmatch(name)]


def is_unsafe(rule: Rule, values: Mapping[str, str]) -> bool:
    """Return whether a value for one of the rule's templates contains a slash or a wildcard."""
    return any(_UNSAFE.search(values.get(name, "")) for name in _TEMPLATE.findall(rule.path))


def expanded(rule: Rule, values: Mapping[str, str], paths: Paths) -> Rule | None:
    """Return a templated rule for one entity, or None if it does not apply to that entity.

    A value with a slash or a wildcard could reach another entity's paths, so it grants nothing. It still denies.
    """
    if any(name not in values for name in _TEMPLATE.findall(rule.path)):
        return None
    if is_unsafe(rule, values) and rule.permission.capabilities - {"deny"}:
        return None
    path = _TEMPLATE.sub(lambda found: values[found[1]], rule.path)
    return replace(rule, path=paths.canonical(path, final_slash=rule.prefix), templated=False)
