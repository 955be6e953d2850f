# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of the plan that belong to drill and recover_secrets."""

from __future__ import annotations

from ..._plan.plan import Options, Plan
from ..snapshot.holders import Listing


class DrillPlan(Plan, total=False):
    inspecting: list[str]  # the hosts among which one is chosen for the drill
    listing: Listing  # the hosts that list their directory of scheduled snapshots
    no_drill: str  # the reason why a workflow goes on without a drill
    drilling: str  # the host that opens the snapshot
    drill: Options  # the options of raft_drill that hold no secret
