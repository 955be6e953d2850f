# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The facts about a Raft log that a quorum recovery needs, whichever product wrote it."""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base.errors import RaftError


class Unreadable(RaftError):
    """A Raft log is damaged, incomplete or in an unknown format."""

    @classmethod
    def damaged(cls, path: str, cause: Exception) -> Unreadable:
        """Return the error for a file that could not be parsed. Only the readers' own messages are quoted."""
        if isinstance(cause, ValueError) and not isinstance(cause, UnicodeError):
            return cls(f"{path} is damaged: {cause}")
        return cls(f"{path} is damaged: a record is invalid")


class Unsupported(Unreadable):
    """A Raft log has a known format that cannot be read here. It may be sound."""


class Position(t.NamedTuple):
    """The term and index of a log's last entry. Of two logs, the one with the higher position is more up to date."""

    term: int
    entry: int


class Peer(t.NamedTuple):
    """A member of the cluster. `address` is its cluster address, as HOST:PORT."""

    node_id: str
    address: str
    voter: bool


@dataclasses.dataclass(frozen=True)
class RaftLog:
    """The end of a log, and the newest membership in it.

    Only holdfast stores the last three fields. `removed` means that the server was told that it is no longer a member.
    """

    position: Position
    members: tuple[Peer, ...]
    node_id: str = ""
    cluster_id: str = ""
    removed: bool = False
