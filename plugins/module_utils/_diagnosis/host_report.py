# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The facts that a server's host reports. No I/O."""

from __future__ import annotations

import dataclasses
import typing as t


@dataclasses.dataclass(frozen=True)
class HostReport:
    """The result of raft_host_info, which documents the fields. The defaults mean that nothing is known."""

    pid: int = 0
    node_id: str = ""
    data_dir: str = ""
    has_data: bool | None = None
    free_bytes: int | None = None
    open_files: int = 0
    open_files_limit: int = 0
    open_files_hard_limit: int = 0
    certificate_expiry: float | None = None  # of the file on the host
    log: t.Sequence[str] = ()
    errors: t.Sequence[str] = ()
    commands: t.Mapping[str, str] = dataclasses.field(default_factory=dict)
    connections: t.Mapping[str, str] = dataclasses.field(default_factory=dict)
    failed_probes: t.Sequence[str] = ()
    not_checked: t.Sequence[str] = ()

    def logged(self, *phrases: str, last: int = 0) -> str:
        """Return the last log line that contains one of the lower-case phrases, or "".

        `last` limits the search to that many lines.
        """
        for line in reversed(self.log[-last:]):
            if any(phrase in line.lower() for phrase in phrases):
                return line
        return ""
