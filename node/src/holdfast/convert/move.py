# SPDX-License-Identifier: Apache-2.0
"""The state that all rules of one conversion share, and the decision which clients cannot move safely."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from holdfast.convert import lost_rules
from holdfast.convert.identity import Entity, Identity
from holdfast.convert.products import HOLDFAST, Product
from holdfast.convert.report import Report, listed
from holdfast.convert.stores import Stores
from holdfast.core.mounts.entry import MountEntry
from holdfast.core.policy.acl import Rule


@dataclass(slots=True)
class Move:
    """One conversion in progress. Each step fills in what later steps need.

    - `presented`: the tokens that the operator has given.
    - `mounts`, `left_mounts`: the secrets engines and auth methods that move and that do not, by API path.
    - `policies`: the rules of each policy, including those with identity templates.
    - `identity`: the entities and MFA enforcements that the target will not apply.
    - `aliases`: the name of each user or role ID, by mount accessor and the name under which holdfast locks it out.
    - `batch_issuers`: the API paths of the mounts, roles and users that issue batch tokens.
    """

    source: Product
    target: Product
    stores: Stores
    report: Report
    presented: list[str] = field(repr=False)
    mounts: dict[str, MountEntry] = field(default_factory=dict)
    left_mounts: dict[str, MountEntry] = field(default_factory=dict)
    policies: dict[str, list[Rule]] = field(default_factory=dict)
    identity: Identity = field(default_factory=Identity)
    aliases: dict[tuple[str, str], str] = field(default_factory=dict, repr=False)
    batch_issuers: list[str] = field(default_factory=list)

    @property
    def inward(self) -> bool:
        """Return whether the snapshot is converted for holdfast."""
        return self.target is HOLDFAST

    @property
    def outward(self) -> bool:
        """Return whether the snapshot is from holdfast."""
        return self.source is HOLDFAST

    @property
    def loses_identity(self) -> bool:
        """Return whether the source has entities and the target does not."""
        return self.source.has_identity and not self.target.has_identity

    def mount_of(self, path: str) -> MountEntry | None:
        """Return the source's mount that contains an API path, whether it moves or not."""
        prefix = ""
        for segment in path.split("/"):
            prefix += segment + "/"
            if found := self.mounts.get(prefix) or self.left_mounts.get(prefix):
                return found
        return None

    def serves(self, rule: Rule) -> bool:
        """Return False if all paths of a policy rule belong to something that does not move."""
        return not rule.path.startswith((*self.left_mounts, "identity/", "agent-registry/"))

    def login_risk(self, mount: MountEntry, alias: str, policies: Collection[str]) -> str:
        """Return why a user or role would gain a permission in the target, or "" if it would not."""
        entities = self.identity.of_login(mount, alias)
        return next(filter(None, (self.risk(mount, entity, policies) for entity in entities)), "")

    def risk(
        self, mount: MountEntry | None, entity: Entity | None, policies: Collection[str], *, inherits: bool = True
    ) -> str:
        """Return why a client would gain a permission in the target, or "" if it would not.

        `mount` is the auth method of its login, and `inherits` says whether it gets the policies of its entity.
        """
        if not self.target.has_mfa and self.identity.needs_mfa(mount, entity):
            return f"its login requires MFA, which {self.target.title} does not have"
        if entity is None or not self.loses_identity:
            return ""
        if entity.disabled:
            return f"its entity is disabled, and {self.target.title} has no entities"
        if "root" in policies:
            return ""
        name = self.lost_restriction(policies, entity.policies if inherits else (), entity.values)
        return name and f"the policy {name} restricts it through its entity, and {self.target.title} has no entities"

    def lost_restriction(self, own: Collection[str], inherited: Iterable[str], values: Mapping[str, str] | None) -> str:
        """Return a policy that restricts a client only as long as it has an entity, or "" if there is none.

        The client has the policies `own`, and its entity has the policies `inherited` and the template `values`.
        """
        kept = [rule for name in own for rule in self.policies.get(name, ()) if "{{" not in rule.path]
        for name in sorted({*own, *inherited}):
            for rule in self.policies.get(name, ()):
                if (name not in own or "{{" in rule.path) and self.serves(rule):
                    lost = lost_rules.expanded(rule, values)
                    if lost is not None and lost_rules.restricts(lost, kept):
                        return name
        return ""

    def unknown_settings(self, record: Mapping[str, Any], known: Collection[str]) -> str:
        """Return a reason to drop a record that sets fields besides `known`, because they might restrict it, or ""."""
        names = [name for name, value in record.items() if value and name not in known]
        return f"it has settings that {self.target.title} may not enforce: {listed(names)}" if names else ""
