# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declaration of each playbook. _plan/playbook.py explains the fields."""

from __future__ import annotations

from ...module_utils._base.errors import RaftError
from .._features.adopt import export as adopt_export
from .._features.adopt import steps as adopt
from .._features.certificates import steps as renew_certificates
from .._features.clean import steps as clean
from .._features.drill import steps as drill
from .._features.migrate import steps as migrate
from .._features.rebuild import steps as rebuild
from .._features.recover_quorum import failover
from .._features.recover_quorum import steps as recover_quorum
from .._features.rekey import steps as rekey
from .._features.restore import steps as restore
from .._features.servers import build, restarts, shrink, switchover
from .._features.snapshot import steps as snapshot
from .._features.status import steps as status
from .._plan import addresses, changes, validation, written_paths, zones
from .._plan.inventory.variables import role_variables
from .._plan.plan import Plan
from .._plan.playbook import Home, Lock, Playbook, Repair
from . import closing

RELEASE_VARIABLES = ("holdfast_release", "holdfast_release_mirror", "holdfast_release_key", "holdfast_release_checksum")
SERVER_VARIABLES = (
    *role_variables(),
    *RELEASE_VARIABLES,
    "holdfast_tls_cert",
    "holdfast_tls_key",
    "holdfast_pgp_keys",
    "holdfast_seal",
    "holdfast_audit",
    "holdfast_retry_join",
    "holdfast_environment",
    "holdfast_leave_sealed",
)
BUILD_VARIABLES = (
    *SERVER_VARIABLES,
    "holdfast_allow_ephemeral",
    "holdfast_pki",
    "holdfast_pki_new_ca",
    "holdfast_secret_shares",
    "holdfast_secret_threshold",
    "holdfast_firewall",
    "holdfast_auto_join",
    "holdfast_auto_join_scheme",
    "holdfast_auto_join_port",
    "holdfast_leader_tls_servername",
    "holdfast_extras",
    "holdfast_restart",
    "holdfast_snapshot_schedule",
)
CONFIG_VARIABLES = (
    "holdfast_config",
    "holdfast_config_prune",
    "holdfast_config_resend",
    "holdfast_config_resend_only",
    "holdfast_confirm",
)

ZONE_RULES = (zones.check_zones, zones.check_active_zone)
SERVER_RULES = (
    *ZONE_RULES,
    addresses.check_loopback,
    validation.check_unique_settings,
    validation.check_ca_change_covers_all,
    validation.check_pgp_keys_with_seal,
    validation.check_seal_key_storage,
)
SCHEDULE_RULES = (validation.check_schedule, validation.check_timer_can_run)
BUILD_RULES = (validation.check_in_service, validation.check_managed_servers, *SERVER_RULES, *SCHEDULE_RULES)

# Status and emergencies
STATUS = Playbook[Plan](
    "status",
    lock=Lock.NEVER,
    home=Home.ANY,
    variables=("holdfast_data_dir", "holdfast_snapshot_schedule", "holdfast_status_fail", "holdfast_certificate_days"),
    rules=(validation.check_schedule, zones.check_active_zone),
    policies=("status",),
    steps={"plan": status.status},
    first_step="plan",
    sends_secrets=False,
    diagnoses=True,
    needs_one_leader=False,
)
SEAL = Playbook[Plan](
    "seal",
    lock=Lock.NEVER,
    home=Home.ANY,
    policies=("seal",),
    sends_secrets=False,
    needs_one_leader=False,
)
UNSEAL = Playbook[Plan](
    "unseal",
    lock=Lock.NEVER,
    home=Home.OWN_OR_EMPTY,
    variables=("holdfast_partial",),
    rules=(validation.check_in_service,),
    # A user's copy of 0.5.0's unseal.yml calls wait_for_leader.
    steps={"read": failover.without_lost_site, "wait_for_leader": closing.check_result},
    sends_secrets=False,
    needs_one_leader=False,
    changes=changes.of_unseal,
    repairs=Repair.SERVERS,
    closes_with_token=False,
)

