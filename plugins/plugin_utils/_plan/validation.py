# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Checks that each playbook makes before it contacts a server.

Each rule is a function that returns an error message, or an empty string if the run may continue. No rule changes
anything.
"""

from __future__ import annotations

import glob
import os

from ...module_utils._base import ephemeral, secret_files
from ...module_utils._base.errors import KeyStoreError, RaftError
from ...module_utils._cluster.backup import choice
from ...module_utils._features.configure import entries, misplaced, mounts, pruning
from ...module_utils._features.recover_secrets.names import Wanted, parse_time
from . import addresses, jobs
from .inventory.hosts import conflicts
from .inventory.values import absolute
from .plan import Plan


def check_managed_servers(plan: Plan) -> str:
    """Refuse to install or remove servers that this collection does not manage."""
    return plan.foreign(installs=True)


def check_service_is_known(plan: Plan) -> str:
    """Refuse to work on the hosts of unmanaged servers unless holdfast_service names their unit."""
    return plan.foreign(installs=False)


def check_local_cluster(plan: Plan) -> str:
    """Refuse a holdfast_local_dir that some hosts lack, or that is set for hosts which Ansible would reach over SSH."""
    if not plan.variables.text("holdfast_local_dir"):
        return ""
    for host in plan.wanted:
        for name in ("holdfast_local_dir", "ansible_connection"):
            if not plan.hostvars[host].get(name):
                return (
                    f"holdfast_local_dir runs the servers on this machine, and the inventory has no {name} for {host}. "
                    "Nothing was changed. Set holdfast_local_dir and ansible_connection: local for the whole group, in "
                    "the inventory"
                )
    return ""


def check_unique_settings(plan: Plan) -> str:
    """Refuse an inventory in which two servers share a node ID, address, port or directory."""
    shared_settings = conflicts([(member, plan.hostvars[host]) for host, member in plan.members.items()])
    if not shared_settings:
        return ""
    return (
        f"Two servers of the inventory share the same setting: {'; '.join(shared_settings)}. Nothing was changed; give "
        "each its own."
    )


def check_ca_change_covers_all(plan: Plan) -> str:
    """Refuse to change the CA with --limit. The skipped hosts would keep certificates of the old CA."""
    rotated = plan.rotation.startswith("ca_")
    left_out = sorted(set(plan.wanted) - set(plan.initial_hosts))
    if not left_out or not (rotated or plan.variables.flag("holdfast_pki_new_ca")):
        return ""
    return (
        f"All servers of a cluster have one CA, and the play leaves out {', '.join(left_out)}; nothing was changed. "
        "Run it without --limit, after taking hosts that are gone out of the inventory"
    )


def check_ca_is_present(plan: Plan) -> str:
    """Refuse to grow a cluster whose CA certificate is not on this controller."""
    certificates = plan.paths.certificates
    if certificates.known:
        return ""
    return (
        f"{certificates.trusted} is not on this controller, so the cluster cannot be asked. Nothing was changed. Copy "
        "the PKI directory of the controller that built the cluster (holdfast_pki_dir, holdfast_ca_cert), or build the "
        "cluster first, with the playbook holdfast.raft.build."
    )


def check_own_certificates(plan: Plan) -> str:
    """Refuse to rotate certificates that this collection did not issue."""
    if plan.paths.certificates.own_ca:
        return ""
    return (
        f"The certificates of the cluster {plan.name} are not made by this collection (holdfast_pki, "
        "holdfast_ca_cert). Nothing was changed. Bring the new ones to the controller, and use the playbook build: the "
        "servers load them without a restart."
    )


def check_ca_to_rotate(plan: Plan) -> str:
    """Refuse a rotation without the CA on this controller.

    The servers are not contacted, as their certificates may have expired.
    """
    if os.path.isfile(plan.paths.certificates.ca):
        return ""
    return (
        f"{plan.paths.certificates.ca} is not on this controller, so there is nothing to rotate. Nothing was changed. "
        "Copy the PKI directory of the controller that built the cluster (holdfast_pki_dir), or build it first, with "
        "the playbook holdfast.raft.build."
    )


def check_hook_files(plan: Plan) -> str:
    """Refuse a holdfast_before_host or holdfast_after_host file that does not exist."""
    paths = [plan.variables.path(f"holdfast_{name}_host") for name in ("before", "after")]
    missing = [path for path in paths if path and not os.path.isfile(path)]
    if not missing:
        return ""
    return f"There is no file {' and no file '.join(missing)} on this controller. Nothing was restarted."


def check_removed_hosts(plan: Plan) -> str:
    """Refuse to remove hosts that are not in the inventory, or to remove every host."""
    unknown = [host for host in plan.removed if host not in plan.groups["all"]]
    if not unknown and plan.wanted:
        return ""
    return (
        f"holdfast_remove must name hosts of the inventory (not: {', '.join(unknown)}) and leave at least one of the "
        f"group {plan.group}."
    )


def check_removed_hosts_cluster(plan: Plan) -> str:
    """Refuse to remove hosts that belong to another cluster of the same inventory."""
    foreign = [host for host in plan.removed if host not in plan.leavers]
    if not foreign:
        return ""
    return (
        f"{', '.join(foreign)}: not of the cluster {plan.name}, whose group is {plan.group}, but of another one; "
        "nothing was changed. Name the right group with -e holdfast_group=…"
    )


def check_pgp_keys_with_seal(plan: Plan) -> str:
    """Refuse PGP keys together with auto-unseal.

    Key holders get their recovery keys from the rekey playbook instead.
    """
    if not (plan.pgp_keys and plan.variables.value("holdfast_seal")):
        return ""
    return (
        "With holdfast_seal nobody has to unseal a server, and holdfast_pgp_keys has no use in this playbook; nothing "
        "was changed. Leave it out, and give the key holders their recovery keys with the playbook rekey and -e "
        "holdfast_pgp_keys=…"
    )


def check_seal_key_storage(plan: Plan) -> str:
    """Refuse to create the static seal key on storage that ends with the job's container.

    No server unseals without it.
    """
    if not plan.seal_key or os.path.isfile(plan.seal_key) or plan.variables.flag("holdfast_allow_ephemeral"):
        return ""
    error = ephemeral.loss_error(plan.seal_key)
    return f"{error}. Nothing was changed" if error else ""


def check_seal_key_rotation(plan: Plan) -> str:
    """Refuse holdfast_rotate_seal_key unless build generated the seal key, and every server can get the new one."""
    if not plan.rotates_seal_key:
        return ""
    static = plan.variables.value("holdfast_seal")["static"] if plan.seal_key else None
    left_out = sorted(set(plan.groups[plan.group]) - (set(plan.initial_hosts) - set(plan.removed)))
    if not plan.seal_key or static:
        reason = (
            "replaces only a key that build made, while holdfast_seal is exactly {static: {}}. Otherwise see "
            "docs/operate/rekey.md"
        )
    elif plan.in_database:
        reason = "cannot see which key protects data in PostgreSQL. Change the key by hand: see docs/operate/rekey.md"
    elif left_out:
        reason = (
            f"needs every server, and this run leaves out {', '.join(left_out)}. Run it without --limit and "
            "holdfast_remove"
        )
    elif not os.path.isfile(plan.seal_key):
        reason = (
            f"needs the present key, and {plan.seal_key} is not on this controller. Copy it from the one that built "
            "the cluster"
        )
    elif error := secret_files.encryption_error(plan.seal_key) or secret_files.encryption_error(plan.previous_seal_key):
        reason = f"could not store the new key: {error}"
    elif storage_error := ephemeral.loss_error(plan.seal_key):
        reason = f"would lose the new key: {storage_error}"
    else:
        return check_managed_servers(plan) or addresses.check_loopback(plan) or check_unique_settings(plan)
    return f"holdfast_rotate_seal_key {reason}. Nothing was changed"


def check_snapshot_file(plan: Plan) -> str:
    """Refuse a restore without a snapshot file.

    In an AWX workflow, the file that an earlier job saved is the default.
    """
    if plan.variables.text("holdfast_restore_from"):
        return check_stored_snapshot(plan)
    path = snapshot_given(plan) or absolute(plan.variables.text("holdfast_result_snapshot"))
    if path and os.path.isfile(path):
        return ""
    message = "Name the file of a snapshot: -e holdfast_snapshot_file=FILE"
    if path:
        message = f"There is no file {path} on this controller; nothing was restored. {message}"
    if snapshots := glob.glob(f"{glob.escape(plan.paths.snapshots)}/{glob.escape(plan.name)}-*"):
        message += f". The newest here is {max(snapshots)}"
    if plan.schedule_state == "present":
        message += ". For a scheduled snapshot, use -e holdfast_restore_from=latest"
    return message


def check_stored_snapshot(plan: Plan) -> str:
    """Refuse a holdfast_restore_from that cannot mean a snapshot at the schedule's target."""
    wanted = plan.variables.text("holdfast_restore_from")
    keys = plan.variables.path("holdfast_restore_shares_file")
    if snapshot_given(plan):
        return (
            "holdfast_restore_from and holdfast_snapshot_file both name a snapshot; nothing was restored. Set only one "
            "of them"
        )
    if not plan.schedule:
        return (
            "holdfast_restore_from needs the target in holdfast_snapshot_schedule, which is not set. Nothing was "
            "restored"
        )
    if not choice.is_valid(wanted):
        return (
            "holdfast_restore_from must be latest, a cluster ID, or a stored name such as "
            f"{plan.name}-1a2b3c4d-20260101T020000Z.snap, and not {wanted}. Nothing was restored. For a file on the "
            "controller, use holdfast_snapshot_file"
        )
    if keys and not os.path.exists(keys):
        return f"There is no file {keys} on this controller; nothing was restored"
    return ""


