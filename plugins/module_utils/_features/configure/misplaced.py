# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rules for limits in a place where servers accept them, but do not enforce them. This module does no I/O."""

from __future__ import annotations

from ..._base import kv
from ..._base.errors import RaftError
from . import mounts, values
from .entries import Entry, Fields

KV2_FIELDS = ("data", "options", "cas")


def check_mount(entry: Entry) -> None:
    """Raise RaftError if one of a mount's options is a limit without effect."""
    for name, value in mounts.declared(entry).get("options", {}).items():
        place = mounts.place_of_option(name)
        if place and not values.is_empty(value):
            raise RaftError(f"{entry.path}: {name} has no effect in options; it belongs in {place}")


def check_object(entry: Entry, table: mounts.Table) -> None:
    """Raise RaftError if one of an object's fields is a limit without effect."""
    fields, advice = _fields_without_effect(entry, table)
    for name, value in fields.items():
        if not values.is_empty(value):
            raise RaftError(f"{name} has no effect in {entry.path}; {advice}")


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
