# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for rebuilding a lost cluster, which runs build, restore and build again.

The first two get a temporary key file in place of the saved keys, so nothing can overwrite those.
"""

from __future__ import annotations

import os
import time
import typing as t

from ....module_utils._base import overrides
from ....module_utils._base.errors import RaftError
from ....module_utils._base.products import HOLDFAST
from ....module_utils._base.secret_files import same_content
from ....module_utils._cluster.backup import choice, history
from ....module_utils._features.status.startup import PLAIN_SEAL_TYPES
from ..._plan import jobs, logins, validation
from ..._plan.modules import RunModule, raft_info
from ..._plan.plan import ModuleResult, Options, Plan, kept
from ..._plan.run_inputs import RunInputs
from ..restore import alternatives
from ..restore.rules import check_snapshot_file
from ..restore.standbys import keeps_cluster_keys
from ..snapshot import histories, holders, job_tokens
from ..status import leaders
from ..status.show import as_message
from . import old_servers, planned_servers, saved_snapshots
from .plan import RebuildPlan

MANUAL = "docs/operate/rebuild.md"


class _Files(t.NamedTuple):
    """The temporary files of a rebuild."""

    directory: str
    keys: str  # those of the empty cluster, until the restore replaces them
    old_keys: str  # The restore creates this directory when it begins.
    saved_keys: str  # the cluster's own key file, or a copy of what holdfast_shares_command reads

    @classmethod
    def of(cls, inputs: RunInputs) -> _Files:
        directory = f"{inputs.paths.home}/unfinished-rebuild"
        saved_keys = inputs.paths.keys.shares_file or f"{directory}/saved-keys.json"
        return cls(directory, f"{directory}/keys.json", f"{directory}/old-keys", saved_keys)


def check_rebuild(inputs: RunInputs) -> str:
    """Refuse a rebuild without its confirmation, without the saved keys, or of a cluster that it cannot build."""
    left_out = inputs.left_out(inputs.wanted)
    missing = [path for path in (inputs.paths.keys.shares_file, inputs.seal_key) if path and not os.path.isfile(path)]
    risk = "A rebuild loses all writes since its snapshot, and no old server may run, even one that cannot be reached."
    if unconfirmed := inputs.confirmation_error(risk):
        error = unconfirmed
    elif inputs.foreign(installs=True) or inputs.in_database:
        error = f"A rebuild needs Raft storage, and servers that this collection installs; see {MANUAL}"
    elif left_out:
        error = f"A rebuild needs all hosts, and the play leaves out {left_out}. Run it without --limit"
    elif inputs.leave_sealed:
        error = f"A rebuild needs the key holders' keys in one file; see {MANUAL}"
    elif missing:
        error = f"A rebuild needs the saved keys. Copy {' and '.join(missing)} from your backup"
    elif inputs.variables.text("holdfast_restore_shares_file"):
        error = (
            "A rebuild never replaces the saved keys. Leave out holdfast_restore_shares_file, and put the snapshot's "
            f"keys in the place of {inputs.paths.keys.place}"
        )
    else:
        error = jobs.lost_key_error(_Files.of(inputs).keys)
    return f"{error}. Nothing was changed" if error else ""


def check_source(inputs: RunInputs) -> str:
    """Refuse a snapshot that is named wrongly or twice."""
    is_named = inputs.schedule and inputs.variables.text("holdfast_restore_from")
    if is_named or validation.snapshot_given(inputs):
        return check_snapshot_file(inputs)
    return validation.time_error(inputs, "holdfast_restore_from")


def choose_snapshot(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> RebuildPlan:
    """Say where the snapshot comes from. Raise RaftError unless the old cluster is gone."""
    _check_old_cluster(inputs, run_module)
    wanted = inputs.variables.text("holdfast_restore_from", choice.LATEST)
    path = validation.snapshot_given(inputs)
    if not path and not inputs.schedule:
        path = saved_snapshots.choose(inputs, wanted)
    return {
        "restored_file": path,
        "listing": holders.listing(inputs, uses_target=not path),
        "source": {
            "snapshot": "" if path else wanted,
            "hosts": inputs.wanted,
            "cluster_id": "",
            "lineage": "",
            "rebuilt": False,
        },
    }


def _hosts_with_data(inputs: RunInputs) -> list[str]:
    reports = {host: inputs.registered(host).data for host in inputs.wanted}
    return [host for host, report in reports.items() if report["members"] or report["damage"]]


def _is_resumed(inputs: RunInputs) -> bool:
    """Return whether an interrupted rebuild has initialized a server."""
    keys = _Files.of(inputs).keys
    return bool(_hosts_with_data(inputs)) and any(map(os.path.exists, (keys, f"{keys}.pending")))


def _check_old_cluster(inputs: RunInputs, run_module: RunModule) -> None:
    """Raise RaftError if a host of the inventory has data, or an initialized server."""
    is_resumed = _is_resumed(inputs)
    if not is_resumed:
        old_servers.check_own_addresses(inputs, run_module)
    if _hosts_with_data(inputs) and not is_resumed:
        raise RaftError(
            f"{', '.join(_hosts_with_data(inputs))}: the data directory is not empty. Nothing was changed. The "
            "playbook build or recover_quorum continues from that data. To rebuild all the same, move it aside first"
        )


def plan_phases(inputs: RunInputs, run_module: RunModule, plan: RebuildPlan) -> RebuildPlan:
    """Try the saved keys on the snapshot, and plan the phases that are left. `result` is that of fetching it."""
    path = inputs.result.get("path") or plan["restored_file"]
    notes = old_servers.check_former_addresses(inputs, run_module, path)
    keys = inputs.paths.keys
    snapshot = run_module(
        "raft_snapshot",
        path=path,
        state="checked",
        shares_file=keys.shares_file,
        shares_command=keys.shares_command,
        seal_key_file=inputs.seal_key or None,
        planned_servers=planned_servers.describe(inputs),
        allow_missing_plugins=overrides.MISSING_PLUGINS.name in inputs.override_names,
        allow_older_version=overrides.OLDER_VERSION.name in inputs.override_names,
    )
    _check_seal(inputs, snapshot)
    if error := _mismatch(inputs, snapshot):
        raise RaftError(f"{error}. Nothing was changed")

    passed_over = inputs.result.get("passed_over") or saved_snapshots.passed_over(inputs, path)
    files = _Files.of(inputs)
    phases = _remaining_phases(inputs, run_module)
    if "restore" in phases:
        saved_snapshots.check_none_is_newer(inputs, path)
    histories.note_origin(inputs, path)
    if "restore" in phases:
        verb = "would get" if inputs.check_mode else "gets"
        summary = f"the saved keys fit, and {inputs.name} {verb} the data of {os.path.basename(path)}"
        warnings = alternatives.describe(inputs, passed_over, "rebuild", **_confirmations(inputs))
        warnings += saved_snapshots.warnings(inputs, path, except_paths=passed_over)
    else:
        warnings = []
        summary = "an earlier run has restored the snapshot"
    # That run may have ended before it had restarted all servers.
    reloads = phases == ["finish"] and keeps_cluster_keys(leaders.statuses(run_module, inputs.api()["url"]))
    ca_notes = _ca_notes(inputs)
    token_notes = logins.notes(inputs) if "restore" in phases else []
    if inputs.schedule_state == "present" and inputs.paths.keys.has_separate_token:
        token_notes.append(job_tokens.REBUILD_NOTE)
    lines = [summary, *(f"note: {note}" for note in ca_notes), *token_notes, *notes]
    real_run = alternatives.real_run(inputs, inputs.result.get("file") or path, confirm=inputs.name)
    if inputs.check_mode:
        lines = [*saved_snapshots.around(inputs, path), *lines, "next:", real_run.command]
    closing_warnings = [*alternatives.describe(inputs, passed_over, "restore"), *ca_notes]
    return {
        **kept(plan),
        "restarts_all": reloads,
        "reloading": inputs.wanted if reloads and not inputs.check_mode else [],
        "rebuild": {
            "phases": [] if inputs.check_mode else phases,
            "starts_over": not _is_resumed(inputs),
            "directory": files.directory,
            "saved_keys": files.saved_keys,
            "history": history.new_id(time.time()),
            "command": real_run.command,
            "choice_warnings": [] if inputs.check_mode else closing_warnings,
            "variables": _variables_by_phase(files, path, snapshot),
        },
        "summary": as_message(lines),
        "warnings": warnings,
    }


def _ca_notes(inputs: RunInputs) -> list[str]:
    """Return a line if the build will create a CA, which no client trusts yet."""
    certificates = inputs.paths.certificates
    if not certificates.own_ca or os.path.isfile(certificates.ca):
        return []
    return [f"the old CA is not here, so the rebuild creates a new one. Give {certificates.ca} to the clients"]


def _confirmations(inputs: RunInputs) -> dict[str, str]:
    """Return the variables that a repetition of this run needs."""
    take_over = {"take_over": "true"} if inputs.variables.flag("holdfast_take_over") else {}
    return {"confirm": inputs.name, **take_over}


def _check_seal(inputs: RunInputs, snapshot: ModuleResult) -> None:
    """Raise RaftError if the inventory lacks the snapshot's seal. A plugin may store another name than its block's."""
    seals = [name for name in inputs.variables.value("holdfast_seal") or () if name not in inputs.disabled_seals]
    seals = seals or ["shamir"]
    plain_types = {"shamir", *PLAIN_SEAL_TYPES}
    is_comparable = snapshot["seal_type"] in plain_types or plain_types.issuperset(seals)
    if is_comparable and snapshot["seal_type"] not in seals and not inputs.use_override(overrides.SNAPSHOT_SEAL):
        raise RaftError(
            f"The snapshot has the seal {snapshot['seal_type']}. Set holdfast_seal as it was then, or set "
            f"{overrides.SNAPSHOT_SEAL.setting} if the servers get that seal in another way. Nothing was changed",
            overrides.SNAPSHOT_SEAL.symptom,
        )


def _mismatch(inputs: RunInputs, snapshot: ModuleResult) -> str:
    """Return why the cluster that the inventory describes would refuse the snapshot, or an empty string."""
    variables = inputs.variables
    if variables.flag("holdfast_convert") or variables.value("holdfast_leave_behind") or not snapshot["product"]:
        return ""
    is_holdfast = snapshot["product"] == HOLDFAST.name
    has_archive = variables.text("holdfast_node_archive", "auto") != "auto"
    if is_holdfast == bool(inputs.release) and not has_archive:
        return f"The snapshot is one of {snapshot['product']}. Set holdfast_release as it was then"
    if not is_holdfast and not variables.flag("holdfast_take_over"):
        return (
            f"{snapshot['product']} will revoke the old cluster's leases and rotate its passwords in other systems. To "
            "confirm that the old cluster is gone, set holdfast_take_over=true"
        )
    return ""


def _remaining_phases(inputs: RunInputs, run_module: RunModule) -> list[str]:
    files = _Files.of(inputs)
    if _is_resumed(inputs):
        has_both_files = os.path.isfile(files.keys) and os.path.isfile(files.saved_keys)
        if (has_both_files and same_content(files.keys, files.saved_keys)) or _has_old_data(inputs, run_module):
            return ["finish"]
        if os.path.isdir(files.old_keys) and not _accepts(run_module, token_file=files.keys):
            return ["restore", "finish"]
    return ["build", "restore", "finish"]


def _accepts(run_module: RunModule, **token: t.Any) -> bool:
    return bool(raft_info(run_module, probe=False, tolerate=True, **token).members)


def _has_old_data(inputs: RunInputs, run_module: RunModule) -> bool:
    """Return whether the cluster accepts the inventory's token, or the root token that is saved with the keys."""
    keys = inputs.paths.keys
    return _accepts(run_module) or _accepts(run_module, token_file=keys.shares_file, token_command=keys.shares_command)


