# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for removing a cluster.

Another group may use the same directories on the controller. Keys and certificates are therefore deleted only if they
are known to belong to this cluster.
"""

from __future__ import annotations

import glob
import os
import typing as t

from ....module_utils._base.address import spelled_as
from ....module_utils._base.errors import RaftError
from ....module_utils._cluster.models import Node
from ..._plan import changes, shell_file
from ..._plan.inventory.cache import JOB_CACHE
from ..._plan.lock import LOCK_FILE
from ..._plan.modules import RunModule, raft_info
from ..._plan.plan import ModuleResult, Plan
from ..._plan.playbook import Change
from ..._plan.run_inputs import RETIRED, RunInputs
from ..servers import firewall
from ..snapshot.plan import SnapshotPlan
from .plan import CleanPlan


def all_hosts(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> CleanPlan:
    """List the cluster's hosts, including retired ones."""
    retired = [host for host in inputs.leavers if host in inputs.groups.get(RETIRED, ())]
    return {"all_hosts": list(dict.fromkeys([*inputs.groups[inputs.group], *retired]))}


def clean(inputs: RunInputs, run_module: RunModule, plan: CleanPlan) -> CleanPlan:
    """Find out whether the key file on the controller belongs to the cluster, while its servers still respond."""
    path = inputs.paths.keys.shares_file
    addresses = [member.url for member in inputs.servers(inputs.groups[inputs.group]).values()]
    owners = [spelled_as(owner, addresses) for owner in inputs.paths.keys.owners]
    has_key_file = bool(path) and os.path.isfile(path)
    is_recorded_owner = bool(set(owners) & set(addresses))
    owns_keys = is_recorded_owner
    if has_key_file and not is_recorded_owner and inputs.paths.certificates.known:
        # Keys from another controller or from a restore have no recorded owner. The file may hold no token.
        info = raft_info(run_module, probe=False, tolerate=True, url=addresses, token_file=path)
        owns_keys = bool(info.members) or _accepts_keys(run_module, addresses)
    key_user_urls = [*addresses, *owners] if is_recorded_owner else addresses
    return {
        "all_hosts": plan["all_hosts"],
        "firewall": firewall.removal(inputs, plan["all_hosts"]),
        "key_user_urls": list(dict.fromkeys(key_user_urls)),
        "shares_file": path if has_key_file else "",
        "keeps_keys": has_key_file and not owns_keys,
        "key_owner_urls": owners,
    }


def _accepts_keys(run_module: RunModule, addresses: list[str]) -> bool:
    """Return whether the cluster proves the stored keys. That works after their root token was revoked."""
    proofs = run_module("raft_keys_info", tolerate=True, url=addresses)
    return bool(proofs.get("shares", {}).get("status") == "proven")