# Snapshots
SNAPSHOT = Playbook[Plan](
    "snapshot",
    lock=Lock.IN_AWX,
    variables=(
        "holdfast_allow_ephemeral",
        "holdfast_postgresql_controller_url",
        "holdfast_force",
        "holdfast_snapshot_file",
        "holdfast_snapshot_keep",
    ),
    policies=("snapshot",),
    steps={"plan": snapshot.snapshot, "report_snapshot": snapshot.report_snapshot},
    first_step="plan",
    written_paths=written_paths.of_snapshot,
    sends_secrets=False,
)
SNAPSHOT_SCHEDULE = Playbook[Plan](
    "snapshot_schedule",
    variables=("holdfast_snapshot_schedule",),
    rules=(validation.check_schedule_is_set, *SCHEDULE_RULES),
    changes=changes.of_schedule,
    repairs=Repair.FILES,
    closes_with_token=False,
)
RESTORE = Playbook[Plan](
    "restore",
    variables=(
        "holdfast_allow_ephemeral",
        "holdfast_seal",
        "holdfast_audit",
        "holdfast_postgresql_controller_url",
        "holdfast_leave_sealed",
        "holdfast_force",
        "holdfast_snapshot_file",
        "holdfast_snapshot_schedule",
        "holdfast_restore_from",
        "holdfast_restore_shares_file",
        "holdfast_take_over",
        "holdfast_restore_timeout",
        "holdfast_backup",
        "holdfast_convert",
        "holdfast_leave_behind",
        "holdfast_confirm",
    ),
    rules=(
        validation.check_in_service,
        zones.check_active_zone,
        validation.check_snapshot_file,
        validation.check_restore_confirmation,
        validation.check_key_storage,
        validation.check_key_encryption,
        validation.check_schedule,
    ),
    policies=("restore",),
    steps={
        "plan": restore.plan_start,
        "plan_repair": restore.plan_repair,
        "plan_report": restore.plan_report,
        "report_restore": restore.report_restore,
    },
    written_paths=written_paths.of_restore,
    proves_keys=True,
    changes=changes.of_restore,
)
DRILL = Playbook[Plan](
    "drill",
    lock=Lock.IN_AWX,
    home=Home.OWN_OR_EMPTY,
    variables=(
        *RELEASE_VARIABLES,
        "holdfast_node_archive",
        "holdfast_seal",
        "holdfast_extras",
        "holdfast_snapshot_file",
        "holdfast_snapshot_schedule",
        "holdfast_restore_shares_file",
        "holdfast_restore_timeout",
        "holdfast_drill_host",
        "holdfast_drill_from",
    ),
    rules=(validation.check_drill, validation.check_schedule),
    steps={"read": drill.read_drill, "plan": drill.plan_drill},
    sends_secrets=False,
    needs_one_leader=False,
)
RECOVER_SECRETS = Playbook[Plan](
    "recover_secrets",
    home=Home.OWN_OR_EMPTY,
    variables=(
        "holdfast_items",
        "holdfast_items_overwrite",
        "holdfast_items_to",
        "holdfast_items_before",
        "holdfast_items_max_snapshots",
    ),
    includes=(DRILL,),
    rules=(validation.check_items, validation.check_drill, validation.check_schedule),
    steps={"read": drill.read_recovery, "plan": drill.plan_recovery},
    sends_secrets=False,
    changes=changes.of_secret_recovery,
)

