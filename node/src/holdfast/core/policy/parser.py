# SPDX-License-Identifier: Apache-2.0
"""A parser that turns the text of a policy into rules, or into an error message for its author. It does no I/O."""

from __future__ import annotations

import math
import re
from datetime import datetime
from typing import Any

from holdfast import durations
from holdfast.core.paths import Paths
from holdfast.core.policy import templates
from holdfast.core.policy.acl import Permission, Rule, merged_parameters
from holdfast.core.policy.hcl import PolicySyntaxError, parse
from holdfast.core.policy.list_filter import check_filter
from holdfast.core.policy.parameters import Rules

CAPABILITIES = frozenset({"create", "read", "update", "patch", "delete", "list", "scan", "sudo", "deny"})
_LEGACY = {  # These shorthands predate the patch and scan capabilities. OpenBao does not grant those either.
    "deny": ["deny"],
    "read": ["read", "list"],
    "write": ["create", "read", "update", "delete", "list"],
    "sudo": ["create", "read", "update", "delete", "list", "sudo"],
}
_ATTRIBUTES = {
    "capabilities", "policy", "allowed_parameters", "denied_parameters", "required_parameters", "comment", "expiration",
    "pagination_limit", "list_scan_response_keys_filter_path", "min_wrapping_ttl", "max_wrapping_ttl",
}  # fmt: skip
_UNSUPPORTED_ATTRIBUTES = {
    "mfa_methods": "there is no multi-factor authentication",
    "control_group": "there are no control groups",
}


def parse_policy(text: str, paths: Paths) -> list[Rule]:
    """Return the effective rules of a policy. Raises PolicySyntaxError with a message for the policy's author."""
    return [rule for _, rule in all_rules(text, paths)]


def read_new_policy(text: str, paths: Paths) -> tuple[list[Rule], list[str]]:
    """Return the rules of a policy that is being written, and a warning for each rule that can never apply.

    Raises PolicySyntaxError, also if such a rule denies something.
    """
    rules = all_rules(text, paths)
    warnings = []
    for path, rule in rules:
        if unknown := templates.unknown(path):
            cause = f'the rule for path "{path}" never applies, because {unknown[0]} is not an identity template'
            if "deny" in rule.permission.capabilities or rule.permission.denied:
                raise PolicySyntaxError(f"{cause}, so it would deny nothing; correct it (see docs/use/identity.md)")
            warnings.append(f"{cause}; see docs/use/identity.md")
    return [rule for _, rule in rules], warnings


def all_rules(text: str, paths: Paths) -> list[tuple[str, Rule]]:
    """Return every rule of a policy together with its path as written. Raises PolicySyntaxError."""
    attributes, blocks = parse(text)
    unknown = set(attributes) - {"name", "comment"}
    if unknown:
        raise PolicySyntaxError(f'invalid key "{min(unknown)}"; a policy holds path blocks only')
    return [(path, _rule(path, body, paths)) for path, body in blocks]


def _rule(path: str, body: dict[str, Any], paths: Paths) -> Rule:
    where = f'path "{path}"'
    for name, reason in _UNSUPPORTED_ATTRIBUTES.items():
        if name in body:
            raise PolicySyntaxError(f"{where}: {name} is not supported because {reason}; remove it")
    unknown = set(body) - _ATTRIBUTES
    if unknown:
        raise PolicySyntaxError(f'{where}: invalid key "{min(unknown)}"')
    capabilities = body.get("capabilities")
    if "policy" in body:
        if not isinstance(body["policy"], str) or body["policy"] not in _LEGACY:
            raise PolicySyntaxError(f'{where}: invalid policy "{body["policy"]}"')
        capabilities = [*_LEGACY[body["policy"]], *(capabilities or [])]
    if capabilities is None:
        capabilities = []
    if not isinstance(capabilities, list):
        raise PolicySyntaxError(f"{where}: capabilities must be a list")
    for capability in capabilities:
        if not isinstance(capability, str) or capability not in CAPABILITIES:
            raise PolicySyntaxError(f'{where}: invalid capability "{capability}"')
    required = body.get("required_parameters", [])
    if not isinstance(required, list) or any(not isinstance(name, str) for name in required):
        raise PolicySyntaxError(f"{where}: required_parameters must be a list of names")
    permission = Permission(
        frozenset({"deny"}) if "deny" in capabilities else frozenset(capabilities),
        _parameters(where, body, "allowed_parameters"),
        _parameters(where, body, "denied_parameters"),
        [name.lower() for name in required],
        _pagination_limit(where, body),
        _list_filter_template(where, body, capabilities),
        _wrapping_ttl(where, body, "min_wrapping_ttl"),
        _wrapping_ttl(where, body, "max_wrapping_ttl"),
    )
    if 0 < permission.most_wrap < permission.least_wrap:
        raise PolicySyntaxError(f"{where}: max_wrapping_ttl cannot be less than min_wrapping_ttl")
    if not _balanced(path):
        raise PolicySyntaxError(f"{where}: unbalanced templating characters; every {{{{ needs its }}}}")
    if "+*" in path:
        raise PolicySyntaxError(f"{where}: invalid use of wildcards ('+*' is forbidden)")
    prefix = path.endswith("*")
    if path.startswith("//"):  # One leading slash is allowed. With two, the rule can never match a request.
        return Rule(path, prefix, False, permission, _expires(where, body))
    path, templated = path.removesuffix("*"), "{{" in path
    path = path.removeprefix("/") if templated else paths.canonical(path, final_slash=prefix)
    segments = path.startswith("+/") or "/+" in path or path == "+"
    return Rule(path, prefix, segments, permission, _expires(where, body), templated)


