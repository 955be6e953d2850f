# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The report of a drill, as data and as text. No I/O."""

from __future__ import annotations

import dataclasses
import typing as t

PASSED = "passed"
ARCHIVE_ONLY = "archive_only"
FAILED = "failed"
REFUSED = "refused"
VERDICTS = {PASSED: "passed", ARCHIVE_ONLY: "verified only the archive", FAILED: "failed", REFUSED: "was refused"}


@dataclasses.dataclass
class Report:
    """The result of a drill.

    The documentation of the module raft_drill describes the fields. One that is not known yet is empty.
    """

    verdict: str = FAILED
    reason: str = ""
    host: str = ""
    file: str = ""
    source: str = ""
    sha256: str = ""
    size: int = 0
    age_seconds: int | None = None
    product: str = ""
    version: str = ""
    counts: dict[str, int] = dataclasses.field(default_factory=dict)
    recovery_seconds: float | None = None
    total_seconds: float | None = None
    upgrade: dict[str, t.Any] = dataclasses.field(default_factory=dict)
    warnings: list[str] = dataclasses.field(default_factory=list)

    @property
    def is_good(self) -> bool:
        return self.verdict in (PASSED, ARCHIVE_ONLY)

    @property
    def summary(self) -> str:
        summary = f"The drill on {self.host} {VERDICTS[self.verdict]}"
        if self.reason:
            summary += f": {self.reason}"
        return summary

    def lines(self) -> list[str]:
        """Return the report as lines of text."""
        lines = [self.summary]
        if self.file:
            lines.append(f"snapshot: {self.file} in {self.source}")
        if self.sha256:
            lines.append(f"size: {self.size} bytes, SHA-256 {self.sha256}")
        if self.age_seconds is not None:
            lines.append(f"age of the data: {duration(self.age_seconds)}")
        if self.recovery_seconds is not None:
            lines.append(f"time to recover: {self.recovery_seconds} s, with {self.product} {self.version}")
        if self.counts:
            counts = [f"{kind.replace('_', ' ')} {number}" for kind, number in self.counts.items()]
            lines.append("read: " + ", ".join(counts))
        if self.upgrade:
            added = f", and adds {', '.join(self.upgrade['added'])}" if self.upgrade["added"] else ""
            lines.append(f"upgrade: {self.product} {self.upgrade['version']} reads the same secrets{added}")
        return lines


def duration(seconds: int) -> str:
    """Return a duration in the largest unit of which it has at least two."""
    for size, unit in ((86400, "days"), (3600, "h"), (60, "min")):
        if seconds >= 2 * size:
            return f"{seconds // size} {unit}"
    return f"{seconds} s"