# Building and restarting servers
BUILD = Playbook[Plan](
    "build",
    variables=(*BUILD_VARIABLES, *CONFIG_VARIABLES, "holdfast_remove", "holdfast_force"),
    rules=(*BUILD_RULES, validation.check_config, validation.check_token_password),
    policies=("members",),
    steps={
        "plan": build.build,
        "check_switchover": switchover.check_after_unseal,
        "instruct_key_holders": build.instruct_key_holders,
        "plan_rollback": restarts.plan_rollback_unless_denied,
    },
    creates_cluster=True,
    builds=True,
    proves_keys=True,
    shows_ui=True,
    changes=changes.of_build,
    repairs=Repair.SERVERS,
)
GROW = Playbook[Plan](
    "grow",
    variables=(*BUILD_VARIABLES, "holdfast_force"),
    includes=(BUILD,),
    rules=(*BUILD_RULES, validation.check_ca_is_present, validation.check_token_password),
    policies=("members",),
    steps={**BUILD.steps, "plan": build.grow},
    builds=True,
    proves_keys=True,
    shows_ui=True,
    changes=changes.of_build,
    repairs=Repair.SERVERS,
)
UPGRADE = Playbook[Plan](
    "upgrade",
    variables=(
        *BUILD_VARIABLES,
        "holdfast_finish_upgrade",
        "holdfast_accept_policies",
        "holdfast_snapshot_file",
        "holdfast_force",
    ),
    includes=(BUILD, SNAPSHOT),
    rules=(*BUILD_RULES, validation.check_token_password),
    policies=("members", "snapshot", "upgrade"),
    steps={**BUILD.steps, "check_product": build.check_product},
    written_paths=written_paths.of_snapshot,
    builds=True,
    upgrades=True,
    proves_keys=True,
    shows_ui=True,
    changes=changes.of_upgrade,
    repairs=Repair.SERVERS,
)
ROLLING_RESTART = Playbook[Plan](
    "rolling_restart",
    variables=(
        *SERVER_VARIABLES,
        "holdfast_reboot",
        "holdfast_reboot_timeout",
        "holdfast_before_host",
        "holdfast_after_host",
        "holdfast_force",
    ),
    rules=(
        validation.check_in_service,
        validation.check_service_is_known,
        *SERVER_RULES,
        validation.check_hook_files,
        validation.check_token_password,
    ),
    policies=("members",),
    steps={"plan": build.rolling_restart, "plan_rollback": restarts.plan_rollback},
    changes=changes.of_restarts,
    repairs=Repair.SERVERS,
)
ADOPT = Playbook[Plan](
    "adopt",
    variables=(
        *BUILD_VARIABLES,
        "holdfast_export_file",
        "holdfast_accept_differences",
        "holdfast_undo_adoption",
        "holdfast_force",
        "holdfast_confirm",
    ),
    includes=(BUILD,),
    rules=(validation.check_in_service, validation.check_adoption, *SERVER_RULES, *SCHEDULE_RULES),
    policies=("members", "snapshot", "status"),
    steps={
        **BUILD.steps,
        "read": adopt.read,
        "write_inventory": adopt_export.write_inventory,
        "plan": adopt.adopt,
        "report_rollback_snapshot": adopt.require_snapshot,
        "plan_rollback": restarts.plan_rollback,
        "report_adoption": adopt.report_adoption,
    },
    written_paths=written_paths.of_snapshot,
    builds=True,
    proves_keys=True,
    changes=changes.of_build,
)
REBUILD = Playbook[Plan](
    "rebuild",
    variables=("holdfast_snapshot_file", "holdfast_restore_from", "holdfast_take_over", "holdfast_confirm"),
    includes=(BUILD, RESTORE, STATUS),
    rules=(rebuild.check_rebuild, rebuild.check_source, *BUILD_RULES, validation.check_token_password),
    policies=("members", "status"),
    steps={"plan": rebuild.choose_snapshot, "plan_phases": rebuild.plan_phases, "check_empty": rebuild.check_empty},
    written_paths=written_paths.of_new_cluster,
    needs_one_leader=False,
)
RECOVER_QUORUM = Playbook[Plan](
    "recover_quorum",
    variables=(
        "holdfast_data_dir",
        "holdfast_firewall",
        "holdfast_leave_sealed",
        "holdfast_remove",
        "holdfast_force",
        "holdfast_recover_despite_quorum",
        "holdfast_confirm",
    ),
    includes=(BUILD, SNAPSHOT),
    rules=(
        validation.check_in_service,
        validation.check_service_is_known,
        validation.check_raft_storage,
        zones.check_active_zone,
        validation.check_removed_hosts,
        validation.check_removed_hosts_cluster,
        validation.check_recovery_covers_all,
        validation.check_recovery_confirmation,
        addresses.check_loopback,
        validation.check_unique_settings,
        validation.check_ca_is_present,
        validation.check_snapshot_storage,
        validation.check_schedule,
        validation.check_token_password,
    ),
    policies=("members", "snapshot"),
    steps={
        "read": recover_quorum.all_hosts,
        "plan": recover_quorum.recover,
        "plan_joins": recover_quorum.plan_joins,
        "check_members": recover_quorum.check_members,
    },
    written_paths=written_paths.of_snapshot,
    removes_servers=True,
    needs_one_leader=False,
    changes=changes.of_recovery,
)

# Certificates and keys
RENEW_CERTIFICATES = Playbook[Plan](
    "renew_certificates",
    includes=(BUILD,),
    steps={"read": renew_certificates.hosts, "plan": renew_certificates.renew},
    sends_secrets=False,
    needs_one_leader=False,
    changes=changes.of_renewal,
    repairs=Repair.FILES,
    closes_with_token=False,
)
ROTATE_CERTIFICATES = Playbook[Plan](
    "rotate_certificates",
    variables=("holdfast_allow_ephemeral", "holdfast_rotate", "holdfast_force", "holdfast_snapshot_schedule"),
    includes=(BUILD,),
    rules=(
        validation.check_in_service,
        validation.check_managed_servers,
        zones.check_active_zone,
        validation.check_own_certificates,
        validation.check_ca_to_rotate,
        addresses.check_loopback,
        validation.check_unique_settings,
        validation.check_ca_change_covers_all,
        validation.check_schedule,
        validation.check_token_password,
    ),
    policies=("members", "certificates"),
    steps=BUILD.steps,
    builds=True,
    changes=changes.of_rotation,
    repairs=Repair.SERVERS,
)
REKEY = Playbook[Plan](
    "rekey",
    variables=(
        "holdfast_allow_ephemeral",
        "holdfast_secret_shares",
        "holdfast_secret_threshold",
        "holdfast_pgp_keys",
        "holdfast_seal",
        "holdfast_rotate_seal_key",
        "holdfast_force",
        "holdfast_snapshot_schedule",
    ),
    rules=(
        validation.check_in_service,
        validation.check_seal_key_rotation,
        validation.check_new_key_storage,
        validation.check_schedule,
    ),
    policies=("rekey",),
    steps={"read": rekey.hosts, "plan": rekey.rekey, "prove_keys": rekey.prove_keys},
    written_paths=written_paths.of_rekey,
    proves_keys=True,
    changes=changes.of_rekey,
)

