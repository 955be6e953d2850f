# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes that a run of rekey has made. No I/O."""

from __future__ import annotations

import typing as t

from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs
from ..servers.changes import of_restarts
from .plan import RekeyPlan


def of_rekey(inputs: RunInputs, plan: RekeyPlan) -> t.Iterator[Change]:
    if plan["rotating"]:
        yield Change("replaced the seal key")
    yield from of_restarts(inputs, plan)
    yield Change(f"replaced the keys in {inputs.paths.keys.place}", updated=inputs.wanted)
