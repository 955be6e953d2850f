# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes that a run of adopt has made. No I/O."""

from __future__ import annotations

import typing as t

from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs
from ..servers.changes import of_build, of_restarts
from .plan import AdoptionPlan


def of_adoption(inputs: RunInputs, plan: AdoptionPlan) -> t.Iterator[Change]:
    """Yield the changes of the build. Its restarts have switched the units."""
    action = "restored the old unit of" if plan["adoption"] == "undo" else "adopted"
    restarts = list(of_restarts(inputs, plan))
    for change in of_build(inputs, plan):
        if change in restarts:
            yield change._replace(description=f"{action} {', '.join(change.started)}")
        else:
            yield change
