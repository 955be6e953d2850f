# SPDX-License-Identifier: Apache-2.0
"""The state that all rules of one conversion share, and the decision which clients cannot move safely."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from holdfast.convert.behaviour.model import Difference, Server
from holdfast.convert.identity import Identity
from holdfast.convert.products import AGENT_REGISTRY, HOLDFAST, OPENBAO, VAULT, Product
from holdfast.convert.report import Report, listed
from holdfast.convert.stores import Stores
from holdfast.core.mounts.entry import MountEntry
from holdfast.core.policy.acl import Rule


@dataclass(slots=True)
class Move:
    """One conversion in progress. Each step fills in what later steps need.

    - `presented`: the tokens that the operator has given.
    - `target_version`: the version that will restore the snapshot, or "" if it is unknown.
    - `mounts`, `left_mounts`: the secrets engines and auth methods that move and that do not, by API path.
    - `policies`: the rules of each policy, including those with identity templates.
    - `identity`: the entities, groups and MFA enforcements of the source.
    - `lost_groups`: for each entity that has left a group in the conversion, the name of that group.
    - `aliases`: the name of each user or role ID, by mount accessor and the name under which holdfast locks it out.
    - `affected`: the objects to which each row of the table of differences applies.
    """

    source: Product
    target: Product
    stores: Stores
    report: Report
    presented: list[str] = field(repr=False)
    target_version: str = ""
    mounts: dict[str, MountEntry] = field(default_factory=dict)
    left_mounts: dict[str, MountEntry] = field(default_factory=dict)
    policies: dict[str, list[Rule]] = field(default_factory=dict)
    identity: Identity = field(default_factory=Identity)
    lost_groups: dict[str, str] = field(default_factory=dict)
    aliases: dict[tuple[str, str], str] = field(default_factory=dict, repr=False)
    affected: dict[Difference, set[str]] = field(default_factory=dict)

    @property
    def servers(self) -> tuple[Server, Server]:
        """Return the source and the target with their versions, as far as these are known."""
        version = self.report.version
        if self.source is VAULT and version.startswith("2.") and AGENT_REGISTRY not in self.left_mounts:
            version = ""  # It may be OpenBao 2.0, which has Vault's layout.
        if self.source is OPENBAO and version.startswith("2.0."):
            version = ""  # No such release has this layout, but a build from source reports that version.
        return Server(self.source.name, version), Server(self.target.name, self.target_version)

    @property
    def inward(self) -> bool:
        """Return whether the snapshot is converted for holdfast."""
        return self.target is HOLDFAST

    @property
    def outward(self) -> bool:
        """Return whether the snapshot is from holdfast."""
        return self.source is HOLDFAST

    @property
    def involves_holdfast(self) -> bool:
        """Return False for a move from OpenBao to Vault, which store most things alike."""
        return self.inward or self.outward

    @property
    def mfa_reason(self) -> str:
        """Return the reason to drop a client whose login requires MFA, or "" if the target has MFA."""
        if self.target.has_mfa:
            return ""
        return f"its login requires MFA, which {self.target.title} does not have"

    def mount_of(self, path: str) -> MountEntry | None:
        """Return the source's mount that contains an API path, whether it moves or not."""
        prefix = ""
        for segment in path.split("/"):
            prefix += segment + "/"
            mount = self.mounts.get(prefix) or self.left_mounts.get(prefix)
            if mount:
                return mount
        return None

    def serves(self, rule: Rule) -> bool:
        """Return False if all paths of a policy rule belong to something that does not move."""
        return not rule.path.startswith((*self.left_mounts, AGENT_REGISTRY))

    def unknown_settings(self, record: Mapping[str, Any], known: Collection[str]) -> str:
        """Return a reason to drop a record that sets fields besides `known`, because they might restrict it, or ""."""
        names = [name for name, value in record.items() if value and name not in known]
        if not names:
            return ""
        return f"it has settings that {self.target.title} may not enforce: {listed(names)}"
