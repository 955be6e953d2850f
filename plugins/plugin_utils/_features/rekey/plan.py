# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of the plan that belong to rekey."""

from __future__ import annotations

from ..servers.plan import BuildPlan


class RekeyPlan(BuildPlan, total=False):
    saved: list[dict[str, str]]  # the source and destination of each key file to save
    resumed: bool  # An interrupted run continues.
    snapshots: str  # the controller's directory of snapshots
