# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rules for the stored fields that an entry does not declare. This module does no I/O."""

from __future__ import annotations

import collections
import json
import typing as t

from . import passwords, secret_fields, spelling, values
from .change import HIDDEN
from .entries import Fields, texts_in
from .path_help import PathHelp, known_default

# Names of one setting, apart from the pairs such as `ttl` and `token_ttl`, and those that a path's help gives.
SYNONYMS = {**values.RENAMED, "lease": "ttl", "rules": "policy", "method_name": "name"}
SYNONYMS.update(member_entities="member_entity_ids", member_groups="member_group_ids")
# Fields that a server returns with the value of another field, until they are written.
FOLLOWS = {"revoked_safety_buffer": "safety_buffer"}
# Fields that apply only to one value of another field. If that changes, the server chooses them again.
DEPENDS_ON = {"key_bits": "key_type", "signature_bits": "key_type"}


def _setting(name: str, described: PathHelp) -> str:
    """Return a name that all aliases of a field share."""
    name = described.successors.get(name, name)
    return SYNONYMS.get(name, name).removeprefix("token_")


def of(stored: Fields, declared: Fields, described: PathHelp) -> Fields:
    """Return the stored fields that are not declared under any of their names."""
    settings = {_setting(str(name), described) for name in declared}
    settings.update([f"{name}_set" for name in settings])  # Such a flag shows that a secret is stored.
    settings.update(name for name, source in FOLLOWS.items() if stored.get(name) == stored.get(source))
    for name, source in DEPENDS_ON.items():
        if source in declared and not values.same(source, declared[source], stored.get(source)):
            settings.add(name)
    fields = {name: value for name, value in stored.items() if _setting(name, described) not in settings}
    if all(map(values.is_empty, stored.values())):  # Settings that were never written are empty despite their defaults.
        return {name: value for name, value in fields.items() if isinstance(value, bool)}
    return fields


def sendable(fields: Fields, described: PathHelp) -> Fields:
    """Return the fields that may be written back, in the form that the server accepts."""
    body = {}
    for name, value in fields.items():
        if value is None or name in described.in_route or is_masked(value):
            continue
        older_name = name.removeprefix("token_")
        if value and older_name != name and older_name in described.types and fields.get(older_name) == value:
            continue  # The older name sets both.
        takes_text = described.types.get(name) == "string"
        if takes_text and isinstance(value, dict):
            body[name] = json.dumps(value) if value else ""
        elif takes_text and isinstance(value, list):
            body[name] = ",".join(map(str, value))
        else:
            body[_written_name(name, described)] = value
    return body


def _written_name(name: str, described: PathHelp) -> str:
    if name not in described.types:
        for written, returned in SYNONYMS.items():
            if returned == name and written in described.types:
                return written
    return name


def is_masked(value: t.Any) -> bool:
    """Return whether a value has a mask. Asterisks in prose or in a script are none."""
    for text in texts_in(value):
        candidates = passwords.found_in(text) if " " in text else [text]
        if any(map(spelling.MASK.search, candidates)):
            return True
    return False


def at_risk(fields: Fields, described: PathHelp) -> Fields:
    """Return the fields to send with the first write: those that a server would change by applying its defaults."""
    body = {}
    for name, value in sendable(fields, described).items():
        default = described.defaults.get(name, known_default("", name))
        is_switched_off = value is False and not values.is_empty(default)
        if name in described.types and (is_switched_off or not values.is_empty(value)):
            body[name] = value
    return body


def without_additions(sent: Fields, after: Fields) -> Fields:
    """Return the lists in which the server has repeated items of its own, such as CORS headers, without those."""
    corrected = {}
    for name, items in sent.items():
        if isinstance(items, list) and isinstance(after.get(name), list) and len(after[name]) > len(items):
            additions = collections.Counter(map(str, after[name])) - collections.Counter(map(str, items))
            corrected[name] = [item for item in items if str(item) not in additions]
    return corrected


def lost(fields: Fields, after: Fields, described: PathHelp) -> Fields:
    """Return the fields that a write has changed. One that the server computes counts only if it has become empty."""
    changed = {}
    for name, value in fields.items():
        current = after.get(name)
        if value == current or values.same(name, value, current):
            continue
        if name in described.types or values.is_empty(current):
            changed[name] = value
    return changed


def without_secrets(fields: Fields, described: PathHelp) -> Fields:
    """Return fields with the values that a message may show."""
    return {name: HIDDEN if _may_be_secret(name, value, described) else value for name, value in sorted(fields.items())}


def _may_be_secret(name: str, value: t.Any, described: PathHelp) -> bool:
    if isinstance(value, bool):
        return False
    if name not in described.types or name.endswith(("_key", "_config")):
        return True
    return has_secret(name, value)


def has_secret(name: str, value: t.Any, route: str = "") -> bool:
    """Return whether a stored value has a secret, also as the password in an address."""
    return secret_fields.has_secret(name, value, route) or any(map(passwords.found_in, texts_in(value)))
