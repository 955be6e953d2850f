# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The table of playbook variables, and the validation of their values. docs/variables.md is generated from it.

The role variables holdfast_node_* and holdfast_pki_* are the options of the modules with the same names.
"""

from __future__ import annotations

import enum
import typing as t

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ....module_utils._base.ansible_yaml import is_template
from ....module_utils._host.node import options as node_options
from ....module_utils._host.pki import store


class Scope(enum.Enum):
    """The way in which a variable may differ between the hosts of one cluster."""

    CLUSTER = enum.auto()  # It has one value for the whole cluster.
    ALL_OR_NONE = enum.auto()  # If one host sets it, all must. Their values may differ.
    HOST = enum.auto()


class Setting(t.NamedTuple):
    """The description of one playbook variable.

    `default` describes its default, and `least` is the minimum of a number. Each playbook declares its own.
    """

    kind: str
    about: str
    default: str = ""
    choices: tuple[str, ...] = ()
    least: int = 1
    scope: Scope = Scope.CLUSTER


SETTINGS = {
    # The cluster
    "holdfast_group": Setting(
        "str",
        "The inventory group of the cluster's servers. Set it with `-e` or in the `vars` of `import_playbook`, or "
        "make the group of your only cluster a child of holdfast. If the group holdfast has no hosts and exactly one "
        "of openbao and vault has, that group is used.",
        default="holdfast",
    ),
    "holdfast_service": Setting(
        "str",
        "The systemd unit of the servers, such as vault, if they were installed without this collection. The "
        "playbooks then install nothing and leave the servers' files unchanged.",
        scope=Scope.ALL_OR_NONE,
    ),
    "holdfast_data_dir": Setting(
        "str",
        "With holdfast_service, the `path` of the server's Raft storage on its host.",
        default="read from the server's configuration",
        scope=Scope.HOST,
    ),
    "holdfast_cluster_name": Setting(
        "str", "Name of the cluster. Playbooks that destroy data need it as confirmation.", default="holdfast"
    ),
    "holdfast_zone": Setting(
        "str",
        "The [zone](operate/sites.md) of a host: the site, rack or hypervisor with which it fails. "
        "Set it for all hosts.",
        scope=Scope.HOST,
    ),
    "holdfast_active_zone": Setting(
        "str",
        "The zone whose hosts vote. All others are non-voters, and form a [standby site](operate/sites.md#two-sites).",
    ),
    "holdfast_local_dir": Setting(
        "path",
        "Run a [test cluster](use/molecule.md) on the controller, without root or systemd, and keep all its "
        "files in this directory. Set it in the inventory, with `ansible_connection: local`.",
        scope=Scope.HOST,
    ),
    "holdfast_proxy": Setting(
        "str",
        "The [way to the servers' API](start/bastion.md): `ssh` for each host's SSH connection, or the URL of "
        "an HTTP or SOCKS5 proxy.",
        default="a direct connection",
        scope=Scope.HOST,
    ),
    # Files on the controller
    "holdfast_home": Setting(
        "path", "Directory of keys, certificates and snapshots, on the controller.", default="~/.holdfast/NAME"
    ),
    "holdfast_secrets_dir": Setting(
        "path", "Directory of the key file and the static seal key.", default="secrets in holdfast_home"
    ),
    "holdfast_shares_file": Setting(
        "path", "File with the unseal or recovery keys and the root token.", default="init.json in holdfast_secrets_dir"
    ),
    "holdfast_shares_command": Setting(
        "list",
        "A command that stores the keys instead of a file. Its last argument is `store`, with the keys on standard "
        "input, or `read`. If it has no keys yet, `read` must print nothing and exit with status 0.",
    ),
    "holdfast_allow_ephemeral": Setting(
        "bool",
        "Allow an AWX or CI job to write snapshots, certificates and the keys of a new throw-away cluster to a path "
        "that ends with the job.",
        default="false",
    ),
    "holdfast_persistent_paths": Setting(
        "list",
        "Directories that outlast a job. [In CI](start/ci.md#what-a-job-does-not-do), new keys and the snapshots "
        "before an upgrade or a restore go only there. An [AWX job](reference/checks.md) needs it for those that are "
        "not detected as mounts.",
    ),
    "holdfast_adopt_home": Setting(
        "bool",
        "Let one AWX job use a holdfast_home that is empty or was another cluster's, and mark it as this cluster's.",
        default="false",
    ),
    "holdfast_snapshot_dir": Setting("path", "Directory of snapshots.", default="snapshots in holdfast_home"),
    "holdfast_old_keys_dir": Setting(
        "path",
        "Private directory for the keys and tokens that open old snapshots. Keep it apart from the snapshots.",
        default="old-keys in holdfast_home",
    ),
    # The token
    "holdfast_token": Setting(
        "str",
        "A token for the API; BAO_TOKEN or VAULT_TOKEN in the environment also works.",
        default="the stored root token",
    ),
    "holdfast_token_file": Setting(
        "path", "A file with the token, alone or as `root_token` in JSON. Overrides holdfast_token."
    ),
    "holdfast_token_command": Setting(
        "list", "A command that prints the token when its last argument is `read`. Overrides the other two."
    ),
    # Certificates
    "holdfast_pki": Setting(
        "bool", "Whether the controller issues and renews the certificates of the API.", default="true"
    ),
    "holdfast_ca_cert": Setting(
        "path",
        "The CA of the API's certificates. If it is in the system's trust store, holdfast_pki=false is enough.",
        default="ca.pem in holdfast_pki_dir",
    ),
    "holdfast_tls_server_name": Setting(
        "str",
        "The name to expect in every server's certificate, if the certificates do not have the servers' own addresses.",
        default="the host in each server's address",
    ),
    "holdfast_tls_cert": Setting(
        "path", "A host's certificate from an external CA.", default="HOST.pem in holdfast_pki_dir", scope=Scope.HOST
    ),
    "holdfast_tls_key": Setting(
        "path", "The private key of holdfast_tls_cert.", default="HOST.key in holdfast_pki_dir", scope=Scope.HOST
    ),
    "holdfast_pki_new_ca": Setting(
        "bool", "Replace the CA of a cluster. All clients must get the new one.", default="false"
    ),
    "holdfast_rotate": Setting(
        "str",
        "What to rotate. Rotating the CA takes three runs.",
        default="certificates",
        choices=("certificates", "ca_begin", "ca_switch", "ca_finish"),
    ),
    # A new cluster
    "holdfast_secret_shares": Setting(
        "int",
        "Number of unseal keys or, with holdfast_seal, of recovery keys. If it is not set, rekey keeps the current "
        "number.",
        default="5",
    ),
    "holdfast_secret_threshold": Setting(
        "int", "Number of keys that are needed together. If it is not set, rekey keeps the current number.", default="3"
    ),
    "holdfast_pgp_keys": Setting(
        "list",
        "Files of public PGP keys, one for each key holder. Implies holdfast_leave_sealed.",
        default="the keys are not encrypted",
    ),
    # The servers' software and configuration
    "holdfast_release": Setting(
        "path",
        "The [release](start/releases.md) of OpenBao or Vault to install: a version such as `openbao 2.7.4`, or "
        "the URL or path of a .tar.gz, .zip or .deb. Keep it set for as long as the cluster exists.",
        default="holdfast is installed",
        scope=Scope.ALL_OR_NONE,
    ),
    "holdfast_release_mirror": Setting(
        "str", "The URL above the directories of the versions.", default="the publisher's", scope=Scope.HOST
    ),
    "holdfast_release_key": Setting(
        "str",
        "A file with the PGP key that signs the releases, or another URL of the publisher's key.",
        default="the publisher's",
        scope=Scope.HOST,
    ),
    "holdfast_release_checksum": Setting(
        "str",
        "The checksum that the release file must have, as for get_url: `sha256:CHECKSUM`, or `sha256:URL` of a list "
        "of checksums. Without it, a download is verified by its signature.",
        default="a local file is not verified",
        scope=Scope.HOST,
    ),
    "holdfast_firewall": Setting(
        "bool",
        "Open the servers' ports on hosts where firewalld or ufw is active. `false` leaves the firewall alone.",
        default="true for a new cluster; an existing one gets a warning",
        scope=Scope.HOST,
    ),
    "holdfast_seal": Setting(
        "dict",
        "Auto-unseal: the seal type with the settings of the server's `seal` block, such as `{transit: {address: …, "
        "mount_path: transit, key_name: …, token: …}}`. With `{static: {}}` the playbook generates a key and stores "
        "it as seal.key in holdfast_secrets_dir.",
        default="no auto-unseal",
        scope=Scope.ALL_OR_NONE,
    ),
    "holdfast_rotate_seal_key": Setting(
        "bool",
        "Also replace the static seal key that build made. Every server restarts twice, one at a time.",
        default="false",
    ),
    "holdfast_audit": Setting(
        "list",
        "The audit devices, as dictionaries with type, path, description, options and declare, such as "
        "`[{type: file, options: {file_path: /var/log/holdfast-audit/requests.log}}]`.",
        scope=Scope.ALL_OR_NONE,
    ),
    "holdfast_auto_join": Setting(
        "str", "The auto-join expression with which a joining server finds the leader.", scope=Scope.HOST
    ),
    "holdfast_auto_join_scheme": Setting(
        "str",
        "The scheme of the addresses that auto-join finds.",
        default="https",
        choices=("http", "https"),
        scope=Scope.HOST,
    ),
    "holdfast_auto_join_port": Setting(
        "int", "The port of the addresses that auto-join finds.", default="8200", scope=Scope.HOST
    ),
    "holdfast_leader_tls_servername": Setting(
        "str", "The name that the leader's certificate must have.", scope=Scope.HOST
    ),
    "holdfast_retry_join": Setting("list", "The `retry_join` blocks of the servers' configuration.", scope=Scope.HOST),
    "holdfast_environment": Setting(
        "dict", "Environment variables of the servers' processes, which may be secrets.", scope=Scope.HOST
    ),
    "holdfast_plugins": Setting(
        "list",
        "The [plugins of OpenBao](start/openbao.md#plugins) to install, such as `[kms-aws 0.1.1, auth-ldap 0.2.0]`.",
        scope=Scope.HOST,
    ),
    "holdfast_extras": Setting(
        "list", "Optional features to include in the holdfast archive, such as aws.", scope=Scope.HOST
    ),
    # Mounts, policies and roles
    "holdfast_config": Setting(
        "list",
        "The API objects to manage, such as mounts, policies, roles and users. Each entry has `path`, `data`, "
        "`write_only`, `create_only`, `state` and `delete_data`.",
    ),
    "holdfast_config_drift_ignore": Setting(
        "list", "The API paths that another tool manages. The drift report leaves them out, with all below them."
    ),
    "holdfast_config_prune": Setting(
        "list", "API paths below which every object that holdfast_config does not name is deleted."
    ),
    "holdfast_config_resend": Setting(
        "bool", "Send all `write_only` values of holdfast_config again, but generate no new key.", default="false"
    ),
    "holdfast_config_resend_only": Setting(
        "list", "The paths of the entries to send again with all their values, such as a user's password."
    ),
    "holdfast_config_show_drift": Setting(
        "bool", "Also list the objects without an entry, and undeclared fields that are not defaults.", default="false"
    ),
    "holdfast_config_show_policies": Setting(
        "bool",
        "Also print the policies that a dry run, the drift report and a real run of holdfast_config need.",
        default="false",
    ),
    "holdfast_export_file": Setting(
        "path", "The file on the controller that gets the cluster's configuration or, in adopt, its new inventory."
    ),
    # Adoption
    "holdfast_accept_differences": Setting(
        "list", "The settings that may change when the servers are [adopted](start/adopt.md), as the check names them."
    ),
    "holdfast_undo_adoption": Setting("bool", "Give adopted servers their old units back.", default="false"),
    # PostgreSQL
    "holdfast_storage": Setting("str", "The storage backend.", default="raft", choices=("raft", "postgresql")),
    "holdfast_postgresql_url": Setting("str", "The database's libpq connection string.", scope=Scope.HOST),
    "holdfast_postgresql_controller_url": Setting(
        "str",
        "The connection string for the controller, if it differs from holdfast_postgresql_url.",
        default="the servers' connection string",
    ),
    "holdfast_postgresql_table": Setting("str", "The table that holds the data.", default="openbao_kv_store"),
    # Restarts
    "holdfast_restart": Setting(
        "bool", "Restart servers that run with an older configuration or version.", default="true"
    ),
    "holdfast_leave_sealed": Setting("bool", "Never unseal a server. The key holders do that.", default="false"),
    "holdfast_partial": Setting(
        "bool", "Submit the unseal keys even if they are too few. Other key holders add theirs.", default="false"
    ),
    "holdfast_reboot": Setting("bool", "Reboot the hosts instead of restarting the servers.", default="false"),
    "holdfast_reboot_timeout": Setting("int", "Seconds that a reboot may take.", default="600", scope=Scope.HOST),
    "holdfast_before_host": Setting(
        "path", "A file of tasks that run on each host before its restart.", scope=Scope.HOST
    ),
    "holdfast_after_host": Setting(
        "path", "A file of tasks that run on each host after its restart.", scope=Scope.HOST
    ),
    "holdfast_finish_upgrade": Setting(
        "bool", "Finish the upgrade. A rollback is impossible afterwards.", default="false"
    ),
    "holdfast_accept_policies": Setting(
        "list", "The policies whose holders may become able to get other policies when the upgrade is finished."
    ),
    # Removing servers
    "holdfast_remove": Setting(
        "list",
        "The hosts to remove. Without it, shrink removes the retired hosts, and the dead members that the group lacks. "
        "build leaves them alone.",
    ),
    "holdfast_wipe": Setting("bool", "Stop and wipe the servers that left.", default="true"),
    # Overriding checks
    "holdfast_override": Setting(
        "list",
        "The [checks to override](#checks-that-you-can-override), as a list or separated by commas. Set it for one "
        "run, with `-e`.",
    ),
    "holdfast_force": Setting(
        "bool",
        "Override all of those checks. Prefer holdfast_override, which accepts only the risks that you name.",
        default="false",
    ),
    # Quorum loss
    "holdfast_recover_despite_quorum": Setting(
        "bool",
        "Recover although a quorum of the voters has data. Use it if they cannot elect a leader because their "
        "addresses have changed.",
        default="false",
    ),
    # Snapshots
    "holdfast_snapshot_file": Setting("path", "The file to save or to restore.", default="a new file"),
    "holdfast_snapshot_keep": Setting(
        "int",
        "How many of the newest snapshots to keep in holdfast_snapshot_dir. Files that the playbook did not name are "
        "never deleted.",
        default="all",
        least=0,
    ),
    "holdfast_snapshot_schedule": Setting(
        "raw",
        "Scheduled snapshots, such as `{to: ':s3:backups/production', every: 1h, keep: 48, environment: {…}}`. "
        "`false` removes the timers. If it is not set, they stay as they are.",
    ),
    "holdfast_restore_from": Setting(
        "str",
        "The snapshot to restore from the target of holdfast_snapshot_schedule: its name, the ID of a cluster or a "
        "history for its newest snapshot, `latest`, or a time such as `2026-03-01T02:40Z` for the newest up to then.",
    ),
    "holdfast_restore_shares_file": Setting("path", "The key file that was valid when the snapshot was saved."),
    "holdfast_take_over": Setting(
        "bool",
        "On OpenBao and Vault, allow restoring another cluster's snapshot. The servers then revoke its leases and "
        "rotate its database passwords, so that cluster must be gone, or it and its databases unreachable.",
        default="false",
    ),
    "holdfast_restore_timeout": Setting("int", "Seconds that a restore may take.", default="600"),
    "holdfast_backup": Setting("bool", "Save a snapshot of the current state first.", default="true"),
    # Migration
    "holdfast_convert": Setting(
        "bool", "Convert a snapshot of another product. See [Migrate](operate/migrate.md).", default="false"
    ),
    "holdfast_leave_behind": Setting(
        "list",
        "The mounts, features and differences that you accept to lose, as the report names them. Implies "
        "holdfast_convert.",
    ),
    "holdfast_migrate_from": Setting("str", "The inventory group of the old cluster."),
    "holdfast_back": Setting(
        "bool", "Stop the new cluster and start the old one, without the writes since the move.", default="false"
    ),
    # The drill
    "holdfast_drill_host": Setting("str", "The host of the cluster that runs the drill.", default="a standby"),
    "holdfast_drill_from": Setting(
        "str",
        "The stored snapshot to try: its name, or a time or the ID of a cluster or a history for its newest.",
        default="the running cluster's newest",
    ),
    # Recovery of single items
    "holdfast_items": Setting(
        "list",
        "The KV secrets, folders, KV mounts and policies to recover, such as `secret/app`, `secret/team/` and "
        "`sys/policies/acl/deploy`.",
    ),
    "holdfast_items_overwrite": Setting("bool", "Also replace items that exist and differ.", default="false"),
    "holdfast_items_to": Setting("str", "The path to copy the items to.", default="their own paths"),
    "holdfast_items_before": Setting("raw", "Use only snapshots from before this time, such as `2026-03-01T14:30Z`."),
    "holdfast_items_max_snapshots": Setting(
        "int", "How many snapshots to try, from the newest backwards.", default="24"
    ),
    # General
    "holdfast_confirm": Setting(
        "str",
        "The name of the cluster, to confirm a dangerous change. `decommission`, `recover_quorum` and `rebuild` do not "
        "take it from the inventory.",
    ),
    "holdfast_report_file": Setting(
        "path", "A file on the controller that gets the run's result as JSON, also after a failure."
    ),
    "holdfast_clean": Setting("str", "The name of the cluster, to confirm its removal."),
    "holdfast_wait_timeout": Setting("int", "Seconds that each wait may take.", default="120", scope=Scope.HOST),
    "holdfast_status_fail": Setting("bool", "Fail when something is wrong.", default="true"),
    "holdfast_status_preview": Setting(
        "bool",
        "Instead of a diagnosis, [show what the inventory would change](operate/status.md#preview-a-change). It is "
        "not taken from the inventory.",
        default="false",
    ),
    "holdfast_status_hosts": Setting(
        "bool",
        "Log in to the hosts to look for the cause of a failure. The playbook `status` does so even if nothing fails.",
        default="true",
    ),
    "holdfast_certificate_days": Setting(
        "int",
        "A certificate that expires within this many days is a problem. If this is not set, at most a fifth of its "
        "lifetime counts.",
        default="14",
        least=0,
    ),
}
ROLES = {
    "holdfast_node": node_options.SPEC,
    "holdfast_pki": {**store.SPEC, "dir": {}, "client_names": {}, "api_addr": {}},
}
for name in ("state", "older_than", "renew_expired_ca"):  # Only the playbooks set these.
    del ROLES["holdfast_pki"][name]
# The roles' variables that have one value for the whole cluster. All others may differ between hosts.
CLUSTER_ROLE_SETTINGS = {
    "holdfast_pki_dir": Setting("path", ""),
    "holdfast_pki_client_names": Setting("list", ""),
    "holdfast_pki_ca_common_name": Setting("str", ""),
    "holdfast_pki_ca_valid_days": Setting("int", ""),
    "holdfast_pki_valid_days": Setting("int", ""),
    "holdfast_pki_renew_before_days": Setting("int", ""),
}
# Options of those modules for which there is no variable of the same name.
MODULE_ONLY = (
    "_given",
    "seen",
    "node_id",
    "tls_ca_content",
    "tls_cert_content",
    "tls_key_content",
    "path",
    "clients",
    "servers",
)
# Role variables that the playbooks set themselves, each with the variable or playbook to use instead.
ROLE_ONLY = {
    "holdfast_node_cluster_name": "holdfast_cluster_name",
    "holdfast_node_tls_ca_src": "holdfast_ca_cert",
    "holdfast_node_tls_cert_src": "holdfast_tls_cert",
    "holdfast_node_tls_key_src": "holdfast_tls_key",
    "holdfast_node_storage": "holdfast_storage",
    "holdfast_node_postgresql_url": "holdfast_postgresql_url",
    "holdfast_node_postgresql_table": "holdfast_postgresql_table",
    "holdfast_node_restart": "holdfast_restart",
    "holdfast_node_plugins": "holdfast_plugins",
    "holdfast_node_seal": "holdfast_seal",
    "holdfast_node_seal_key_src": "holdfast_secrets_dir",
    "holdfast_node_previous_seal_key_src": "holdfast_secrets_dir",
    "holdfast_node_audit": "holdfast_audit",
    "holdfast_node_state": "the playbook for it",
    "holdfast_node_way_back": "the playbooks, which decide it",
    "holdfast_node_rollback": "the playbooks, which decide it",
    "holdfast_node_remove_only": "the playbooks shrink and clean",
    "holdfast_pki_allow_ephemeral": "holdfast_allow_ephemeral",
    "holdfast_pki_new_keys": "the playbook rotate_certificates",
    "holdfast_pki_ca_rotation": "holdfast_rotate with the playbook rotate_certificates",
}
# The variables that locate the cluster and its files, except those that may hold a password.
LOCATION_VARIABLES = (
    "holdfast_group",
    "holdfast_service",
    "holdfast_cluster_name",
    "holdfast_local_dir",
    "holdfast_home",
    "holdfast_secrets_dir",
    "holdfast_shares_file",
    "holdfast_shares_command",
    "holdfast_persistent_paths",
    "holdfast_snapshot_dir",
    "holdfast_old_keys_dir",
    "holdfast_token_file",
    "holdfast_token_command",
    "holdfast_ca_cert",
    "holdfast_tls_server_name",
    "holdfast_storage",
    "holdfast_postgresql_table",
    "holdfast_status_hosts",
)
# The variables that every playbook reads.
COMMON_VARIABLES = (
    *LOCATION_VARIABLES,
    "holdfast_zone",
    "holdfast_active_zone",
    "holdfast_token",
    "holdfast_proxy",
    "holdfast_postgresql_url",
    "holdfast_wait_timeout",
    "holdfast_adopt_home",
    "holdfast_report_file",
)
# The variables that a refusal or a procedure needs for one run. The AWX survey of each playbook that reads one asks
# for it. None may be a command, a URL or the path of a credential, because anyone who launches a job can set it.
LAUNCH_VARIABLES = (
    "holdfast_accept_differences",
    "holdfast_accept_policies",
    "holdfast_back",
    "holdfast_backup",
    "holdfast_convert",
    "holdfast_drill_from",
    "holdfast_drill_host",
    "holdfast_finish_upgrade",
    "holdfast_items_max_snapshots",
    "holdfast_leave_behind",
    "holdfast_leave_sealed",
    "holdfast_migrate_from",
    "holdfast_reboot",
    "holdfast_recover_despite_quorum",
    "holdfast_remove",
    "holdfast_restart",
    "holdfast_restore_from",
    "holdfast_rotate",
    "holdfast_rotate_seal_key",
    "holdfast_snapshot_file",
    "holdfast_take_over",
    "holdfast_undo_adoption",
    "holdfast_wipe",
    "holdfast_confirm",
    "holdfast_override",
    "holdfast_adopt_home",
    "holdfast_reboot_timeout",
    "holdfast_restore_timeout",
    "holdfast_wait_timeout",
)
ROLE_FLAGS = ("holdfast_node_become", "holdfast_node_create_user", "holdfast_node_non_voter")
CHECKED_LATER = ("holdfast_config",)  # The plan validates these, with a message that shows the right form.
PLAIN = (str, int, float, list, dict)
PREFIX = "holdfast_"


def known() -> set[str]:
    """Return the names of all variables of the playbooks and roles."""
    of_roles = {f"{role}_{name}" for role, spec in ROLES.items() for name in spec if name not in MODULE_ONLY}
    return {
        *SETTINGS,
        *of_roles,
        "holdfast_node_id",
        "holdfast_node_become",
        "holdfast_node_rollback",
        "holdfast_node_restart_pending",
        "holdfast_pki_subject_alt_names",
        "holdfast_state_dir",
        "holdfast_api",
        "holdfast_plan",
    }


def role_variables() -> tuple[str, ...]:
    """Return the names of the roles' variables."""
    return tuple(sorted(known() - set(SETTINGS) - {"holdfast_api", "holdfast_plan"}))


