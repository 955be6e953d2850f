# SPDX-License-Identifier: Apache-2.0
"""The fields of a request that its route does not declare. No handler gets them, and the response warns of them.

A policy can restrict only the fields that a route declares, and a misspelt field may be a security setting.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from typing import Any

from holdfast.logical.path_spec import Grants, PathSpec
from holdfast.logical.response import ApiError, Operation, Response

_PAGE = frozenset({"after", "limit"})
_WRITES = (Operation.UPDATE, Operation.PATCH)
_RESTRICTION = re.compile(
    r"(^|_)bound_|^(allowed_(?!managed_keys$)|disallowed_|denied_|cel_program$|disabled$)|(^|_)(max_ttl|num_uses)$"
)


def declared(operation: Operation, data: Mapping[str, Any], names: frozenset[str]) -> dict[str, Any]:
    """Return the fields that a handler may read. `names` are those of its route's parameters.

    Raises ApiError 400 if a write has another field that is meant to restrict access.
    """
    known = names | _PAGE if operation in (Operation.LIST, Operation.SCAN) else names
    if operation in _WRITES:
        refuse_restrictions([name for name in data if name not in known and data[name]])
    return {name: value for name, value in data.items() if name in known}


def refuse_restrictions(ignored: Collection[str]) -> None:
    """Raise ApiError 400 if one of these fields, which would be ignored, is meant to restrict access."""
    for name in filter(_RESTRICTION.search, ignored):
        raise ApiError(400, f"this path cannot enforce {name[:100]}; add ?help=1 to the path to see its fields")


def unrecognized(names: Collection[str]) -> list[str]:
    """Return OpenBao's warning about these ignored fields, if there are any."""
    return [f"Endpoint ignored these unrecognized parameters: [{' '.join(sorted(names))}]"] if names else []


def with_warnings(
    answer: Response | None, route: PathSpec[Any], data: Mapping[str, Any], used: Collection[str], path: Collection[str]
) -> Response | None:
    """Return a successful response with warnings about the ignored fields in `data`.

    `used` names the fields that the handler got. `path` names the path parameters, which override fields of the same
    name. A response without a body gets one only if the route stores settings, because 204 can also mean "not found",
    and only for a field with a value, because clients send many empty ones.
    """
    ignored = [name for name in data if name not in used and name not in path]
    if answer is None:
        stores = Operation.READ in route.handlers or route.grants is not Grants.NEVER
        warnings = unrecognized([name for name in ignored if data[name]]) if stores else []
        return Response(warnings=warnings) if warnings else None
    if answer.status is None and answer.stream is None:
        warnings = unrecognized(ignored)
        if replaced := sorted(name for name in data if name in path):
            warnings.append(
                "Endpoint replaced the value of these parameters with the values captured from the endpoint's path: "
                f"[{' '.join(replaced)}]"
            )
        if warnings:
            answer.warnings = [*(answer.warnings or []), *warnings]
    return answer
