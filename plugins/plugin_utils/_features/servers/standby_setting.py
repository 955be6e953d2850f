# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The value of OpenBao's disable_standby_reads that new servers take from their cluster. See decision 65."""

from __future__ import annotations

from ....module_utils._base.products import HOLDFAST, KINDS
from ....module_utils._base.results import Inspection
from ....module_utils._host.configuration import standby_reads
from ..._plan.modules import ANONYMOUS, RunModule, raft_info
from ..._plan.plan import Plan
from ..._plan.run_inputs import RunInputs


def plan_value(inputs: RunInputs, run_module: RunModule, initialized: bool) -> Plan:
    """Return the plan entry with that value, if a server needs it."""
    inspections = [inputs.registered(host).inspection for host in inputs.play_hosts]
    if not any(map(_needs_value, inspections)):
        return {}
    member_values = []
    for inspection in inspections:
        if inspection.get("has_data") and "standby_setting" in inspection:
            member_values.append(inspection["standby_setting"])
    # With --limit, no member's host may have been inspected.
    if initialized and not member_values and _has_standby_reads(run_module):
        return {"standby_setting": ""}
    return {"standby_setting": standby_reads.cluster_value(member_values)}


def _needs_value(inspection: Inspection) -> bool:
    product, _blank, version = inspection.get("server", "").partition(" ")
    is_supported = standby_reads.is_supported(KINDS.get(product, HOLDFAST), version)
    return is_supported and "standby_setting" not in inspection


def _has_standby_reads(run_module: RunModule) -> bool:
    info = raft_info(run_module, read_metrics=False, **ANONYMOUS)
    return any(probe["serves_reads"] for probe in info["observed"]["probes"].values())
