# SPDX-License-Identifier: Apache-2.0
"""Entities, groups and aliases as the API shows them, which is as OpenBao does."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from holdfast.identity.records import Alias, Entity, Group, Principal
from holdfast.identity.store import IdentityStore

Json = dict[str, Any]
AuthMount = Callable[[str], tuple[str, str, bool] | None]
"""A function that returns the API path, the type and the `local` flag of the auth method with an accessor, or None."""


class Formatter:
    """A formatter for the responses below identity/."""

    def __init__(self, store: IdentityStore, auth_mount: AuthMount) -> None:
        self._store = store
        self._auth_mount = auth_mount

    def _name_and_mount(self, alias: Alias) -> Json:
        mount = self._auth_mount(alias.mount_accessor)  # An alias outlives its auth method.
        body = {"name": alias.name, "mount_accessor": alias.mount_accessor}
        if mount:
            mount_path, mount_type, _ = mount
            body["mount_path"] = mount_path
            body["mount_type"] = mount_type
        return body

    def alias_summary(self, alias: Alias, owner: Principal) -> Json:
        """Return an alias for a list."""
        maps = {"metadata": alias.metadata or None, "custom_metadata": alias.custom_metadata or None}
        mount = self._auth_mount(alias.mount_accessor)
        local = isinstance(owner, Entity) and mount is not None and mount[2]
        return {**self._name_and_mount(alias), **maps, "canonical_id": owner.id, "local": local}

    def alias(self, alias: Alias, owner: Principal) -> Json:
        """Return all fields of an alias."""
        times = {"creation_time": alias.creation_time, "last_update_time": alias.last_update_time}
        return {**self.alias_summary(alias, owner), **times, "id": alias.id, "merged_from_canonical_ids": None}

    async def summary(self, principal: Principal) -> Json:
        """Return an entity or group for a list."""
        aliases = [{**self._name_and_mount(alias), "id": alias.id} for alias in principal.aliases]
        summary: Json = {"name": principal.name}
        if isinstance(principal, Entity):
            if aliases:
                summary["aliases"] = aliases
            return summary
        summary["num_member_entities"] = len(await self._store.members(principal.id, Entity))
        summary["num_parent_groups"] = len(await self._store.direct_groups(principal.id))
        if aliases:
            summary["alias"] = aliases[0]
        return summary

    async def principal(self, principal: Principal) -> Json:
        """Return all fields of an entity or group."""
        store = self._store
        aliases = [self.alias(alias, principal) for alias in principal.aliases]
        direct_group_ids = [group.id for group in await store.direct_groups(principal.id)]
        common_fields: Json = {
            "id": principal.id,
            "name": principal.name,
            "creation_time": principal.creation_time,
            "last_update_time": principal.last_update_time,
            "metadata": principal.metadata or None,
            "namespace_id": "root",
        }
        if isinstance(principal, Entity):
            group_ids = [group.id for group in await store.all_groups(principal.id)]
            return common_fields | {
                "aliases": aliases,
                "policies": principal.policies,
                "disabled": principal.disabled,
                "merged_entity_ids": principal.merged_entity_ids or None,
                "group_ids": group_ids,
                "direct_group_ids": direct_group_ids,
                "inherited_group_ids": group_ids[len(direct_group_ids) :],
            }
        assert isinstance(principal, Group)
        alias = aliases[0] if aliases else {}
        alias_fields = {name: value for name, value in alias.items() if name not in ("custom_metadata", "local")}
        return common_fields | {
            "alias": alias_fields,
            "policies": principal.policies or None,
            "type": principal.type,
            "modify_index": principal.modify_index,
            "parent_group_ids": direct_group_ids or None,
            "member_entity_ids": await store.members(principal.id, Entity) or None,
            "member_group_ids": await store.members(principal.id, Group) or None,
        }
