# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for a rekey: the new key shares and, on request, a new static seal key."""

from __future__ import annotations

import time

from ....module_utils._base.errors import RaftError
from ..._plan.modules import NO_TOKEN, RunModule, membership_symptoms, raft_info
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs
from ..servers.build import rolling_restart
from ..servers.options import new_cluster
from ..servers.shrink import leaving
from ..status.reminders import Reminders
from ..status.show import due_reminders, report_keys
from .plan import RekeyPlan


def hosts(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> RekeyPlan:
    """Plan which hosts a rekey connects to: none, unless it also gives the servers a new static seal key."""
    return {} if inputs.rotates_seal_key else {"managed_hosts": [], "unmanaged_hosts": []}


def rekey(inputs: RunInputs, run_module: RunModule, plan: RekeyPlan) -> RekeyPlan:
    """Plan a rekey: the number, threshold and PGP keys of the new unseal keys, and any rotation of the static seal key.

    Each rekey writes PGP-encrypted keys to a new directory, so that no key holder's file is overwritten.
    """
    key_options = new_cluster(inputs)
    for name in ("secret_shares", "secret_threshold"):
        key_options[name] = inputs.variables.number(f"holdfast_{name}", 0)  # 0 keeps the current number.
    if key_options["share_dir"]:
        key_options["share_dir"] += time.strftime("/%Y%m%dT%H%M%SZ", time.gmtime())
    rotation: RekeyPlan = _rotation(inputs, run_module, plan) if inputs.rotates_seal_key else {"rotating": []}
    return {"new_cluster": key_options, "snapshots": inputs.paths.snapshots, **rotation}


def prove_keys(inputs: RunInputs, run_module: RunModule, plan: RekeyPlan) -> ModuleResult:
    """Return the summary of a rekey: where the old and new keys are, and whether the cluster accepts the new ones.

    The cluster's status is read without a token, because the token may not be allowed to read the membership.
    """
    summary = [
        f"The new keys are in {inputs.paths.keys.place}. The old ones are in {inputs.result['former_shares_file']}, "
        "with the token that is stored beside them. They open the snapshots that were saved until now, so delete the "
        "file with the last of those."
    ]
    if plan["rotating"]:
        summary.append(
            f"The new seal key is in {inputs.seal_key}: back it up now. Those snapshots also need the old one, which "
            "is in the same directory as the old keys."
        )
    if inputs.result.get("share_files"):
        summary.append(f"Give each key holder their encrypted share: {', '.join(inputs.result['share_files'])}.")
    due = Reminders([], [])
    try:
        info = raft_info(run_module, probe=False, **NO_TOKEN)
        due = due_reminders(inputs, info, has_new_keys=True)
        key_lines, key_error = report_keys(inputs, run_module, info)
    except RaftError as exc:  # The operator must still learn where the keys are.
        key_lines = []
        key_error = str(exc)
    return {"summary": [*summary, *key_lines, *due.lines], "key_fault": key_error, "fingerprints": due.fingerprints}


def _rotation(inputs: RunInputs, run_module: RunModule, plan: RekeyPlan) -> RekeyPlan:
    """Plan the rotation of the seal key, or the rest of one that was interrupted.

    Raise RaftError if it could not be finished.
    """
    restarts = rolling_restart(inputs, run_module, plan)
    previous_key = inputs.previous_seal_key
    proofs = run_module("raft_keys_info", seal_key_file=inputs.seal_key, previous_seal_key_file=previous_key)
    if proofs["seal_type"] != "static":
        raise RaftError(
            f"The cluster has the seal {proofs['seal_type']}, not static, so it has no seal key to rotate. "
            "Nothing was changed; run the playbook build first"
        )
    for name, what in (
        ("seal_key", f"seal key in {inputs.seal_key}"),
        ("shares", f"recovery keys in {inputs.paths.keys.place}"),
    ):
        if proofs[name]["status"] != "proven":
            reason = proofs[name]["reason"] or "the cluster has another one"
            raise RaftError(
                f"Rotating the seal key needs the {what}, which could not be verified against the cluster: {reason}. "
                "Nothing was changed"
            )
    info = raft_info(run_module, probe=False)
    if not info.members:
        raise RaftError(
            f"The members cannot be read, so some might not get the new seal key: {info.membership_error}. "
            "Nothing was changed. Run the playbook status",
            *membership_symptoms(info),
        )
    if unnamed := leaving(info, map(vars, inputs.members.values()), ()).unnamed:
        raise RaftError(
            f"The members {', '.join(unnamed)} are not in the inventory, so they would not get the new seal key. "
            "Nothing was changed. Add them, or remove them with the playbook shrink"
        )
    resumed = proofs["previous_seal_key_needed"]
    retired = [inputs.previous_seal_key] if resumed else [inputs.previous_seal_key, inputs.seal_key]
    entries: RekeyPlan = {
        "rotating": inputs.wanted,
        "saved": inputs.paths.unsaved("rekey", retired),
        "resumed": resumed,
    }
    return {**restarts, **entries}