def list_controller_files(inputs: RunInputs, run_module: RunModule, plan: CleanPlan) -> ModuleResult:
    """List the files to delete from the controller after the servers are removed.

    Raise RaftError if a server that needs the keys is still running, for example one from another group or directory.
    """
    # No secret is sent, so the certificates need not be verified.
    nodes: t.Sequence[Node] = ()
    if not inputs.check_mode:
        nodes = raft_info(
            run_module,
            probe=False,
            url=plan["key_user_urls"],
            ca_cert="",
            validate_certs=False,
            token="",
            token_file="",
        ).nodes
    running = [node.url for node in nodes if node.initialized]
    if running:
        raise RaftError(
            f"{', '.join(running)}: an initialised server still responds there, though the servers of the group "
            f"{inputs.group} were removed. Keys and certificates stay on the controller. Correct the inventory "
            "(holdfast_node_instance, directories, the group), and run it again"
        )
    paths = inputs.paths
    if plan["keeps_keys"]:
        return {
            "kept": (
                f"{paths.keys.shares_file} holds the unseal keys of "
                f"{', '.join(plan['key_owner_urls']) or 'a cluster that is not known'}, not known to be those of the "
                f"cluster {inputs.name}. They were left there, and so were the certificates in "
                f"{paths.certificates.directory}. If their cluster is gone, remove them by hand"
            )
        }
    shares = paths.keys.shares_file
    command_link = f"{paths.home}/{shell_file.COMMAND_LINK}"
    files = []
    if shares and not _is_from_before_adoption(inputs, shares):
        files = [shares, f"{shares}.pending", f"{shares}.lock"]
    files += [
        paths.shares,
        paths.seal_key,
        paths.previous_seal_key,
        paths.environment,
        command_link,
        paths.migration,
        paths.out_of_service,
    ]
    files += [paths.mark, paths.reminders, f"{paths.home}/{LOCK_FILE}", f"{paths.home}/{JOB_CACHE}"]
    if paths.state and not _has_other_servers(paths.state):
        files.append(paths.state)
    removed_hosts = [host for host in inputs.play_hosts if inputs.registered(host).inspection.get("kept") == ""]
    certified = []
    if paths.certificates.issued_by_us:
        certified = [vars(member) for member in inputs.servers(removed_hosts).values()]
    unknown_urls = _unknown_urls(inputs, nodes)
    needed_keys = [shares, paths.seal_key, paths.previous_seal_key]
    if shares and not os.path.lexists(shares):  # A killed run may have left the only keys under that name.
        needed_keys[0] = f"{shares}.pending"
    if not unknown_urls and not _has_snapshots(inputs):
        needed_keys = [path for path in needed_keys if not _is_test_key(inputs, path)]
    saved = paths.unsaved("clean", needed_keys)
    backups = [copy["dest"] for copy in saved] + [backup for backup in map(paths.backup_of, needed_keys) if backup]
    return {
        "unknown_urls": unknown_urls,
        "saved": saved,
        "saved_note": _describe_saved(inputs, backups, unknown_urls),
        "files": [path for path in files if os.path.lexists(path)],
        "directories": [paths.secrets, os.path.dirname(command_link), paths.home],
        "certified": certified,
    }


