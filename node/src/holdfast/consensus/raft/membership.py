# SPDX-License-Identifier: Apache-2.0
"""Cluster configurations and changes to them (dissertation §4.1-4.2). Fixes fault B5.

This module does no I/O. Invariants:
- A configuration takes effect when it is appended, not when it is committed.
- Truncating its entry restores the previous configuration.
- At most one configuration is uncommitted.
- Two successive configurations differ in at most one voter.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from holdfast.consensus.types import Configuration, Member, RefusedError, Role


class ConfigurationHistory:
    """The configurations in a log, oldest first. The oldest comes from the snapshot or from bootstrapping."""

    def __init__(self, index: int, configuration: Configuration) -> None:
        self._items: list[tuple[int, Configuration]] = [(index, configuration)]

    @property
    def latest(self) -> Configuration:
        """Return the configuration in effect."""
        return self._items[-1][1]

    @property
    def latest_index(self) -> int:
        """Return the log index of the configuration in effect."""
        return self._items[-1][0]

    def append(self, index: int, configuration: Configuration) -> None:
        """Record the cluster configuration that was appended to the Raft log at `index`."""
        if index > self._items[-1][0]:
            self._items.append((index, configuration))

    def cut(self, index: int) -> bool:
        """Drop the cluster configurations from log `index` on, because the Raft log is truncated there.

        Return whether the configuration in effect changed.
        """
        kept = [item for item in self._items if item[0] < index] or self._items[:1]
        changed = len(kept) != len(self._items)
        self._items = kept
        return changed

    def at(self, index: int) -> tuple[int, Configuration]:
        """Return the (index, configuration) pair that was in effect at log position `index`."""
        newest = self._items[-1]
        if newest[0] <= index:  # fast path; this is called for every message
            return newest
        return max((item for item in self._items if item[0] <= index), key=lambda item: item[0], default=self._items[0])

    def compact(self, index: int) -> None:
        """Drop the cluster configurations older than the one in effect at log `index`, which a snapshot now covers."""
        base = self.at(index)
        self._items = [base, *(item for item in self._items if item[0] > base[0])]


def change_error(old: Configuration, new: Configuration, leader: str) -> str | None:
    """Return the reason why `leader` must not change the configuration from `old` to `new`, or None."""
    if not new.voters:
        return "the last voter cannot be removed: a cluster needs at least one voter"
    if len(old.voters ^ new.voters) > 1:
        return "only one voter can change at a time"
    if leader in old.voters and leader not in new.voters:
        return "the leader cannot remove or demote itself: leadership must move first"
    if old.cluster_id != new.cluster_id:
        return "the configuration belongs to another cluster"
    late = min(new.members, key=lambda m: m.format)
    if late.format < new.format:
        return (
            f"server {late.node_id} reads formats up to {late.format}, but the data of the cluster are in format "
            f"{new.format}: install a newer version on it"
        )
    if new.format < old.format:
        return f"the data of the cluster are in format {old.format} already; to roll back, restore a snapshot"
    return None


def finished(old: Configuration, limit: int | None = None) -> Configuration:
    """Return the cluster configuration `old` with its data format raised to the highest that all members can read.

    This finishes an upgrade: that format may then be written, and older versions can no longer be members.
    The format does not rise above `limit`.
    """
    readable = min(m.format for m in old.members)
    if limit is not None:
        readable = min(readable, limit)
    return replace(old, format=max(old.format, readable))


def with_format(old: Configuration, node_id: str, reads: int) -> Configuration:
    """Return a copy of the configuration in which server `node_id` can read data formats up to `reads`.

    Raises RefusedError for an unknown ID.
    """
    return _with(old, node_id, format=reads)


def add(old: Configuration, member: Member) -> Configuration:
    """Return a copy of the configuration with `member` added, replacing any member with the same ID.

    `member` is a learner or non-voter. Raises RefusedError if another server uses its address.
    """
    taken = next((m for m in old.members if m.address == member.address and m.node_id != member.node_id), None)
    if taken is not None:
        raise RefusedError(
            f"the address {member.address} belongs to server {taken.node_id}: remove that server first, or use another"
        )
    members = (*(m for m in old.members if m.node_id != member.node_id), member)
    return replace(old, members=members, removed=tuple(r for r in old.removed if r != member.node_id))


def with_address(old: Configuration, node_id: str, address: str) -> Configuration:
    """Return a copy of the configuration in which server `node_id` has a new cluster address.

    Raises RefusedError for an unknown ID. Duplicate addresses are allowed, because the configuration may still list
    this address for a server that is dead or has moved.
    """
    return _with(old, node_id, address=address)


def remove(old: Configuration, node_id: str) -> Configuration:
    """Return a copy of the configuration with `node_id` moved from the members to the removed servers."""
    removed = (*(r for r in old.removed if r != node_id), node_id)
    return replace(old, members=tuple(m for m in old.members if m.node_id != node_id), removed=removed[-256:])


def with_role(old: Configuration, node_id: str, role: Role) -> Configuration:
    """Return a copy of the configuration in which server `node_id` has `role`.

    Raises RefusedError for an unknown ID.
    """
    return _with(old, node_id, role=role)


def _with(old: Configuration, node_id: str, **changes: Any) -> Configuration:
    if old.member(node_id) is None:
        raise RefusedError(f"server {node_id} is not in the Raft configuration")
    return replace(old, members=tuple(replace(m, **changes) if m.node_id == node_id else m for m in old.members))
