# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The wait for the servers that a run has started or unsealed.

Raft retries an absent member only about every ten seconds. Until then, that member cannot forward a request.
"""

from __future__ import annotations

import typing as t

from ....module_utils._base.address import have_common_url
from ....module_utils._base.waiter import Waiter
from ....module_utils._cluster.models import Node
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs
from ..status import leaders
from ..status.show import POLL_INTERVAL_S


def wait_for_returned(inputs: RunInputs, run_module: RunModule, plan: Plan) -> ModuleResult:
    """Wait until the servers that were sealed or stopped before the run know the leader. A timeout only warns."""
    hosts = [host for host in inputs.wanted if host in inputs.play_hosts and host not in plan["before"]["unsealed"]]
    if inputs.check_mode or not hosts:
        return {}
    for _round in Waiter(inputs.wait_timeout).rounds(POLL_INTERVAL_S):
        nodes = leaders.read_nodes(inputs, run_module, inputs.wanted)
        late_hosts = [host for host in hosts if host in nodes and _awaits_leader(nodes[host], nodes.values())]
        if not late_hosts:
            return {}
    warning = (
        f"{', '.join(late_hosts)}: unsealed, but not reached by the leader within {inputs.wait_timeout} s. Check that "
        "the leader can connect to the cluster port there"
    )
    return {"warnings": [warning]}


def _awaits_leader(node: Node, cluster: t.Iterable[Node]) -> bool:
    """Return whether the cluster has a leader that a server does not know yet, and can learn of by waiting."""
    if node.sealed or node.is_leader or node.removed or node.lacks_data_key:
        return False
    leader_addresses = [other.leader_address for other in cluster if other.is_leader]
    return bool(leader_addresses) and not have_common_url([node.leader_address], leader_addresses)
