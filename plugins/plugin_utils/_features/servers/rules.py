# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks of the playbooks build, grow, rolling_restart and shrink before any server is contacted."""

from __future__ import annotations

import os

from ....module_utils._base import ephemeral
from ..._plan.run_inputs import RunInputs


def check_hook_files(inputs: RunInputs) -> str:
    """Refuse a holdfast_before_host or holdfast_after_host file that does not exist."""
    paths = [inputs.variables.path(f"holdfast_{name}_host") for name in ("before", "after")]
    missing = [path for path in paths if path and not os.path.isfile(path)]
    if not missing:
        return ""
    return f"There is no file {' and no file '.join(missing)} on this controller. Nothing was restarted."


def check_pgp_keys_with_seal(inputs: RunInputs) -> str:
    """Refuse PGP keys together with auto-unseal.

    Key holders get their recovery keys from the rekey playbook instead.
    """
    if not (inputs.pgp_keys and inputs.variables.value("holdfast_seal")):
        return ""
    return (
        "With holdfast_seal nobody has to unseal a server, and holdfast_pgp_keys has no use in this playbook; nothing "
        "was changed. Leave it out, and give the key holders their recovery keys with the playbook rekey and -e "
        "holdfast_pgp_keys=…"
    )


def check_seal_key_storage(inputs: RunInputs) -> str:
    """Refuse to create the static seal key on storage that ends with the job's container.

    No server unseals without it.
    """
    if not inputs.seal_key or os.path.isfile(inputs.seal_key) or inputs.variables.flag("holdfast_allow_ephemeral"):
        return ""
    error = ephemeral.loss_error(inputs.seal_key, is_key=True)
    return f"{error}. Nothing was changed" if error else ""
