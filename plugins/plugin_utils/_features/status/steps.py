# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The planning step of the playbook status, which probes the servers and the stored keys."""

from __future__ import annotations

import dataclasses
import functools
import os

from ....module_utils._base.errors import KeyStoreError
from ....module_utils._cluster import client_variables
from ....module_utils._cluster.raft.removed_servers import read_removed
from ....module_utils._cluster.seal import pgp
from ....module_utils._cluster.seal.key_sources import from_file
from ....module_utils._features.status import audit
from ....module_utils._features.status.connections import cluster_url
from ....module_utils._features.status.state import ClusterState
from ....module_utils._host.probing import Check
from ..._plan.inventory.hosts import api_address
from ..._plan.modules import ANONYMOUS, RunModule
from ..._plan.plan import Plan
from ..._plan.run_inputs import RunInputs
from ..snapshot import histories
from . import key_summary, leaders, summary
from .evidence import gather
from .plan import StatusPlan
from .show import STATUS_TIMEOUT_S, read_cluster, run_facts, seal_key_options, stored_keys


def status(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> StatusPlan:
    """Read the cluster's state, try the stored keys, and choose the hosts to inspect.

    A host that has not responded is left out, because it would only cause another wait.
    """
    if inputs.variables.flag("holdfast_status_preview") and not inputs.is_from_inventory("holdfast_status_preview"):
        return {"previewing": inputs.wanted}
    has_own_timeout = client_variables.value(inputs.environment, "CLIENT_TIMEOUT")
    stored = _keys_without_prompt(inputs)
    keys = {"shares_file": stored.shares or None, **seal_key_options(stored)}
    info = read_cluster(
        inputs, run_module, status_timeout=None if has_own_timeout else STATUS_TIMEOUT_S, read_snapshot=True, **keys
    )
    entries: StatusPlan = {"info": dataclasses.asdict(info), "nothing_due": True}
    if retired := [host for host in inputs.leavers if host not in inputs.wanted]:
        leader_urls = [node.url for node in info.nodes if node.is_leader]
        leading = [host for host, member in inputs.members.items() if member.url in leader_urls]
        rivals = leaders.rivals(inputs, run_module, [*leading, *retired])
        entries["retired_leaders"] = [host for host in rivals if host in retired]
        entries["retired_states"] = _retired_states(inputs, run_module, info, retired)
    job_record = info.observed.snapshots
    entries["descendants"], entries["history_doubt"] = histories.stored_descendants(inputs, info.nodes, job_record)
    unproven = []
    if proofs := info.stored_keys:
        entries["wrong_keys"] = key_summary.wrong_keys(stored, proofs, inputs.leave_sealed)
        unproven = key_summary.unproven(stored, proofs)
    if not stored.shares:
        unproven.append(Check("the stored keys", _why_keys_are_unread(inputs)))
    if inputs.seal_key and not stored.seal_key:
        unproven.append(Check("the seal key", f"{inputs.seal_key} is not on this controller"))
    entries["unproven_keys"] = [dataclasses.asdict(check) for check in unproven]
    plan: StatusPlan = {**inputs.described(), **entries}
    evidence = gather(inputs, info, plan)
    exists = summary.is_built(info, run_facts(inputs, inputs.described()))
    urls = [url for url in map(cluster_url, evidence.servers) if url]
    entries["cluster_urls"] = urls if len(urls) > 1 else []
    entries["audit_devices"] = dict(audit.devices_to_try(evidence))
    entries["inspecting"] = []
    if exists and inputs.variables.flag("holdfast_status_hosts", True):
        entries["inspecting"] = [server.name for server in evidence.servers if server.probe.port != "silent"]
    return entries


def _retired_states(inputs: RunInputs, run_module: RunModule, info: ClusterState, retired: list[str]) -> dict[str, str]:
    """Return the state of the server on each retired host that is no longer a member."""
    observed = info.observed
    if observed.view is None:
        return {}
    member_urls = {*inputs.api()["url"], *(member.api_address for member in observed.view.servers)}
    urls = {}
    for host in retired:
        url = api_address(host, inputs.hostvars[host])
        node_id = str(inputs.hostvars[host].get("holdfast_node_id") or host)
        if url not in member_urls and not observed.view.get(node_id):
            urls[host] = url
    if not urls:
        return {}
    read = functools.partial(read_removed, urls=list(urls.values()), cluster_id=observed.cluster_id)
    outcomes = run_module(read, **ANONYMOUS)
    return {host: outcomes[url].state for host, url in urls.items()}


def _keys_without_prompt(inputs: RunInputs) -> key_summary.StoredKeys:
    """Return the stored keys, without unseal keys that need a command or GnuPG. Those may prompt, or log the access."""
    stored = stored_keys(inputs)
    return dataclasses.replace(stored, shares="") if _why_keys_are_unread(inputs) else stored


def _why_keys_are_unread(inputs: RunInputs) -> str:
    """Return why status does not try the unseal keys or recovery keys, or "" if it does."""
    keys = inputs.paths.keys
    if keys.shares_command:
        return "status does not run holdfast_shares_command for them"
    if not os.path.isfile(keys.shares_file):
        return f"{keys.shares_file} is not on this controller"
    try:
        content = from_file(keys.shares_file)
    except KeyStoreError as exc:
        return str(exc)
    return f"status does not run GnuPG to decrypt {keys.shares_file}" if pgp.is_message(content) else ""
