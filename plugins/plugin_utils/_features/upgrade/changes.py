# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes that a run of upgrade has made. No I/O."""

from __future__ import annotations

import typing as t

from ..._plan.changes import has_changed
from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs
from ..servers.changes import of_build
from ..servers.plan import BuildPlan


def of_upgrade(inputs: RunInputs, plan: BuildPlan) -> t.Iterator[Change]:
    changes = list(of_build(inputs, plan))
    if has_changed(inputs, "_hf_finished"):
        changes.append(Change("enabled the new data format", updated=inputs.wanted))
    if not any(change.description for change in changes):
        changes.append(Change("saved a snapshot, and changed no server"))
    yield from changes