def variable_errors(variables: t.Mapping[str, t.Any]) -> list[str]:
    """Return an error message for each invalid variable in `variables`.

    Templates and empty values are skipped. unknown.py checks the names.
    """
    values = {}
    for name, value in variables.items():
        if str(name).startswith(PREFIX) and value not in ("", None):
            values[name] = value

    errors = []
    settings = {**SETTINGS, **dict.fromkeys(ROLE_FLAGS, Setting("bool", ""))}
    for name, value in values.items():
        if name in settings and name not in CHECKED_LATER and _is_plain(value):
            errors += _value_errors(name, value, settings[name])
    return errors


def _value_errors(name: str, value: t.Any, setting: Setting) -> list[str]:
    """Check a value against the type, the choices and the minimum of its setting."""
    spec: dict[str, t.Any] = {"type": setting.kind}
    if setting.choices:
        spec["choices"] = list(setting.choices)
    validation = ArgumentSpecValidator({name: spec}).validate({name: value})
    if validation.error_messages:
        return [str(text) for text in validation.error_messages]
    if setting.kind == "int" and validation.validated_parameters[name] < setting.least:
        return [f"{name} must be at least {setting.least}, not {value}"]
    return []


def role_only_errors(names: t.Iterable[str]) -> list[str]:
    """Return an error message for each name in `names` that works only with the roles, and not with the playbooks."""
    return [f"{name} is for the role alone, use {ROLE_ONLY[name]}" for name in sorted(names) if name in ROLE_ONLY]


def _is_plain(value: t.Any) -> bool:
    """Return whether a value is neither a template nor encrypted with Ansible Vault."""
    return isinstance(value, PLAIN) and not is_template(str(value))


RELEASE_VARIABLES = ("holdfast_release", "holdfast_release_mirror", "holdfast_release_key", "holdfast_release_checksum")
