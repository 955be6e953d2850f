# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for a restore: the token to use, the backup to save first, and the keys to replace."""

from __future__ import annotations

import filecmp
import functools
import os
import time
import typing as t

from ....module_utils._base import overrides
from ....module_utils._base.errors import RaftError
from ....module_utils._base.products import OPENBAO
from ....module_utils._base.secret_files import same_content
from ....module_utils._cluster import login, module_base, token_command
from ....module_utils._cluster import token as api_token
from ....module_utils._cluster.backup import choice, history
from ....module_utils._cluster.backup.names import BEFORE_RESTORE, TIME_FORMAT
from ....module_utils._cluster.snapshot.saving import describe_backups
from ....module_utils._cluster.snapshot.stalls import OUTAGE_S
from ....module_utils._features.status.state import ClusterState
from ..._plan import command_line, logins
from ..._plan.inventory.registered import Registered
from ..._plan.modules import RunModule, cluster_id_of, raft_info
from ..._plan.plan import ModuleResult, Options, kept
from ..._plan.run_inputs import RunInputs
from ..._plan.validation import snapshot_given
from ..servers import failure
from ..snapshot import histories, holders
from ..status import leaders
from . import aftermath, attempts
from .plan import RestorePlan, SnapshotSource
from .standbys import keeps_cluster_keys, without_lost_servers


def plan_start(inputs: RunInputs, run_module: RunModule, plan: RestorePlan) -> RestorePlan:
    """Plan the restore, and notice an interrupted one that has changed the keys but not the token."""
    restore_plan = restore(inputs, run_module, plan)
    restore_plan["new_login"] = _who_logs_in(inputs, run_module) if restore_plan["uses_given_token"] else "nobody"
    restore_plan["allows_newer_token"] |= restore_plan["new_login"] != "nobody"
    if restore_plan["resumed"] or not restore_plan["replaces_keys"]:
        return restore_plan
    api = restore_plan["api"]
    if not _rejects_keys(inputs, run_module, api["shares_file"], restore_plan["restore_token"]):
        return restore_plan
    warning = (
        f"the cluster rejects the keys in {api['shares_file']}, as it does after an interrupted restore. To undo such "
        f"a restore, use the file that it saved in {inputs.paths.snapshots}, not the one that this run saves. If the "
        "snapshot is from before a rekey, run the playbook rekey afterwards to retire its keys again"
    )
    return {**restore_plan, "resumed": True, "warnings": [warning]}


def _who_logs_in(inputs: RunInputs, run_module: RunModule) -> str:
    """Return the option new_login of raft_snapshot."""
    try:
        can_be_replaced = run_module(_can_be_replaced)
    except RaftError:
        can_be_replaced = False
    if not can_be_replaced:
        return "nobody"
    return "command" if logins.has_command(inputs) else "operator"


def _can_be_replaced(caller: module_base.Caller) -> bool:
    """Return whether the token is from a login, or from a command that gives another one each time."""
    leader = module_base.cluster_of(caller).leader()
    if api_token.is_from_login(leader):
        return True
    command = caller.params["token_command"]
    return bool(command) and token_command.read(command) != leader.settings.token


