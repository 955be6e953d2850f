# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of the plan that belong to restore."""

from __future__ import annotations

import typing as t

from ..._plan.plan import Options
from ..servers.plan import JoinPlan
from ..snapshot.holders import Listing


class SnapshotSource(t.TypedDict):
    """The options of snapshot_fetch for a restore, and the hosts that could run it.

    `snapshot` is empty if the file is on the controller.
    """

    snapshot: str  # the value of holdfast_restore_from: a file's name, an ID, a time or `latest`
    cluster_id: str  # the ID of the running cluster, or empty if there is none
    lineage: str  # its history of snapshots, with that history's ancestors
    rebuilt: bool  # The running cluster rejects the given keys, so `latest` means its predecessor's snapshot.
    hosts: list[str]  # the hosts that could download it, the most suitable first


class RestorePlan(JoinPlan, total=False):
    source: SnapshotSource  # the stored snapshot to fetch
    listing: Listing  # the hosts that list their directory of scheduled snapshots
    resumed: bool  # An interrupted run continues.
    snapshots: str  # the controller's directory of snapshots, which gets the backup
    directories: list[str]  # the directories that the run needs on the controller
    can_save: bool  # False in check mode, if the directory for the snapshot does not exist yet.
    checks_standbys: bool  # The cluster is an OpenBao with a leader.
    restore_token: Options  # token_file and token_command
    dump_api: Options  # ca_cert, shares_file and shares_command for raft_dump
    other_shares: str  # the key file that belongs to the snapshot
    replaces_keys: bool  # The stored key file differs from `other_shares`, and is saved before it is replaced.
    unsealing: bool  # An interrupted restore may have left the cluster sealed, so the snapshot's keys are tried.
    allows_other_keys: bool  # Those of the snapshot are given, or the check missing_keys is overridden.
    allows_newer_token: bool  # The snapshot may lack the run's token: see `new_login`, the keys and the override.
    new_login: str  # who gets a new token if the restore removes this one: `command`, `operator` or `nobody`
    backup: bool  # The current state is saved first.
    dump_backup_dir: str  # empty if the current state cannot be saved
    has_token: bool  # A token on this controller can read the membership.
    uses_given_token: bool  # The cluster accepts the token that the operator gave.
    uses_root_token: bool  # The stored root token is used instead.
    login_error: str  # why holdfast_token_command has failed
    lost_token: bool  # A token worked before the restore, and the leader accepts none of this controller's now.
    replaced_token: bool  # The operator's token worked before the restore, and only the root token does now.
    # steps/rejoin.yml
    rejoining: list[str]  # the followers that the restore has left behind
    emptied: list[str]  # those of them whose data is moved aside, so that they can join again
    restarting_with_data: list[str]  # These keep their data, and are restarted and unsealed.
    # steps/reload_standbys.yml
    reloading: list[str]  # the wanted hosts, if standbys may have the state from before a restore
    has_stale_standbys: bool  # A standby may still have the state from before the restore.
    restarts_all: bool  # A takeover needs a restart of all servers, or of none.
    restarting_standbys: list[str]  # those that cannot be resealed, but restarted
    standby_remedy: str  # the advice for the standbys that keep the old state