def check_restore_confirmation(plan: Plan) -> str:
    """Refuse a restore if holdfast_confirm names another cluster. The confirmation itself is optional."""
    confirmed = plan.variables.text("holdfast_confirm")
    if confirmed in ("", plan.name):
        return ""
    return f"This is the cluster {plan.name}, not {confirmed}; nothing was restored."


def check_key_storage(plan: Plan) -> str:
    """Refuse to store the snapshot's keys on ephemeral storage. After the restore they are the only valid keys."""
    if not plan.variables.text("holdfast_restore_shares_file"):
        return ""
    error = jobs.lost_key_error(plan.paths.keys.shares_file, plan.paths.old_keys)
    return f"{error}. Nothing was restored" if error else ""


def check_new_key_storage(plan: Plan) -> str:
    """Refuse a rekey if the new keys would end with the job, or the old ones, which open earlier snapshots."""
    key_paths = [plan.paths.keys.shares_file, plan.paths.old_keys]
    if plan.pgp_keys:
        key_paths.append(plan.paths.shares)
    error = jobs.lost_key_error(*key_paths)
    return f"{error}. Nothing was changed" if error else ""


def check_key_encryption(plan: Plan) -> str:
    """Refuse to replace an encrypted key file by plain keys if this run could not encrypt them."""
    replacement = plan.variables.path("holdfast_restore_shares_file")
    if not replacement or secret_files.is_encrypted(replacement):
        return ""
    error = secret_files.encryption_error(plan.paths.keys.shares_file)
    return f"{error}. Nothing was restored" if error else ""


