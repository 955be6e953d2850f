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
_WILDCARD = re.compile(r"[*+]")


def names(path: str) -> list[str]:
    """Return the templates in a rule's path."""
    return _TEMPLATE.findall(path)


def unknown(path: str) -> list[str]:
    """Return the templates in a rule's path that never have a value."""
    return [name for name in names(path) if not _KNOWN.fullmatch(name)]


def expanded(rule: Rule, values: Mapping[str, str], paths: Paths) -> Rule | None:
    """Return a templated rule for one entity, or None if it does not apply to that entity.

    A value with a wildcard could reach another entity's paths, so it grants nothing. The same holds for a slash, unless
    the policy allows slashes and it stands between two names. Both still deny.
    """
    if any(name not in values for name in names(rule.path)):
        return None
    text = "".join(values[name] for name in names(rule.path))
    slashes = rule.slashes and all("" not in values[name].split("/") for name in names(rule.path))
    if (_WILDCARD.search(text) or ("/" in text and not slashes)) and rule.permission.capabilities - {"deny"}:
        return None
    path = _TEMPLATE.sub(lambda found: values[found[1]], rule.path)
    return replace(rule, path=paths.canonical(path, final_slash=rule.prefix), templated=False)


def generalized(rule: Rule) -> Rule:
    """Return a rule that matches the paths of a templated rule for all entities, and possibly more."""
    parts = ["+" if "\0" in part else part for part in _TEMPLATE.sub("\0", rule.path).split("/")]
    if rule.prefix and parts[-1] == "+":
        parts[-1] = ""
    return replace(rule, path="/".join(parts), segments="+" in parts, templated=False)
