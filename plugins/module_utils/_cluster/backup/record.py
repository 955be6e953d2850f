# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The record in the cluster that says how its scheduled snapshots are doing.

The job writes it, and `status` and the drill read it.
"""

from __future__ import annotations

import dataclasses
import typing as t

from . import history
from .names import CLOCK_TOLERANCE_S

MOUNT = "holdfast"  # A KV version 1 mount.
PATH = f"{MOUNT}/snapshot"
OVERDUE_INTERVALS = 2


@dataclasses.dataclass(frozen=True)
class Record:
    """The state of the scheduled snapshots. Times are Unix times, and 0 means never.

    - `every`: the interval in seconds.
    - `begun`: the time in the name of the last snapshot that was begun. It is written first, so that snapshot contains
      it.
    - `stored`, `file`: the time and name of the newest complete snapshot at `target`.
    - `error`: the reason why the leader's last run failed, or an empty string.
    - `lineage`: the IDs of the cluster's history and its ancestors, with spaces between them. See history.py.
    - `descendants`: likewise, the histories at `target` that descend from it.
    """

    every: int = 0
    begun: int = 0
    stored: int = 0
    file: str = ""
    target: str = ""
    error: str = ""
    lineage: str = ""
    descendants: str = ""

    @classmethod
    def parse(cls, data: t.Mapping[str, t.Any]) -> Record:
        """Return the record in a response's data. Fields that are unknown or of the wrong type are ignored."""
        defaults = dataclasses.asdict(cls())
        fields = {}
        for name, value in data.items():
            if name in defaults and isinstance(value, type(defaults[name])):
                fields[name] = value
        return cls(**fields)

    @property
    def is_ours(self) -> bool:
        """Return whether this collection wrote the record. The path may be in a user's own mount."""
        return bool(self.every or history.parse(self.lineage))

    def is_ahead(self, now: float) -> bool:
        """Return whether the newest stored snapshot has a time in the future, so that its age is unknown."""
        return self.stored > now + CLOCK_TOLERANCE_S

    def is_overdue(self, now: float) -> bool:
        """Return whether the newest stored snapshot is older than twice the interval, or there is none."""
        return now - self.stored > OVERDUE_INTERVALS * self.every
