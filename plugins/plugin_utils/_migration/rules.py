# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The reasons to refuse a migration. Each function returns its messages, or nothing if the run may continue."""

from __future__ import annotations

import os
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _ephemeral
from ansible_collections.holdfast.raft.plugins.module_utils._migration.tables import HOLDFAST_WITH_IDENTITY
from ansible_collections.holdfast.raft.plugins.module_utils._products import version_numbers
from ansible_collections.holdfast.raft.plugins.module_utils._results import ClusterInfo
from ansible_collections.holdfast.raft.plugins.plugin_utils._migration import record
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import validation
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import ModuleResult

Cases = t.Iterable[t.Tuple[object, str]]
OLDEST_SOURCE = "0.2.0"  # Earlier versions of holdfast have no auth methods for the canaries.
REBUILD = "Remove it with the playbook clean, and build it again"


def _first(cases: Cases) -> str:
    """Return the message of the first case that applies."""
    return next((f"{message}. Nothing was changed" for applies, message in cases if applies), "")


def inventory_error(old: Plan, new: Plan) -> str:
    """Check the inventory and the variables."""
    keys, confirmed = new.variables.path("holdfast_restore_shares_file"), new.variables.text("holdfast_confirm")
    places = [
        {plan.paths.home, plan.paths.keys.shares_file, tuple(plan.paths.keys.shares_command)} - {"", ()}
        for plan in (old, new)
    ]
    ephemeral = _ephemeral.loss_error(old.paths.out_of_service) or _ephemeral.loss_error(new.paths.out_of_service)
    cases: Cases = (
        (
            set(old.wanted) & set(new.wanted),
            f"The old cluster's group {old.group} and the new cluster's group {new.group} share hosts. Name the "
            "latter with holdfast_group",
        ),
        (
            new.variables.text("ansible_limit") or new.removed or old.removed,
            "A migration must reach every server of both clusters. Run it without --limit and holdfast_remove",
        ),
        (old.in_database or new.in_database, "A migration needs Raft storage in both clusters"),
        (
            places[0] & places[1],
            "Both clusters keep their files in the same place on the controller. Give each group its own "
            "holdfast_cluster_name or holdfast_home, and its own place for the keys",
        ),
        (
            not os.path.isfile(keys),
            "The old cluster's unseal or recovery keys must be in a "
            f"file{f', and there is no {keys}' if keys else ''}. Set holdfast_shares_file for the group {old.group}, "
            "or give holdfast_restore_shares_file",
        ),
        (
            ephemeral and not new.variables.flag("holdfast_allow_ephemeral"),
            f"The record of the migration would be lost: {ephemeral}",
        ),
        (
            confirmed != old.name and (confirmed or not new.check_mode),
            f"This stops one of the clusters {old.name} and {new.name}. Run it with --check first. To confirm, give "
            f"the old cluster's name: holdfast_confirm={old.name}",
        ),
    )
    return _first(cases) or validation.check_key_storage(new) or validation.check_key_encryption(new)


def record_error(found: record.Record, back: bool, old: Plan, new: Plan) -> str:
    """Check that the run fits the record of an earlier one."""
    marks = [record.read(plan.paths.out_of_service) for plan in (old, new)]
    cases: Cases = (
        (
            found.stage == "none" and back,
            f"There is no record of a migration in {new.paths.migration}, so there is nothing to undo",
        ),
        (
            found.stage != "none" and found.old_home != old.paths.home,
            f"The cluster {new.name} has the record of a migration from another cluster, whose files are in "
            f"{found.old_home}",
        ),
        (
            found.stage == "returned" and not back,
            f"The cluster {new.name} is stopped, and still has the copy from an earlier migration. {REBUILD}",
        ),
        *(
            (
                mark not in ("", found.run_id),
                f"Another migration has taken the cluster {plan.name} out of service. Undo that one first or, if its "
                f"other cluster is gone for good, delete {plan.paths.out_of_service}",
            )
            for plan, mark in zip((old, new), marks)
        ),
        (
            back and found.stage in record.HAS_COPY and not marks[0],
            f"The cluster {old.name} was removed or put back in service since the migration, so the playbook cannot "
            "return to it",
        ),
    )
    return _first(cases)


