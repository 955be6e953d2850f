# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The facts that a server's host reports. No I/O."""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base.results import NextStart, Obstacle
from ..._host.log import entries_of, names_address, one_line
from ..._host.probing import Check


@dataclasses.dataclass(frozen=True)
class HostReport:
    """The result of raft_host_info, which documents the fields. The defaults mean that nothing is known."""

    awaits_adoption: bool = False
    pid: int = 0
    node_id: str = ""
    data_dir: str = ""
    has_data: bool | None = None
    lost_members: t.Sequence[str] = ()
    seal_error: str | None = None
    snapshot_job_fault: str = ""
    free_bytes: int | None = None
    open_files: int = 0
    open_files_limit: int = 0
    open_files_hard_limit: int = 0
    certificate_expiry: float | None = None  # of the file on the host
    certificate_names: t.Sequence[str] | None = None  # of that file
    log: t.Sequence[str] = ()
    errors: t.Sequence[str] = ()
    commands: t.Mapping[str, str] = dataclasses.field(default_factory=dict)
    obstacles: t.Sequence[Obstacle] = ()
    next_start: NextStart = dataclasses.field(default_factory=NextStart)
    connections: t.Mapping[str, str] = dataclasses.field(default_factory=dict)
    failed_probes: t.Sequence[str] = ()
    not_checked: t.Sequence[Check] = ()

    def logged(self, *phrases: str, last: int = 0) -> str:
        """Return the last log entry that contains one of the lower-case phrases, or "".

        `last` limits the search to that many entries.
        """
        for entry in reversed(entries_of(self.log)[-last:]):
            if any(phrase in entry.lower() for phrase in phrases):
                return one_line(entry)
        return ""

    def logged_about(self, address: str) -> str:
        """Return the last log entry that names a cluster address, or ""."""
        entries = [entry for entry in entries_of(self.log) if names_address(entry, [address])]
        return one_line(entries[-1]) if entries else ""
