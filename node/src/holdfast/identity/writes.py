# SPDX-License-Identifier: Apache-2.0
"""The rules for creating and changing entities, groups and aliases from the fields of a request."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from msgspec.structs import replace

from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.identity import records
from holdfast.identity.change import Change
from holdfast.identity.records import EXTERNAL, INTERNAL, Alias, Entity, Group, Principal
from holdfast.identity.store import IdentityStore
from holdfast.logical import fields
from holdfast.logical.response import ApiError

P = TypeVar("P", bound=Principal)
Data = Mapping[str, Any]
_MAX_PAIRS = 64
_MAX_KEY_CHARS = 128
_MAX_VALUE_CHARS = 512


def _metadata(data: Data, name: str, current: dict[str, str]) -> dict[str, str]:
    if name not in data:
        return current
    metadata = fields.pairs(data, name) or {}
    keys_fit = all(0 < len(key) <= _MAX_KEY_CHARS for key in metadata)
    values_fit = all(len(value) <= _MAX_VALUE_CHARS for value in metadata.values())
    if not keys_fit or not values_fit or len(metadata) > _MAX_PAIRS:
        raise ApiError(
            400,
            f"invalid {name}: it may have {_MAX_PAIRS} pairs, with keys of 1 to {_MAX_KEY_CHARS} characters and values "
            f"of up to {_MAX_VALUE_CHARS}",
        )
    return metadata


async def _changed(store: IdentityStore, current: P, name: str, data: Data) -> P:
    """Return a copy of an entity or group with the name, metadata and policies of a request."""
    holder = await store.named(type(current), name or current.name)
    if holder is not None and holder.id != current.id:
        raise ApiError(400, f"{current.kind()} name is already in use")
    policies = fields.strings(data, "policies")
    if policies is None:
        policies = current.policies
    return replace(
        current,
        name=name or current.name,
        metadata=_metadata(data, "metadata", current.metadata),
        policies=records.policy_names(policies),
        last_update_time=records.now(),
    )


async def entity(store: IdentityStore, change: Change, old: Entity | None, name: str, data: Data) -> Entity:
    """Create or change an entity, and return it. Raises ApiError 400."""
    new = await _changed(store, old or await store.new(Entity), name, data)
    new.disabled = fields.boolean(data, "disabled", new.disabled)
    change.replace(old, new)
    return new


async def group(store: IdentityStore, change: Change, old: Group | None, name: str, data: Data) -> Group:
    """Create or change a group and its members, and return it. Raises ApiError 400."""
    new = await _changed(store, old or await store.new(Group), name, data)
    new.type = fields.string(data, "type") or new.type
    new.modify_index += 1
    if new.type not in (INTERNAL, EXTERNAL):
        raise ApiError(400, f'invalid group type "{new.type}"; it must be internal or external')
    if old is not None and old.type != new.type:
        raise ApiError(400, "group type cannot be changed")
    entities = fields.strings(data, "member_entity_ids")
    groups = fields.strings(data, "member_group_ids")
    if new.type == INTERNAL:
        await _set_members(store, change, new, entities, groups)
    elif groups and not entities:
        raise ApiError(400, "member groups can't be set manually for external groups")
    elif entities or (entities is not None and await store.members(new.id, Entity)):
        raise ApiError(400, "member entities can't be set manually for external groups")
    change.replace(old, new)
    return new


async def _set_members(
    store: IdentityStore, change: Change, parent: Group, entities: list[str] | None, groups: list[str] | None
) -> None:
    """Replace the member entities and the member groups of a group. None leaves a list as it is."""
    joining, leaving = await _difference(store, parent, Entity, entities)
    new_groups, old_groups = await _difference(store, parent, Group, groups)
    if new_groups:
        lineage = {ancestor.id for ancestor in await store.all_groups(parent.id)}
        lineage.add(parent.id)
        if cyclic := new_groups & lineage:
            raise ApiError(400, f'cyclic relationship detected for member group ID "{min(cyclic)}"')
    staying: set[str] = set()
    if joining:
        staying |= joining & await store.entities_in(old_groups)
    if leaving:
        staying |= leaving & await store.entities_in(new_groups)
    with TimeSlicer() as rest:
        for kind, added, removed in ((Entity, joining, leaving), (Group, new_groups, old_groups)):
            for member_id in added | removed:
                await rest()
                is_member = member_id in added
                change.set_member(parent.id, kind.kind(), member_id, member=is_member, stays=member_id in staying)


async def _difference(
    store: IdentityStore, parent: Group, kind: type[Principal], ids: list[str] | None
) -> tuple[set[str], set[str]]:
    """Return the members that a group gains and loses with these IDs. Raises ApiError 400 for an unknown ID."""
    if ids is None:
        return set(), set()
    wanted = set(filter(None, ids))
    present = set(await store.members(parent.id, kind))
    with TimeSlicer() as rest:
        for member_id in wanted - present:
            await rest()
            if await store.get(kind, member_id) is None:
                label = "entity" if kind is Entity else "member group"
                raise ApiError(400, f'invalid {label} ID "{member_id}"')
    return wanted - present, present - wanted


async def alias(
    store: IdentityStore, change: Change, kind: type[Principal], alias_id: str, data: Data
) -> tuple[Alias, Principal] | None:
    """Create or change an alias. Return it with its owner, or None if an entity's alias is already as requested.

    Without an owner, a new entity or external group is created. Raises ApiError 400.
    """
    name = fields.string(data, "name")
    accessor = fields.string(data, "mount_accessor")
    owner_id = fields.string(data, "canonical_id") or fields.string(data, "entity_id")
    label = "group alias" if kind is Group else "alias"
    previous_owner = None
    if alias_id:
        previous_owner = await store.with_alias(kind, alias_id)
        if previous_owner is None:
            raise ApiError(400, f"invalid {label} ID")
    elif not name or not accessor:
        raise ApiError(400, "'id' or 'mount_accessor' and 'name' must be provided")
    elif kind is Entity:  # Writing an entity's alias again updates it.
        previous_owner = await store.known_as(kind, accessor, name)
        stored_name = store.other_spelling(previous_owner, accessor, name) if previous_owner else ""
        if previous_owner and stored_name and owner_id != previous_owner.id:
            raise ApiError(
                400,
                f'the alias "{stored_name}" differs only in case, and a mount can have only one of the two; '
                "rename it by its ID, or delete it",
            )
    old = _find_alias(previous_owner, alias_id, accessor, name) if previous_owner else None
    new = replace(old) if old else Alias(name=name, mount_accessor=accessor)
    new.name = name or new.name
    new.mount_accessor = accessor or new.mount_accessor
    new.custom_metadata = _metadata(data, "custom_metadata", new.custom_metadata)
    holder = await store.known_as(kind, new.mount_accessor, new.name)
    if holder is not None and (previous_owner is None or holder.id != previous_owner.id):
        raise ApiError(400, f"combination of mount and {label} name is already in use")
    owner = await store.get(kind, owner_id) if owner_id else previous_owner
    if owner_id and owner is None:
        raise ApiError(400, "invalid canonical ID")
    if kind is Entity and new == old and owner == previous_owner:
        return None
    new.last_update_time = records.now()
    target = owner or await store.new(kind)
    if owner is None and isinstance(target, Group):
        target.type = EXTERNAL
    other_aliases = [other for other in target.aliases if other.id != new.id]
    if isinstance(target, Group):
        if target.type != EXTERNAL:
            raise ApiError(400, "alias can't be set on an internal group")
        other_aliases = []  # The new alias replaces the group's old one.
    elif any(other.mount_accessor == new.mount_accessor for other in other_aliases):
        raise ApiError(400, "Alias already exists for requested entity and mount accessor")
    if previous_owner is not None and previous_owner.id != target.id:
        await remove_alias(store, change, previous_owner, new.id)
    await _set_aliases(store, change, owner, target, [*other_aliases, new])
    return new, target


def _find_alias(owner: Principal, alias_id: str, accessor: str, name: str) -> Alias | None:
    """Return the alias with this ID or, without an ID, the one with this name in the auth method."""
    for candidate in owner.aliases:
        if alias_id:
            if candidate.id == alias_id:
                return candidate
        elif candidate.mount_accessor == accessor and candidate.name.lower() == name.lower():
            return candidate
    return None


async def remove_alias(store: IdentityStore, change: Change, owner: Principal, alias_id: str) -> None:
    """Take an alias from its entity or group."""
    remaining = [other for other in owner.aliases if other.id != alias_id]
    await _set_aliases(store, change, owner, owner, remaining)


async def _set_aliases(
    store: IdentityStore, change: Change, stored: Principal | None, owner: Principal, aliases: list[Alias]
) -> None:
    """Store `owner` with these aliases.

    The memberships in external groups that came through a lost alias end, because no later login might remove them.
    """

    def login_of(alias: Alias) -> tuple[str, str]:
        is_exact = store.is_case_sensitive(alias.mount_accessor)
        return alias.mount_accessor, alias.name if is_exact else alias.name.lower()

    old_logins = set(map(login_of, owner.aliases))
    new_logins = set(map(login_of, aliases))
    for accessor, _ in old_logins - new_logins:
        if isinstance(owner, Group):
            await store.remove_members(change, owner.id, Entity)
        else:
            for group_id in await store.external_groups(owner.id, accessor):
                change.set_member(group_id, Entity.kind(), owner.id, member=False)
    change.replace(stored, replace(owner, aliases=aliases))