def host_error(plan: Plan, first: str = "") -> str:
    """Check that the playbook can stop and start the server on every host, from the results of raft_data.

    If only the host `first` gets the snapshot, an interrupted run may have emptied the others.
    """
    for host in plan.wanted:
        seen = plan.registered(host).data
        cases: Cases = (
            (
                "installed" not in seen,
                f"The host {host} cannot be inspected, so its server could not be stopped or started "
                f"({seen.get('msg')}). If the host is gone for good, take it out of the inventory",
            ),
            (
                not seen.get("installed"),
                f"The host {host} has no server. If it was installed by other means, set holdfast_service",
            ),
            (
                first in ("", host) and not seen.get("last_index") and not seen.get("damage"),
                f"The server on {host} has no data, so it is not in {plan.name}",
            ),
        )
        if fault := _first(cases):
            return fault
    return ""


def cluster_error(plan: Plan, info: ClusterInfo) -> str:
    """Check that a cluster is in service, and that the inventory has all of its members.

    `info` is the result of raft_info.
    """
    down = [*info.get("sealed", ()), *info.get("not_answering", ())]
    members = info.get("members") or ()
    cases: Cases = (
        (
            down,
            f"Every server of the cluster {plan.name} must be in service, and these are sealed or do not respond: "
            f"{', '.join(down)}",
        ),
        (not members, f"The cluster {plan.name} cannot be read: {info.get('membership_error') or info.get('msg')}"),
        (
            len(members) != len(plan.wanted) or len({node["cluster_id"] for node in info.get("nodes", ())}) > 1,
            f"The cluster {plan.name} has the members {', '.join(member['node_id'] for member in members)}, and the "
            f"group {plan.group} must have exactly their hosts. A server that is left out could not be stopped",
        ),
    )
    return _first(cases)


def version_error(old: Plan, new: Plan, infos: t.Sequence[ClusterInfo]) -> str:
    """Check that no server has a version of holdfast that is too old.

    `infos` are the results of raft_info for both clusters.
    """
    upgrade = "Upgrade it with the playbook upgrade"
    return _first(
        (
            node["product"] == "holdfast" and version_numbers(node["version"]) < version_numbers(oldest),
            f"The cluster {plan.name} runs holdfast {node['version']}, and a migration needs {oldest} or later there. "
            f"{advice}",
        )
        for plan, info, oldest, advice in zip(
            (old, new), infos, (OLDEST_SOURCE, HOLDFAST_WITH_IDENTITY), (upgrade, REBUILD)
        )
        for node in info["nodes"]
    )


class Facts(t.NamedTuple):
    """What decides whether the new cluster can take the old one's data.

    The proofs are results of raft_keys_info, both with the new cluster's seal key. `contents` is the result of
    migration_target.
    """

    old_proofs: ModuleResult
    new_proofs: ModuleResult
    contents: t.Sequence[str]
    keeps_token: bool  # The new cluster's variables will lead to a valid token after the move.


def target_errors(new: Plan, facts: Facts) -> list[str]:
    """Check that the move destroys nothing, and that the operator can manage the new cluster afterwards."""
    cases: Cases = (
        (
            facts.contents,
            f"The cluster {new.name} is not empty, and the move would replace its data: {', '.join(facts.contents)}. "
            "Migrate into a new cluster that was built without holdfast_config",
        ),
        (
            not facts.keeps_token,
            "The old cluster's key file has no valid root token, so no playbook could manage the new cluster after "
            "the move. Set holdfast_token_file to the old cluster's token for both groups",
        ),
    )
    return [message for applies, message in cases if applies]


def key_errors(old: Plan, new: Plan, facts: Facts) -> list[str]:
    """Check that the new cluster can open the old one's data with the keys of this run."""
    before, after = facts.old_proofs, facts.new_proofs
    same_seal = "Build the new cluster with the old one's seal; see Auto-unseal in docs/migrate.md"
    cases: Cases = (
        (
            before["seal_type"] != after["seal_type"],
            f"The old cluster has the seal {before['seal_type']}, and the new one {after['seal_type']}. {same_seal}",
        ),
        (
            before["seal_type"] == after["seal_type"] == "static"
            and (before["seal_key"]["status"] == "wrong" or before["seal_key_id"] != after["seal_key_id"]),
            f"The new cluster does not have the old one's seal key with the ID {before['seal_key_id']}. {same_seal}",
        ),
        (
            # Check mode cannot try the recovery keys of a key management service.
            before["shares"]["status"] != "proven"
            and not (new.check_mode and before["seal_type"] not in ("shamir", "static")),
            f"The keys in {new.variables.path('holdfast_restore_shares_file')} are not proven to be those of the "
            f"cluster {old.name} ({before['shares']['reason'] or 'it rejects them'}). Give its current keys",
        ),
    )
    return [message for applies, message in cases if applies]