def check_token_password(plan: Plan) -> str:
    """Refuse a run that would change servers first, and then fail because it cannot decrypt its token."""
    if not plan.paths.certificates.known:  # Without a CA, no token is sent.
        return ""
    keys = plan.paths.keys
    if keys.token_command or not secret_files.is_encrypted(keys.token_file):
        return ""
    try:
        secret_files.read(keys.token_file)
    except KeyStoreError as exc:
        return f"{exc}. Nothing was changed"
    return ""


def check_old_keys_directory(plan: Plan) -> str:
    """Refuse to keep the keys of old snapshots in a job, or in holdfast_state_dir, which goes with the cluster."""
    paths = plan.paths
    if jobs.persists(paths.keys.shares_file) or jobs.persists(paths.seal_key):
        if error := jobs.lost_key_error(paths.old_keys):
            return f"{error}. Nothing was changed"
    if not paths.state or not f"{paths.old_keys}/".startswith(f"{paths.state}/"):
        return ""
    return (
        f"{paths.old_keys} would go with holdfast_state_dir; nothing was changed. Move it, and name it in "
        "holdfast_old_keys_dir"
    )


def check_drill(plan: Plan) -> str:
    """Refuse a drill on a host outside the play, or of a snapshot that is named wrongly or twice."""
    host = plan.variables.text("holdfast_drill_host")
    wanted = plan.variables.text("holdfast_drill_from")
    hosts = [name for name in plan.play_hosts if name in plan.wanted]
    if host and host not in hosts:
        return f"holdfast_drill_host is {host}, and must be one of the cluster's hosts in this run: {', '.join(hosts)}"
    if wanted and not choice.is_valid(wanted):
        return f"holdfast_drill_from must be a cluster ID or the name of a stored snapshot, not {wanted}"
    if plan.variables.text("holdfast_restore_from") not in ("", choice.LATEST) and not (wanted or snapshot_given(plan)):
        return (
            "This playbook does not use holdfast_restore_from, and would try another snapshot. To try that one, set "
            "holdfast_drill_from"
        )
    if wanted and snapshot_given(plan):
        return "Set only one of holdfast_drill_from and holdfast_snapshot_file"
    return ""


