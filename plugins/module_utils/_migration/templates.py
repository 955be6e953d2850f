# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The templated policy rules of Vault that OpenBao would not apply. A move between these two converts nothing."""

from __future__ import annotations

import functools
import re
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _policy
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._migration import tables
from ansible_collections.holdfast.raft.plugins.module_utils._migration.source import Json, Source

_TEMPLATE = re.compile(r"\{\{\s*(.*?)\s*\}\}")
_FIELD = re.compile(
    r"identity\.(entity\.aliases\.[^.]+|entity|groups\.(?:ids|names)\.[^.]+)"
    r"\.(name|metadata|custom_metadata)(?:\.(.+))?"
)
_ALIASES = "entity.aliases."


def used_in(policy: str) -> dict[str, bool]:
    """Return the templates in the paths of a policy, each with whether a deny rule uses it."""
    try:
        words = _policy.tokens(policy)
    except RaftError:
        return dict.fromkeys(_TEMPLATE.findall(policy), "deny" in policy)
    found: dict[str, bool] = {}
    for place, word in enumerate(words):
        for template in _TEMPLATE.findall(word):
            depth, denies = 0, False
            for later in words[place + 1 :]:  # Read the rule's block.
                depth, denies = depth + (later == "{") - (later == "}"), denies or later == '"deny"'
                if later == "}" and depth <= 0:
                    break
            found[template] = found.get(template, False) or denies
    return found


class Values:
    """The sources of template values in a cluster. Entities and groups are read only if a template needs them."""

    def __init__(self, reader: Source, mounts: t.Mapping[str, Json]) -> None:
        self._reader, self._mounts = reader, mounts

    def _all(self, folder: str) -> dict[str, Json]:
        paths = [folder + key for key in self._reader.keys(folder)]
        return dict(zip(paths, self._reader.each(self._reader.find, paths)))

    @functools.cached_property
    def _owners(self) -> dict[str, list[tuple[str, Json]]]:
        """Return the entities, aliases and groups with a name for messages, by the part of a template that selects
        them.
        """
        found: dict[str, list[tuple[str, Json]]] = {}
        for entity in filter(None, self._all("identity/entity/id/").values()):
            for place, owner in (
                ("entity", entity),
                *((_ALIASES + one["mount_accessor"], one) for one in entity["aliases"] or ()),
            ):
                found.setdefault(place, []).append((f"entity {entity['name']}", owner))
        for group in filter(None, self._all("identity/group/id/").values()):
            found[f"groups.ids.{group['id']}"] = found[f"groups.names.{group['name']}"] = [
                (f"group {group['name']}", group)
            ]
        return found

    def rejected(self, template: str) -> list[str]:
        """Return the entities and groups whose value for a template OpenBao rejects, because it contains /, * or +."""
        match = _FIELD.fullmatch(template)
        if not match:
            return []
        place, field, key = match.groups()
        values = [
            (name, (owner.get(field) or {}).get(key) if field != "name" else owner[field])
            for name, owner in self._owners.get(place, ())
        ]
        return [name for name, value in values if re.search(r"[/*+]", value or "")]

    def set_at_login(self, template: str) -> list[str]:
        """Return the users and roles whose alias_metadata, which OpenBao ignores, gives a template its value."""
        match, found = _FIELD.fullmatch(template), []
        for path, mount in self._mounts.items():
            if match and match.group(1, 2) == (_ALIASES + mount["accessor"], "custom_metadata"):
                folders = (
                    ["role/"]
                    if mount["type"] == "approle"
                    else [one.folder for one in tables.AUTH_METHODS.get(mount["type"], ())]
                )
                for folder in filter(None, folders):
                    found += [
                        name
                        for name, login in self._all(path + folder).items()
                        if match[3] in (login.get("alias_metadata") or ())
                    ]
        return found
