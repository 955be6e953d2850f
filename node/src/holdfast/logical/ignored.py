# SPDX-License-Identifier: Apache-2.0
"""The fields of a request that its route does not declare. No handler gets them, and the response warns of them.

A policy can restrict only the fields that a route declares, and a misspelt field may be a security setting. Such a
field is refused only where it would leave a role, or a similar object, with more access than its author intended.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from typing import Any

from holdfast.logical.fields import parse_duration
from holdfast.logical.path_spec import Grants, PathSpec
from holdfast.logical.response import ApiError, Operation, Response

_PAGE = frozenset({"after", "limit"})
_WRITES = (Operation.UPDATE, Operation.PATCH)
_RESTRICTION = re.compile(
    r"(^|_)bound_|^(allowed_(?!managed_keys$)|disallowed_|denied_|cel_program$|disabled$)|(^|_)(max_ttl|num_uses)$"
)
_EMPTY_STRING = re.compile(r"|false|null|\[\]|\{\}|0+(\.0+)?|(0+(ms|s|m|h|d))+")
_MAX_NAME_CHARS = 100
_MAX_EXPLAINED = 20
_SEE_HELP = "add ?help=1 to the path to see its fields"
# The fields that do what an ignored one was meant to do. The first that a route supports is suggested.
_REPLACEMENTS = {
    "bound_cidr_list": ("cidr_list", "token_bound_cidrs"),
    "bound_cidrs": ("token_bound_cidrs",),
    "default_ttl": ("default_lease_ttl",),
    "entity_id": ("canonical_id",),
    "explicit_max_ttl": ("token_explicit_max_ttl",),
    "max_ttl": (
        "token_max_ttl",
        "token_explicit_max_ttl",
        "explicit_max_ttl",
        "max_lease_ttl",
        "delete_version_after",
        "ttl",
    ),
    "num_uses": ("token_num_uses",),
    "secret_id_bound_cidrs": ("cidr_list",),
    "secret_id_num_uses": ("num_uses",),
    "secret_id_ttl": ("ttl",),
    "token_explicit_max_ttl": ("explicit_max_ttl",),
    "token_max_ttl": ("explicit_max_ttl", "max_lease_ttl"),
    "token_num_uses": ("num_uses",),
    "token_period": ("period",),
    "token_policies": ("policies",),
    "token_ttl": ("ttl", "default_lease_ttl"),
    "ttl": ("token_ttl", "default_lease_ttl", "delete_version_after"),
}


def is_empty(value: object) -> bool:
    """Return whether a value sets nothing. The command line sends every value as a string, such as "0" or "false"."""
    if isinstance(value, str):
        return len(value) <= _MAX_NAME_CHARS and bool(_EMPTY_STRING.fullmatch(value.strip().lower()))
    return not value or value == [""]


def declared(operation: Operation, data: Mapping[str, Any], route: PathSpec[Any]) -> dict[str, Any]:
    """Return the fields that a handler of the route may read.

    Raises ApiError 400 if the route defines access, and a write has a restriction that it would ignore.
    """
    known = route.parameter_names
    if operation in (Operation.LIST, Operation.SCAN):
        known |= _PAGE
    if operation in _WRITES and route.defines_access:
        for name in data:
            if name not in known and _is_lost_restriction(name, data, route):
                raise ApiError(400, f"this path cannot enforce {name[:_MAX_NAME_CHARS]}; {_advice(name, route)}")
    return {name: value for name, value in data.items() if name in known}


def surplus_warnings(ignored: Mapping[str, Any], route: PathSpec[Any], prefix: str = "") -> list[str]:
    """Return the warnings about those ignored fields that were meant to set something. `prefix` precedes each name."""
    names = _surplus(ignored, route)
    return _unrecognized([prefix + name for name in names]) + _explanations(names, route, prefix)


def with_warnings(
    answer: Response | None, route: PathSpec[Any], data: Mapping[str, Any], used: Collection[str], path: Collection[str]
) -> Response | None:
    """Return a successful response with warnings about the ignored fields in `data`.

    `used` names the fields that the handler got. `path` names the path parameters, which override fields of the same
    name. A response with a body lists every ignored field, as in OpenBao. One without a body gets a body only if the
    route stores settings, because 204 can also mean "not found", and only for a field that was meant to set something.
    """
    ignored = {name: value for name, value in data.items() if name not in used and name not in path}
    if answer is None:
        stores = Operation.READ in route.handlers or route.grants is not Grants.NEVER
        warnings = surplus_warnings(ignored, route) if stores else []
        return Response(warnings=warnings) if warnings else None
    if answer.status is None and answer.stream is None:
        warnings = _unrecognized(ignored)
        if replaced := sorted(name for name in data if name in path):
            warnings.append(
                "Endpoint replaced the value of these parameters with the values captured from the endpoint's path: "
                f"[{' '.join(replaced)}]"
            )
        if ignored:
            warnings += _explanations(_surplus(ignored, route), route)
        if warnings:
            answer.warnings = [*(answer.warnings or []), *warnings]
    return answer


def _surplus(ignored: Mapping[str, Any], route: PathSpec[Any]) -> list[str]:
    """Return the ignored fields that have a value, and that a client cannot have copied from a read."""
    return [name for name, value in ignored.items() if name not in route.read_only and not is_empty(value)]


def _is_lost_restriction(name: str, data: Mapping[str, Any], route: PathSpec[Any]) -> bool:
    """Return whether an ignored field has a restriction that the request does not also set in the field that works."""
    if not _RESTRICTION.search(name) or is_empty(data[name]):
        return False
    replacement = _replacement(name, route)
    return not replacement or not _is_same_limit(data.get(replacement), data[name])


def _is_same_limit(value: object, other: object) -> bool:
    """Return whether two values are equal, or are two spellings of one duration or number."""
    try:
        return value == other or parse_duration(value) == parse_duration(other)
    except (ValueError, OverflowError):
        return False


def _unrecognized(names: Collection[str]) -> list[str]:
    """Return OpenBao's warning about these ignored fields, if there are any."""
    return [f"Endpoint ignored these unrecognized parameters: [{' '.join(sorted(names))}]"] if names else []


def _explanations(names: list[str], route: PathSpec[Any], prefix: str = "") -> list[str]:
    """Return a warning with advice for each ignored field that is a restriction, or that has another name here."""
    return [
        f"{prefix}{name[:_MAX_NAME_CHARS]} has no effect here; {_advice(name, route, prefix)}"
        for name in names[:_MAX_EXPLAINED]
        if _RESTRICTION.search(name[:_MAX_NAME_CHARS]) or _replacement(name, route)
    ]


def _advice(name: str, route: PathSpec[Any], prefix: str = "") -> str:
    if replacement := _replacement(name, route):
        return f"use {prefix}{replacement}"
    return route.limits_advice or _SEE_HELP


def _replacement(name: str, route: PathSpec[Any]) -> str:
    """Return the route's field that does what the ignored field `name` was meant to do, or an empty string."""
    supported = {item.name for item in route.parameters if not item.help.startswith("Not supported")}
    if name.startswith("token_") and any(field.startswith("token_") for field in supported):
        return ""  # The fields without this prefix are about something else, such as a secret ID.
    return next((field for field in _REPLACEMENTS.get(name, ()) if field in supported), "")
