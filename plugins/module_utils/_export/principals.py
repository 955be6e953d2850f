# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of entities and groups as entries that give their aliases and members by name."""

from __future__ import annotations

import re
import typing as t

import graphlib

from ansible_collections.holdfast.raft.plugins.module_utils._config import identity
from ansible_collections.holdfast.raft.plugins.module_utils._config.entries import Entry, Fields, api_path
from ansible_collections.holdfast.raft.plugins.module_utils._config.mounts import Table
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._migration.reader import Reader

GENERATED_NAME = re.compile(r"entity_[0-9a-f-]{8,}(\.\w+)?")
SETTINGS = ("policies", "metadata", "disabled")


def read(reader: Reader, table: Table, left_out: dict[str, str]) -> list[Entry]:
    """Return the entries of the entities and groups, with members before their groups.

    Add all omissions to `left_out`.
    """
    if reader.is_earlier_holdfast:
        return []
    entities, groups = (_all(reader, kind) for kind in ("entity", "group"))
    members = {
        one for group in groups.values() if group["type"] != "external" for one in group.get("member_entity_ids") or ()
    }
    chosen = [
        entity
        for entity in entities.values()
        if entity["id"] in members or any(map(entity.get, SETTINGS)) or not GENERATED_NAME.fullmatch(entity["name"])
    ]
    if count := len(entities) - len(chosen):
        left_out["identity/entity"] = f"{count} without a name or setting of their own, which logins create again"
    entries = [_entry("entity", entity, {}, table, left_out) for entity in chosen]
    inner = {
        key: [one for one in group.get("member_group_ids") or () if one in groups] for key, group in groups.items()
    }
    for key in graphlib.TopologicalSorter(inner).static_order():
        group = groups[key]
        named = {
            "member_entities": sorted(
                entities[one]["name"] for one in group.get("member_entity_ids") or () if one in entities
            ),
            "member_groups": sorted(groups[one]["name"] for one in inner[key]),
        }
        for field in [
            field for field, names in named.items() if not all(is_path(f"identity/{name}") for name in names)
        ]:
            if group["type"] != "external":  # A list of only the others would remove these.
                left_out[f"identity/group/name/{group['name']} ({field})"] = "no entry can name one of them"
            del named[field]
        entries.append(
            _entry("group", group, {"type": "external"} if group["type"] == "external" else named, table, left_out)
        )
    return entries


def is_path(path: str) -> bool:
    """Return whether an entry can have this path. It cannot for a name such as /admins."""
    try:
        return api_path(path) == path
    except RaftError:
        return False


def _all(reader: Reader, kind: str) -> dict[str, Fields]:
    found = reader.each(reader.find, [f"identity/{kind}/id/{key}" for key in reader.keys(f"identity/{kind}/id/")])
    return {one["id"]: one for one in sorted(filter(None, found), key=lambda one: str(one["name"]))}


def _entry(kind: str, principal: Fields, more: Fields, table: Table, left_out: dict[str, str]) -> Entry:
    path, stored = f"identity/{kind}/name/{principal['name']}", identity.stored_aliases(principal)
    aliases = {identity.mount_of(alias): alias["name"] for alias in stored}
    types: list[t.Any] = [table.get(f"auth/{mount}/", {}).get("type") for mount in aliases]
    # A list of only the others would delete these.
    if "approle" in types or None in types or len(aliases) < len(stored):
        left_out[f"{path} (its aliases)"] = (
            "one is a role ID, belongs to no auth method, or shares its auth method with another"
        )
        aliases = {}
    elif any(alias.get("custom_metadata") for alias in stored):
        left_out[f"{path} (the custom_metadata of its aliases)"] = "an entry cannot declare it"
    data = {**{name: principal.get(name) for name in SETTINGS}, **more, identity.ALIASES: aliases}
    return Entry(path, {name: value for name, value in data.items() if value})
