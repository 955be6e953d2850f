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
    *(f"{kind}{index}/" for kind in ("entity", "group") for index in ("", "-name", "-alias", "-login")),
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
            for stored in (alias for item in foreign.items(stores.read(key)) for alias in item.messages(1)):
                owner, alias = self.entities.get(stored.text(2)), foreign.decode_alias(stored)
                if owner is not None:
                    owner.aliases = [*(other for other in owner.aliases if other.id != alias.id), alias]
        groups = [foreign.decode_group(item) for item in items(foreign.GROUPS, 13)]
        self.groups = {group.id: group for group, _, _ in groups}
        for group, parents, members in groups:
            for parent in parents:
                self._add_member(group.id, parent)
            for member in members:
                self._add_member(member, group.id)
        for key in stores.old.keys(_ENFORCEMENTS):
            enforcement = Message(stores.read(key))
            self._needs_mfa.update(name for number in (4, 5, 6, 7) for name in enforcement.texts(number))
        for one in self.principals() if self._needs_mfa else ():
            if self.needs_mfa(None, one):
                self._mfa_aliases.update((alias.mount_accessor, alias.name.lower()) for alias in one.aliases)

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
        for one in self.principals():
            entries |= records.entries(salted, one)
            for group_id in self._parents[one.id]:
                entries |= dict.fromkeys(records.membership_keys(group_id, one.kind(), one.id), b"1")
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
        entities = {one.id: foreign.encode_entity(one, local) for one in self.entities.values()}
        aliases = {
            one.id: found for one in self.entities.values() if (found := foreign.encode_local_aliases(one, local))
        }
        groups = {
            one.id: foreign.encode_group(one, self._parents[one.id], members[one.id]) for one in self.groups.values()
        }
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
        found = [member_id]
        for known in found:
            found += [parent for parent in self._parents[known] if parent not in found]
        return found

    def profiles(self) -> Iterator[Profile]:
        """Yield each entity with its groups."""
        for entity in self.entities.values():
            yield Profile(entity, [self.groups[group_id] for group_id in self._lineage(entity.id)[1:]])

    def same_names(self) -> Iterator[str]:
        """Yield a description of each two entities, groups or aliases whose names differ at most in case."""
        seen: dict[tuple[str, str, str], str] = {}
        for one in self.principals():
            for accessor, name in (("", one.name), *((alias.mount_accessor, alias.name) for alias in one.aliases)):
                key = one.kind(), accessor, name.lower()
                if key in seen:  # The name of an alias can be a role ID, which the report must not show.
                    place = f"the aliases in {accessor} of " if accessor else ""
                    yield f"{place}{one.kind()} {seen[key]} and {one.kind()} {one.name}"
                seen[key] = one.name

    def needs_mfa(self, mount: MountEntry | None, member: Principal | None) -> bool:
        """Return whether a login at `mount`, or any login of an entity or of a group's members, requires MFA."""
        names = [*((mount.accessor, mount.type) if mount else ()), *(self._lineage(member.id) if member else ())]
        return not self._needs_mfa.isdisjoint(names)

    def login_needs_mfa(self, mount: MountEntry, alias: str) -> bool:
        """Return whether the login of one user or role ID requires MFA."""
        return self.needs_mfa(mount, None) or (mount.accessor, alias.lower()) in self._mfa_aliases

    def any_login_needs_mfa(self, mount: MountEntry) -> bool:
        """Return whether MFA could apply to some login at `mount`, also through an external group."""
        return self.needs_mfa(mount, None) or any(accessor == mount.accessor for accessor, _ in self._mfa_aliases)
