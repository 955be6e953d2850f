# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The refusal to make OpenBao's standbys forward reads by default, if that would seal namespaces. See decision 65."""

from __future__ import annotations

from ....module_utils._base.errors import NothingChanged
from ....module_utils._base.products import version_numbers
from ....module_utils._base.results import Preflight
from ....module_utils._cluster import namespaces
from ..._plan.modules import RunModule, raft_info
from ..._plan.run_inputs import RunInputs

CHOICE = (
    "Set disable_standby_reads in holdfast_node_settings. With true, each change of leader seals such a namespace. "
    "With false, a standby that was away can serve old secrets and withdrawn permissions "
    "(docs/operate/load-balancer.md)"
)


def check_namespaces(inputs: RunInputs, run_module: RunModule, preflight: Preflight) -> None:
    """Raise RaftError if the run brings the default to a cluster in which a namespace may have its own seal."""
    postponed = preflight["postponed_restarts"]
    inspections = [inputs.registered(host).inspection for host in inputs.play_hosts if host not in postponed]
    gaining = [inspection for inspection in inspections if inspection.get("gains_standby_default")]
    can_have_seals = any(version_numbers(version) >= namespaces.FIRST_WITH_SEALS for version in preflight["versions"])
    # Without a leader, such namespaces are sealed already, and the run may be the repair.
    if not (gaining and can_have_seals and preflight["has_leader"]):
        return
    observed = raft_info(run_module, read_metrics=False, mount_scope="tables").observed
    changes_member = any(inspection["has_data"] for inspection in gaining)
    if not changes_member and not any(probe.serves_reads for probe in observed.probes.values()):
        return  # The new servers only do what the members do.
    cause = "the inventory has no value for disable_standby_reads, and"
    if observed.own_seals:
        raise NothingChanged(
            f"{cause} there is a seal of its own in {namespaces.describe(list(observed.own_seals))}. {CHOICE}"
        )
    if observed.view is None or not observed.has_all_seals:
        raise NothingChanged(f"{cause} this run could not read whether a namespace has its own seal. {CHOICE}")
