# SPDX-License-Identifier: Apache-2.0
"""Token roles, which set the policies and limits of the tokens created with them (docs/operate/tokens-and-policies.md).

A role is a record with OpenBao's fields. This module does not access the storage.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from holdfast.auth import networks, settings
from holdfast.auth.settings import policy_names
from holdfast.auth.token.entry import TOKEN_TYPES, TokenEntry
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.framework.records import Record, given, nanoseconds, seconds, texts
from holdfast.logical import fields, globs
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError
from holdfast.logical.ttl import TtlLimits

_DEFAULT_SERVICE = TOKEN_TYPES.index("default-service")
_SUFFIX = re.compile(r"\w[\w.-]+\w", re.ASCII)
_ALLOWED = ("allowed_policies", "allowed_policies_glob")
_DISALLOWED = ("disallowed_policies", "disallowed_policies_glob")
_FLAGS = ("orphan", "renewable", "token_no_default_policy")
_LEGACY = ("period", "bound_cidrs", "explicit_max_ttl")  # Each is an alias of the same name with "token_" in front.
# Settings of AppRole roles and users that token roles lack, and what to use instead. OpenBao ignores them.
_REFUSED = {
    "token_ttl": "token_period, or ttl when you create a token",
    "token_max_ttl": "token_explicit_max_ttl",
    "token_policies": "allowed_policies",
    "token_strictly_bind_ip": "token_bound_cidrs",
}
_SHARED = {item.name: item for item in settings.PARAMETERS}
PARAMETERS = (
    Parameter("allowed_policies", "[]string", "Policies that the tokens may have.", normalize=str.lower),
    Parameter("allowed_policies_glob", "[]string", "The same, as patterns with *.", normalize=str.lower),
    Parameter("disallowed_policies", "[]string", "Policies that the tokens must not have.", normalize=str.lower),
    Parameter("disallowed_policies_glob", "[]string", "The same, as patterns with *.", normalize=str.lower),
    Parameter("orphan", "bool", "Create the tokens without a parent."),
    Parameter("renewable", "bool", "Whether the tokens can be renewed; true by default."),
    Parameter("path_suffix", help="Appended to the tokens' path, so that they can be revoked by prefix."),
    Parameter(
        "allowed_entity_aliases", "[]string", "Patterns for the entity_alias of new tokens.", normalize=str.lower
    ),
    Parameter("token_type", help="service or batch. With default-service or default-batch, a request may choose."),
    *(_SHARED["token_" + name] for name in ("no_default_policy", "num_uses", *_LEGACY)),
    *(
        replace(_SHARED["token_" + name], name=name, help=f"A legacy alias of token_{name}.", same_as="token_" + name)
        for name in _LEGACY
    ),
    *(replace(_SHARED[name], help=f"Not supported; use {instead}.") for name, instead in _REFUSED.items()),
)


def new(name: str) -> Record:
    """Return the record of a role that has only default settings."""
    return {
        **settings.TokenSettings().new(),
        **{key: [] for key in (*_ALLOWED, *_DISALLOWED)},
        "name": name,
        "orphan": False,
        "renewable": True,
        "path_suffix": "",
        "token_type": _DEFAULT_SERVICE,
        "period": 0,
        "explicit_max_ttl": 0,
        "bound_cidrs": None,
        "allowed_entity_aliases": None,
    }


def apply(role: Record, data: Mapping[str, Any], limits: TtlLimits) -> list[str]:
    """Update `role` in place with the fields of a request, and return warnings. Raises ApiError 400."""
    for name, instead in _REFUSED.items():
        if settings.read(data, name, _SHARED[name].kind):
            raise ApiError(400, f"a token role cannot enforce {name}; use {instead}")
    role |= {name: fields.boolean(data, name) for name in _FLAGS if name in data}
    role |= {name: policy_names(texts(data, name)) for name in _ALLOWED if name in data}
    for name in (*_DISALLOWED, "allowed_entity_aliases"):
        if name in data:
            role[name] = sorted({text.lower() for text in texts(data, name) if text})
    if "path_suffix" in data:
        role["path_suffix"] = _path_suffix(fields.string(data, "path_suffix"))
    if "token_num_uses" in data:
        role["token_num_uses"] = settings.read(data, "token_num_uses", "int")
    if "token_type" in data:
        role["token_type"] = _type_number(fields.string(data, "token_type"))
    warnings = [warning for name in _LEGACY if (warning := _apply_with_alias(role, data, name))]
    if token_type(role) == "batch":
        _check_batch(role)
    if (longest := seconds(role, "token_explicit_max_ttl")) > limits.longest:
        warnings.append(
            f"Given explicit max TTL of {longest} is greater than system/mount allowed value of "
            f"{limits.longest:.0f} seconds; the TTL of the role's tokens is capped accordingly"
        )
    return warnings


def _apply_with_alias(role: Record, data: Mapping[str, Any], legacy: str) -> str:
    """Update one setting that has a legacy name. Return a warning if the request uses both names, or else ""."""
    name = "token_" + legacy
    kind = _SHARED[name].kind

    def value(field: str) -> Any:
        return nanoseconds(data, field) if kind == "duration" else networks.given(data, field, masked=False) or None

    if given(data, name, kind):
        role[name], role[legacy] = value(name), 0 if kind == "duration" else None
        if given(data, legacy, kind):
            return f"Both '{name}' and deprecated '{legacy}' value supplied, ignoring the deprecated value"
    elif given(data, legacy, kind):
        role[name] = role[legacy] = value(legacy)
    return ""


def _path_suffix(text: str) -> str:
    if ".." in text:
        raise ApiError(400, "error registering path suffix: path cannot contain parent references")
    if text and not (text.isprintable() and _SUFFIX.search(text[:1000])):
        raise ApiError(400, r"given role path suffix contains invalid characters; must match \w[\w-.]+\w")
    return text


def _check_batch(role: Record) -> None:
    """Raise ApiError 400 if a role that creates only batch tokens has a setting that they cannot have."""
    conflicts = {
        "non-orphan tokens": not role["orphan"],
        "periodic tokens": role["token_period"],
        "renewable tokens": role["renewable"],
        "tokens with an explicit max TTL": role["token_explicit_max_ttl"],
    }
    for tokens, applies in conflicts.items():
        if applies:
            raise ApiError(400, f"'token_type' cannot be 'batch' when role is set to generate {tokens}")


def _type_number(name: str) -> int:
    if name == "default" or name not in TOKEN_TYPES:
        raise ApiError(400, f"invalid 'token_type' value \"{name}\"")
    return TOKEN_TYPES.index(name)


def allows_alias(role: Record, alias: str) -> bool:
    """Return whether a token of the role may get the entity with this alias."""
    return _matches_any(role["allowed_entity_aliases"] or (), alias.lower())


def token_type(role: Record) -> str:
    """Return the name of the role's token type."""
    number: int = role["token_type"] or _DEFAULT_SERVICE
    return TOKEN_TYPES[number]