def restore(inputs: RunInputs, run_module: RunModule, plan: RestorePlan) -> RestorePlan:
    """Plan a snapshot restore, including which token to use.

    This runs both before and after the restore; `plan` is the previous one.

    The given token may belong to another cluster, or the restored data may not contain it. In that case the root token
    that is stored with the unseal keys is tried.
    """
    variables = inputs.variables
    keys = inputs.paths.keys
    login.CALLS.forget_failures()  # The restored data may have the login that the replaced data lacked.
    # The CA or the token may be missing. The tasks that need them report that.
    info = raft_info(run_module, probe=False, status_timeout=OUTAGE_S, tolerate=True)
    login_error = info.observed.login_error
    is_unknown = bool(login_error) or not info.token_known
    uses_root_token = False
    # Never bypass a policy that denies access.
    if keys.has_separate_token and info.leader and is_unknown:
        root_token = _token_options(inputs.api(root_token=True))
        root_info = raft_info(run_module, probe=False, status_timeout=OUTAGE_S, tolerate=True, token="", **root_token)
        if root_info.members:
            uses_root_token = True
            info = root_info
    has_token = bool(info.members)
    leader = info.leader or ""
    snapshot_keys = variables.path("holdfast_restore_shares_file")
    api = inputs.api(uses_root_token)
    resumed = bool(snapshot_keys) and not has_token
    backup = variables.flag("holdfast_backup", True)
    can_save = not inputs.check_mode or os.path.isdir(inputs.paths.snapshots)
    directories = [inputs.paths.snapshots] if backup or inputs.in_database else []
    if snapshot_keys:
        directories += [inputs.paths.old_keys, os.path.dirname(keys.shares_file)]
    token = {"token_file": snapshot_keys, "token_command": []} if resumed else _token_options(api)
    if uses_root_token:
        run_module = t.cast(RunModule, functools.partial(run_module, **token))
    source = plan["source"] if "source" in plan else _source(inputs, run_module, info, token)
    replaces_keys = False
    if snapshot_keys and os.path.isfile(keys.shares_file):
        replaces_keys = not same_content(snapshot_keys, keys.shares_file)
    return {
        "api": api,
        "source": source,
        "listing": holders.listing(inputs, uses_target=bool(source.get("snapshot"))),
        "checks_standbys": bool(leader) and _is_openbao(info) and not inputs.in_database,
        "restarts_all": variables.flag("holdfast_take_over") and keeps_cluster_keys(info.nodes),
        "uses_root_token": uses_root_token,
        "has_token": has_token,
        "uses_given_token": has_token and keys.has_separate_token and not uses_root_token,
        "replaced_token": uses_root_token and bool(plan.get("uses_given_token")),
        "lost_token": bool(plan.get("has_token")) and bool(leader) and not has_token,
        "login_error": login_error,
        "restored_file": snapshot_given(inputs) or variables.path("holdfast_result_snapshot"),
        "snapshots": inputs.paths.snapshots,
        "other_shares": snapshot_keys,
        "replaces_keys": replaces_keys,
        # An interrupted restore has already taken effect, so the cluster has the snapshot's keys and tokens.
        "resumed": resumed,
        "restore_token": token,
        "unsealing": bool(snapshot_keys) and bool(info.sealed) and not leader,
        "allows_other_keys": bool(snapshot_keys) or overrides.MISSING_KEYS.name in inputs.override_names,
        "allows_newer_token": bool(snapshot_keys) or overrides.NEWER_TOKEN.name in inputs.override_names,
        "directories": [path for path in dict.fromkeys(directories) if path],
        "can_save": can_save,
        "backup": backup and can_save,
        "dump_backup_dir": inputs.paths.snapshots if can_save else "",
        "dump_api": _dump_options(api, snapshot_keys),
    }


def _is_openbao(info: ClusterState) -> bool:
    return any(node.product == OPENBAO.name for node in info.nodes)


def _dump_options(api: Options, snapshot_keys: str) -> Options:
    """Return the CA and the keys for raft_dump. An empty database has no servers, and no CA yet."""
    ca_cert = api["ca_cert"] if os.path.isfile(api["ca_cert"]) else ""
    if snapshot_keys:
        return {"ca_cert": ca_cert, "shares_file": snapshot_keys, "shares_command": []}
    return {"ca_cert": ca_cert, "shares_file": api["shares_file"], "shares_command": api["shares_command"]}


def _source(inputs: RunInputs, run_module: RunModule, info: ClusterState, token: Options) -> SnapshotSource:
    """Return which stored snapshot to fetch, and on which host. A standby is preferred, as the file needs disk space.

    `rebuilt` means that this is a new cluster, so `latest` must be a snapshot of the lost one. The proof is that the
    cluster rejects the keys that were given for the snapshot.
    """
    snapshot = inputs.variables.text("holdfast_restore_from")
    snapshot_keys = inputs.variables.path("holdfast_restore_shares_file")
    nodes = [node for node in info.nodes if node.reachable]
    nodes.sort(key=lambda node: node.is_leader)
    hosts = []
    for node in nodes:
        for host, member in inputs.members.items():
            if member.url == node.url and host in inputs.play_hosts:
                hosts.append(host)
    rebuilt = False
    if choice.asks_for_newest(snapshot) and snapshot_keys:
        rebuilt = _rejects_keys(inputs, run_module, snapshot_keys, token)
    leader_first = nodes[::-1]
    lineage = "" if inputs.old_group else histories.current(inputs, run_module, leader_first).option
    return {
        "snapshot": snapshot,
        "hosts": list(dict.fromkeys([*hosts, *inputs.play_hosts])),
        "cluster_id": cluster_id_of(leader_first),
        "lineage": lineage,
        "rebuilt": rebuilt,
    }


