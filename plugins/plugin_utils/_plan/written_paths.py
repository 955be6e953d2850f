# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The paths on the controller where the playbooks write irreplaceable files. installed.py checks them."""

from __future__ import annotations

import os

from .run_inputs import RunInputs


def of_new_cluster(inputs: RunInputs) -> list[str]:
    paths = [inputs.variables.path("holdfast_local_dir"), inputs.paths.keys.shares_file, inputs.seal_key]
    if inputs.paths.certificates.issued_by_us:
        paths.append(inputs.paths.certificates.directory)
    if inputs.pgp_keys:
        paths.append(inputs.paths.shares)
    return paths


def of_snapshot(inputs: RunInputs) -> list[str]:
    return [inputs.variables.path("holdfast_snapshot_file") or inputs.paths.snapshots]


def of_clean(inputs: RunInputs) -> list[str]:
    if inputs.schedule_state or os.path.isdir(inputs.paths.snapshots):
        return [inputs.paths.old_keys]
    return []


def of_decommission(inputs: RunInputs) -> list[str]:
    if inputs.variables.flag("holdfast_backup", True):
        return [*of_snapshot(inputs), inputs.paths.old_keys]
    return of_clean(inputs)


def of_migration(inputs: RunInputs) -> list[str]:
    if inputs.variables.flag("holdfast_back"):
        return []
    return [inputs.paths.migration, *_of_replaced_keys(inputs)]


def of_rekey(inputs: RunInputs) -> list[str]:
    paths = _of_replaced_keys(inputs)
    if inputs.pgp_keys:
        paths.append(inputs.paths.shares)
    if inputs.rotates_seal_key:
        paths.append(inputs.seal_key)
    return paths


def of_restore(inputs: RunInputs) -> list[str]:
    paths = []
    if inputs.variables.flag("holdfast_backup", True):
        paths.append(inputs.paths.snapshots)
    if inputs.variables.text("holdfast_restore_shares_file"):
        paths += _of_replaced_keys(inputs)
    return paths


def _of_replaced_keys(inputs: RunInputs) -> list[str]:
    return [inputs.paths.keys.shares_file, inputs.paths.old_keys]
