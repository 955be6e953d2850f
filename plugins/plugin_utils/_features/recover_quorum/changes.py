# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes that a run of recover_quorum has made. No I/O."""

from __future__ import annotations

import typing as t

from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs
from ..servers.changes import of_firewalls
from ..servers.client_files import of_client_files
from ..snapshot.changes import of_schedule
from .plan import RecoveryPlan


def of_recovery(inputs: RunInputs, plan: RecoveryPlan) -> t.Iterator[Change]:
    survivor = plan["survivor"]["node_id"]
    if inputs.check_mode and plan["stage"] != "finished":
        servers = "the other servers" if plan["stage"] == "rejoin" else "the cluster"
        yield Change(f"brought {servers} back into service, with the data of {survivor}")
    if started := plan["starting"]:
        yield Change(f"brought {', '.join(started)} back into service, with the data of {survivor}", started=started)
    yield from of_firewalls(inputs, plan)
    yield from of_schedule(inputs, plan)
    yield from of_client_files(inputs, plan, has_updated_jobs=True)