def check_items(plan: Plan) -> str:
    """Refuse a recovery of invalid items, or with two choices of its snapshot."""
    variables = plan.variables
    try:
        Wanted.parse(variables.value("holdfast_items"), variables.text("holdfast_items_to"))
        before = parse_time(variables.text("holdfast_items_before"))
    except RaftError as exc:
        return str(exc)
    is_named = os.path.isfile(snapshot_given(plan)) or variables.text("holdfast_drill_from").endswith(".snap")
    return "Either name a snapshot, or set holdfast_items_before" if before and is_named else ""


def check_clean_confirmation(plan: Plan) -> str:
    """Refuse to delete a cluster's data unless holdfast_clean is its name. An inventory of test clusters may set it."""
    if plan.variables.text("holdfast_clean") == plan.name:
        return ""
    return f"All data of the cluster {plan.name} would be lost; to confirm, set holdfast_clean={plan.name}"


def check_clean_covers_all(plan: Plan) -> str:
    """Refuse to run the playbook clean with --limit.

    The skipped servers would lose their keys and database tables while they still run.
    """
    left_out = sorted(set(plan.groups[plan.group]) - set(plan.initial_hosts))
    if not left_out:
        return ""
    return (
        f"This would remove the keys and the data of the whole cluster {plan.name}, and the play leaves out "
        f"{', '.join(left_out)}; nothing was removed. Run it without --limit, after taking hosts that are gone out of "
        "the inventory. To remove single servers, use the playbook shrink with holdfast_remove"
    )


def check_decommission_confirmation(plan: Plan) -> str:
    """Refuse to decommission a cluster unless holdfast_confirm is its name."""
    if plan.variables.text("holdfast_confirm") == plan.name:
        return ""
    return (
        f"The cluster {plan.name} would be gone for good; nothing was changed. To confirm, set "
        f"holdfast_confirm={plan.name}"
    )


