# SPDX-License-Identifier: Apache-2.0
"""The identity store: lookups, changes and the entity for a login (docs/decisions/0039)."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping
from typing import TypeVar

import msgspec

from holdfast.eventloop.time_slice import TimeSlicer, free_in_slices
from holdfast.framework.view import View, repeated
from holdfast.identity import records
from holdfast.identity.profile import Profile
from holdfast.identity.records import REVISION, Alias, Entity, Group, Principal, Salted
from holdfast.logical.response import ApiError, denied
from holdfast.storage.batches import batches
from holdfast.storage.types import ABSENT, Version

P = TypeVar("P", bound=Principal)
T = TypeVar("T")
_CACHE_SIZE = 10_000
_ATTEMPTS = 20


class Change:
    """The writes of one transaction."""

    def __init__(self, salted: Salted) -> None:
        self._salted = salted
        self.writes: dict[str, bytes | None] = {}  # None deletes the key.

    def replace(self, old: Principal | None, new: Principal | None) -> None:
        """Store, change or delete an entity or group, together with its indexes."""
        before, after = (records.entries(self._salted, one) if one else {} for one in (old, new))
        self.writes.update({key: value for key, value in after.items() if before.get(key) != value})
        for key in before.keys() - after.keys():
            self.writes.setdefault(key, None)  # An alias may have moved to another owner in this transaction.

    def set_member(self, group_id: str, kind: str, member_id: str, *, member: bool) -> None:
        """Add an entity or group to a group, or remove it."""
        self.writes.update(dict.fromkeys(records.membership_keys(group_id, kind, member_id), b"1" if member else None))


class IdentityStore:
    """All entities and groups. `usable` returns False while an unfinished upgrade forbids storing any."""

    def __init__(self, view: View, salted: Salted, usable: Callable[[], bool]) -> None:
        self.view = view
        self.usable = usable
        self._salted = salted
        self._lock = asyncio.Lock()
        self._profiles: dict[str, tuple[Version, Profile]] = {}

    def forget(self) -> None:
        """Clear the cache. Call this when the stored state has been replaced."""
        free_in_slices(self._profiles)
        self._profiles = {}

    async def get(self, kind: type[P], principal_id: str) -> P | None:
        """Return the entity or group with this ID, or None."""
        item = await self.view.get(records.record_key(kind.kind(), principal_id)) if principal_id else None
        return None if item is None else msgspec.json.decode(item.value, type=kind)

    async def _indexed(self, kind: type[P], key: str) -> P | None:
        item = await self.view.get(key)
        return None if item is None else await self.get(kind, item.value.decode())

    async def named(self, kind: type[P], name: str) -> P | None:
        """Return the entity or group with this name, or None."""
        return await self._indexed(kind, records.name_key(self._salted, kind.kind(), name))

    async def with_alias(self, kind: type[P], alias_id: str) -> P | None:
        """Return the entity or group that has the alias with this ID, or None."""
        return await self._indexed(kind, records.alias_key(kind.kind(), alias_id))

    async def known_as(self, kind: type[P], accessor: str, name: str) -> P | None:
        """Return the entity or group that has this name in the auth method with this accessor, or None."""
        return await self._indexed(kind, records.login_key(self._salted, kind.kind(), accessor, name))

    async def all(self, kind: type[P], after: str = "") -> AsyncIterator[P]:
        """Yield all entities or all groups in the order of their IDs, beginning after the ID `after`."""
        prefix = records.record_key(kind.kind())
        with TimeSlicer() as rest:
            async for page in self.view.scan(prefix, prefix + after if after else ""):
                for key in page:
                    await rest()
                    if found := await self.get(kind, key.removeprefix(prefix)):
                        yield found

    async def members(self, group_id: str, kind: type[Principal]) -> list[str]:
        """Return the IDs of a group's entities, or of its member groups."""
        return await self.view.list(records.members_key(group_id, kind.kind()))

    async def direct_groups(self, member_id: str) -> list[Group]:
        """Return the groups that have an entity or group as a direct member."""
        found = []
        with TimeSlicer() as rest:
            for group_id in await self.view.list(records.groups_key(member_id)):
                await rest()
                if group := await self.get(Group, group_id):  # The memberships of a deleted group go later.
                    found.append(group)
        return found

    async def all_groups(self, member_id: str) -> list[Group]:
        """Return the groups of an entity or group, followed by their ancestors."""
        found: dict[str, Group] = {}
        waiting = [member_id]
        with TimeSlicer() as rest:
            for known in waiting:
                await rest()
                new = {group.id: group for group in await self.direct_groups(known) if group.id not in found}
                found |= new
                waiting += new
        return list(found.values())

    async def profile(self, entity_id: str) -> Profile | None:
        """Return an entity and its groups as they are now, or None if it does not exist."""
        for _ in range(_ATTEMPTS):
            revision, known = await self.view.version(REVISION), self._profiles.get(entity_id)
            if known is not None and known[0] == revision:
                return known[1]
            entity = await self.get(Entity, entity_id)
            if entity is None:
                return None
            profile = Profile(entity, await self.all_groups(entity_id))
            if await self.view.version(REVISION) == revision:  # Otherwise it may mix two states.
                if len(self._profiles) >= _CACHE_SIZE:
                    self.forget()
                self._profiles[entity_id] = revision, profile
                return profile
        raise ApiError(503, "entities and groups kept changing while they were being read; try again")

    async def policies(self, entity_id: str) -> list[str]:
        """Return the policies that a token has through its entity, if it has one."""
        profile = await self.profile(entity_id) if entity_id else None
        return profile.policies if profile else []

    async def change(self, plan: Callable[[Change], Awaitable[T]]) -> T:
        """Run `plan`, store its writes in one transaction, and return its result.

        Nothing else changes in between, so `plan` can rely on all that it reads.
        """

        async def attempt() -> T:
            revision, change = await self.view.version(REVISION), Change(self._salted)
            result = await plan(change)
            if change.writes:
                puts = {key: value for key, value in change.writes.items() if value is not None}
                deletes = change.writes.keys() - puts.keys()
                await self.view.transaction({REVISION: revision}, {**puts, REVISION: b"1"}, deletes)
            return result

        async with self._lock:
            return await repeated("the identity store", attempt)

    async def delete(self, kind: type[Principal], principal_id: str) -> None:
        """Delete an entity or group with its aliases and memberships, if it exists."""

        async def plan(change: Change) -> bool:
            found = await self.get(kind, principal_id)
            change.replace(found, None)
            for group_id in await self.view.list(records.groups_key(principal_id)) if found else ():
                change.set_member(group_id, kind.kind(), principal_id, member=False)
            return found is not None

        # A group can have more members than one transaction holds. They no longer count once it is deleted.
        for member_kind in (Entity, Group) if await self.change(plan) else ():
            ids = await self.members(principal_id, member_kind)
            keys = [key for one in ids for key in records.membership_keys(principal_id, member_kind.kind(), one)]
            for batch in batches(keys):
                await self.view.transaction({records.record_key(kind.kind(), principal_id): ABSENT}, {}, batch)

    async def log_in(
        self, accessor: str, name: str, metadata: Mapping[str, str] | None, groups: Collection[str]
    ) -> str:
        """Return the ID of the entity for a login, or "" until the upgrade is finished.

        This creates the entity if necessary, sets the alias's `metadata` unless it is None, and makes `groups` its only
        external groups of this auth method. Raises ApiError 403 if the entity is disabled.
        """

        async def plan(change: Change) -> str:
            old = await self.known_as(Entity, accessor, name)
            if old is not None and old.disabled:
                raise denied()
            entity = _with_login(old or Entity(), accessor, name, metadata)
            if entity is not old:
                change.replace(old, entity)
            has = {group.id for group in await self.direct_groups(entity.id) if group.alias_at(accessor)}
            wanted = set()
            with TimeSlicer() as rest:
                for alias_name in groups:
                    await rest()
                    if group := await self.known_as(Group, accessor, alias_name):
                        wanted.add(group.id)
            for group_id in has ^ wanted:
                change.set_member(group_id, Entity.kind(), entity.id, member=group_id in wanted)
            return entity.id

        if not self.usable():
            return ""
        trial = Change(self._salted)  # Most logins change nothing, and need not wait for each other.
        entity_id = await plan(trial)
        return await self.change(plan) if trial.writes else entity_id


def _with_login(entity: Entity, accessor: str, name: str, metadata: Mapping[str, str] | None) -> Entity:
    """Return the entity with this alias and metadata, which is the same object if it has them already."""
    own = [one for one in entity.aliases if (one.mount_accessor, one.name.lower()) == (accessor, name.lower())]
    if own and metadata in (None, own[0].metadata):
        return entity
    alias = own[0] if own else Alias(name=name, mount_accessor=accessor)
    alias = msgspec.structs.replace(alias, metadata=dict(metadata or {}), last_update_time=records.now())
    aliases = [alias if one in own else one for one in entity.aliases] if own else [*entity.aliases, alias]
    return msgspec.structs.replace(entity, aliases=aliases)
