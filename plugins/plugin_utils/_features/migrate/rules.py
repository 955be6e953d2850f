# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The reasons to refuse a migration. Each function returns its messages, or nothing if the run may continue."""

from __future__ import annotations

import os
import typing as t

from ....module_utils._base import ephemeral
from ....module_utils._base.text import assignment
from ....module_utils._features.servers import data_format
from ....module_utils._features.status.state import ClusterState
from ..._plan.plan import ModuleResult
from ..._plan.run_inputs import RunInputs
from ..restore.rules import check_key_encryption, check_key_storage
from . import record

REBUILD = "Remove it with the playbook clean, and build it again"


def _refusal(reason: str) -> str:
    return f"{reason}. Nothing was changed"


def inventory_error(old: RunInputs, new: RunInputs) -> str:
    """Check the inventory and the variables."""
    return (
        _groups_error(old, new)
        or _files_error(old, new)
        or _confirmation_error(old, new)
        or check_key_storage(new)
        or check_key_encryption(new)
    )


def _groups_error(old: RunInputs, new: RunInputs) -> str:
    """Check that the run covers two separate, whole Raft clusters."""
    if set(old.wanted) & set(new.wanted):
        return _refusal(
            f"The old cluster's group {old.group} and the new cluster's group {new.group} share hosts. Name the latter "
            "with holdfast_group"
        )
    if new.variables.text("ansible_limit") or new.removed or old.removed:
        return _refusal(
            "A migration must reach every server of both clusters. Run it without --limit and holdfast_remove"
        )
    if old.in_database or new.in_database:
        return _refusal("A migration needs Raft storage in both clusters")
    return ""


def _files_error(old: RunInputs, new: RunInputs) -> str:
    """Check the places of the keys and of the record on the controller."""
    if _file_locations(old) & _file_locations(new):
        return _refusal(
            "Both clusters keep their files in the same place on the controller. Give each group its own "
            "holdfast_cluster_name or holdfast_home, and its own place for the keys"
        )

    key_file = new.variables.path("holdfast_restore_shares_file")
    if not os.path.isfile(key_file):
        detail = f", and there is no {key_file}" if key_file else ""
        return _refusal(
            f"The old cluster's unseal or recovery keys must be in a file{detail}. Set holdfast_shares_file for the "
            f"group {old.group}, or give holdfast_restore_shares_file"
        )

    loss_reason = ephemeral.loss_error(old.paths.out_of_service) or ephemeral.loss_error(new.paths.out_of_service)
    if loss_reason and not new.variables.flag("holdfast_allow_ephemeral"):
        return _refusal(f"The record of the migration would be lost: {loss_reason}")
    return ""


def _file_locations(inputs: RunInputs) -> set[str | tuple[str, ...]]:
    """Return a cluster's home, and the file or command that stores its keys."""
    keys = inputs.paths.keys
    locations = (inputs.paths.home, keys.shares_file, tuple(keys.shares_command))
    return {location for location in locations if location}


def _confirmation_error(old: RunInputs, new: RunInputs) -> str:
    if new.confirms(old.name):
        return ""
    return _refusal(
        f"This stops one of the clusters {old.name} and {new.name}. Run it with --check first. To confirm, give the "
        f"old cluster's name: {assignment('confirm', old.name)}"
    )


def record_error(progress: record.Record, back: bool, old: RunInputs, new: RunInputs) -> str:
    """Check that the run fits the record of an earlier one."""
    old_mark = record.read(old.paths.out_of_service)
    new_mark = record.read(new.paths.out_of_service)
    if progress.stage == "none" and back:
        return _refusal(f"There is no record of a migration in {new.paths.migration}, so there is nothing to undo")
    if progress.stage != "none" and progress.old_home != old.paths.home:
        return _refusal(
            f"The cluster {new.name} has the record of a migration from another cluster, whose files are in "
            f"{progress.old_home}"
        )
    if progress.stage == "returned" and not back:
        return _refusal(
            f"The cluster {new.name} is stopped, and still has the copy from an earlier migration. {REBUILD}"
        )
    for inputs, mark in ((old, old_mark), (new, new_mark)):
        if mark and mark != progress.run_id:
            return _refusal(
                f"Another migration has taken the cluster {inputs.name} out of service. Undo that one first or, if its "
                f"other cluster is gone for good, delete {inputs.paths.out_of_service}"
            )
    if back and progress.stage in record.HAS_COPY and not old_mark:
        return _refusal(
            f"The cluster {old.name} was removed or put back in service since the migration, so the playbook cannot "
            "return to it"
        )
    return ""


