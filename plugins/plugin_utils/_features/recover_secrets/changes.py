# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes that a run of recover_secrets has made. No I/O."""

from __future__ import annotations

import typing as t

from ..._plan.changes import changed_hosts
from ..._plan.plan import Plan
from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs


def of_secret_recovery(inputs: RunInputs, _plan: Plan) -> t.Iterator[Change]:
    hosts = changed_hosts(inputs, inputs.play_hosts, "_hf_items")
    if any(inputs.registered(host).result("_hf_items")["recovered"] for host in hosts):
        yield Change("recovered the items as listed above")
    elif hosts:
        yield Change(f"installed the programs that open snapshots on {', '.join(hosts)}")
