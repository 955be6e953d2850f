# SPDX-License-Identifier: Apache-2.0
"""Type checks for the bodies of endpoints without an envelope, with the error messages of Go's JSON decoder."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Any

from holdfast.http.body import decode_object, json_kind
from holdfast.http.complexity import JsonLimits
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError

STRING, BOOL, INT, UINT, STRINGS = "string", "bool", "int", "uint", "[]string"


async def typed(body: bytes, limits: JsonLimits, struct: str, fields: Collection[Parameter]) -> dict[str, Any]:
    """Decode the body and check the types of `fields`. A null counts as absent. Raise ApiError 400 for a wrong type."""
    data = _named(await decode_object(body, limits), [field.name for field in fields])
    for field in fields:
        name, kind = field.name, field.kind
        value = data.get(name)
        if value is None:
            data.pop(name, None)
        elif not _fits(value, kind):
            shown = json_kind(value)
            if kind in (INT, UINT) and shown == "number":
                shown = f"number {value}"
            raise ApiError(
                400,
                f"failed to decode JSON input: json: cannot unmarshal {shown} "
                f"into Go struct field {struct}.{name} of type {kind}",
            )
    return data


def _named(data: dict[str, Any], names: Iterable[str]) -> dict[str, Any]:
    """Match keys to `names` ignoring case, as Go does for struct fields. If several keys match, the last one counts."""
    if data.keys() <= set(names):
        return data
    folded = {name.casefold(): name for name in names}
    found: dict[str, Any] = {}
    for key, value in data.items():
        name = folded.get(key.casefold(), key)
        if value is not None or name not in found:
            found[name] = value
    return found


def _fits(value: Any, kind: str) -> bool:
    if kind == STRING:
        return isinstance(value, str)
    if kind == BOOL:
        return isinstance(value, bool)
    if kind == STRINGS:
        return isinstance(value, list) and all(isinstance(item, str) for item in value)
    if isinstance(value, bool) or not isinstance(value, int):
        return False
    return -(2**63) <= value < 2**63 if kind == INT else 0 <= value < 2**64
