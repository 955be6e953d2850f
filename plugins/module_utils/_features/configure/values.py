# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Comparison of declared values with those that a server returns.

Servers change the spelling of what they store: `20m` is read as 1200, and "b, a" as a list. The type of the server's
value decides how to compare.
"""

from __future__ import annotations

import json
import re
import typing as t

from ..._base.duration import seconds
from ..._base.errors import RaftError
from ..._base.policy_tokens import tokens
from .entries import Fields, suggestion

BOOLEANS = {"true": True, "t": True, "1": True, "false": False, "f": False, "0": False, "": False}
UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
# Fields that are returned under another name. The record finds that name by the value, unless the value is empty.
RENAMED = {"root_rotation_statements": "root_credentials_rotate_statements", "bound_cidr_list": "secret_id_bound_cidrs"}


def differing(wanted: Fields, actual: Fields) -> list[str]:
    """Return the names of the fields in `wanted` that `actual` lacks, or has with another value.

    Servers leave out some fields that are empty. Such a field counts as equal, unless its name looks like a typing
    error. They also leave out an older name, such as `policies` for `token_policies`, unless the object was written
    with it.
    """

    def matches(name: str, value: t.Any) -> bool:
        if name in actual:
            return same(name, value, actual[name])
        if f"token_{name}" in actual:
            return same(name, value, actual[f"token_{name}"])
        if is_empty(value) and RENAMED.get(name) in actual.keys() - wanted.keys():
            return is_empty(actual[RENAMED[name]])
        return is_empty(value) and not suggestion(name, set(actual) - set(wanted))

    return [name for name, value in wanted.items() if not matches(name, value)]


def same(name: str, wanted: t.Any, actual: t.Any) -> bool:
    """Return whether writing `wanted` to the field `name` would leave it at `actual`."""
    if actual is None or wanted is None:
        return is_empty(wanted) and is_empty(actual)
    if isinstance(actual, bool):
        return BOOLEANS.get(str(wanted).strip().lower()) is actual
    if isinstance(actual, (int, float)):
        return _number(wanted) == actual
    if isinstance(actual, list):
        return _same_items(name, wanted, actual)
    if isinstance(actual, dict):
        wanted_mapping = _mapping(wanted)
        if name == "bound_claims":  # Servers store it unchanged, and a claim matches only a value of its own type.
            return wanted_mapping == actual
        return wanted_mapping is not None and _same_mapping(wanted_mapping, actual)
    return _same_text(name, wanted, str(actual))


def is_empty(value: t.Any) -> bool:
    """Return whether a value is the default of its type."""
    return not value or value in ("0", "0s", "false")


def _number(value: t.Any) -> float | None:
    """Return a number, or a duration in seconds, or None if `value` is neither."""
    text = str(value).strip() or "0"
    if re.fullmatch(r"-?\d+", text):
        return int(text)  # A float would round large numbers.
    try:
        return seconds(text)
    except RaftError:
        return None


def _text(value: t.Any) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value).strip()


def _same_mapping(wanted: Fields, actual: Fields) -> bool:
    """Compare two mappings. In a mapping of texts, such as SSH extensions, a key counts even if its value is empty."""
    if all(isinstance(value, str) for value in actual.values()) and set(wanted) != set(actual):
        return False
    for key in set(wanted) & set(actual):  # Servers do not split text at commas here.
        pair = (wanted[key], actual[key])
        has_list = any(isinstance(value, list) for value in pair)
        has_commas = any(isinstance(value, str) and "," in value for value in pair)
        if has_list and has_commas:
            return False
    return not differing(wanted, actual) and all(is_empty(actual[key]) for key in set(actual) - set(wanted))


def _same_text(name: str, wanted: t.Any, actual: str) -> bool:
    if isinstance(wanted, dict):
        return _mapping(actual) == wanted
    if isinstance(wanted, list):
        return _same_items(name, wanted, actual.split(","))
    if _text(wanted) == actual.strip():
        return True
    if name == "userattr":  # The LDAP auth method stores it in lower case.
        return _text(wanted).lower() == actual
    if name == "policy":
        try:
            return tokens(str(wanted)) == tokens(actual)
        except RaftError:
            return False
    is_duration = actual.endswith(("s", "m", "h")) and _number(actual) is not None
    return is_duration and _number(wanted) == _number(actual)


def _same_items(name: str, wanted: t.Any, actual: t.Sequence[t.Any]) -> bool:
    """Compare two lists as sets, because servers sort some fields and remove duplicates.

    Database statements keep their order.
    """
    if name.endswith("_statements"):
        statements = wanted if isinstance(wanted, list) else [wanted]
        wanted_texts = [_text(statement) for statement in statements if statement]
        actual_texts = [text for text in map(_text, actual) if text]
        return wanted_texts == actual_texts
    if isinstance(wanted, list):
        items = wanted
    elif isinstance(wanted, dict):
        items = [wanted]
    else:
        items = _text(wanted).split(",")
    if any(isinstance(item, (dict, list)) for item in actual):
        if len(items) != len(actual):
            return False
        for item in items:
            if not any(same(name, item, stored_item) for stored_item in actual):
                return False
        return True

    def normal(item: t.Any) -> str:
        text = re.sub(r"^([\d.]+)/32$|^([\da-fA-F:]+)/128$", lambda address: address[1] or address[2], _text(item))
        return text.lower() if "policies" in name else text  # Policy names are not case-sensitive.

    return set(map(normal, items)) - {""} == set(map(normal, actual)) - {""}


def _mapping(value: t.Any) -> Fields | None:
    """Return a mapping that is given as such, as JSON or as `key=value` pairs, or None for anything else."""
    if isinstance(value, str):
        try:
            value = json.loads(value or "{}")
        except ValueError:
            value = value.split(",")
    if isinstance(value, list) and all(isinstance(item, str) and "=" in item for item in value):
        return dict(item.strip().split("=", 1) for item in value)
    return value if isinstance(value, dict) else None
