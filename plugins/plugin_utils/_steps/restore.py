# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for a restore: the token to use, the backup to save first, and the keys to replace."""

from __future__ import annotations

import os
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._backup.choice import LATEST
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._results import (
    ClusterInfo,
)
from ansible_collections.holdfast.raft.plugins.module_utils._secret_files import same_content
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.registered import Registered
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.modules import RunModule, raft_info
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import (
    ModuleResult,
    Options,
    PlanResult,
    SnapshotSource,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import snapshot_given
from ansible_collections.holdfast.raft.plugins.plugin_utils._steps import failure


def restore(plan: Plan, run_module: RunModule, earlier: PlanResult) -> PlanResult:
    """Plan a snapshot restore, including which token to use.

    This runs both before and after the restore; `earlier` is the previous plan.

    The given token may belong to another cluster, or the restored data may not contain it. In that case the root token
    that is stored with the unseal keys is tried.
    """
    variables, keys = plan.variables, plan.paths.keys
    # The CA or the token may be missing. The tasks that need them report that.
    now = raft_info(run_module, probe=False, tolerate=True)
    kept = False
    # Never bypass a policy that denies access.
    if keys.apart and now.get("leader") and not now.get("token_known", True):
        again = raft_info(run_module, probe=False, tolerate=True, token="", **_token_options(plan.api(kept=True)))
        kept = bool(again.get("members"))
        now = again if kept else now
    knows, leader, others = (
        bool(now.get("members")),
        now.get("leader") or "",
        variables.path("holdfast_restore_shares_file"),
    )
    api, resumed, backup = plan.api(kept), bool(others) and not knows, variables.flag("holdfast_backup", True)
    can_save = not plan.check_mode or os.path.isdir(plan.paths.snapshots)
    directories = [plan.paths.snapshots] if backup or plan.in_database else []
    if others:
        directories += [plan.paths.old_keys, os.path.dirname(keys.shares_file)]
    token = {"token_file": others, "token_command": []} if resumed else _token_options(api)
    return {
        "api": api,
        "source": earlier["source"] if "source" in earlier else _source(plan, run_module, now, token),
        "kept_token": kept,
        "has_token": knows,
        "own_token": knows and keys.apart and not kept,
        "replaced_token": kept and bool(earlier.get("own_token")),
        "lost_token": bool(earlier.get("has_token")) and bool(leader) and not knows,
        "restored_file": snapshot_given(plan) or variables.path("holdfast_result_snapshot"),
        "snapshots": plan.paths.snapshots,
        "other_shares": others,
        "replaces_keys": bool(others)
        and os.path.isfile(keys.shares_file)
        and not same_content(others, keys.shares_file),
        # An interrupted restore has already taken effect, so the cluster has the snapshot's keys and tokens.
        "resumed": resumed,
        "restore_token": token,
        "unsealing": bool(others) and bool(now.get("sealed")) and not leader,
        "forced": bool(others) or variables.flag("holdfast_force"),
        "directories": [path for path in dict.fromkeys(directories) if path],
        "can_save": can_save,
        "backup": backup and can_save,
        "dump_backup_dir": plan.paths.snapshots if can_save else "",
        "dump_api": {
            # An empty database has no servers, and no CA yet.
            "ca_cert": api["ca_cert"] if os.path.isfile(api["ca_cert"]) else "",
            "shares_file": others or api["shares_file"],
            "shares_command": [] if others else api["shares_command"],
        },
    }


def _source(plan: Plan, run_module: RunModule, info: ClusterInfo, token: Options) -> SnapshotSource:
    """Return which stored snapshot to fetch, and on which host.

    A standby is preferred, because the download needs disk space.

    The cluster counts as rebuilt only if it provably rejects the keys that were given for the snapshot. After a restore
    it accepts them, so a repeated run never turns to the snapshots of the empty cluster.
    """
    wanted, others = plan.variables.text("holdfast_restore_from"), plan.variables.path("holdfast_restore_shares_file")
    nodes = sorted((node for node in info.get("nodes", ()) if node["reachable"]), key=lambda node: node["is_leader"])
    hosts = [
        host
        for node in nodes
        for host, member in plan.members.items()
        if member.url == node["url"] and host in plan.play_hosts
    ]
    rebuilt = False
    if wanted == LATEST and others:
        keys = {"shares_file": others, "seal_key_file": plan.seal_key if os.path.isfile(plan.seal_key) else None}
        proofs = run_module(
            "raft_keys_info", tolerate=True, token=plan.variables.text("holdfast_token") or None, **token, **keys
        )
        rebuilt = not proofs.get("failed") and proofs["shares"]["status"] == "wrong"
    identity = next((node["cluster_id"] for node in reversed(nodes) if node["cluster_id"]), "")
    return {"snapshot": wanted, "host": [*hosts, *plan.play_hosts][0], "cluster_id": identity, "rebuilt": rebuilt}


def outcome(plan: Plan, _run_module: RunModule, earlier: PlanResult) -> ModuleResult:
    """Return the plan entries that follow from a snapshot restore: its backup file, and the file in which to save the
    replaced unseal keys.

    This contacts no server, because nothing may fail between the restore and the storing of the keys that are now
    valid.
    """
    result = plan.result
    backup_file = result.get("backup_file") or ""
    # The backup of a resumed restore already holds the snapshot's data, so the replaced keys do not open it.
    named_after_backup = backup_file and not earlier["resumed"]
    stem = (
        os.path.basename(backup_file)
        if named_after_backup
        else time.strftime("before-restore-%Y%m%dT%H%M%SZ", time.gmtime())
    )
    return {
        "backup_file": backup_file,
        "old_keys_file": f"{plan.paths.old_keys}/{stem}.keys.json",
        "retired_keys": bool(result.get("retired_keys")) and not plan.check_mode,
        "unused_database": plan.in_database and result.get("unsealed") == [] and not plan.check_mode,
    }


def repair(plan: Plan, run_module: RunModule, earlier: PlanResult) -> PlanResult:
    """Plan the repair of the followers that the restore in `result` has left behind.

    Raise RaftError if the operator has to do it.
    """
    hosts = {member.url: host for host, member in plan.members.items()}
    reopened, emptied = ([hosts.get(url, "") for url in plan.result.get(name, ())] for name in ("restart", "rejoin"))
    reports = {host: plan.registered(host).host_info for host in plan.play_hosts}
    usable = [host for host, report in reports.items() if report.get("pid") and report.get("has_data")]
    fault = f"{plan.result['msg']}. The snapshot's keys are valid, and are now stored as the cluster's"
    if not reopened and not emptied:
        raise RaftError(failure.with_logs(plan, fault, plan.play_hosts))
    if not set(reopened + emptied) <= set(usable):
        raise RaftError(
            f"{fault}. The playbook does this by itself if it can log in to those hosts, and finds their servers"
        )
    found, ids = restore(plan, run_module, earlier), node_ids(plan, lambda registered: registered.host_info)
    others = [url for url in found["api"]["url"] if hosts[url] not in emptied]
    return {
        **found,
        **rejoin(plan, ids, emptied, plan.result["leader"], found["api"]),
        "api": {**found["api"], "url": others},
        "rejoining": reopened + emptied,
        "reopened": reopened,
        "leaving": [ids[host] for host in emptied],
        "has_token": earlier["has_token"],  # The last plan compares the tokens with those before the restore.
        "own_token": earlier["own_token"],
    }


def node_ids(plan: Plan, result_of: t.Callable[[Registered], t.Mapping[str, t.Any]]) -> dict[str, str]:
    """Return the node ID of each host's server, from a registered result or else from the inventory."""
    return {
        host: result_of(plan.registered(host)).get("node_id") or member.node_id for host, member in plan.members.items()
    }


def rejoin(plan: Plan, ids: dict[str, str], hosts: list[str], leader: str, api: Options) -> PlanResult:
    """Return the entries with which steps/rejoin.yml empties `hosts`, and lets them join the server at the address
    `leader`.
    """
    return {
        **plan.named(ids),
        "api": api,
        "rejoining": hosts,
        "emptied": hosts,
        "reopened": [],
        "leaving": [],
        "joining": hosts,
        "first": leader,
        "join_keys": {name: api[name] for name in ("shares_file", "shares_command")},
        "voters": [ids[host] for host in hosts if not plan.members[host].non_voter],
    }


def _token_options(api: Options) -> Options:
    """Return the options `token_file` and `token_command` from the API settings `api`."""
    return {name: api[name] for name in ("token_file", "token_command")}
