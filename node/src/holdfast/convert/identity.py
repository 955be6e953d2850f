# SPDX-License-Identifier: Apache-2.0
"""The entities, groups and login MFA of OpenBao and Vault, as far as they decide what a client may do."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field

from holdfast.convert.encoding import decompressed
from holdfast.convert.stores import Stores
from holdfast.core.mounts.entry import MountEntry
from holdfast.protobuf import Message

_ENFORCEMENTS = "sys/login-mfa/enforcement/"


@dataclass(slots=True)
class Entity:
    """One entity. `policies` and `groups` include inherited ones, and `values` has those of its identity templates."""

    id: str
    disabled: bool = False
    policies: set[str] = field(default_factory=set)
    groups: set[str] = field(default_factory=set)
    values: dict[str, str] = field(default_factory=dict)

    @classmethod
    def named(cls, entity_id: str, name: str) -> Entity:
        """Return an entity that has only an ID and a name."""
        return cls(entity_id, values={"identity.entity.id": entity_id, "identity.entity.name": name})

    def add_alias(self, accessor: str, name: str) -> None:
        """Record the entity's name in the auth method with this accessor."""
        self.values[f"identity.entity.aliases.{accessor}.name"] = name


class Identity:
    """The identity store of a snapshot. `entities` also has each entity under the IDs that were merged into it."""

    def __init__(self) -> None:
        self.entities: dict[str, Entity] = {}
        self.group_count = 0
        self._aliases: dict[tuple[str, str], list[Entity]] = defaultdict(list)
        self._needs_mfa: set[str] = set()  # Mount accessors, mount types, group IDs and entity IDs.

    def read(self, stores: Stores, prefix: str) -> None:
        """Read the identity store below `prefix` and the MFA enforcements, without claiming any key."""
        for stored in _items(stores, prefix + "packer/buckets/"):
            entity = Entity.named(stored.text(2), stored.text(3))
            entity.disabled, entity.policies = bool(stored.number(11)), set(stored.texts(8))
            entity.values |= {f"identity.entity.metadata.{name}": text for name, text in stored.pairs(4).items()}
            self.entities |= dict.fromkeys((entity.id, *stored.texts(7)), entity)
            for alias in stored.messages(1):
                self._add_alias(entity, alias)
        for stored in _items(stores, prefix + "packer/local-aliases/buckets/"):
            for alias in stored.messages(1):
                if alias.text(2) in self.entities:
                    self._add_alias(self.entities[alias.text(2)], alias)
        self._add_groups({group.text(1): group for group in _items(stores, prefix + "packer/group/buckets/")})
        for key in stores.old.keys(_ENFORCEMENTS):
            enforcement = Message(stores.read(key))
            self._needs_mfa.update(name for number in (4, 5, 6, 7) for name in enforcement.texts(number))

    def _add_alias(self, entity: Entity, alias: Message) -> None:
        entity.add_alias(alias.text(4), alias.text(7))
        self._aliases[alias.text(4), alias.text(7).lower()].append(entity)

    def _add_groups(self, groups: dict[str, Message]) -> None:
        """Give the members of each group the policies of that group and of all its ancestors."""
        self.group_count = len(groups)
        for group_id, group in groups.items():
            lineage = [group_id]
            for known in lineage:
                lineage += [parent for parent in groups[known].texts(4) if parent in groups and parent not in lineage]
            policies = {name for known in lineage for name in groups[known].texts(3)}
            for member in filter(None, map(self.entities.get, group.texts(5))):
                member.groups.update(lineage)
                member.policies |= policies

    def of_login(self, mount: MountEntry, alias: str) -> list[Entity]:
        """Return the entities that a login may get. Before the first login, that is a new one."""
        new = Entity.named("a-new-entity", "a-new-entity")
        new.add_alias(mount.accessor, alias)
        return self._aliases.get((mount.accessor, alias.lower())) or [new]

    def alias_names(self, mount: MountEntry) -> list[str]:
        """Return the names that entities have in an auth method, in lower case."""
        return [name for accessor, name in self._aliases if accessor == mount.accessor]

    def needs_mfa(self, mount: MountEntry | None, entity: Entity | None) -> bool:
        """Return whether a login at `mount`, or any login of `entity`, requires MFA."""
        names = [*((mount.accessor, mount.type) if mount else ()), *((entity.id, *entity.groups) if entity else ())]
        return not self._needs_mfa.isdisjoint(names)


def _items(stores: Stores, prefix: str) -> Iterator[Message]:
    """Yield the objects in the buckets below `prefix`."""
    for key in stores.old.keys(prefix):
        for item in Message(decompressed(stores.read(key))).messages(2):
            yield Message(Message(item.raw(2)).raw(2))
