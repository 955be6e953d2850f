# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is removed with a cluster. Keys and certificates on the controller may be another one's, whose group has the same directories: they
go only when they are known to be this one's."""

from __future__ import annotations

import glob
import os

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import RETIRED, Ask, Plan, PlanResult


def everybody(plan: Plan, _ask: Ask, _earlier: PlanResult) -> PlanResult:
    """The hosts of the cluster, and those that have left it."""
    retired = [host for host in plan.leavers if host in plan.groups.get(RETIRED, ())]
    return {"everybody": list(dict.fromkeys([*plan.groups[plan.group], *retired]))}


def clean(plan: Plan, ask: Ask, earlier: PlanResult) -> PlanResult:
    """Whose keys are here, as long as the servers can say so."""
    path = plan.places.keys.shares_file
    addresses = [member.url.rstrip("/") for member in plan.servers(plan.groups[plan.group]).values()]
    owners = _owners(path)
    here, noted = bool(path) and os.path.isfile(path), bool(set(owners) & set(addresses))
    ours = noted
    if here and not noted and plan.places.certificates.known:
        # Shares that came from another controller, or by a restore, are noted nowhere. The file may hold no token.
        ours = bool(ask("raft_info", tolerate=True, url=addresses, token_file=path).get("members"))
    return {
        "everybody": earlier["everybody"],
        "needing": list(dict.fromkeys([*addresses, *(owners if noted else [])])),
        "shares_file": path if here else "",
        "keeps": here and not ours,
        "owners": owners,
    }


def forget(plan: Plan, ask: Ask, earlier: PlanResult) -> PlanResult:
    """What goes from the controller, after the servers. Raises RaftError while one still runs that needs the keys: one that another
    directory or group has, say."""
    # Nothing secret is sent.
    asked = {} if plan.check_mode else ask("raft_info", url=earlier["needing"], ca_cert="", validate_certs=False, token="", token_file="")
    running = [node["url"] for node in asked.get("nodes", ()) if node["initialized"]]
    if running:
        raise RaftError(
            f"{', '.join(running)}: initialised, and still there though the servers of the group {plan.group} were removed. Keys and "
            "certificates stay on the controller. Correct the inventory (holdfast_node_instance, directories, the group), and run it again"
        )
    places = plan.places
    if earlier["keeps"]:
        return {
            "kept": f"{places.keys.shares_file} holds the unseal shares of "
            f"{', '.join(earlier['owners']) or 'a cluster that is not known'}, not known to be those of the cluster {plan.name}. They were "
            f"left there, and so were the certificates in {places.certificates.directory}. If their cluster is gone, remove them by hand"
        }
    shares = places.keys.shares_file
    files = [shares, f"{shares}.pending", f"{shares}.lock"] if shares else []
    files += [places.shares, places.seal_key, places.previous_seal_key, places.environment]
    if places.state and not _others(places.state):
        files.append(places.state)
    gone = [host for host in plan.here if (plan.hostvars[host].get("_holdfast_node_seen") or {"kept": "never seen"}).get("kept") == ""]
    return {
        "saved": _keys_of_snapshots(plan),
        "files": [path for path in files if os.path.lexists(path)],
        "directories": [places.secrets, places.home],
        "certified": [vars(member) for member in plan.servers(gone).values()] if places.certificates.kept else [],
    }


def _keys_of_snapshots(plan: Plan) -> list[PlanResult]:
    """Return source and destination of each key file that snapshots on this controller need, and that is not saved yet."""
    places = plan.places
    if not any(glob.glob(f"{glob.escape(places.snapshots)}/**/*.{ending}", recursive=True) for ending in ("snap", "dump")):
        return []
    return places.unsaved("clean", [places.keys.shares_file, places.seal_key, places.previous_seal_key])


def _owners(path: str) -> list[str]:
    """The servers that raft_bootstrap has noted beside the shares."""
    if not path or not os.path.isfile(f"{path}.lock"):
        return []
    with open(f"{path}.lock", encoding="utf-8") as stream:
        return stream.read().split()


def _others(state: str) -> bool:
    """Whether servers of another group are in holdfast_state_dir, which has the installed node too."""
    return any(glob.glob(f"{glob.escape(state)}/{place}") for place in ("run/*/state.json", "lib/*/*"))
