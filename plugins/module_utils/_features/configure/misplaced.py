# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rules for limits in a place where servers accept them, but do not enforce them. This module does no I/O.

A new one is refused. One that the cluster has already gets a warning, because earlier versions have applied it.
"""

from __future__ import annotations

import typing as t

from ..._base import kv
from ..._base.errors import RaftError
from . import mounts, values
from .change import Change
from .entries import Entry, Fields

KV2_FIELDS = ("data", "options", "cas")


def check_mount(entry: Entry, table: mounts.Table) -> list[str]:
    """Return warnings about a mount's options that have no effect. Raise RaftError if one is a new limit."""
    stored_options = table.get(mounts.prefix_of(entry), {}).get("options") or {}
    warnings = []
    for name, value in mounts.declared(entry).get("options", {}).items():
        place = mounts.place_of_option(name)
        if not place:
            continue
        message = f"{entry.path}: {name} has no effect in options; it belongs in {place}"
        is_stored = name in stored_options and values.same(name, value, stored_options[name])
        if not (is_stored or values.is_empty(value)):
            raise RaftError(message)
        warnings.append(message)
    return warnings


def check_object(entry: Entry, table: mounts.Table, compare: t.Callable[[], Change]) -> list[str]:
    """Return warnings about an object's fields that have no effect. Raise RaftError if one is a new limit.

    `compare` reads the object, and is called only if the entry has such a field.
    """
    fields, advice = _fields_without_effect(entry, table)
    if not fields:
        return []
    change = compare()
    warnings = []
    for name, value in fields.items():
        message = f"{name} has no effect in {entry.path}; {advice}"
        is_new = change.actual is None or name in change.fields
        if is_new and not values.is_empty(value):
            raise RaftError(message)
        warnings.append(message)
    return warnings


def _fields_without_effect(entry: Entry, table: mounts.Table) -> tuple[Fields, str]:
    """Return the fields of an object that its mount does not enforce, and where they belong."""
    prefix = mounts.containing(table, entry.path)
    mount = table.get(prefix, {})
    section, _slash, object_name = entry.path[len(prefix) :].partition("/")
    fields = dict(entry.body)
    if kv.version(mount) == 2 and section == "data":
        if isinstance(fields.get("options"), dict):
            fields.update(fields["options"])
        ignored = {name: value for name, value in fields.items() if name not in KV2_FIELDS}
        return ignored, f"keys belong in data.data, and limits in {prefix}metadata/{object_name}"
    if mount.get("type") == "database" and section == "config":  # A connection stores any field.
        ignored = {name: value for name, value in fields.items() if "ttl" in str(name).lower().split("_")}
        return ignored, "it belongs in the connection's roles"
    return {}, ""