def report_clean(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> ModuleResult:
    """Return what the run has removed. `result` is that of list_controller_files."""
    lines = changes.describe(inputs, _removals(inputs))
    if not inputs.check_mode and inputs.result.get("unknown_urls") == []:
        lines.append(f"cluster {inputs.name} no longer exists")
    return {"summary": lines}


def _removals(inputs: RunInputs) -> t.Iterator[Change]:
    if inputs.registered(inputs.play_hosts[0]).has_changed("_hf_dropped"):
        yield Change("removed the tables of the database")
    results = ("_holdfast_node_seen", "_hf_unscheduled", "_hf_closed")
    if hosts := [host for host in inputs.play_hosts if inputs.registered(host).has_changed(*results)]:
        yield Change(f"removed the servers of {', '.join(hosts)}")
    if inputs.result.get("files") or inputs.registered(inputs.play_hosts[0]).has_changed("_hf_uncertified"):
        yield Change(f"removed the cluster's files from this controller{_describe_kept_backups(inputs)}")


def _describe_kept_backups(inputs: RunInputs) -> str:
    """Return the words that name the directories in which snapshots or old keys remain, or an empty string."""
    if inputs.check_mode:  # Nothing was saved or removed.
        return ""
    candidates = (inputs.paths.snapshots, inputs.paths.old_keys)
    directories = [path for path in candidates if glob.glob(f"{glob.escape(path)}/*")]
    return f", except those in {' and '.join(directories)}" if directories else ""


def _unknown_urls(inputs: RunInputs, nodes: t.Iterable[Node]) -> list[str]:
    """Return the addresses that give no status, and at which a server that needs the keys may still run."""
    stopped_hosts = [host for host in inputs.play_hosts if "stop" in inputs.registered(host).inspection.get("done", ())]
    stopped_urls = {member.url for member in inputs.servers(stopped_hosts).values()}
    urls = [node.url for node in nodes if node.error and node.port_state != "closed"]
    return [url for url in urls if url not in stopped_urls]


def _describe_saved(inputs: RunInputs, backups: t.Sequence[str], unknown_urls: t.Sequence[str]) -> str:
    """Say which keys must be kept, and for how long. `backups` are the copies of the current ones."""
    sentences = []
    if unknown_urls and backups:
        sentences.append(
            f"It is not known whether a server still runs at {', '.join(unknown_urls)}, so its keys were saved in "
            f"{' and '.join(backups)}. Keep these files until it is gone"
        )
    may_have_snapshots = bool(backups) or _has_snapshots(inputs)
    if may_have_snapshots and (places := _key_places(inputs, backups)):
        sentences.append(
            f"Each snapshot opens only with the keys of its time. Keep {' and '.join(places)} until the last snapshot "
            "is deleted, wherever it is stored"
        )
        if backups and not unknown_urls:
            sentences.append(f"The newest keys are in {' and '.join(backups)}")
    return ". ".join(sentences)


def _key_places(inputs: RunInputs, backups: t.Sequence[str]) -> list[str]:
    """Return the places with the keys of snapshots. Version 0.2.0 saved them beside the snapshots."""
    places = []
    if backups or glob.glob(f"{glob.escape(inputs.paths.old_keys)}/*"):
        places.append(f"all files in {inputs.paths.old_keys}")
    for ending in ("keys.json", "seal.key"):
        if glob.glob(f"{glob.escape(inputs.paths.snapshots)}/*.{ending}"):
            places.append(f"{inputs.paths.snapshots}/*.{ending}")
    return places


def _is_from_before_adoption(inputs: RunInputs, key_file: str) -> bool:
    """Return whether a key file is the operator's own. Backups that this collection does not know may need it."""
    is_adopted = any(inputs.hostvars[host].get("holdfast_node_storage_path") for host in inputs.wanted)
    return is_adopted and not inputs.paths.keys.owners and not key_file.startswith(f"{inputs.paths.secrets}/")


def list_snapshot_keys(inputs: RunInputs, _run_module: RunModule, plan: SnapshotPlan) -> ModuleResult:
    """List the key files to save for the last snapshot of a decommissioned cluster.

    Raise RaftError if its seal key is missing.
    """
    if inputs.seal_key and not os.path.isfile(inputs.seal_key):
        raise RaftError(
            f"The seal key {inputs.seal_key} is not on this controller, and without it the cluster's last snapshot "
            "could not be restored. Nothing was removed. Copy it from the controller that built the cluster, or set "
            "holdfast_backup=false"
        )
    stem = f"{inputs.paths.old_keys}/{os.path.basename(plan['snapshot_file'])}"
    saved = []
    notes = []
    if inputs.seal_key:
        saved.append({"src": inputs.seal_key, "dest": f"{stem}.seal.key"})
        notes.append(
            f"the last snapshot opens only with the key in {stem}.seal.key (mode 0600): copy it to secrets/seal.key "
            "before you build the new cluster"
        )
    if os.path.isfile(inputs.paths.keys.shares_file):  # Otherwise a command stores the keys, and continues to do so.
        saved.append({"src": inputs.paths.keys.shares_file, "dest": f"{stem}.keys.json"})
        notes.append(
            f"the unseal keys and the token that open the last snapshot are in {stem}.keys.json (mode 0600). To "
            "restore it into a new cluster, give this file as holdfast_restore_shares_file"
        )
    return {"saved": saved, "notes": notes}


def _is_test_key(inputs: RunInputs, path: str) -> bool:
    """Return whether a key file is in the directory of a local test cluster. Other clusters' keys are always saved."""
    directory = inputs.variables.path("holdfast_local_dir")
    return bool(directory) and path.startswith(f"{directory}/")


def _has_snapshots(inputs: RunInputs) -> bool:
    """Return whether snapshots remain on this controller, or where a scheduled job has stored them."""
    if inputs.schedule_state:
        return True
    if any(inputs.registered(host).removed_schedule.get("changed") for host in inputs.play_hosts):
        return True
    directory = glob.escape(inputs.paths.snapshots)
    return any(glob.glob(f"{directory}/**/*.{ending}", recursive=True) for ending in ("snap", "dump"))


def _has_other_servers(state: str) -> bool:
    """Return whether holdfast_state_dir still holds processes or data of another group's servers."""
    return any(glob.glob(f"{glob.escape(state)}/{place}") for place in ("run/*/state.json", "lib/*/*"))
