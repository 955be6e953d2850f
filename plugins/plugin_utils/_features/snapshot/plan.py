# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of the plan that belong to snapshot."""

from __future__ import annotations

import typing as t

from ..._plan.plan import Plan


class Retention(t.TypedDict):
    """The name pattern of this cluster's snapshots, and how many of them to keep. With 0, all are kept."""

    stem: str  # the path of the files up to their time
    ending: str  # `snap` or `dump`
    keep: int  # the value of holdfast_snapshot_keep, or 0 if no file may be deleted


class SnapshotPlan(Plan, total=False):
    snapshot_file: str  # the file to save on the controller
    retention: Retention  # the earlier snapshots that may be deleted
    directories: list[str]  # the directories that the run needs on the controller
    can_save: bool  # False in check mode, if the directory for the snapshot does not exist yet.
