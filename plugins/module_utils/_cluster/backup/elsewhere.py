# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The controller's knowledge of snapshots that the host which makes the choice may not see. No I/O.

A target directory may be each host's own, and a mount may have vanished.
"""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base.errors import Refused
from .choice import time_limit
from .names import CHECKSUM, SnapshotName, complete


@dataclasses.dataclass(frozen=True)
class Elsewhere:
    """The other hosts' files, and the cluster's record.

    - `files`: the size of each file that only other hosts have listed, and `hosts` one of the hosts that have it.
    - `unlisted`: the hosts that may have a directory of their own which could not be listed, each with the reason.
    - `recorded`: the newest snapshot in the record, and `begun` the Unix time of the last one that any host began.
    """

    files: t.Mapping[str, int] = dataclasses.field(default_factory=dict)
    hosts: t.Mapping[str, str] = dataclasses.field(default_factory=dict)
    unlisted: t.Mapping[str, str] = dataclasses.field(default_factory=dict)
    recorded: str = ""
    begun: int = 0

    def with_files(self, own_files: t.Mapping[str, int]) -> dict[str, int]:
        """Return the files of all hosts."""
        return {**self.files, **own_files}

    def check_any_was_found(self, files: t.Collection[str]) -> None:
        """Raise Refused if only the hosts that cannot be listed may have snapshots."""
        if self.unlisted and not files:
            raise Refused(f"no snapshot was found, but a host that cannot be listed may have some ({self._reasons()})")

    def check_newest(
        self, chosen: SnapshotName, files: t.Collection[str], now: float, wanted: str, up_to: str = ""
    ) -> None:
        """Raise Refused if a newer snapshot than `chosen` is missing among `files`, or may be.

        `wanted` and `up_to` are as for `choice.choose`.
        """
        if wanted == chosen.file:
            return
        recorded = SnapshotName.parse(self.recorded)
        if recorded and (recorded.cluster_id != chosen.cluster_id or recorded.is_from_future(now)):
            recorded = None
        if recorded and wanted == chosen.history != recorded.history:
            recorded = None
        hosts = self._reasons()
        is_missing = recorded is not None and recorded.time > chosen.time and not _is_complete(recorded, files)
        if is_missing and not _has_later(chosen, files, now, time_limit(up_to or wanted)):
            where = f"It may be on a host that cannot be listed ({hosts})" if hosts else "A mount may be missing"
            raise Refused(
                f"the cluster's record names {self.recorded}, but the newest that was found is {chosen.file}. {where}"
            )
        # A new leader writes the newest of its own directory into the record. Only `begun` never goes back.
        is_confirmed = recorded is not None and recorded.stem == chosen.stem and 0 < self.begun <= chosen.time
        if hosts and not is_confirmed:
            raise Refused(
                f"the newest that was found is {chosen.file}, but the hosts may not share this directory, and one that "
                f"cannot be listed may have a newer one ({hosts})"
            )

    def check_is_here(self, chosen: SnapshotName, own_files: t.Collection[str]) -> None:
        """Raise Refused if only another host has the chosen snapshot. The controller finds the host of a named one."""
        if chosen.file in self.hosts and not _is_complete(chosen, own_files):
            raise Refused(f"only {self.hosts[chosen.file]} has {chosen.file}")

    def _reasons(self) -> str:
        return "; ".join(f"{host}: {reason}" for host, reason in self.unlisted.items())


def _is_complete(name: SnapshotName, files: t.Collection[str]) -> bool:
    return name.file in files and name.file + CHECKSUM in files


def _has_later(chosen: SnapshotName, files: t.Collection[str], now: float, limit: float) -> bool:
    """Return whether the files reach beyond the wanted time, so that a missing newer one is of no use."""
    later = [name for name in complete(files, chosen.cluster, now) if name.time > limit]
    return any((name.cluster_id, name.history) == (chosen.cluster_id, chosen.history) for name in later)