def host_error(inputs: RunInputs, first: str = "") -> str:
    """Check that the playbook can stop and start the server on every host, from the results of raft_data.

    If only the host `first` gets the snapshot, an interrupted run may have emptied the others.
    """
    for host in inputs.wanted:
        server = inputs.registered(host).data
        if "installed" not in server:
            return _refusal(
                f"The host {host} cannot be inspected, so its server could not be stopped or started "
                f"({server.get('msg')}). If the host is gone for good, take it out of the inventory"
            )
        if not server["installed"]:
            return _refusal(f"The host {host} has no server. If it was installed by other means, set holdfast_service")
        needs_data = first in ("", host)
        has_data = server.get("last_index") or server.get("damage")
        if needs_data and not has_data:
            return _refusal(f"The server on {host} has no data, so it is not in {inputs.name}")
    return ""


def cluster_error(inputs: RunInputs, info: ClusterState) -> str:
    """Check that a cluster is in service, and that the inventory has all of its members."""
    unavailable = [*info.sealed, *info.not_answering]
    if unavailable:
        return _refusal(
            f"Every server of the cluster {inputs.name} must be in service, and these are sealed or do not respond: "
            f"{', '.join(unavailable)}"
        )

    members = info.members
    if not members:
        cause = info.membership_error or info.error
        return _refusal(f"The cluster {inputs.name} cannot be read: {cause}")

    cluster_ids = {node.cluster_id for node in info.nodes}
    if len(members) != len(inputs.wanted) or len(cluster_ids) > 1:
        node_ids = ", ".join(member.node_id for member in members)
        return _refusal(
            f"The cluster {inputs.name} has the members {node_ids}, and the group {inputs.group} must have exactly "
            "their hosts. A server that is left out could not be stopped"
        )
    return ""


def format_error(inputs: RunInputs, info: ClusterState) -> str:
    """Check that no server has a version of holdfast with an old data format."""
    if any(data_format.is_old_version(node.product, node.version) for node in info.nodes):
        return _refusal(
            f"The cluster {inputs.name} writes a data format below {data_format.OLDEST}. {data_format.ADVICE}"
        )
    return ""


class Facts(t.NamedTuple):
    """The facts that decide whether the new cluster can take the old one's data.

    The proofs are results of raft_keys_info, both with the new cluster's seal key. `contents` is what a
    restore would destroy.
    """

    old_proofs: ModuleResult
    new_proofs: ModuleResult
    contents: t.Sequence[str]
    keeps_token: bool  # The new cluster's variables will lead to a valid token after the move.


def target_errors(new: RunInputs, facts: Facts) -> list[str]:
    """Check that the move destroys nothing, and that the operator can manage the new cluster afterwards."""
    errors = []
    if facts.contents:
        errors.append(
            f"The cluster {new.name} is not empty, and the move would replace its data: {', '.join(facts.contents)}. "
            "Migrate into a new cluster that was built without holdfast_config"
        )
    if not facts.keeps_token:
        errors.append(
            "The old cluster's key file has no valid root token, so no playbook could manage the new cluster after the "
            "move. Set holdfast_token_file to the old cluster's token for both groups"
        )
    return errors


def key_errors(old: RunInputs, new: RunInputs, facts: Facts) -> list[str]:
    """Check that the new cluster can open the old one's data with the keys of this run."""
    errors = []
    old_seal = facts.old_proofs["seal_type"]
    new_seal = facts.new_proofs["seal_type"]
    advice = "Build the new cluster with the old one's seal; see Auto-unseal in docs/operate/migrate.md"
    if old_seal != new_seal:
        errors.append(f"The old cluster has the seal {old_seal}, and the new one {new_seal}. {advice}")
    elif old_seal == "static":
        key_id = facts.old_proofs["seal_key_id"]
        if facts.old_proofs["seal_key"]["status"] == "wrong" or key_id != facts.new_proofs["seal_key_id"]:
            errors.append(f"The new cluster does not have the old one's seal key with the ID {key_id}. {advice}")

    # Check mode cannot try the recovery keys of a key management service.
    can_try_keys = not new.check_mode or old_seal in ("shamir", "static")
    proof = facts.old_proofs["shares"]
    if can_try_keys and proof["status"] != "proven":
        key_file = new.variables.path("holdfast_restore_shares_file")
        reason = proof["reason"] or "it rejects them"
        errors.append(
            f"The keys in {key_file} are not proven to be those of the cluster {old.name} ({reason}). Give its current "
            "keys"
        )
    return errors
