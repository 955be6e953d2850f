# SPDX-License-Identifier: Apache-2.0
"""The identity store: lookups, changes and the entity for a login (docs/decisions/0039)."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterator, Mapping
from contextlib import nullcontext
from typing import TypeVar

import msgspec

from holdfast.eventloop.time_slice import TimeSlicer, free_in_slices
from holdfast.framework.view import View, repeated
from holdfast.identity import records
from holdfast.identity.profile import Profile
from holdfast.identity.records import REVISION, Alias, Entity, Group, Principal, Salted
from holdfast.logical.response import ApiError, denied
from holdfast.storage.batches import MAX_KEYS
from holdfast.storage.types import ABSENT, Version

P = TypeVar("P", bound=Principal)
T = TypeVar("T")
_CACHE_SIZE = 10_000
_ATTEMPTS = 20
_Writes = dict[str, bytes | None]  # None deletes the key.
_Stamp = tuple[bytes, Version]  # The value of the revision key, and the version of one entity's record.


class Change:
    """The writes of one change of entities and groups."""

    def __init__(self, salted: Salted) -> None:
        self._salted = salted
        self._records: _Writes = {}
        self._memberships: dict[bool, list[tuple[str, str, str]]] = {False: [], True: []}  # Those that end and begin.

    def replace(self, old: Principal | None, new: Principal | None) -> None:
        """Store, change or delete an entity or group, together with its indexes."""
        before, after = (records.entries(self._salted, one) if one else {} for one in (old, new))
        own = new and records.record_key(new.kind(), new.id)  # Its version must change even if its value does not.
        self._records.update({key: value for key, value in after.items() if key == own or before.get(key) != value})
        for key in before.keys() - after.keys():
            self._records.setdefault(key, None)  # An alias may have moved to another owner in this change.

    def set_member(self, group_id: str, kind: str, member_id: str, *, member: bool) -> None:
        """Add an entity or group to a group, or remove it."""
        self._memberships[member].append((group_id, kind, member_id))

    def size(self) -> int:
        """Return the number of keys to write."""
        return len(self._records) + 2 * sum(map(len, self._memberships.values()))

    def transactions(self) -> Iterator[_Writes]:
        """Yield the writes as one transaction, or as several if there are so many that they would stall every server.

        Memberships end first and begin last. If a change is interrupted, nobody has more than before or after it, and
        the same request completes it.
        """
        if self.size() > MAX_KEYS:
            yield from self._batches(member=False)
            yield self._records
            yield from self._batches(member=True)
        elif self.size():
            yield next(self._batches(member=False), {}) | self._records | next(self._batches(member=True), {})

    def _batches(self, *, member: bool) -> Iterator[_Writes]:
        memberships, step = self._memberships[member], MAX_KEYS // 2
        for start in range(0, len(memberships), step):
            keys = (key for one in memberships[start : start + step] for key in records.membership_keys(*one))
            yield dict.fromkeys(keys, b"1" if member else None)


class IdentityStore:
    """All entities and groups."""

    def __init__(self, view: View, salted: Salted) -> None:
        self.view = view
        self._salted = salted
        self._lock = asyncio.Lock()
        self._profiles: dict[str, tuple[Version, _Stamp, Profile]] = {}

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

    async def new(self, kind: type[P]) -> P:
        """Return an entity or group that is not stored yet, with a generated name that no other has."""
        while await self.named(kind, (made := kind()).name):
            pass
        return made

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
                if group := await self.get(Group, group_id):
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

    async def external_groups(self, entity_id: str, accessor: str) -> set[str]:
        """Return the IDs of the groups that an entity has from its logins at one auth method."""
        return {group.id for group in await self.direct_groups(entity_id) if group.alias_at(accessor)}

    async def profile(self, entity_id: str) -> Profile | None:
        """Return an entity and its groups as they are now, or None if it does not exist."""
        known = self._profiles.get(entity_id)
        if known is not None and known[0] == await self.view.version(REVISION):
            return known[2]
        for attempt in range(_ATTEMPTS):
            async with self._lock if attempt else nullcontext():  # A stream of changes must not starve a request.
                revision, stamp = await self._stamp(entity_id)
                if known is not None and known[1] == stamp:
                    return self._keep(revision, stamp, known[2])
                entity = await self.get(Entity, entity_id)
                if entity is None:
                    return None
                profile = Profile(entity, await self.all_groups(entity_id))
                if (await self._stamp(entity_id))[1] == stamp:  # Otherwise it may mix two states.
                    return self._keep(revision, stamp, profile)
        raise ApiError(503, "entities and groups kept changing while they were being read; try again")

    async def _stamp(self, entity_id: str) -> tuple[Version, _Stamp]:
        """Return the version of the revision key, and a value that changes whenever an entity's profile may have."""
        value, version = await self.view.get(REVISION) or (b"", ABSENT)
        return version, (value, await self.view.version(records.record_key(Entity.kind(), entity_id)))

    def _keep(self, revision: Version, stamp: _Stamp, profile: Profile) -> Profile:
        if len(self._profiles) >= _CACHE_SIZE and profile.entity.id not in self._profiles:
            self.forget()
        self._profiles[profile.entity.id] = revision, stamp, profile
        return profile

    async def policies(self, entity_id: str) -> list[str]:
        """Return the policies that a token has through its entity, if it has one."""
        profile = await self.profile(entity_id) if entity_id else None
        return profile.policies if profile else []

    async def change(self, plan: Callable[[Change], Awaitable[T]], *, one_entity: bool = False) -> T:
        """Run `plan`, store its writes, and return its result.

        Nothing else changes in between, so `plan` can rely on all that it reads. `one_entity` promises that it affects
        only an entity whose record it writes. The cached profiles of all others then stay valid.
        """

        async def attempt() -> T:
            (value, version), change = await self.view.get(REVISION) or (b"", ABSENT), Change(self._salted)
            result = await plan(change)
            for number, writes in enumerate(change.transactions()):
                version = await self.view.version(REVISION) if number else version
                if not (one_entity and value and change.size() <= MAX_KEYS):
                    value = secrets.token_hex(8).encode()
                puts = {key: written for key, written in writes.items() if written is not None}
                await self.view.transaction({REVISION: version}, {**puts, REVISION: value}, writes.keys() - puts.keys())
            return result

        async with self._lock:
            return await repeated("the identity store", attempt)

    async def remove_members(self, change: Change, group_id: str, kind: type[Principal]) -> None:
        """Take all entities, or all member groups, out of a group."""
        with TimeSlicer() as rest:
            for member_id in await self.members(group_id, kind):
                await rest()
                change.set_member(group_id, kind.kind(), member_id, member=False)

    async def delete(self, kind: type[Principal], principal_id: str) -> None:
        """Delete an entity or group with its aliases and memberships, if it exists."""

        async def plan(change: Change) -> None:
            if found := await self.get(kind, principal_id):
                change.replace(found, None)
                for group_id in await self.view.list(records.groups_key(principal_id)):
                    change.set_member(group_id, kind.kind(), principal_id, member=False)
                for member_kind in (Entity, Group):
                    await self.remove_members(change, principal_id, member_kind)

        await self.change(plan)

    async def retire(self, accessor: str) -> None:
        """Empty the external groups of a disabled auth method, because no login there can update them any more."""

        async def plan(change: Change) -> None:
            async for group in self.all(Group):
                if group.alias_at(accessor):
                    await self.remove_members(change, group.id, Entity)

        await self.change(plan)

    async def log_in(
        self, accessor: str, name: str, metadata: Mapping[str, str] | None, groups: Collection[str]
    ) -> str:
        """Return the ID of the entity for a login.

        This creates the entity if necessary, sets the alias's `metadata` unless it is None, and makes `groups` its only
        external groups of this auth method. Raises ApiError 403 if the entity is disabled.
        """

        async def plan(change: Change) -> str:
            old = await self.known_as(Entity, accessor, name)
            if old is not None and old.disabled:
                raise denied()
            entity = _with_login(old or await self.new(Entity), accessor, name, metadata)
            has = await self.external_groups(entity.id, accessor) if old else set()
            wanted = set()
            with TimeSlicer() as rest:
                for alias_name in groups:
                    await rest()
                    if group := await self.known_as(Group, accessor, alias_name):
                        wanted.add(group.id)
            if entity is not old or has != wanted:
                change.replace(old, entity)
            for group_id in has ^ wanted:
                change.set_member(group_id, Entity.kind(), entity.id, member=group_id in wanted)
            return entity.id

        trial = Change(self._salted)  # Most logins change nothing, and need not wait for each other.
        entity_id = await plan(trial)
        return await self.change(plan, one_entity=True) if trial.size() else entity_id


def _with_login(entity: Entity, accessor: str, name: str, metadata: Mapping[str, str] | None) -> Entity:
    """Return the entity with this alias and metadata, which is the same object if it has them already."""
    own = [one for one in entity.aliases if (one.mount_accessor, one.name.lower()) == (accessor, name.lower())]
    if own and metadata in (None, own[0].metadata):
        return entity
    alias = own[0] if own else Alias(name=name, mount_accessor=accessor)
    alias = msgspec.structs.replace(alias, metadata=dict(metadata or {}), last_update_time=records.now())
    aliases = [alias if one in own else one for one in entity.aliases] if own else [*entity.aliases, alias]
    return msgspec.structs.replace(entity, aliases=aliases)