def check_snapshot_directory(plan: Plan) -> str:
    """Refuse to remove a cluster whose snapshots would be deleted with holdfast_state_dir."""
    paths = plan.paths
    if not paths.state:
        return ""
    directories = set()
    if os.path.exists(paths.snapshots):
        directories.add(paths.snapshots)
    if plan.variables.flag("holdfast_backup", True):
        snapshot_file = snapshot_given(plan)
        directories.add(os.path.dirname(snapshot_file) if snapshot_file else paths.snapshots)
    lost = [f"{path}/" for path in sorted(directories) if f"{path}/".startswith(f"{paths.state}/")]
    if not lost:
        return ""
    return (
        f"The snapshots in {' and '.join(lost)} would go with holdfast_state_dir, which is removed as a whole; nothing "
        "was changed. Move them, and name another place with holdfast_snapshot_dir"
    )


def check_adoption(plan: Plan) -> str:
    """Refuse an adoption with the wrong inventory, with --limit, or without the cluster's name as confirmation."""
    left_out = sorted(set(plan.groups[plan.group]) - set(plan.initial_hosts))
    if left_out:
        return f"An adoption needs all servers, and the play leaves out {', '.join(left_out)}. Run it without --limit"
    if plan.service:
        if plan.variables.text("holdfast_export_file") and not plan.variables.flag("holdfast_undo_adoption"):
            return check_export_file(plan)
        return (
            "This inventory sets holdfast_service, so it describes the servers before their adoption. Nothing was "
            "changed. Write the new one with -e holdfast_export_file=FILE, and give that one to all later runs"
        )
    if not plan.release:
        return (
            "This inventory has neither holdfast_service nor holdfast_release. Nothing was changed. To begin an "
            "adoption, set holdfast_service to the servers' systemd unit; see docs/start/adopt.md"
        )
    confirmed = plan.variables.text("holdfast_confirm")
    if confirmed == plan.name or (plan.check_mode and not confirmed):
        return check_token_password(plan)
    return (
        f"All servers of the cluster {plan.name} would restart under another unit; nothing was changed. Run this with "
        f"--check first. To confirm, set holdfast_confirm={plan.name}"
    )


def check_raft_storage(plan: Plan) -> str:
    """Refuse to recover a cluster whose data is in a database. Its Raft log only serves to elect the active server."""
    if not plan.in_database:
        return ""
    return (
        f"The data of the cluster {plan.name} is in PostgreSQL, so no server's log has to be recovered. Nothing was "
        "changed. Form a new cluster on the same database; see With PostgreSQL in docs/operate/quorum-loss.md"
    )


def check_recovery_confirmation(plan: Plan) -> str:
    """Refuse a recovery unless holdfast_confirm is the cluster's name.

    Check mode needs no confirmation, but refuses a wrong one.
    """
    confirmed = plan.variables.text("holdfast_confirm")
    if confirmed == plan.name or (plan.check_mode and not confirmed):
        return ""
    return (
        f"Writes that only the lost servers of the cluster {plan.name} have would be gone for good; nothing was "
        f"changed. Run this with --check to see the survivors. To confirm, set holdfast_confirm={plan.name}"
    )


def check_recovery_covers_all(plan: Plan) -> str:
    """Refuse a recovery with --limit. A skipped server could have the newest writes, or bring the old cluster back."""
    left_out = sorted(set(plan.groups[plan.group]) - set(plan.initial_hosts))
    if not left_out:
        return ""
    return (
        f"A recovery must compare all servers, and the play leaves out {', '.join(left_out)}; nothing was changed. Run "
        "it without --limit, and name the lost hosts in holdfast_remove"
    )


def check_snapshot_storage(plan: Plan) -> str:
    """Refuse a run whose final snapshot would be lost with the job's container."""
    if plan.variables.flag("holdfast_allow_ephemeral"):
        return ""
    error = ephemeral.loss_error(snapshot_given(plan) or plan.paths.snapshots)
    return f"{error}. Nothing was changed" if error else ""


