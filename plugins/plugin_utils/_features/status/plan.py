# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of the plan that belong to status."""

from __future__ import annotations

import typing as t

from ..._plan.plan import Plan


class StatusPlan(Plan, total=False):
    previewing: list[str]  # with holdfast_status_preview, the hosts whose variables are validated
    inspecting: list[str]  # the hosts that run raft_host_info
    descendants: dict[str, str]  # the histories that descend from the cluster's, with the places of their files
    history_doubt: str  # the reason why such a history may be the cluster's own, or empty
    retired_states: dict[str, str]  # of the servers on retired hosts that are no members; see _cluster/raft/removed.py
    retired_leaders: list[str]  # the retired or removed hosts that lead a copy of the cluster
    cluster_urls: list[str]  # the addresses that each of those hosts connects to
    wrong_keys: list[str]  # descriptions of the stored keys that the cluster does not accept
    unproven_keys: list[dict[str, t.Any]]  # the fields of a Check for each key that could not be tried
