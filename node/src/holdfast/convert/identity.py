# SPDX-License-Identifier: Apache-2.0
"""The entities, groups and login MFA of a snapshot, which are read from either layout and written to either."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator
from functools import partial

import msgspec

from holdfast.auth.token.records import SALT_KEY, salted_id
from holdfast.convert import foreign_identity as foreign
from holdfast.convert.stores import Stores
from holdfast.core.mounts.entry import MountEntry
from holdfast.identity import records
from holdfast.identity.profile import Profile
from holdfast.identity.records import EXTERNAL, PREFIX, REVISION, Entity, Group, Principal
from holdfast.protobuf import Message

_ENFORCEMENTS = "sys/login-mfa/enforcement/"
_MEMBERSHIPS = PREFIX + "groups-of/"
# The folders of holdfast's identity store. All but the records and memberships are indexes.
_OWN_FOLDERS = (
    "entity/",
    "entity-name/",
    "entity-alias/",
    "entity-login/",
    "group/",
    "group-name/",
    "group-alias/",
    "group-login/",
    "members/",
    "groups-of/",
)


class Identity:
    """The identity store of a snapshot. `entities` and `groups` have the records by ID."""

    def __init__(self) -> None:
        self.entities: dict[str, Entity] = {}
        self.groups: dict[str, Group] = {}
        self._parents: dict[str, list[str]] = defaultdict(list)  # The direct groups of each entity and group.
        self._merged: dict[str, str] = {}  # The ID of the entity into which another has been merged.
        self._needs_mfa: set[str] = set()  # Mount accessors, mount types, group IDs and entity IDs.
        self._mfa_aliases: set[tuple[str, str]] = set()  # Accessors and lower-case alias names that lead to those IDs.

    def read_own(self, stores: Stores) -> None:
        """Read and claim the identity store of holdfast."""
        for key in stores.unclaimed(PREFIX + records.record_key(Entity.kind())):
            entity = msgspec.json.decode(stores.read(key), type=Entity)
            self.entities[entity.id] = entity
        for key in stores.unclaimed(PREFIX + records.record_key(Group.kind())):
            group = msgspec.json.decode(stores.read(key), type=Group)
            self.groups[group.id] = group
        for key in stores.unclaimed(_MEMBERSHIPS):
            self._add_member(*key.removeprefix(_MEMBERSHIPS).split("/"))
        stores.drop(PREFIX + REVISION)
        for folder in _OWN_FOLDERS:
            stores.drop_below(PREFIX + folder)

    def read_foreign(self, stores: Stores, prefix: str) -> None:
        """Read the identity store of OpenBao or Vault below `prefix`, and the MFA enforcements. Claim no key."""

        def items(folder: str, namespace_field: int) -> Iterator[Message]:
            for key in stores.old.keys(prefix + folder):
                for item in foreign.items(stores.read(key)):
                    if item.text(namespace_field) in ("", foreign.ROOT_NAMESPACE):
                        yield item

        for entity in map(foreign.decode_entity, items(foreign.ENTITIES, 12)):
            self.entities[entity.id] = entity
            self._merged |= dict.fromkeys(entity.merged_entity_ids, entity.id)
        for key in stores.old.keys(prefix + foreign.LOCAL_ALIASES):
            for item in foreign.items(stores.read(key)):
                for stored_alias in item.messages(1):
                    self._add_local_alias(stored_alias)
        groups = [foreign.decode_group(item) for item in items(foreign.GROUPS, 13)]
        self.groups = {group.id: group for group, _, _ in groups}
        for group, parents, members in groups:
            for parent in parents:
                self._add_member(group.id, parent)
            for member in members:
                self._add_member(member, group.id)
        self._read_mfa_enforcements(stores)

    def _add_local_alias(self, stored: Message) -> None:
        """Give an alias in a local mount to its entity, unless that has been deleted."""
        owner = self.entities.get(stored.text(2))
        alias = foreign.decode_alias(stored)
        if owner is not None:
            owner.aliases = [other for other in owner.aliases if other.id != alias.id]
            owner.aliases.append(alias)

    def _read_mfa_enforcements(self, stores: Stores) -> None:
        """Record which logins require MFA. Read the entities and groups first."""
        for key in stores.old.keys(_ENFORCEMENTS):
            enforcement = Message(stores.read(key))
            for field_number in (4, 5, 6, 7):
                self._needs_mfa.update(enforcement.texts(field_number))
        if not self._needs_mfa:
            return
        for principal in self.principals():
            if self.needs_mfa(None, principal):
                for alias in principal.aliases:
                    self._mfa_aliases.add((alias.mount_accessor, alias.name.lower()))

    def _add_member(self, member_id: str, group_id: str) -> None:
        """Record a membership, unless the member or the group has been deleted."""
        exists = group_id in self.groups and (member_id in self.entities or member_id in self.groups)
        if exists and group_id not in self._parents[member_id]:
            self._parents[member_id].append(group_id)

    def empty_groups_without_alias(self) -> dict[str, str]:
        """Remove the entities from external groups that have no alias, and return such a group's name by entity ID.

        OpenBao and Vault do that at an entity's next login, and holdfast when the alias is deleted.
        """
        stale = {group.id for group in self.groups.values() if group.type == EXTERNAL and not group.aliases}
        removed = {}
        for entity_id in self.entities:
            for group_id in stale.intersection(self._parents[entity_id]):
                self._parents[entity_id].remove(group_id)
                removed[entity_id] = self.groups[group_id].name
        return removed

    def write_own(self, stores: Stores) -> None:
        """Write the identity store of holdfast."""
        salted = partial(salted_id, stores.read(SALT_KEY))
        stores.put(PREFIX + REVISION, b"1")
        entries: dict[str, bytes] = {}
        for principal in self.principals():
            entries |= records.entries(salted, principal)
            for group_id in self._parents[principal.id]:
                entries |= dict.fromkeys(records.membership_keys(group_id, principal.kind(), principal.id), b"1")
        for key, value in entries.items():
            stores.put(PREFIX + key, value)

    def write_foreign(self, stores: Stores, prefix: str, local: Collection[str]) -> None:
        """Write the identity store of OpenBao or Vault below `prefix`.

        `local` has the accessors of the local mounts.
        """
        members = defaultdict(list)
        for entity_id in self.entities:
            for group_id in self._parents[entity_id]:
                members[group_id].append(entity_id)
        entities = {entity.id: foreign.encode_entity(entity, local) for entity in self.entities.values()}
        aliases = {}
        for entity in self.entities.values():
            if local_aliases := foreign.encode_local_aliases(entity, local):
                aliases[entity.id] = local_aliases
        groups = {}
        for group in self.groups.values():
            groups[group.id] = foreign.encode_group(group, self._parents[group.id], members[group.id])
        for folder, messages in (
            (foreign.ENTITIES, entities),
            (foreign.LOCAL_ALIASES, aliases),
            (foreign.GROUPS, groups),
        ):
            for key, value in foreign.buckets(folder, messages).items():
                stores.put(prefix + key, value)

    def principals(self) -> list[Principal]:
        """Return all entities and groups."""
        return [*self.entities.values(), *self.groups.values()]

    def entity(self, entity_id: str) -> Entity | None:
        """Return the entity with this ID, or the one into which it has been merged, or None."""
        return self.entities.get(entity_id) or self.entities.get(self._merged.get(entity_id, ""))

    def _lineage(self, member_id: str) -> list[str]:
        """Return the ID of an entity or group, followed by those of its groups and their ancestors."""
        lineage = [member_id]
        for child_id in lineage:
            lineage += [parent for parent in self._parents[child_id] if parent not in lineage]
        return lineage

    def profiles(self) -> Iterator[Profile]:
        """Yield each entity with its groups."""
        for entity in self.entities.values():
            group_ids = self._lineage(entity.id)[1:]
            yield Profile(entity, [self.groups[group_id] for group_id in group_ids])

    def same_names(self) -> Iterator[str]:
        """Yield a description of each two entities, groups or aliases whose names differ at most in case."""
        owner_names: dict[tuple[str, str, str], str] = {}
        for principal in self.principals():
            names = [("", principal.name)]
            names += [(alias.mount_accessor, alias.name) for alias in principal.aliases]
            for accessor, name in names:
                key = principal.kind(), accessor, name.lower()
                if key in owner_names:  # The name of an alias can be a role ID, which the report must not show.
                    place = f"the aliases in {accessor} of " if accessor else ""
                    yield f"{place}{principal.kind()} {owner_names[key]} and {principal.kind()} {principal.name}"
                owner_names[key] = principal.name

    def needs_mfa(self, mount: MountEntry | None, member: Principal | None) -> bool:
        """Return whether a login at `mount`, or any login of an entity or of a group's members, requires MFA."""
        names = []
        if mount:
            names += [mount.accessor, mount.type]
        if member:
            names += self._lineage(member.id)
        return not self._needs_mfa.isdisjoint(names)

    def login_needs_mfa(self, mount: MountEntry, alias: str) -> bool:
        """Return whether the login of one user or role ID requires MFA."""
        return self.needs_mfa(mount, None) or (mount.accessor, alias.lower()) in self._mfa_aliases

    def any_login_needs_mfa(self, mount: MountEntry) -> bool:
        """Return whether MFA could apply to some login at `mount`, also through an external group."""
        return self.needs_mfa(mount, None) or any(accessor == mount.accessor for accessor, _ in self._mfa_aliases)
