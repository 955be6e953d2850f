# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The paths on the controller where the playbooks write irreplaceable files. installed.py checks them."""

from __future__ import annotations

import os

from .plan import Plan


def of_new_cluster(plan: Plan) -> list[str]:
    paths = [plan.variables.path("holdfast_local_dir"), plan.paths.keys.shares_file, plan.seal_key]
    if plan.paths.certificates.issued_by_us:
        paths.append(plan.paths.certificates.directory)
    if plan.pgp_keys:
        paths.append(plan.paths.shares)
    return paths


def of_snapshot(plan: Plan) -> list[str]:
    return [plan.variables.path("holdfast_snapshot_file") or plan.paths.snapshots]


def of_clean(plan: Plan) -> list[str]:
    if plan.schedule_state or os.path.isdir(plan.paths.snapshots):
        return [plan.paths.old_keys]
    return []


def of_decommission(plan: Plan) -> list[str]:
    if plan.variables.flag("holdfast_backup", True):
        return [*of_snapshot(plan), plan.paths.old_keys]
    return of_clean(plan)


def of_migration(plan: Plan) -> list[str]:
    if plan.variables.flag("holdfast_back"):
        return []
    return [plan.paths.migration, *_of_replaced_keys(plan)]


def of_rekey(plan: Plan) -> list[str]:
    paths = _of_replaced_keys(plan)
    if plan.pgp_keys:
        paths.append(plan.paths.shares)
    if plan.rotates_seal_key:
        paths.append(plan.seal_key)
    return paths


def of_restore(plan: Plan) -> list[str]:
    paths = []
    if plan.variables.flag("holdfast_backup", True):
        paths.append(plan.paths.snapshots)
    if plan.variables.text("holdfast_restore_shares_file"):
        paths += _of_replaced_keys(plan)
    return paths


def _of_replaced_keys(plan: Plan) -> list[str]:
    return [plan.paths.keys.shares_file, plan.paths.old_keys]
