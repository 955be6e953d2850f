# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declaration of the playbook export_config."""

from __future__ import annotations

from ..._plan import validation
from ..._plan.playbook import Home, Lock, Playbook
from ..._plan.run_inputs import RunInputs

EXPORT_CONFIG = Playbook[RunInputs](
    "export_config",
    lock=Lock.NEVER,
    home=Home.OWN_OR_EMPTY,
    variables=("holdfast_export_file",),
    rules=(validation.check_export_file,),
    sends_secrets=False,
)
