# SPDX-License-Identifier: Apache-2.0
"""The policies and template values that a request gets from its entity and that entity's groups."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any
from weakref import WeakKeyDictionary

from holdfast.identity.records import Entity, Group


@dataclass
class Profile:
    """An entity at one moment, with all groups that it belongs to directly or through other groups.

    `derived` is a cache for whatever higher layers compute from it. An entry ends with its key or with the profile.
    """

    entity: Entity
    groups: Sequence[Group]
    derived: WeakKeyDictionary[Any, Any] = field(default_factory=WeakKeyDictionary, repr=False)

    @cached_property
    def policies(self) -> list[str]:
        """Return the sorted policies of the entity and its groups."""
        return sorted({name for holder in (self.entity, *self.groups) for name in holder.policies})

    @property
    def references(self) -> int:
        """Return the number of groups and policies, on which the profile's size depends."""
        return len(self.groups) + len(self.policies)

    def values(self, templates: Collection[str]) -> dict[str, str]:
        """Return the values of these identity templates, such as "identity.entity.name". They may be empty."""
        needs_groups = any(name.startswith("identity.groups.") for name in templates)
        groups = self.groups if needs_groups else ()
        values = {}
        for place, value in self._values(groups):
            template = f"identity.{place}"
            if template in templates:
                values[template] = value
        return values

    def _values(self, groups: Sequence[Group]) -> Iterator[tuple[str, str]]:
        entity = self.entity
        yield from _fields("entity", entity.id, entity.name, metadata=entity.metadata)
        for alias in reversed(entity.aliases):  # Data from Vault can have two in one auth method. The first counts.
            maps = {"metadata": alias.metadata, "custom_metadata": alias.custom_metadata}
            yield from _fields(f"entity.aliases.{alias.mount_accessor}", alias.id, alias.name, **maps)
        for group in groups:
            for place in (f"groups.ids.{group.id}", f"groups.names.{group.name}"):
                yield from _fields(place, group.id, group.name, metadata=group.metadata)


def _fields(place: str, identifier: str, name: str, **maps: dict[str, str]) -> Iterator[tuple[str, str]]:
    yield f"{place}.id", identifier
    yield f"{place}.name", name
    for label, metadata in maps.items():
        for key, value in metadata.items():
            yield f"{place}.{label}.{key}", value
