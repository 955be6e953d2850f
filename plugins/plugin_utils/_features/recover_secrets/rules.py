# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks of the playbook recover_secrets before any server is contacted."""

from __future__ import annotations

import os

from ....module_utils._base import times
from ....module_utils._base.errors import RaftError
from ....module_utils._features.recover_secrets.names import Wanted
from ..._plan.inventory.values import RunVariables
from ..._plan.run_inputs import RunInputs
from ..._plan.validation import snapshot_given


def time_limit(variables: RunVariables) -> int:
    """Return holdfast_items_before as a Unix time, or 0 if it is empty."""
    text = variables.text("holdfast_items_before").strip()
    try:
        return max(1, times.parse(text)) if text else 0
    except RaftError as exc:
        raise RaftError(f"holdfast_items_before: {exc}. Nothing was changed") from None


def check_items(inputs: RunInputs) -> str:
    """Refuse a recovery of invalid items, or with two choices of its snapshot."""
    variables = inputs.variables
    try:
        Wanted.parse(variables.value("holdfast_items"), variables.text("holdfast_items_to"))
        before = time_limit(variables)
    except RaftError as exc:
        return str(exc)
    is_named = os.path.isfile(snapshot_given(inputs)) or variables.text("holdfast_drill_from").endswith(".snap")
    return "Either name a snapshot, or set holdfast_items_before" if before and is_named else ""
