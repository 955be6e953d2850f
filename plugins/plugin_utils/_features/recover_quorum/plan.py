# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of the plan that belong to recover_quorum."""

from __future__ import annotations

from ..._plan.plan import Options
from ..servers.plan import JoinPlan, NetworkPlan


class RecoveryPlan(NetworkPlan, JoinPlan, total=False):
    stage: str  # `recover`, `continue`, `rejoin` or `finished`; see Decision in recovery.py
    survivor: Options  # its node_id and cluster address, and the node IDs of the absent members
    history: str  # the ID of the snapshots' new history, or empty if the run starts none
    survivors: list[str]  # the lines of the table
    stopping: list[str]  # the hosts whose server is stopped before its data changes
    recovering: list[str]  # the survivor, unless an earlier run has recovered it
    emptied: list[str]  # the hosts whose data is moved aside, so that they can join again
    starting: list[str]  # the hosts whose server the run brings back
    former_members: list[str]  # the old members that are back with their data
    fencing: list[str]  # the hosts whose firewall must keep the lost members out before a server starts
    fence_choices: list[str]  # the lines with which a dry run ends if the recovery has no fence yet
    recovery_warnings: list[str]  # the warnings to show after the recovery
