# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of entities and groups as entries that give their aliases and members by name."""

from __future__ import annotations

import graphlib
import re
import typing as t

from ..._base.errors import RaftError
from ..configure import identity
from ..configure.entries import Entry, Fields, api_path
from ..configure.mounts import Table
from .contents import Contents
from .references import Targets

GENERATED_NAME = re.compile(r"entity_[0-9a-f-]{8,}(\.\w+)?")
SETTINGS = ("policies", "metadata", "disabled")


def read(contents: Contents, table: Table, left_out: dict[str, str], targets: Targets) -> list[Entry]:
    """Return the entries of the entities and groups, with members before their groups.

    Add all omissions to `left_out`, and the IDs to `targets`.
    """
    entities = contents.principals("entity")
    groups = contents.principals("group")
    for kind, by_id in (("entity", entities), ("group", groups)):
        for principal in by_id.values():
            targets.add(f"identity/{kind}/name/{principal['name']}", principal)
    chosen = _entities_to_export(entities, groups)
    if count := len(entities) - len(chosen):
        left_out["identity/entity"] = f"{count} without a name or setting of their own, which logins create again"
    entries = [_entry("entity", entity, {}, table, left_out) for entity in chosen]
    subgroups = {}
    for group_id, group in groups.items():
        subgroups[group_id] = [member_id for member_id in group.get("member_group_ids") or () if member_id in groups]
    for group_id in graphlib.TopologicalSorter(subgroups).static_order():
        group = groups[group_id]
        if group["type"] == "external":
            extra_fields: Fields = {"type": "external"}
        else:
            extra_fields = _members(group, entities, groups, left_out)
        entries.append(_entry("group", group, extra_fields, table, left_out))
    return entries


def _entities_to_export(entities: dict[str, Fields], groups: dict[str, Fields]) -> list[Fields]:
    """Return the entities that are in an internal group, or have a name or setting of their own."""
    member_ids: set[str] = set()
    for group in groups.values():
        if group["type"] != "external":
            member_ids.update(group.get("member_entity_ids") or ())
    chosen = []
    for entity in entities.values():
        has_settings = any(entity.get(name) for name in SETTINGS)
        if entity["id"] in member_ids or has_settings or not GENERATED_NAME.fullmatch(entity["name"]):
            chosen.append(entity)
    return chosen


def _members(group: Fields, entities: dict[str, Fields], groups: dict[str, Fields], left_out: dict[str, str]) -> Fields:
    """Return the fields that name the members of an internal group. Add the omissions to `left_out`."""
    names_by_field = {
        "member_entities": _names(group.get("member_entity_ids") or (), entities),
        "member_groups": _names(group.get("member_group_ids") or (), groups),
    }
    fields = {}
    for field, names in names_by_field.items():
        if all(is_path(f"identity/{name}") for name in names):
            fields[field] = names
        else:  # A list of only the others would remove these.
            left_out[f"identity/group/name/{group['name']} ({field})"] = "no entry can name one of them"
    return fields


def _names(member_ids: t.Iterable[str], principals: dict[str, Fields]) -> list[str]:
    return sorted(principals[member_id]["name"] for member_id in member_ids if member_id in principals)


def is_path(path: str) -> bool:
    """Return whether an entry can have this path. It cannot for a name such as /admins."""
    try:
        return api_path(path) == path
    except RaftError:
        return False


def _entry(kind: str, principal: Fields, extra_fields: Fields, table: Table, left_out: dict[str, str]) -> Entry:
    path = f"identity/{kind}/name/{principal['name']}"
    stored = identity.stored_aliases(principal)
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
    data = {name: principal.get(name) for name in SETTINGS}
    data.update(extra_fields)
    data[identity.ALIASES] = aliases
    return Entry(path, {name: value for name, value in data.items() if value})
