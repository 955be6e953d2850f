# SPDX-License-Identifier: Apache-2.0
"""Identity templates in the paths of policy rules, such as `{{identity.entity.name}}`. This module does no I/O."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace

from holdfast.core.paths import Paths
from holdfast.core.policy.acl import Rule

# Both expressions take linear time, because the parser has refused any path with an unclosed template.
_TEMPLATE = re.compile(r"\{\{(.*?)\}\}", re.DOTALL)
_KNOWN = re.compile(
    r"identity\.(entity|groups\.(ids|names)\..+)\.(id|name|metadata\..+)"
    r"|identity\.entity\.aliases\.auth_[^.]+\.(id|name|(custom_)?metadata\..+)",
    re.DOTALL,
)
_WILDCARD = re.compile(r"[*+]")


def names(path: str) -> list[str]:
    """Return the templates in a rule's path."""
    return [name.strip() for name in _TEMPLATE.findall(path)]


def unknown(path: str) -> list[str]:
    """Return the templates in a rule's path that never have a value."""
    return [name for name in names(path) if not _KNOWN.fullmatch(name)]


def expanded(rule: Rule, values: Mapping[str, str], paths: Paths) -> Rule | None:
    """Return a templated rule for one entity, or None if it does not apply to that entity.

    A value that could reach another entity's paths grants nothing, but still denies. With an empty one, the rule also
    keeps its restrictions and hides wider rules, as it would on OpenBao and Vault.
    """
    used = names(rule.path)
    if any(name not in values for name in used):
        return None
    permission = rule.permission
    unusable = [values[name] for name in used if not _may_grant(values[name], slashes=rule.slashes)]
    if unusable and permission.capabilities - {"deny"}:
        if any(unusable):
            return None
        permission = replace(permission, capabilities=frozenset(), allowed={})
    path = _TEMPLATE.sub(lambda found: values[found[1].strip()], rule.path)
    return replace(rule, path=paths.canonical(path, final_slash=rule.prefix), permission=permission, templated=False)


def _may_grant(value: str, *, slashes: bool) -> bool:
    """Return whether a value is one name without a wildcard or, with `slashes`, several with a slash between them."""
    segments = value.split("/")
    return all(segments) and (slashes or len(segments) == 1) and not _WILDCARD.search(value)


def generalized(rule: Rule) -> Rule:
    """Return a rule that matches the paths of a templated rule for all entities, and possibly more."""
    parts = ["+" if "\0" in part else part for part in _TEMPLATE.sub("\0", rule.path).split("/")]
    if rule.prefix and parts[-1] == "+":
        parts[-1] = ""
    return replace(rule, path="/".join(parts), segments="+" in parts, templated=False)
