# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for a restore: the token to use, the backup to save first, and the keys to replace."""

from __future__ import annotations

import os
import time

from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.paths import same_content
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan, RunModule
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import ModuleResult, Options, PlanResult
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import snapshot_given


def restore(plan: Plan, run_module: RunModule, earlier: PlanResult) -> PlanResult:
    """Plan a restore. This runs both before and after it; `earlier` is the previous result.

    The given token may belong to another cluster, or the restored data may not contain it. In that case the root token that is stored
    with the unseal keys is tried.
    """
    variables, keys = plan.variables, plan.paths.keys
    now = run_module("raft_info", probe=False, tolerate=True)  # The CA or the token may be missing. The tasks that need them report that.
    kept = False
    if keys.apart and now.get("leader") and not now.get("token_known", True):  # Never bypass a policy that denies access.
        again = run_module("raft_info", probe=False, tolerate=True, token="", **_token_options(plan.api(kept=True)))
        kept = bool(again.get("members"))
        now = again if kept else now
    knows, leader, others = bool(now.get("members")), now.get("leader") or "", variables.path("holdfast_restore_shares_file")
    api, resumed, backup = plan.api(kept), bool(others) and not knows, variables.flag("holdfast_backup", True)
    can_save = not plan.check_mode or os.path.isdir(plan.paths.snapshots)
    directories = [plan.paths.snapshots] if backup or plan.in_database else []
    if others:
        directories += [plan.paths.old_keys, os.path.dirname(keys.shares_file)]
    return {
        "api": api,
        "kept_token": kept,
        "has_token": knows,
        "own_token": knows and keys.apart and not kept,
        "replaced_token": kept and bool(earlier.get("own_token")),
        "lost_token": bool(earlier.get("has_token")) and bool(leader) and not knows,
        "restored_file": snapshot_given(plan) or variables.path("holdfast_result_snapshot"),
        "snapshots": plan.paths.snapshots,
        "other_shares": others,
        "replaces_keys": bool(others) and os.path.isfile(keys.shares_file) and not same_content(others, keys.shares_file),
        # An interrupted restore has already taken effect, so the cluster has the snapshot's keys and tokens.
        "resumed": resumed,
        "restore_token": {"token_file": others, "token_command": []} if resumed else _token_options(api),
        "unsealing": bool(others) and bool(now.get("sealed")) and not leader,
        "forced": bool(others) or variables.flag("holdfast_force"),
        "directories": [path for path in dict.fromkeys(directories) if path],
        "can_save": can_save,
        "backup": backup and can_save,
        "dump_backup_dir": plan.paths.snapshots if can_save else "",
        "dump_api": {
            "ca_cert": api["ca_cert"] if os.path.isfile(api["ca_cert"]) else "",  # An empty database has no servers, and no CA yet.
            "shares_file": others or api["shares_file"],
            "shares_command": [] if others else api["shares_command"],
        },
    }


def outcome(plan: Plan, _run_module: RunModule, earlier: PlanResult) -> ModuleResult:
    """Interpret the result of the restore task, and name the file in which the replaced keys are saved.

    This contacts no server, because nothing may fail between the restore and the storing of the keys that are now valid.
    """
    result = plan.result
    backup_file = result.get("backup_file") or ""
    # The backup of a resumed restore already holds the snapshot's data, so the replaced keys do not open it.
    named_after_backup = backup_file and not earlier["resumed"]
    stem = os.path.basename(backup_file) if named_after_backup else time.strftime("before-restore-%Y%m%dT%H%M%SZ", time.gmtime())
    return {
        "backup_file": backup_file,
        "old_keys_file": f"{plan.paths.old_keys}/{stem}.keys.json",
        "retired_keys": bool(result.get("retired_keys")) and not plan.check_mode,
        "unused_database": plan.in_database and result.get("unsealed") == [] and not plan.check_mode,
    }


def _token_options(api: Options) -> Options:
    """Return the options that locate the token."""
    return {name: api[name] for name in ("token_file", "token_command")}
