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


class Shown:
    """A formatter for the responses below identity/."""

    def __init__(self, store: IdentityStore, auth_mount: AuthMount) -> None:
        self._store = store
        self._auth_mount = auth_mount

    def _place(self, alias: Alias) -> Json:
        mount = self._auth_mount(alias.mount_accessor)  # An alias outlives its auth method.
        where = {"mount_path": mount[0], "mount_type": mount[1]} if mount else {}
        return {"name": alias.name, "mount_accessor": alias.mount_accessor, **where}

    def alias_summary(self, alias: Alias, owner: Principal) -> Json:
        """Return an alias for a list."""
        maps = {"metadata": alias.metadata or None, "custom_metadata": alias.custom_metadata or None}
        mount = self._auth_mount(alias.mount_accessor)
        local = isinstance(owner, Entity) and mount is not None and mount[2]
        return {**self._place(alias), **maps, "canonical_id": owner.id, "local": local}

    def alias(self, alias: Alias, owner: Principal) -> Json:
        """Return all fields of an alias."""
        times = {"creation_time": alias.creation_time, "last_update_time": alias.last_update_time}
        return {**self.alias_summary(alias, owner), **times, "id": alias.id, "merged_from_canonical_ids": None}

    async def summary(self, principal: Principal) -> Json:
        """Return an entity or group for a list."""
        aliases = [{**self._place(alias), "id": alias.id} for alias in principal.aliases]
        if isinstance(principal, Entity):
            return {"name": principal.name, **({"aliases": aliases} if aliases else {})}
        return {
            "name": principal.name,
            "num_member_entities": len(await self._store.members(principal.id, Entity)),
            "num_parent_groups": len(await self._store.direct_groups(principal.id)),
            **({"alias": aliases[0]} if aliases else {}),
        }

    async def principal(self, principal: Principal) -> Json:
        """Return all fields of an entity or group."""
        store, aliases = self._store, [self.alias(alias, principal) for alias in principal.aliases]
        direct = [group.id for group in await store.direct_groups(principal.id)]
        found: Json = {name: getattr(principal, name) for name in ("id", "name", "creation_time", "last_update_time")}
        found |= {"metadata": principal.metadata or None, "namespace_id": "root"}
        if isinstance(principal, Entity):
            every = [group.id for group in await store.all_groups(principal.id)]
            return found | {
                "aliases": aliases,
                "policies": principal.policies,
                "disabled": principal.disabled,
                "merged_entity_ids": principal.merged_entity_ids or None,
                "group_ids": every,
                "direct_group_ids": direct,
                "inherited_group_ids": every[len(direct) :],
            }
        assert isinstance(principal, Group)
        alias = aliases[0] if aliases else {}
        return found | {
            "alias": {name: value for name, value in alias.items() if name not in ("custom_metadata", "local")},
            "policies": principal.policies or None,
            "type": principal.type,
            "modify_index": principal.modify_index,
            "parent_group_ids": direct or None,
            "member_entity_ids": await store.members(principal.id, Entity) or None,
            "member_group_ids": await store.members(principal.id, Group) or None,
        }