def find_holder(inputs: RunInputs, run_module: RunModule, plan: RestorePlan) -> ModuleResult:
    """Return the host that downloads the stored snapshot, and what it cannot know of the others."""
    source = plan["source"]

    def choose(files: t.Mapping[str, int]) -> str:
        lineage = history.from_option(source["lineage"])
        running = source["cluster_id"]
        return choice.choose(
            files, inputs.name, source["snapshot"], time.time(), running, source["rebuilt"], lineage
        ).file

    holder = holders.find(inputs, run_module, source["hosts"], choose, reads_record=bool(source["cluster_id"]))
    return {"host": holder.host, "elsewhere": holder.elsewhere}


def _rejects_keys(inputs: RunInputs, run_module: RunModule, shares_file: str, token: Options) -> bool:
    """Return whether the keys in this file are provably not the cluster's."""
    keys = {"shares_file": shares_file, "seal_key_file": inputs.seal_key if os.path.isfile(inputs.seal_key) else None}
    proofs = run_module(
        "raft_keys_info", tolerate=True, token=inputs.variables.text("holdfast_token") or None, **token, **keys
    )
    return not proofs.get("failed") and proofs["shares"]["status"] == "wrong"


def report_restore(inputs: RunInputs, _run_module: RunModule, plan: RestorePlan) -> ModuleResult:
    """Return a restore's backup file, and the file in which to save the replaced unseal keys.

    This contacts no server, because nothing may fail between the restore and the storing of the valid keys.
    """
    result = inputs.result
    own_backup = result.get("backup_file") or ""
    first_backup = attempts.first_backup(inputs, plan)
    backup_file = first_backup or own_backup
    is_repeated = first_backup not in ("", own_backup)
    summary = describe_backups(first_backup, own_backup)
    if backup_file and (undo_command := command_line.restore_by_make(backup_file)):
        undo_line = f"to undo the restore: {undo_command}"
        summary = f"{summary}\n{undo_line}" if is_repeated else undo_line  # A repeated run has two backups to explain.
    # The backup of a resumed restore already holds the snapshot's data, so the replaced keys do not open it.
    stem = time.strftime(f"{BEFORE_RESTORE}-{TIME_FORMAT}", time.gmtime())
    if is_repeated and _may_save_keys(inputs, os.path.basename(first_backup)):
        stem = os.path.basename(first_backup)
    elif own_backup and not plan["resumed"]:
        stem = os.path.basename(own_backup)
    return {
        "backup_file": backup_file,
        "summary": summary,
        "old_keys_file": _old_keys_file(inputs, stem),
        "retired_keys": bool(result.get("retired_keys")) and not inputs.check_mode,
        "unused_database": inputs.in_database and result.get("unsealed") == [] and not inputs.check_mode,
    }


def _old_keys_file(inputs: RunInputs, stem: str) -> str:
    return f"{inputs.paths.old_keys}/{stem}.keys.json"


def _may_save_keys(inputs: RunInputs, stem: str) -> bool:
    """Return whether saving the stored keys under this name would replace no other keys."""
    path = _old_keys_file(inputs, stem)
    try:
        return not os.path.lexists(path) or filecmp.cmp(path, inputs.paths.keys.shares_file, shallow=False)
    except OSError:
        return False