def check_config(plan: Plan) -> str:
    """Refuse an invalid holdfast_config or holdfast_config_prune."""
    if not plan.applies_config:
        return ""
    variable = "holdfast_config"
    try:
        for entry in entries.parse(plan.variables.value(variable) or []):
            if entry.is_mount:
                mounts.declared(entry)
        variable = "holdfast_config_prune"
        paths = pruning.parse(plan.variables.names(variable))
    except RaftError as exc:
        return f"Nothing was changed, because {variable} is invalid: {exc}"
    if paths and not plan.variables.has_list("holdfast_config"):
        return (
            f"holdfast_config is not set, so holdfast_config_prune would delete everything below {', '.join(paths)}. "
            "Nothing was changed. If you want that, set holdfast_config to []"
        )
    return ""


def check_new_mounts(plan: Plan) -> str:
    """Refuse limits without effect in the mounts of a cluster that does not exist yet, and so has stored none."""
    try:
        for entry in entries.parse(plan.variables.value("holdfast_config") or []):
            if entry.is_mount:
                misplaced.check_mount(entry, {})
    except RaftError as exc:
        return f"Nothing was changed, because holdfast_config is invalid: {exc}"
    return ""


def check_config_is_set(plan: Plan) -> str:
    """Refuse configure without a configuration. It would report success for a misplaced variable."""
    if plan.variables.has_list("holdfast_config"):
        return ""
    return (
        f"holdfast_config is not set for the group {plan.group}, so there is nothing to apply; "
        "see docs/use/configure.md"
    )


def check_export_file(plan: Plan) -> str:
    """Refuse an export without a file, or into one that ends with the job."""
    if path := plan.variables.path("holdfast_export_file"):
        return "" if plan.variables.flag("holdfast_allow_ephemeral") else ephemeral.loss_error(path)
    return "Name the file for the export, such as -e holdfast_export_file=config.yml"


def check_schedule(plan: Plan) -> str:
    """Refuse a holdfast_snapshot_schedule that is invalid, or that cannot work with this storage."""
    if plan.schedule and plan.in_database:
        return (
            "holdfast_snapshot_schedule needs Raft storage. Nothing was changed. Back up PostgreSQL itself, or run the "
            "playbook snapshot"
        )
    return ""


def check_timer_can_run(plan: Plan) -> str:
    """Refuse to schedule snapshots on hosts without systemd."""
    if plan.has_systemd or not plan.schedule:
        return ""
    return (
        "holdfast_snapshot_schedule needs systemd, and these servers run without it. Nothing was changed. Use the "
        "playbook snapshot"
    )


def check_schedule_is_set(plan: Plan) -> str:
    """Refuse snapshot_schedule without a schedule. It would report success for a misplaced variable."""
    if plan.schedule_state:
        return ""
    return (
        f"holdfast_snapshot_schedule is not set for the group {plan.group}. Set it, or set it to false to remove the "
        "timers"
    )


def check_in_service(plan: Plan) -> str:
    """Refuse to start or unseal a cluster that a migration has stopped. Another cluster serves the same data."""
    if not os.path.exists(plan.paths.out_of_service):
        return ""
    return (
        f"The playbook migrate has taken the cluster {plan.name} out of service, and two clusters must not serve the "
        "same data. Nothing was changed. To return to the old cluster, run migrate with holdfast_back=true; to remove "
        f"this one, run clean. Only if the other cluster is gone for good, delete {plan.paths.out_of_service}"
    )


def snapshot_given(plan: Plan) -> str:
    """Return the absolute path of holdfast_snapshot_file.

    A relative path starts at ansible-playbook's working directory.
    """
    return plan.variables.path("holdfast_snapshot_file")


def first_error(plan: Plan) -> str:
    """Return the first error that stops the playbook, or an empty string if it may run."""
    for rule in (check_local_cluster, *plan.playbook.rules):
        if error := rule(plan):
            return error
    return ""
