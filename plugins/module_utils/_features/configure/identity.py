# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The aliases and members of declared entities and groups.

The API refers to them by generated IDs and accessors, which an inventory cannot know. An entry gives names instead.
"""

from __future__ import annotations

import contextlib
import dataclasses
import re
import typing as t

from ..._base import kv
from ..._base.errors import Forbidden, NotFound, RaftError
from ..._http.client import Client
from . import mounts, values
from .change import Change
from .entries import Entry, Fields, suggestion
from .mounts import Table

PATH = re.compile(r"identity/(entity|group)/name/.+")
ALIASES = "aliases"
MEMBER_ENTITIES = "member_entities"
MEMBERS = {MEMBER_ENTITIES: "entity", "member_groups": "group"}  # Each field with the kind of its members.
NAMED = (ALIASES, *MEMBERS)


def kind_of(entry: Entry) -> str:
    """Return "entity" or "group" if an entry declares one, or else an empty string."""
    match = PATH.fullmatch(entry.path)
    return match[1] if match and entry.present else ""


def api_fields(entry: Entry) -> Entry:
    """Return an entry without the fields that only this module understands."""
    data = {name: value for name, value in entry.data.items() if name not in NAMED}
    return dataclasses.replace(entry, data=data) if kind_of(entry) else entry


def check(client: Client, entries: t.Sequence[Entry], table: Table, may_skip_entities: bool = False) -> None:
    """Raise RaftError if an alias or a member cannot be set. `table` includes the mounts that the run will enable.

    With `may_skip_entities`, a member is accepted if it is an entity that the token may not read.
    """
    declared = {entry.path.lower() for entry in entries}
    earlier: set[str] = set()
    owners: dict[tuple[str, str, str], str] = {}
    owners_in_any_case: dict[tuple[str, str, str], str] = {}
    for entry in filter(kind_of, entries):
        if problem := _problem(entry):
            raise RaftError(f"{entry.path}: {problem}")
        for mount, name in _aliases(entry).items():
            if f"auth/{mount}/" not in table:
                raise RaftError(
                    f"{entry.path} has an alias in {mount}, which is no auth method; add an entry sys/auth/{mount}"
                )
            first = owners.setdefault((kind_of(entry), mount, name), entry.path)
            first_in_any_case = owners_in_any_case.setdefault((kind_of(entry), mount, name.lower()), entry.path)
            if first_in_any_case != entry.path and not mounts.holds_several_spellings(client, table[f"auth/{mount}/"]):
                first = first_in_any_case
            if first != entry.path:
                raise RaftError(f"{first} and {entry.path} have the same alias in {mount}; remove one")
        for field in MEMBERS:
            for path in member_paths(entry, field):
                if path.lower() in earlier:
                    continue
                may_skip = may_skip_entities and field == MEMBER_ENTITIES
                if path.lower() in declared or _is_missing(client, path, may_skip):
                    raise RaftError(
                        f"{entry.path} has the member {path}, which must exist or be declared in an earlier entry"
                    )
        earlier.add(entry.path.lower())


def _is_missing(client: Client, path: str, may_skip: bool) -> bool:
    try:
        return not _read(client, path)
    except Forbidden:
        if may_skip:
            return False
        raise


def _problem(entry: Entry) -> str:
    """Return why the aliases or members of an entry are invalid, or an empty string."""
    data = entry.data
    is_group = kind_of(entry) == "group"
    aliases = data.get(ALIASES) or {}
    external = data.get("type") == "external"
    if not isinstance(aliases, dict) or not all(isinstance(name, str) and name for name in aliases.values()):
        return "aliases must give one name, as text, for each auth method, such as aliases: {oidc: web-team}"
    for name in data:
        if name in NAMED or name.endswith("_ids"):
            continue
        if hint := suggestion(name, NAMED):
            return f"it has an unknown field{hint}"
    if is_group and aliases and not external:
        return "only a group with type: external can have an alias"
    if is_group and len(aliases) > 1:
        return "a group can have only one alias; declare one for each, and put them in member_groups of another"
    member_fields = [field for field in MEMBERS if field in data]
    if member_fields and (external or not is_group):
        return "only an internal group can have declared members"
    if any(not isinstance(data[field] or [], list) for field in member_fields):
        return "its members must be a list of names"
    if any(f"member_{MEMBERS[field]}_ids" in data for field in member_fields):
        return "give its members either by name or by ID"
    return ""


def compare(client: Client, entry: Entry, actual: Fields, table: Table) -> Change:
    """Compare an existing entity or group with its entry. The names of members are not case-sensitive."""

    def spellings(aliases: t.Mapping[str, str]) -> dict[str, str]:
        return {mount: _spelling(table, mount, name) for mount, name in aliases.items()}

    stored = dict(actual)
    stored[ALIASES] = {mount_of(alias): alias["name"] for alias in stored_aliases(actual)}
    fields = values.differing(api_fields(entry).data, actual)
    if ALIASES in entry.data and spellings(_aliases(entry)) != spellings(stored[ALIASES]):
        fields.append(ALIASES)
    for field, kind in MEMBERS.items():
        if field in entry.data:
            member_ids = actual.get(f"member_{kind}_ids") or ()
            members = (_read(client, f"identity/{kind}/id/{member_id}") for member_id in member_ids)
            stored[field] = sorted(member["name"] for member in members if member)
            stored_names = {name.lower() for name in stored[field]}
            declared_names = {str(name).lower() for name in entry.data[field] or ()}
            if stored_names != declared_names:
                fields.append(field)
    return Change(entry, stored, fields)


def has_role_ids(change: Change, table: Table) -> bool:
    """Return whether a declared or stored alias may be the role ID of an AppRole, which is a credential."""
    if not change.entry.present:  # The server's list of aliases has not been turned into names.
        return change.entry.path.startswith("identity/")
    if not kind_of(change.entry):
        return False
    alias_mounts = [*_aliases(change.entry), *((change.actual or {}).get(ALIASES) or ())]
    return any(table.get(f"auth/{mount}/", {}).get("type") in ("approle", None) for mount in alias_mounts)


def write(client: Client, entry: Entry, table: Table) -> None:
    """Write an entity or group with its members, and then its aliases."""
    body = dict(api_fields(entry).body)
    for field, kind in MEMBERS.items():
        if field in entry.data:  # As one text, because servers limit the number of strings in a request.
            member_ids = [client.get(kv.quoted(path)).data["id"] for path in member_paths(entry, field)]
            body[f"member_{kind}_ids"] = ",".join(member_ids) or []
    client.put(kv.quoted(entry.path), body)
    if ALIASES in entry.data:
        _write_aliases(client, entry, table)


def _write_aliases(client: Client, entry: Entry, table: Table) -> None:
    """Delete the aliases that an entry does not have, and add the missing ones. One that has another owner is moved."""
    kind = kind_of(entry)
    owner = client.get(kv.quoted(entry.path)).data
    missing = _aliases(entry)
    for alias in stored_aliases(owner):
        mount = mount_of(alias)
        if _spelling(table, mount, missing.get(mount, "")) == _spelling(table, mount, alias["name"]):
            del missing[mount]
        else:
            client.delete(f"identity/{kind}-alias/id/{alias['id']}")
    for mount, name in missing.items():
        accessor = table[f"auth/{mount}/"]["accessor"]
        holder = client.put(f"identity/lookup/{kind}", {"alias_name": name, "alias_mount_accessor": accessor}).data
        path = f"identity/{kind}-alias"
        for alias in stored_aliases(holder):
            if alias["mount_accessor"] == accessor:
                path += f"/id/{alias['id']}"
                break
        client.put(path, {"name": name, "mount_accessor": accessor, "canonical_id": owner["id"]})


def _read(client: Client, path: str) -> Fields:
    with contextlib.suppress(NotFound):
        return client.get(kv.quoted(path)).data
    return {}


def member_paths(entry: Entry, field: str) -> list[str]:
    """Return the paths of the entities or groups that one of the fields in MEMBERS names."""
    return [f"identity/{MEMBERS[field]}/name/{name}" for name in entry.data.get(field) or ()]


def _aliases(entry: Entry) -> dict[str, str]:
    """Return the declared alias names by the paths of their auth methods, such as `oidc`."""
    aliases = entry.data.get(ALIASES) or {}
    return {str(mount).strip("/").removeprefix("auth/"): name for mount, name in aliases.items()}


def stored_aliases(owner: Fields) -> list[Fields]:
    """Return the aliases in a server's response about an entity or group."""
    return [alias for alias in owner.get("aliases") or [owner.get("alias")] if alias]


def mount_of(alias: Fields) -> str:
    """Return the path of a stored alias's auth method, or its accessor if it has been disabled."""
    return str(alias.get("mount_path") or alias["mount_accessor"]).removeprefix("auth/").strip("/")


def _spelling(table: Table, mount: str, name: str) -> str:
    """Return the spelling that all names of one alias share in an auth method."""
    return name if mounts.is_case_sensitive(table.get(f"auth/{mount}/", {})) else name.lower()