def plan_report(inputs: RunInputs, run_module: RunModule, plan: RestorePlan) -> RestorePlan:
    """Plan the tasks after a restore, and warn if the snapshot's own cluster still runs on retired hosts.

    Two leaders stop a run only before it has changed anything.
    """
    warnings = leaders.rival_warnings(inputs, run_module, [*inputs.wanted, *inputs.leavers])
    restore_plan = restore(inputs, without_lost_servers(inputs, run_module), plan)
    has_stale_standbys = bool(inputs.result.get("stale_standbys"))
    reloads = (has_stale_standbys or restore_plan["restarts_all"]) and not inputs.check_mode
    if restore_plan["lost_token"]:  # A command would fail again, and might lock its user out.
        restore_plan["api"] = {**restore_plan["api"], "token_file": "", "token_command": []}
    return {
        **restore_plan,
        "warnings": warnings,
        "has_stale_standbys": has_stale_standbys,
        "reloading": inputs.wanted if reloads else [],
    }


def require_token(inputs: RunInputs, run_module: RunModule, plan: RestorePlan) -> RestorePlan:
    """Raise RaftError if no token works with the restored data. A login at a standby may have needed its reload."""
    if not plan["lost_token"]:
        return kept(plan)
    if logins.has_command(inputs) and plan["reloading"]:
        restore_plan = restore(inputs, without_lost_servers(inputs, run_module), plan)
        if restore_plan["has_token"]:
            return {**kept(plan), **restore_plan}
    raise aftermath.login_error(inputs, plan)


def plan_repair(inputs: RunInputs, run_module: RunModule, plan: RestorePlan) -> RestorePlan:
    """Plan the repair of the followers that the restore in `result` has left behind.

    Raise RaftError if the operator has to do it.
    """
    host_of = {member.url: host for host, member in inputs.members.items()}
    reopened = [host_of.get(url, "") for url in inputs.result.get("restart", ())]
    emptied = [host_of.get(url, "") for url in inputs.result.get("rejoin", ())]
    reports = {host: inputs.registered(host).host_info for host in inputs.play_hosts}
    usable = [host for host, report in reports.items() if report.get("pid") and report.get("has_data")]
    error = f"{inputs.result['msg']}. The snapshot's keys are valid, and are now stored as the cluster's"
    if not reopened and not emptied:
        raise RaftError(failure.with_logs(inputs, error, inputs.play_hosts))
    if not set(reopened + emptied) <= set(usable):
        raise RaftError(
            f"{error}. The playbook does this by itself if it can log in to those hosts, and finds their servers"
        )
    restore_plan = restore(inputs, run_module, plan)
    ids = node_ids(inputs, lambda registered: registered.host_info)
    member_urls = [url for url in restore_plan["api"]["url"] if host_of[url] not in emptied]
    return {
        **restore_plan,
        **rejoin(inputs, ids, emptied, inputs.result["leader"], restore_plan["api"]),
        "api": {**restore_plan["api"], "url": member_urls},
        "rejoining": reopened + emptied,
        "restarting_with_data": reopened,
        "leaving": [ids[host] for host in emptied],
        "has_token": plan["has_token"],  # The last plan compares the tokens with those before the restore.
        "uses_given_token": plan["uses_given_token"],
    }


def node_ids(inputs: RunInputs, result_of: t.Callable[[Registered], t.Mapping[str, t.Any]]) -> dict[str, str]:
    """Return the node ID of each host's server, from a registered result or else from the inventory."""
    members = inputs.members.items()
    return {host: result_of(inputs.registered(host)).get("node_id") or member.node_id for host, member in members}


def rejoin(inputs: RunInputs, ids: dict[str, str], hosts: list[str], leader: str, api: Options) -> RestorePlan:
    """Return the entries with which steps/rejoin.yml empties `hosts`, and joins them to the address `leader`."""
    entries: RestorePlan = {
        "api": api,
        "rejoining": hosts,
        "emptied": hosts,
        "restarting_with_data": [],
        "leaving": [],
        "joining": hosts,
        "first_url": leader,
        "join_keys": {name: api[name] for name in ("shares_file", "shares_command")},
        "voters": [ids[host] for host in hosts if not inputs.members[host].non_voter],
        "non_voters": [ids[host] for host in hosts if inputs.members[host].non_voter],
    }
    return {**inputs.named(ids), **entries}


def _token_options(api: Options) -> Options:
    """Return the options `token_file` and `token_command` from the API settings `api`."""
    return {name: api[name] for name in ("token_file", "token_command")}
