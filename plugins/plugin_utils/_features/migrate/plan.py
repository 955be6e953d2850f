# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of the plan that belong to migrate."""

from __future__ import annotations

from ..._plan.plan import Options
from ..restore.plan import RestorePlan


class MigrationPlan(RestorePlan, total=False):
    audit_devices: Options  # those that the new cluster's hosts must be able to use
    target_types: dict[str, list[str]]  # the new cluster's plugins, by kind
    known_secrets: Options | None  # the number of secrets and the large ones, if the trial has read them
    findings: list[Options]  # the differences that the trial has found
    refusal: str  # the reasons against the move, or empty
    was_finished: bool  # An earlier run has finished the move, or its rollback.
    keys_due: bool  # The restore has finished, and the stored keys must be replaced.
    stopping: list[str]  # the hosts whose server steps/stop_and_start.yml stops next
    starting: list[str]  # the hosts whose server it then starts
    migrating_hosts: list[str]  # the new cluster's hosts, unless the move is done or the run goes back
    rolling_back: list[str]  # the same hosts, if the run goes back
    migrated_hosts: list[str]  # the new cluster's hosts, once it is in service
    empty_cluster_id: str  # the new cluster's ID before the move
    rollback_reason: str  # the reason why the run went back
