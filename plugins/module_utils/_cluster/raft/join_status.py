# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A server's report of its own attempts to join a cluster."""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base.errors import ApiError, Unreachable
from ..._base.text import grouped
from ..._http.client import Client
from ..session import RAFT

CLASSES = {
    "no_answer": "no usable answer (not reachable, no TLS, or a certificate that is not trusted)",
    "sealed": "sealed or without a leader",
    "mismatch": "another seal type or another cluster",
    "refused": "the join was refused",
}


@dataclasses.dataclass(frozen=True)
class JoinStatus:
    """The progress of a background join.

    `attempts` counts the failures after the time `since` (RFC 3339). `candidates` has the address (host:port) and error
    class of each server that the last attempt tried.
    """

    pending: bool
    since: str
    attempts: int
    candidates: tuple[tuple[str, str], ...]

    def as_result(self) -> dict[str, t.Any]:
        """Return the status as a dictionary for a module's result."""
        candidates = [{"address": address, "class": kind} for address, kind in self.candidates]
        return {"pending": self.pending, "since": self.since, "attempts": self.attempts, "candidates": candidates}

    def __str__(self) -> str:
        if not self.pending:
            return "no join is under way"
        noun = "attempt" if self.attempts == 1 else "attempts"
        parts = [f"{self.attempts} {noun} failed since {self.since or 'its start'}"]
        for kind, addresses in grouped(self.candidates).items():
            parts.append(f"{', '.join(addresses)}: {CLASSES.get(kind, kind)}")
        return "; ".join(parts)


def read_join_status(client: Client) -> JoinStatus | None:
    """Read the join status, or return None if the server is not holdfast or does not respond."""
    try:
        body = client.get(f"{RAFT}/join-status").body
    except (ApiError, Unreachable):
        return None
    if "pending" not in body:
        return None
    entries = body.get("candidates") or []
    candidates = tuple((str(entry.get("address", "")), str(entry.get("class", ""))) for entry in entries)
    return JoinStatus(
        pending=bool(body["pending"]),
        since=str(body.get("since") or ""),
        attempts=int(body.get("attempts") or 0),
        candidates=candidates,
    )
