# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes of members and versions that build and shrink would make, as far as the API shows them."""

from __future__ import annotations

from ....module_utils._base.errors import NothingChanged, RaftError
from ....module_utils._base.products import version_numbers
from ....module_utils._features.servers import installation
from ....module_utils._features.status.state import ClusterState
from ..._plan.modules import RunModule, membership_symptoms, raft_info
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs
from ..status.show import as_message
from . import shrink, version_change
from .options import server_versions


def preview(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> ModuleResult:
    """Return the `summary` of the changes. Raise RaftError if they are unknown, or would be refused."""
    leavers = inputs.servers(host for host in inputs.leavers if host not in inputs.wanted)
    urls = [member.url for member in (*inputs.members.values(), *leavers.values())]
    info = raft_info(run_module, probe=False, url=list(dict.fromkeys(urls)))
    if not info.members:
        raise RaftError(f"The membership cannot be read: {info.membership_error}", *membership_symptoms(info))

    removals = shrink.leaving(info, map(vars, inputs.members.values()), map(vars, leavers.values()), only=False)
    joining = [host for host in inputs.wanted if host not in removals.called]
    is_cleared_by_join = bool(joining and removals.unnamed)  # A new host cannot be told from an unnamed member yet.
    if removals.problem and not is_cleared_by_join:
        raise RaftError(f"{removals.problem}. {removals.remedy}")
    shrink.check_unnamed(inputs, info, removals)
    host_of = {node_id: host for host, node_id in removals.called.items()}
    leaving = [host_of.get(node_id, node_id) for node_id in removals.leave]

    changes = []
    if joining:
        changes.append(f"would join: {', '.join(joining)}")
    if leaving:
        changes.append(f"would leave: {', '.join(leaving)}")
    if versions := _changed_versions(inputs, info):
        changes.append(f"version: {versions}")
    lines = changes or ["no server would join or leave, and the version would stay"]
    summary = as_message([f"cluster {inputs.name}: the inventory is valid", *lines])
    return {"summary": summary, "reported": {"changes": changes}}


def _changed_versions(inputs: RunInputs, info: ClusterState) -> str:
    """Return the old and the new version, or "" if they are equal. Raise RaftError if the new one cannot follow."""
    nodes = [node for node in info.nodes if node.initialized]
    product = installation.kind_to_install(server_versions(inputs), nodes)
    if others := sorted({node.product for node in nodes} - {product, ""}):
        raise NothingChanged(
            f"the cluster runs {', '.join(others)}, whose data {product} cannot read. Correct holdfast_release, or "
            "move the data with the playbook migrate"
        )
    old = {node.version for node in nodes}
    new = {inputs.registered(host).inspection["version"] for host in inputs.play_hosts}
    if set(map(version_numbers, old)) == set(map(version_numbers, new)):
        return ""
    return version_change.VersionChange([], old, new).describe()
