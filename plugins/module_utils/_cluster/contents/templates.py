# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The identity templates of policies and roles, and their values in a running cluster."""

from __future__ import annotations

import functools
import re
import typing as t

from ..._base import hcl
from ..._base.errors import RaftError
from . import policy_blocks
from .source import Json, Source

TEMPLATE = re.compile(r"\{\{\s*(.*?)\s*\}\}")
_FIELD = re.compile(
    r"identity\.(entity\.aliases\.[^.]+|entity|groups\.(?:ids|names)\.[^.]+)"
    r"\.(name|metadata|custom_metadata)(?:\.(.+))?"
)
_ALIASES = "entity.aliases."


def used_in(policy: str) -> dict[str, bool]:
    """Return the templates in the paths of a policy, each with whether a deny rule uses it."""
    try:
        rules = policy_blocks.rules(policy)
    except RaftError:
        return dict.fromkeys(TEMPLATE.findall(policy), "deny" in policy)
    templates: dict[str, bool] = {}
    for rule in rules:
        values = hcl.all_values(rule.body)
        for template in TEMPLATE.findall("\n".join([rule.label, *values])):
            templates[template] = templates.get(template, False) or "deny" in values
    return templates


def read_all(reader: Source, folder: str) -> dict[str, Json]:
    """Return the objects in a folder by their paths, without those that are deleted meanwhile."""
    paths = [folder + key for key in reader.keys(folder)]
    return {path: value for path, value in zip(paths, reader.each(reader.find, paths)) if value}


class Values:
    """The sources of template values in a cluster. Entities and groups are read only if a template needs them."""

    def __init__(self, reader: Source, mounts: t.Mapping[str, Json]) -> None:
        self._reader = reader
        self._mounts = mounts
        self.containing = functools.lru_cache(maxsize=None)(self._containing)  # Many policies share a template.

    @functools.cached_property
    def _owners(self) -> dict[str, list[tuple[str, Json]]]:
        """Return the entities, aliases and groups, by the part of a template that selects them.

        Each comes with a name for messages.
        """
        owners: dict[str, list[tuple[str, Json]]] = {}
        for entity in read_all(self._reader, "identity/entity/id/").values():
            label = f"entity {entity['name']}"
            owners.setdefault("entity", []).append((label, entity))
            for alias in entity["aliases"] or ():
                selector = _ALIASES + alias["mount_accessor"]
                owners.setdefault(selector, []).append((label, alias))
        for group in read_all(self._reader, "identity/group/id/").values():
            label = f"group {group['name']}"
            owners[f"groups.ids.{group['id']}"] = [(label, group)]
            owners[f"groups.names.{group['name']}"] = [(label, group)]
        return owners

    def _containing(self, template: str, characters: str) -> list[str]:
        """Return the entities and groups whose value for a template contains one of the characters."""
        match = _FIELD.fullmatch(template)
        if not match:
            return []
        selector, field, key = match.groups()
        labels = []
        for label, owner in self._owners.get(selector, ()):
            if field == "name":
                value = owner[field]
            else:
                metadata = owner.get(field) or {}
                value = metadata.get(key)
            if set(characters).intersection(value or ""):
                labels.append(label)
        return labels

    def set_at_login(self, template: str, login_folders: t.Callable[[str], list[str]]) -> list[str]:
        """Return the users and roles whose alias_metadata, which OpenBao ignores, gives a template its value.

        `login_folders` returns their folders for a type of auth method.
        """
        match = _FIELD.fullmatch(template)
        if not match:
            return []
        selector, field, key = match.groups()
        names = []
        for path, mount in self._mounts.items():
            if selector != _ALIASES + mount["accessor"] or field != "custom_metadata":
                continue
            for folder in login_folders(mount["type"]):
                logins = read_all(self._reader, path + folder)
                names += [name for name, login in logins.items() if key in (login.get("alias_metadata") or ())]
        return names
