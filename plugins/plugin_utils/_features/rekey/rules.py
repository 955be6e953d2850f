# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks of the playbook rekey before any server is contacted."""

from __future__ import annotations

import os

from ....module_utils._base import ephemeral, secret_files
from ..._plan import addresses, jobs
from ..._plan.run_inputs import RunInputs
from ..._plan.validation import check_managed_servers, check_unique_settings


def check_seal_key_rotation(inputs: RunInputs) -> str:
    """Refuse holdfast_rotate_seal_key unless build generated the seal key, and every server can get the new one."""
    if not inputs.rotates_seal_key:
        return ""
    static = inputs.variables.value("holdfast_seal")["static"] if inputs.seal_key else None
    left_out = sorted(set(inputs.groups[inputs.group]) - (set(inputs.initial_hosts) - set(inputs.removed)))
    if not inputs.seal_key or static:
        reason = (
            "replaces only a key that build made, while holdfast_seal is exactly {static: {}}. Otherwise see "
            "docs/operate/rekey.md"
        )
    elif inputs.in_database:
        reason = "cannot see which key protects data in PostgreSQL. Change the key by hand: see docs/operate/rekey.md"
    elif left_out:
        reason = (
            f"needs every server, and this run leaves out {', '.join(left_out)}. Run it without --limit and "
            "holdfast_remove"
        )
    elif not os.path.isfile(inputs.seal_key):
        reason = (
            f"needs the present key, and {inputs.seal_key} is not on this controller. Copy it from the one that built "
            "the cluster"
        )
    elif error := secret_files.encryption_error(inputs.seal_key) or secret_files.encryption_error(
        inputs.previous_seal_key
    ):
        reason = f"could not store the new key: {error}"
    elif storage_error := ephemeral.loss_error(inputs.seal_key, is_key=True):
        reason = f"would lose the new key: {storage_error}"
    else:
        return check_managed_servers(inputs) or addresses.check_loopback(inputs) or check_unique_settings(inputs)
    return f"holdfast_rotate_seal_key {reason}. Nothing was changed"


def check_new_key_storage(inputs: RunInputs) -> str:
    """Refuse a rekey if the new keys would end with the job, or the old ones, which open earlier snapshots."""
    key_paths = [inputs.paths.keys.shares_file, inputs.paths.old_keys]
    if inputs.pgp_keys:
        key_paths.append(inputs.paths.shares)
    error = jobs.lost_key_error(*key_paths)
    return f"{error}. Nothing was changed" if error else ""
