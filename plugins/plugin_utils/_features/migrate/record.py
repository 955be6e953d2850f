# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The record of a migration on the controller, and what a run does at each of its stages. See decision 37."""

from __future__ import annotations

import dataclasses
import json
import os
import typing as t

from ....module_utils._base import durable
from ....module_utils._base.errors import RaftError

# Each stage is recorded before the first change that depends on it.
Stage = t.Literal[
    "none",
    "begun",  # The old cluster serves, and may have canaries.
    # Some old servers may be stopped. The others may have accepted writes, so the snapshot cannot be trusted later.
    "stopping",
    "stopped",  # All old servers are stopped. From here on, the new cluster may have the data.
    # The new cluster has the data and may serve, so it is never restored again. Its stored keys may still be its own.
    "restored",
    "proven",
    "done",
    "cancelling",  # The run goes back, and the new cluster is still empty.
    "returning",  # The run goes back, and the new cluster must be stopped first.
    "returned",
]
HAS_COPY: tuple[Stage, ...] = ("stopped", "restored", "proven", "done")
MOVING: tuple[Stage, ...] = ("none", "begun", "stopping", "stopped", "restored", "proven")
GOING_BACK: tuple[Stage, ...] = ("cancelling", "returning")
# The stage that holdfast_back leads to. The other stages stay as they are.
BACK: dict[Stage, Stage] = {"begun": "cancelling", "stopping": "cancelling", **dict.fromkeys(HAS_COPY, "returning")}


@dataclasses.dataclass
class Record:
    """The progress of the migration into one cluster. It holds no secret.

    `index` is the snapshot's Raft index, and `late_entries` counts the old cluster's log entries after it. `report`
    says what moves, and `fault` is the reason why the run goes back, with its `symptoms`.
    """

    stage: Stage = "none"
    run_id: str = ""
    old_home: str = ""
    source: str = ""
    target: str = ""
    index: int = 0
    report: dict[str, t.Any] = dataclasses.field(default_factory=dict)
    late_entries: int = 0
    fault: str = ""
    symptoms: list[list[str]] = dataclasses.field(default_factory=list)

    def __post_init__(self) -> None:
        if self.stage not in t.get_args(Stage):
            raise ValueError(f"unknown stage {self.stage}")

    @classmethod
    def load(cls, directory: str) -> Record:
        """Read the record, or return an empty one if there is none."""
        try:
            return cls(**json.loads(read(f"{directory}/record.json") or "{}"))
        except (ValueError, TypeError):
            raise RaftError(
                f"{directory}/record.json is damaged, and nothing was changed. "
                "See Go back by hand in docs/operate/migrate.md"
            ) from None

    def store(self, directory: str) -> None:
        write(f"{directory}/record.json", json.dumps(dataclasses.asdict(self)))


def read(path: str) -> str:
    """Return a file's text, or "" if it does not exist."""
    try:
        with open(path, encoding="utf-8") as stream:
            return stream.read().strip()
    except FileNotFoundError:
        return ""


def write(path: str, text: str) -> None:
    """Replace a private file atomically and durably."""
    durable.make_directories(os.path.dirname(path), 0o700)
    durable.write(path, f"{text}\n".encode())
