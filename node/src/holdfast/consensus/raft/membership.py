# SPDX-License-Identifier: Apache-2.0
"""Configurations over time (dissertation §4.1-4.2): repairs fault B5. Pure.

Invariants: a configuration is in force from the moment it is appended, not when it commits; cutting the log brings the
previous one back; at most one uncommitted configuration exists; two successive ones differ in one voter.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from holdfast.consensus.types import Configuration, Member, RefusedError, Role


class ConfigurationHistory:
    """The configurations of a log, newest last; the oldest is the snapshot's (or the bootstrap's)."""

    def __init__(self, index: int, configuration: Configuration) -> None:
        self._items: list[tuple[int, Configuration]] = [(index, configuration)]

    @property
    def latest(self) -> Configuration:
        """The configuration in force."""
        return self._items[-1][1]

    @property
    def latest_index(self) -> int:
        """The log index of the configuration in force."""
        return self._items[-1][0]

    def append(self, index: int, configuration: Configuration) -> None:
        """A configuration entry was appended at `index`."""
        if index > self._items[-1][0]:
            self._items.append((index, configuration))

    def cut(self, index: int) -> bool:
        """Entries from `index` on were cut. True when the configuration in force changed."""
        kept = [item for item in self._items if item[0] < index] or self._items[:1]
        changed = len(kept) != len(self._items)
        self._items = kept
        return changed

    def at(self, index: int) -> tuple[int, Configuration]:
        """(index, configuration) in force as of log `index`."""
        newest = self._items[-1]
        if newest[0] <= index:  # nearly always; it is asked for every message
            return newest
        return max((item for item in self._items if item[0] <= index), key=lambda item: item[0], default=self._items[0])

    def compact(self, index: int) -> None:
        """Forget what a snapshot at `index` covers."""
        base = self.at(index)
        self._items = [base, *(item for item in self._items if item[0] > base[0])]


def change_error(old: Configuration, new: Configuration, leader: str) -> str | None:
    """Why `new` must not follow `old` under `leader`, or None when it may."""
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
        return f"the data of the cluster are in format {old.format} already; there is no way back but a snapshot"
    return None


def finished(old: Configuration) -> Configuration:
    """`old` with the highest format that all members read: from now on it may be written, and earlier versions are out."""
    return replace(old, format=max(old.format, min(m.format for m in old.members)))


def with_format(old: Configuration, node_id: str, reads: int) -> Configuration:
    """`old` with the highest format that `node_id` reads: it runs another version now. Raises RefusedError for an unknown id."""
    return _with(old, node_id, format=reads)


def add(old: Configuration, member: Member) -> Configuration:
    """`old` with a new learner or non-voter. The same id at a new address replaces the entry and starts as a learner.

    Raises RefusedError when another server uses the address.
    """
    taken = next((m for m in old.members if m.address == member.address and m.node_id != member.node_id), None)
    if taken is not None:
        raise RefusedError(
            f"the address {member.address} belongs to server {taken.node_id}: remove that server first, or use another"
        )
    members = (*(m for m in old.members if m.node_id != member.node_id), member)
    return replace(old, members=members, removed=tuple(r for r in old.removed if r != member.node_id))


def with_address(old: Configuration, node_id: str, address: str) -> Configuration:
    """`old` with `node_id` at another address, at which it has been found. Raises RefusedError for an unknown id.

    Another member may still be committed with that address (two that swap theirs, or one that is dead): it is not there.
    """
    return _with(old, node_id, address=address)


def remove(old: Configuration, node_id: str) -> Configuration:
    """`old` without `node_id`, which from now on counts as removed."""
    removed = (*(r for r in old.removed if r != node_id), node_id)
    return replace(old, members=tuple(m for m in old.members if m.node_id != node_id), removed=removed[-256:])


def with_role(old: Configuration, node_id: str, role: Role) -> Configuration:
    """`old` with another suffrage for `node_id`. Raises RefusedError for an unknown id."""
    return _with(old, node_id, role=role)


def _with(old: Configuration, node_id: str, **changes: Any) -> Configuration:
    if old.member(node_id) is None:
        raise RefusedError(f"server {node_id} is not in the Raft configuration")
    return replace(old, members=tuple(replace(m, **changes) if m.node_id == node_id else m for m in old.members))
