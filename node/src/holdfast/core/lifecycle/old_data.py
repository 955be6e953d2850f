# SPDX-License-Identifier: Apache-2.0
"""The step that brings stored data of the formats 2 to 6 to format 7 (docs/decisions/0014).

These formats differ only in their features, so no record is rewritten. The features work at once, because a server
accepts no peer that lacks them. Stored policies may thereby gain rights, and the leader logs those.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from holdfast.barrier.barrier import Barrier
from holdfast.consensus.types import OLDEST_PEER
from holdfast.core.endpoints import policy_endpoints
from holdfast.core.mounts.table import MountTable
from holdfast.core.paths import Paths
from holdfast.core.policy.gains import gains
from holdfast.core.policy.store import PolicyStore
from holdfast.core.request import BaseRoute
from holdfast.identity import records as identity
from holdfast.logical.response import Operation
from holdfast.storage.types import ABSENT, RaftMembership

_POLL_INTERVAL_S = 1.0
_FIRST_WITH_ENTITIES = 4  # In older data, a rule with an identity template has neither granted nor denied anything.
# Storage without Raft has no format number. This record says that its logins get entities.
MARKER = {"core/format-4": b"4"}
# Stored data may have any of these keys.
MARKER_KEYS = ("core/format", *MARKER, "core/format-5", "core/format-6", "core/format-7")
# The routes that data older than a format may reach for the first time: the type of mount, and how the paths begin.
# A type that came as a whole is left out, because older data has no mount of it.
_ADDED_ROUTES = (
    (3, "", ("sys/rotate", "sys/rekey/", "sys/auth/*path/tune", "sys/locked-users", "sys/wrapping/wrap")),
    (3, "", ("sys/audit", "sys/config/auditing/", "sys/metrics")),
    (4, "", ("sys/remount", "sys/leases/revoke-", "sys/revoke-", "sys/tools/random")),
    (4, "token", ("create/", "roles")),
    (4, "identity", ("",)),
    (6, "pki", ("root/sign-self-issued", "issuer/:issuer_ref/sign-self-issued", "certs/detailed")),
)


def _came_after(data_format: int, kind: str, path: str, operation: Operation) -> bool:
    """Return whether a route was missing from the servers that wrote `data_format`."""
    if (kind, path, operation) == ("", "sys/auth/*path", Operation.UPDATE):
        return data_format < 3  # Auth methods could be read, but not enabled.
    return any(
        data_format < number and kind == added_kind and path.startswith(beginnings)
        for number, added_kind, beginnings in _ADDED_ROUTES
    )


@dataclass(frozen=True, slots=True)
class OldData:
    """The parts of an unsealed server that the step needs. `cluster` is None without Raft."""

    barrier: Barrier
    cluster: RaftMembership | None
    policies: PolicyStore
    mounts: MountTable
    routes: Sequence[BaseRoute[Any]]
    paths: Paths
    logger: logging.Logger

    async def update(self) -> None:
        """Log the policies that gain a right, and then record the new format. Leader only. Raises StorageError."""
        if self.cluster is None:
            await self._update_without_raft()
        elif self.cluster.format < OLDEST_PEER:
            await self._update_cluster(self.cluster)

    async def _update_cluster(self, cluster: RaftMembership) -> None:
        old_format = cluster.format
        await self._log_gains(old_format)
        # Autopilot records the format that each member announces. A dead member delays only the number.
        while any(server.reads < OLDEST_PEER for server in cluster.servers()):
            await asyncio.sleep(_POLL_INTERVAL_S)
        await cluster.finish_upgrade(limit=OLDEST_PEER)
        self.logger.warning(
            "the data format was raised, and versions that cannot read it no longer start",
            extra={"fields": {"old_format": old_format, "format": cluster.format}},
        )

    async def _update_without_raft(self) -> None:
        for key in (*MARKER, identity.PREFIX + identity.REVISION):
            if await self.barrier.version(key) != ABSENT:
                return
        # Without the number, assume the oldest data that the stored keys allow.
        has_format_3 = await self.barrier.version(MARKER_KEYS[0]) != ABSENT
        await self._log_gains(3 if has_format_3 else 2)
        await self.barrier.transaction({}, MARKER)

    async def _log_gains(self, old_format: int) -> None:
        endpoints = list(policy_endpoints(self.routes, self.mounts, partial(_came_after, old_format)))
        for name in await self.policies.names():
            if name == "root":
                continue
            rules = await self.policies.rules(name)
            gained = await asyncio.to_thread(list, gains(rules, endpoints, self.paths))
            paths = {gain.rule for gain in gained}
            if old_format < _FIRST_WITH_ENTITIES:
                granting = [rule for rule in rules if rule.templated and rule.permission.capabilities - {"deny"}]
                paths |= {rule.path + "*" * rule.prefix for rule in granting}
            if paths:
                self.logger.warning(
                    "a policy has gained rights, because the stored data is older than this version: check its rules",
                    extra={"fields": {"policy": name, "rules": ", ".join(sorted(paths))}},
                )
