# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes that a run of renew_certificates or rotate_certificates has made. No I/O."""

from __future__ import annotations

import os
import typing as t

from ..._plan.changes import changed_hosts, has_changed
from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs
from ..servers.changes import of_build
from ..servers.client_files import CA, of_client_files
from ..servers.plan import BuildPlan


def of_rotation(inputs: RunInputs, plan: BuildPlan) -> t.Iterator[Change]:
    yield from of_build(inputs, plan)
    if has_changed(inputs, "_hf_rotated"):
        yield Change("replaced the CA of the cluster port", updated=inputs.wanted)


def of_renewal(inputs: RunInputs, plan: BuildPlan) -> t.Iterator[Change]:
    if plan.get("certificates_due") and plan["client_files"]:
        yield Change(f"renewed {', '.join(map(os.path.basename, plan['client_files']))}")
    changed = changed_hosts(inputs, plan["installing"], "_holdfast_node_seen")
    if renewed := [host for host in changed if not _got_only_the_ca(inputs, host)]:
        yield Change(f"renewed the certificates of {', '.join(renewed)}", updated=renewed)
    if others := [host for host in changed if host not in renewed]:
        yield Change(f"copied {CA} to {', '.join(others)}", updated=others)
    yield from of_client_files(inputs, plan)


def _got_only_the_ca(inputs: RunInputs, host: str) -> bool:
    steps = inputs.registered(host).inspection.get("done", ())
    return [os.path.basename(step) for step in steps if step != "reload"] == [CA]