def _balanced(path: str) -> bool:
    """Return whether every "{{" has a matching "}}", counted as OpenBao does.

    An incomplete template must be rejected, because the mistake could silently disable a deny rule.
    """
    before, *templates = path.split("{{")
    return "}}" not in before and all(part.count("}}") == 1 for part in templates)


def _pagination_limit(where: str, body: dict[str, Any]) -> int:
    value = body.get("pagination_limit", 0)
    if isinstance(value, str) and re.fullmatch(r"\d{1,18}", value, re.ASCII):
        value = int(value)
    if isinstance(value, bool) or not isinstance(value, int) or value < 0:
        raise PolicySyntaxError(f"{where}: pagination_limit must be a whole number")
    return value


def _wrapping_ttl(where: str, body: dict[str, Any], name: str) -> float:
    try:
        seconds = durations.parse(body.get(name))
    except ValueError as error:
        raise PolicySyntaxError(f"{where}: error parsing {name}: {error}") from None
    if seconds < 0:
        raise PolicySyntaxError(f"{where}: {name} cannot be negative")
    return seconds


def _list_filter_template(where: str, body: dict[str, Any], capabilities: list[str]) -> str:
    name = "list_scan_response_keys_filter_path"
    value = body.get(name, "")
    if not isinstance(value, str):
        raise PolicySyntaxError(f"{where}: {name} must be a string")
    if value and "list" not in capabilities:
        raise PolicySyntaxError(f"{where}: {name} needs to be used on a path with the list capability")
    try:
        if value:
            check_filter(value)
    except ValueError as error:
        raise PolicySyntaxError(f"{where}: {name} cannot be used: {error}") from None
    return value


def _expires(where: str, body: dict[str, Any]) -> float:
    """Return the rule's expiry as a Unix time, or infinity if it has none.

    The policy gives an RFC 3339 date or a Unix time.
    """
    value = body.get("expiration")
    if value in (None, ""):
        return math.inf
    try:
        if isinstance(value, bool) or not isinstance(value, int | str):
            raise TypeError
        if isinstance(value, str) and not value.isdigit():
            moment = datetime.fromisoformat(value)
            if moment.tzinfo is None:
                raise ValueError
            return moment.timestamp()
        return float(value)
    except (ValueError, TypeError, OverflowError):
        raise PolicySyntaxError(f"{where}: invalid expiration time; use the form 2030-01-31T12:00:00Z") from None


def _parameters(where: str, body: dict[str, Any], name: str) -> Rules:
    value = body.get(name) or {}
    found: Rules = {}
    for part in value if isinstance(value, list) else [value]:  # A JSON policy may contain a list of blocks.
        if not isinstance(part, dict) or any(not isinstance(values, list) for values in part.values()):
            raise PolicySyntaxError(f"{where}: {name} must map names to lists of values")
        # Names that differ only in case are merged, as they would be across two policies.
        for key, values in part.items():
            found = merged_parameters(found, {key.lower(): values})
    return found
