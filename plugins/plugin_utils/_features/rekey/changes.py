# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes that a run of rekey has made. No I/O."""

from __future__ import annotations

import typing as t

from ....module_utils._base.next_steps import NextStep
from ....module_utils._cluster.seal.unseal import SHAMIR
from ....module_utils._features.servers.data_key import describe_absent
from ..._plan import command_line
from ..._plan.changes import result_of
from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs
from ..servers.changes import of_rolling_restart
from ..servers.data_key import restart_arguments, restart_step
from .plan import RekeyPlan


def of_rekey(inputs: RunInputs, plan: RekeyPlan) -> t.Iterator[Change]:
    if plan["rotating"]:
        yield Change("replaced the seal key")
    yield from of_rolling_restart(inputs, plan)
    yield Change(f"replaced the keys in {inputs.paths.keys.place}", updated=inputs.wanted)
    if absent := result_of(inputs, "_hf_rekeyed").get("absent_members"):
        yield _of_absent(inputs, plan, absent)


def _of_absent(inputs: RunInputs, plan: RekeyPlan, absent: t.Mapping[str, str]) -> Change:
    """Describe the members that have missed the new keys, with the commands that bring them back."""
    states = {plan["host_of"].get(node_id, node_id): state for node_id, state in absent.items()}
    description = describe_absent(states, has_unseal_keys=plan["before"]["seal_type"] == SHAMIR)
    hosts = [host for host in states if host in plan["members"]]
    if not hosts:
        return Change(warning=description)
    restart = command_line.for_this_inventory(restart_arguments(hosts), inputs.variables)
    if inputs.service or inputs.leave_sealed:
        step = restart_step(inputs, hosts, "once it is back, unsealed and has caught up")
        return Change(warning=f"{description}: {restart}", next_steps=[step])
    warning = f"{description}. The playbook build does that if it finds the server sealed or stopped"
    build = command_line.for_this_inventory("build", inputs.variables)
    step = NextStep(build, f"once the host of {', '.join(hosts)} is back")
    return Change(warning=f"{warning}. Otherwise: {restart}", next_steps=[step])
