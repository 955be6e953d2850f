# SPDX-License-Identifier: Apache-2.0
"""The permissions of a token, which come from its own policies and from its entity."""

from __future__ import annotations

from collections.abc import Sequence

from holdfast.auth.token.entry import TokenEntry
from holdfast.core.paths import Paths
from holdfast.core.policy import templates
from holdfast.core.policy.acl import Acl
from holdfast.core.policy.store import PolicyStore
from holdfast.identity.store import IdentityStore
from holdfast.logical.response import ApiError, denied

_MAX_ACLS_PER_ENTITY = 16


class Access:
    """The source of every token's ACL."""

    def __init__(self, policies: PolicyStore, identities: IdentityStore, paths: Paths) -> None:
        self._policies = policies
        self._identities = identities
        self._paths = paths

    async def of(self, token: TokenEntry) -> tuple[Acl | None, Sequence[str]]:
        """Return a token's ACL and its entity's policies. The ACL is None if the entity is disabled or deleted."""
        if not token.entity_id:
            return await self._policies.acl(token.policies), ()
        profile = await self._identities.profile(token.entity_id)
        if profile is None or profile.entity.disabled:
            return None, ()
        shared = await self._policies.acl(sorted({*token.policies, *profile.policies}))
        if not shared.templated:
            return shared, profile.policies
        # An ACL with expanded templates is cached only in the profile, so no other entity can get it.
        if shared not in profile.derived:
            if len(profile.derived) >= _MAX_ACLS_PER_ENTITY:
                profile.derived.clear()
            values = profile.values({name for rule in shared.templated for name in templates.names(rule.path)})
            own = [templates.expanded(rule, values, self._paths) for rule in shared.templated]
            profile.derived[shared] = shared.with_rules([rule for rule in own if rule])
        return profile.derived[shared], profile.policies

    async def denial(self, token: TokenEntry) -> ApiError:
        """Return the 403 for a refused request. A token of a disabled or deleted entity counts as an unknown one."""
        return denied(by_policy=not token.entity_id or (await self.of(token))[0] is not None)
