# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes that a run of unseal has made. No I/O."""

from __future__ import annotations

import typing as t

from ..._plan.changes import has_changed, in_run, unsealed_hosts
from ..._plan.plan import Plan
from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs


def of_unseal(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    sealed = [host for host in in_run(plan, inputs.wanted) if host not in plan["before"]["unsealed"]]
    unsealed = unsealed_hosts(inputs, plan)
    if unsealed:
        yield Change(f"unsealed {', '.join(unsealed)}")
    waiting = [host for host in sealed if host in plan["before"]["sealed"] and host not in unsealed]
    if waiting and inputs.variables.flag("holdfast_partial") and has_changed(inputs, "_hf_unsealed"):
        yield Change(f"submitted a key to {', '.join(waiting)}")
    yield Change(started=sealed)