# Mounts, policies and roles
CONFIGURE = Playbook[Plan](
    "configure",
    variables=CONFIG_VARIABLES,
    rules=(validation.check_config, validation.check_config_is_set),
    changes=changes.of_configure,
)
EXPORT_CONFIG = Playbook[Plan](
    "export_config",
    lock=Lock.NEVER,
    home=Home.OWN_OR_EMPTY,
    variables=("holdfast_export_file",),
    rules=(validation.check_export_file,),
    sends_secrets=False,
)
POLICIES = Playbook[Plan](
    "policies",
    home=Home.OWN_OR_EMPTY,
    sends_secrets=False,
    changes=changes.of_policies,
)

# Moving and removing
MIGRATE = Playbook[Plan](
    "migrate",
    variables=(
        "holdfast_audit",
        "holdfast_restore_timeout",
        "holdfast_leave_behind",
        "holdfast_migrate_from",
        "holdfast_back",
        "holdfast_confirm",
    ),
    includes=(RESTORE,),
    rules=(validation.check_schedule,),
    steps={"read": migrate.both_clusters, "report_restore": restore.report_restore, "plan_token": migrate.plan_token},
    written_paths=written_paths.of_migration,
    proves_keys=True,
    changes=changes.of_migration,
)
SHRINK = Playbook[Plan](
    "shrink",
    variables=(
        *role_variables(),
        "holdfast_firewall",
        "holdfast_remove",
        "holdfast_wipe",
        "holdfast_force",
        "holdfast_confirm",
    ),
    rules=(validation.check_service_is_known, validation.check_removed_hosts, validation.check_removed_hosts_cluster),
    policies=("members",),
    steps={"read": shrink.all_hosts, "plan": shrink.shrink},
    sends_secrets=False,
    removes_servers=True,
    needs_one_leader=False,
    changes=changes.of_shrink,
)
CLEAN = Playbook[Plan](
    "clean",
    variables=(
        *role_variables(),
        "holdfast_firewall",
        "holdfast_seal",
        "holdfast_postgresql_controller_url",
        "holdfast_snapshot_schedule",
        "holdfast_clean",
    ),
    rules=(
        validation.check_managed_servers,
        validation.check_clean_confirmation,
        validation.check_clean_covers_all,
        validation.check_old_keys_directory,
    ),
    steps={"read": clean.all_hosts, "plan": clean.clean, "list_controller_files": clean.list_controller_files},
    written_paths=written_paths.of_clean,
    sends_secrets=False,
    needs_one_leader=False,
)
DECOMMISSION = Playbook[Plan](
    "decommission",
    variables=("holdfast_allow_ephemeral", "holdfast_snapshot_file", "holdfast_backup", "holdfast_confirm"),
    includes=(SNAPSHOT, CLEAN),
    rules=(
        validation.check_managed_servers,
        validation.check_decommission_confirmation,
        validation.check_snapshot_directory,
        validation.check_old_keys_directory,
    ),
    policies=("snapshot",),
    steps={"list_snapshot_keys": clean.list_snapshot_keys},
    written_paths=written_paths.of_decommission,
    sends_secrets=False,
)

PLAYBOOKS: dict[str, Playbook[Plan]] = {
    value.name: value for value in list(globals().values()) if isinstance(value, Playbook)
}


def find_playbook(name: str) -> Playbook[Plan]:
    """Return a playbook's declaration. Raise RaftError if there is none."""
    if name not in PLAYBOOKS:
        raise RaftError(f"The collection has no playbook {name}. Use one of these: {', '.join(sorted(PLAYBOOKS))}")
    return PLAYBOOKS[name]


def variables_of_run(plan: Plan) -> set[str]:
    """Return the names of the variables that a run reads.

    Only these are checked for template errors, because other variables may refer to files that this run was not given.
    """
    names = set(plan.playbook.all_variables)
    if plan.rotates_seal_key:
        names |= BUILD.all_variables
    if not plan.applies_config:  # A secret that it generates must not stop a recovery.
        names.discard("holdfast_config")
    return names
