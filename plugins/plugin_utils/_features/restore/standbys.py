# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps that reseal OpenBao's standbys after a restore, or restart them, as after a takeover. See decision 65.

For the choice of the restarts, `result` is a `Resealing`. It is empty if all servers need a restart.
"""

from __future__ import annotations

import functools
import shlex
import typing as t

from ....module_utils._base.products import OPENBAO, VAULT
from ....module_utils._cluster.models import Node
from ....module_utils._cluster.raft.standbys import BEHIND, EFFECT, TAKEOVER, Standbys, describe
from ....module_utils._cluster.seal.unseal import SHAMIR, takes_shares
from ....module_utils._cluster.snapshot.stalls import OUTAGE_S
from ....module_utils._features.restore.resealing import Resealing, reseal, wait_until_serving
from ....module_utils._features.status import remedies
from ....module_utils._features.status.evidence import Evidence, ServerFacts
from ....module_utils._features.status.startup import restart_obstacles
from ..._plan import command_line
from ..._plan.changes import result_of
from ..._plan.modules import RunModule, raft_info
from ..._plan.plan import ModuleResult, Options, kept
from ..._plan.run_inputs import RunInputs
from ..status.evidence import gather
from . import changes
from .plan import RestorePlan

PREVIEW_TIMEOUT_S = 120


class Restarts(t.NamedTuple):
    """The hosts to restart in their order, the servers that keep the old state, and the way to finish by hand."""

    hosts: list[str]
    obstacles: Standbys
    remedy: str
    serve_old_state: bool = True  # Without reads at standbys, clients get correct responses until the restart.


def keeps_cluster_keys(nodes: t.Sequence[Node]) -> bool:
    """Return whether these servers may keep their old TLS keys for the cluster port after a foreign snapshot.

    A server that restarts or joins later loads the snapshot's keys. It cannot connect until the others have restarted
    too.
    """
    seal_types = {node.seal_type for node in nodes if node.product in (OPENBAO.name, VAULT.name)}
    return bool(seal_types - {SHAMIR})


def without_lost_servers(inputs: RunInputs, run_module: RunModule) -> RunModule:
    """Return a runner that does not ask the servers that the restore has lost. Each timeout would delay the reload."""
    lost_urls = changes.lost_in_restore(inputs)
    urls = [url for url in inputs.api()["url"] if url not in lost_urls]
    return t.cast(RunModule, functools.partial(run_module, url=urls)) if lost_urls and urls else run_module


def preview_reseal(inputs: RunInputs, run_module: RunModule, plan: RestorePlan) -> Resealing:
    """Find the standbys that could be resealed before the upload, with its token. The task runs in check mode."""
    token = {"token": inputs.variables.text("holdfast_token") or None, **plan["restore_token"]}
    return run_module(reseal, wait_timeout=PREVIEW_TIMEOUT_S, **token, **_key_options(plan))


def reseal_standbys(inputs: RunInputs, run_module: RunModule, plan: RestorePlan) -> Resealing:
    """Reseal the standbys, once the keys of the restored snapshot are stored."""
    restored = result_of(inputs, "_hf_restored")
    reseal_listed = functools.partial(
        reseal,
        listed=restored.get("standby_obstacles"),
        includes_forwarding=restored.get("other_namespace_keys", False),
    )
    return run_module(reseal_listed, wait_timeout=inputs.wait_timeout, **_key_options(plan))


def wait_for_standby(inputs: RunInputs, run_module: RunModule, _plan: RestorePlan) -> ModuleResult:
    """Wait until a restarted standby serves. `result` has its `url`."""
    run_module(functools.partial(wait_until_serving, restarted=inputs.result["url"]), wait_timeout=inputs.wait_timeout)
    return {}


def _key_options(plan: RestorePlan) -> Options:
    shares = {name: plan["api"][name] for name in ("shares_file", "shares_command")}
    return {**shares, "seal_key_file": plan["stored_seal_key"] or None}


def warn_of_standbys(inputs: RunInputs, run_module: RunModule, plan: RestorePlan) -> ModuleResult:
    """Warn before the upload of the standbys that the run can neither reseal nor restart."""
    stale = inputs.result.get("stale", {})
    key_error = inputs.result.get("key_error", "")
    if plan["other_shares"]:  # raft_snapshot proves these keys before it sends anything.
        names = [*inputs.result.get("resealed", ()), *stale]
        stale = dict.fromkeys(names, "a snapshot with other keys may need a restart")
        key_error = ""
    _hosts, obstacles, _remedy, serve_old_state = _choose_restarts(inputs, run_module, plan, stale, key_error)
    if not obstacles or not serve_old_state:
        return {}
    warning = (
        f"{EFFECT}. This run may be unable to do that for {describe(obstacles)}. It restores anyway. If they keep the "
        "old state, it fails at its end with the command that finishes the restore"
    )
    return {"warnings": [warning]}


def plan_standby_restarts(inputs: RunInputs, run_module: RunModule, plan: RestorePlan) -> RestorePlan:
    """Choose the standbys to restart, and describe those that keep the old state."""
    stale = inputs.result.get("stale", {})
    hosts, obstacles, remedy, serve_old_state = _choose_restarts(
        inputs, run_module, plan, stale, inputs.result.get("key_error", "")
    )
    entries: RestorePlan = {"restarting_standbys": hosts, "standby_error": "", "standby_remedy": remedy}
    if obstacles and not serve_old_state:
        entries["warnings"] = [f"This run could not restart {describe(obstacles)}. {remedy}"]
    elif obstacles:
        entries["standby_error"] = (
            f"The snapshot is restored, but not every server uses it. {EFFECT}. This run could not do that for "
            f"{describe(obstacles)}. Keep clients away from the standbys, and do not restore again. {remedy}"
        )
    return {**kept(plan), **entries}


def _choose_restarts(
    inputs: RunInputs, run_module: RunModule, plan: RestorePlan, stale: Standbys, key_error: str
) -> Restarts:
    """Return the restarts that make the `stale` standbys load the restored data."""
    if not stale and not plan["restarts_all"]:
        return Restarts([], {}, "")
    evidence = _inspect(inputs, run_module, plan)
    servers = {server.node.url: server for server in evidence.servers}
    stale_hosts = [servers[name].name for name in stale if name in servers]
    remedy = "Restart and unseal them, one at a time"
    if len(stale_hosts) == len(stale):
        remedy = f"With the keys and access to the hosts, run: {_rolling_restart_command(inputs, stale_hosts)}"
    if plan["restarts_all"]:
        unsealed = [server for server in evidence.servers if server.unsealed]
        unsealed.sort(key=lambda server: server.node.is_leader)
        stale = {server.node.url: TAKEOVER for server in unsealed}
        commands = [f"\nAs root on {server.name}: {remedies.systemctl(server, 'restart').text}" for server in unsealed]
        remedy = f"Restart all servers, without waiting for them to be healthy.{''.join(commands)}"

    hosts = []
    obstacles = {}
    for name, reseal_error in stale.items():
        server = servers.get(name)
        if server is None:
            obstacles[name] = f"{reseal_error}, and it is not in the inventory"
        elif reseal_error == BEHIND:
            obstacles[server.name] = f"{BEHIND}, and must catch up first: the playbook status shows the cause"
        elif error := _restart_error(inputs, evidence, server, key_error):
            obstacles[server.name] = ", and ".join(dict.fromkeys([reseal_error, error]))
        else:
            hosts.append(server.name)
    if obstacles and plan["restarts_all"]:
        hosts = []
    is_alone = len(evidence.servers) == 1 and not evidence.unmatched
    serve_old_state = evidence.product != VAULT.name and not is_alone and plan.get("has_stale_standbys", True)
    return Restarts(hosts, obstacles, remedy, serve_old_state)


def _inspect(inputs: RunInputs, run_module: RunModule, plan: RestorePlan) -> Evidence:
    """Return the state of the servers, with the reports that their hosts have just given."""
    token = {name: plan["api"][name] for name in ("token_file", "token_command")}
    info = raft_info(
        run_module, probe=False, status_timeout=OUTAGE_S, token=inputs.variables.text("holdfast_token") or None, **token
    )
    return gather(inputs, info, plan, with_reports=True)


def _restart_error(inputs: RunInputs, evidence: Evidence, server: ServerFacts, key_error: str) -> str:
    """Return why a server is not known to come back from a restart, or ""."""
    if not server.node.reachable:
        return "it could not be checked after a restart"
    if takes_shares(server.node) and key_error:
        return key_error
    if server.name not in inputs.play_hosts:
        return "its host is not part of this run"
    if inputs.foreign(installs=False):
        return "holdfast_service does not name its unit"
    report = inputs.registered(server.name).host_info
    if report.get("error"):
        return f"its host cannot be inspected: {report['error']}"
    is_other_server = server.member is not None and report.get("node_id") not in ("", server.member.node_id)
    if not report.get("pid") or not report.get("has_data") or is_other_server:
        return "its process or its data were not found on its host"
    causes = [fault["cause"] for fault in restart_obstacles(evidence, server) if fault["kind"] != "stale"]
    causes += report.get("failed_probes", ())
    if seal_error := report.get("seal_error"):
        causes.append(f"its seal does not work: {seal_error}")
    return f"it might not come back from a restart: {'; '.join(causes)}" if causes else ""


def _rolling_restart_command(inputs: RunInputs, hosts: t.Sequence[str]) -> str:
    """Return the command that restarts only these hosts. For the leader, the token would need more permissions."""
    words = f"rolling_restart --limit {shlex.quote(','.join(hosts))}"
    if inputs.foreign(installs=False):
        words += " -e holdfast_service=openbao"
    if inputs.leave_sealed:
        words += " -e holdfast_leave_sealed=true"
    return command_line.for_this_inventory(words, inputs.variables)
