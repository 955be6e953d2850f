# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The values of secrets as JSON text. A number keeps its digits, which Python's own types would round. No I/O."""

from __future__ import annotations

import json
import typing as t

SETTINGS = ("max_versions", "cas_required", "metadata_cas_required", "delete_version_after", "custom_metadata")
MOUNT_FIELDS = ("type", "description", "local", "seal_wrap", "external_entropy_access", "config", "options")
SET_BY_SERVER = ("name", "version", "modified")  # In a policy.
DEFAULTS: tuple[object, ...] = (None, 0, "", "0s", [], {})

Fields = dict[str, t.Any]


class Digits(str):
    """A number as the server has written it."""

    __slots__ = ()


def _parse_integer(digits: str) -> int | Digits:
    if len(digits) < 19 and digits != "-0":
        return int(digits)
    return Digits(digits)


_DECODER = json.JSONDecoder(parse_float=Digits, parse_int=_parse_integer)


def parse(content: bytes | str) -> t.Any:
    """Decode JSON. Only small integers become Python's numbers."""
    return _DECODER.decode(content if isinstance(content, str) else content.decode())


def text(value: t.Any) -> str:
    """Encode a result of `parse`. Equal values give equal text."""
    if isinstance(value, dict):
        members = []
        for key in sorted(value):
            encoded = text(value[key])
            members.append(f"{json.dumps(key)}:{encoded}")
        return "{" + ",".join(members) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(text, value)) + "]"
    return str(value) if isinstance(value, Digits) else json.dumps(value)


def differing_keys(first_secret: str, second_secret: str) -> list[str]:
    """Return the names of the keys in which two secrets differ."""
    first = _texts_by_key(first_secret)
    second = _texts_by_key(second_secret)
    return sorted(key for key in {*first, *second} if first.get(key) != second.get(key))


def _texts_by_key(secret: str) -> dict[str, str]:
    fields = parse(secret) or {}
    return {key: text(value) for key, value in fields.items()}


def settings(data: t.Mapping[str, t.Any]) -> Fields:
    """Return the writable, non-default fields of a secret's metadata or of a mount's KV configuration."""
    return {name: data[name] for name in SETTINGS if data.get(name) not in DEFAULTS}


def policy(data: t.Mapping[str, t.Any]) -> Fields:
    """Return the writable fields of a policy that are not at their defaults."""
    return {name: value for name, value in data.items() if name not in SET_BY_SERVER and value not in DEFAULTS}


def changes(actual: t.Mapping[str, t.Any], wanted: t.Mapping[str, t.Any]) -> Fields:
    """Return the fields to write so that `actual` becomes `wanted`. One that `wanted` lacks is reset."""
    target = {}
    for name, value in actual.items():
        if value not in DEFAULTS:
            target[name] = "0s" if name == "delete_version_after" else type(value)()
    target.update(wanted)

    changed = {}
    for name, value in sorted(target.items()):
        both_are_default = value in DEFAULTS and actual.get(name) in DEFAULTS
        if value != actual.get(name) and not both_are_default:
            changed[name] = value
    return changed