def shown(role: Record) -> dict[str, Any]:
    """Return a role as it appears in the response to a read."""
    plain = (*_ALLOWED, *_DISALLOWED, *_FLAGS, "name", "path_suffix", "allowed_entity_aliases")
    durations = ("period", "token_period", "explicit_max_ttl", "token_explicit_max_ttl")
    return {
        **{name: role[name] for name in plain},
        **{name: seconds(role, name) for name in durations},
        **{name: role[name] for name in ("token_bound_cidrs", "bound_cidrs", "token_num_uses") if role[name]},
        "token_type": token_type(role),
    }


def restrict(role: Record, entry: TokenEntry) -> None:
    """Update a new token's `entry` in place with the role's name, path suffix, use limit, renewability and networks."""
    entry.role = role["name"]
    if role["path_suffix"]:
        entry.path += "/" + role["path_suffix"]
    entry.num_uses = int(_lesser(entry.num_uses, role["token_num_uses"]))
    entry.renewable = entry.renewable and role["renewable"]
    entry.bound_cidrs = role["token_bound_cidrs"]


def _lesser(first: float, second: float) -> float:
    """Return the stricter of two limits, where 0 means no limit."""
    return min(first, second) if first and second else first or second


def lifetime(role: Record, period: float, explicit_max: float) -> tuple[float, float, list[str]]:
    """Combine a token's own period and explicit maximum TTL with the role's, and return both and any warnings."""
    found, warnings = [], []
    for label, own, name in (("Explicit max TTL", explicit_max, "explicit_max_ttl"), ("Period", period, "period")):
        limit = seconds(role, "token_" + name)
        found.append(_lesser(own, limit))
        if own and limit:
            warnings.append(
                f"{label} specified both during creation call and in role; "
                f"using the lesser value of {int(found[-1])} seconds"
            )
    return found[1], found[0], warnings


def longest_batch_ttl(role: Record) -> float:
    """Return the role's limit for the TTL of a batch token, or 0 for none. Such a token ends after one period."""
    return _lesser(seconds(role, "token_period"), seconds(role, "token_explicit_max_ttl"))


def lists_policies(role: Record) -> bool:
    """Return whether the role decides which policies a token may have. If not, the token's parent does."""
    return any(role[name] for name in (*_ALLOWED, *_DISALLOWED))


async def policies(role: Record, wanted: Iterable[str], parent: Iterable[str], *, without_default: bool) -> set[str]:
    """Return the policies of a new token, for a role that lists policies. Raises ApiError 400 if it forbids one.

    The token gets the `wanted` policies. Without any, it gets `allowed_policies`, or the `parent`'s policies if the
    role only disallows some. The result may include policies that the parent lacks.
    """
    denied = set(role["disallowed_policies"])

    def disallowed(name: str) -> bool:
        return name in denied or _matches_any(role["disallowed_policies_glob"], name)

    default = [] if without_default or disallowed("default") else ["default"]
    allowed, patterns = policy_names([*role["allowed_policies"], *default]), role["allowed_policies_glob"]
    limited = any(role[name] for name in _ALLOWED)
    names, exact = policy_names([*(policy_names(wanted) or (allowed if limited else parent)), *default]), set(allowed)
    with TimeSlicer() as rest:
        for name in names if limited else ():
            await rest()
            if name not in exact and not _matches_any(patterns, name):
                raise ApiError(
                    400,
                    f"token policies ({_quoted(names)}) must be subset of the role's allowed policies "
                    f"({_quoted(allowed)}) or glob policies ({_quoted(patterns)})",
                )
        for name in names:
            await rest()
            if disallowed(name):
                raise ApiError(400, f'token policy "{name}" is disallowed by this role')
    return set(names)


def _quoted(names: Iterable[str]) -> str:
    return "[" + " ".join(f'"{name}"' for name in names) + "]"


def _matches_any(patterns: Iterable[str], name: str) -> bool:
    return any(globs.matches(name, pattern.split("*")) for pattern in patterns)
