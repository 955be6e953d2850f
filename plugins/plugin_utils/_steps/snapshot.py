# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Where a snapshot is saved, and which token a restore goes on with."""

from __future__ import annotations

import os
import re
import time

from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.paths import same_content
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Ask, Plan, PlanResult
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import snapshot_given


def snapshot(plan: Plan, ask: Ask, _earlier: PlanResult) -> PlanResult:
    """The name has the identity of the cluster, since a new one may be called as one that is gone, and have its directory."""
    given, keep = snapshot_given(plan), plan.given.number("holdfast_snapshot_keep", 0)
    identity = ""
    if keep or not given:
        # A database can be dumped without its servers; else the snapshot itself says why.
        nodes = ask("raft_info", tolerate=True, timeout=5).get("nodes", ())
        identity = next((node["cluster_id"] for node in nodes if node["cluster_id"]), "")
    stem = "-".join(filter(None, (f"{plan.places.snapshots}/{plan.name}", identity[:8])))
    ending = "dump" if plan.in_database else "snap"
    return {
        "snapshot_file": given or f"{stem}-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}.{ending}",
        "older": {"stem": stem, "ending": ending, "keep": keep if identity else 0},
    }


def older(_plan: Plan, _ask: Ask, earlier: PlanResult) -> PlanResult:
    """The snapshots that are too many, by the names that this playbook gives, which sort by their time: those of other clusters, and those
    that somebody has named, stay."""
    stem, ending, keep = (earlier["older"][name] for name in ("stem", "ending", "keep"))
    directory, begin = os.path.split(stem)  # the cluster's name may have a slash
    ours = re.compile(rf"{re.escape(begin)}-\d{{8}}T\d{{6}}Z\.{ending}")
    found = sorted(name for name in os.listdir(directory) if ours.fullmatch(name)) if os.path.isdir(directory) else []
    return {"surplus": [f"{directory}/{name}" for name in found[:-keep]]}


def restore(plan: Plan, ask: Ask, earlier: PlanResult) -> PlanResult:
    """Before and after: a token of its own may be another cluster's, or the data may not know it. Then the one is tried that is kept with
    the unseal shares. C(earlier): what this has returned before."""
    given, keys = plan.given, plan.places.keys
    now = ask("raft_info", tolerate=True)  # there may be no CA yet, or no token; what needs them says so
    kept = False
    if keys.apart and now.get("leader") and not now.get("token_known", True):  # a policy that refuses is not passed by
        again = ask("raft_info", tolerate=True, token="", **_place(plan.api(kept=True)))
        kept = bool(again.get("members"))
        now = again if kept else now
    knows, leader, others = bool(now.get("members")), now.get("leader") or "", given.path("holdfast_restore_shares_file")
    api = plan.api(kept)
    return {
        "api": api,
        "kept_token": kept,
        "has_token": knows,
        "own_token": knows and keys.apart and not kept,
        "replaced_token": kept and bool(earlier.get("own_token")),
        "lost_token": bool(earlier.get("has_token")) and bool(leader) and not knows,
        "restored_file": snapshot_given(plan) or given.path("holdfast_result_snapshot"),
        "snapshots": plan.places.snapshots,
        "other_shares": others,
        "replaces_keys": bool(others) and os.path.isfile(keys.shares_file) and not same_content(others, keys.shares_file),
        # An interrupted restore had its effect: the cluster has the other keys and tokens already.
        "resumed": bool(others) and not knows,
        "unsealing": bool(others) and bool(now.get("sealed")) and not leader,
        "forced": bool(others) or given.flag("holdfast_force"),
        "backup": given.flag("holdfast_backup", True),
    }


def _place(api: PlanResult) -> PlanResult:
    """Of the token."""
    return {name: api[name] for name in ("token_file", "token_command")}