def _variables_by_phase(files: _Files, path: str, snapshot: ModuleResult) -> dict[str, Options]:
    """Return the values that replace the user's variables in the plans of the first build and of the restore."""
    shared = {
        "holdfast_shares_file": files.keys,
        "holdfast_shares_command": "",
        "holdfast_old_keys_dir": files.old_keys,
        "holdfast_config": "",
        "holdfast_config_prune": "",
        "holdfast_snapshot_schedule": "",
    }
    of_build = {**shared, "holdfast_token_file": files.keys, "holdfast_token_command": ""}
    if snapshot["secret_threshold"]:  # OpenBao and Vault restore only into a cluster with the same numbers.
        of_build["holdfast_secret_shares"] = snapshot["secret_shares"]
        of_build["holdfast_secret_threshold"] = snapshot["secret_threshold"]
    of_restore = {
        **shared,
        "holdfast_snapshot_file": path,
        "holdfast_restore_from": "",
        "holdfast_restore_shares_file": files.saved_keys,
        "holdfast_backup": False,
    }
    return {"build": of_build, "restore": of_restore}


def start_history(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> ModuleResult:
    """Record that the rebuilt cluster's snapshots belong to the new history in `result`."""
    return histories.start(inputs, run_module, inputs.result["history"])


def check_empty(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> ModuleResult:
    """Raise RaftError if the servers that the build has started are not the empty ones."""
    if _has_old_data(inputs, run_module):
        raise RaftError("The servers have the old cluster's data, so nothing was restored. Run this playbook again")
    return {}
