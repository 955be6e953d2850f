# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The variables of the playbooks: what they mean (docs/variables.md is written from here), and what is wrong with those given.

Those of the roles, holdfast_node_* and holdfast_pki_*, are options of the modules of the same names."""

from __future__ import annotations

import difflib
import typing as t

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ansible_collections.holdfast.raft.plugins.module_utils._pki import store
from ansible_collections.holdfast.raft.plugins.modules import holdfast_node


class Setting(t.NamedTuple):
    """C(playbooks): those that use it, or C(all). C(default) in words. C(least): of a number."""

    kind: str
    about: str
    playbooks: str = "all"
    default: str = ""
    choices: tuple[str, ...] = ()
    least: int = 1


CHANGE = "build, grow, rolling_restart, upgrade"
BUILD = "build, grow, upgrade"
SETTINGS = {
    # Which cluster
    "holdfast_group": Setting(
        "str",
        "The inventory group whose hosts are the wanted members. Only with `-e`: it says where to look in the inventory. Where holdfast "
        "has no hosts, the only one of openbao and vault counts.",
        default="holdfast",
    ),
    "holdfast_service": Setting(
        "str",
        "The systemd unit of the servers, such as vault, where somebody else has installed them. Then nothing is installed, and no file of "
        "theirs is touched.",
    ),
    "holdfast_cluster_name": Setting("str", "Name of the cluster. What destroys data asks for it.", default="holdfast"),
    # Where the controller keeps its things
    "holdfast_home": Setting("path", "Directory of keys, certificates and snapshots, on the controller.", default="~/.holdfast/NAME"),
    "holdfast_secrets_dir": Setting("path", "Directory of unseal shares and root token.", default="secrets in holdfast_home"),
    "holdfast_shares_file": Setting("path", "File of unseal shares and root token.", default="init.json in holdfast_secrets_dir"),
    "holdfast_shares_command": Setting(
        "list",
        "A program that keeps them instead: it gets store (then they are on its standard input) or read as its last argument. While it "
        "keeps nothing yet, read prints nothing and ends with status 0.",
    ),
    "holdfast_allow_ephemeral": Setting(
        "bool",
        "Shares, certificates and snapshots may be written in the container of an AWX job on a path that is not known to be mounted.",
        f"{BUILD}, rotate_certificates, snapshot, restore, decommission, rekey",
        "false",
    ),
    "holdfast_snapshot_dir": Setting("path", "Directory of snapshots.", default="snapshots in holdfast_home"),
    "holdfast_old_keys_dir": Setting(
        "path",
        "Private directory for the keys and tokens that open old snapshots. Keep it apart from the snapshots.",
        default="old-keys in holdfast_home",
    ),
    # The token
    "holdfast_token": Setting(
        "str", "A token for the API; BAO_TOKEN or VAULT_TOKEN of the environment counts too.", default="where the unseal shares are"
    ),
    "holdfast_token_file": Setting("path", "A file that holds one, alone or as JSON with root_token. Wins over holdfast_token."),
    "holdfast_token_command": Setting("list", "A program that prints one when it gets read as its last argument. Wins over both."),
    # Certificates
    "holdfast_pki": Setting("bool", "Whether the controller makes and renews the certificates of the API.", BUILD, "true"),
    "holdfast_ca_cert": Setting(
        "path",
        "The CA of the API's certificates. Where it is one of the system's store, holdfast_pki=false is enough.",
        default="ca.pem in holdfast_pki_dir",
    ),
    "holdfast_tls_cert": Setting("path", "The certificate of a host, from elsewhere.", CHANGE, "HOST.pem in holdfast_pki_dir"),
    "holdfast_tls_key": Setting("path", "Its key.", CHANGE, "HOST.key in holdfast_pki_dir"),
    "holdfast_pki_new_ca": Setting("bool", "Replace the CA of a cluster. All clients must get the new one.", BUILD, "false"),
    "holdfast_rotate": Setting(
        "str",
        "What to replace; a CA in three runs.",
        "rotate_certificates",
        "certificates",
        ("certificates", "ca_begin", "ca_switch", "ca_finish"),
    ),
    # A new cluster
    "holdfast_secret_shares": Setting("int", "Number of unseal keys or, with holdfast_seal, of recovery keys.", f"{BUILD}, rekey", "5"),
    "holdfast_secret_threshold": Setting("int", "How many of them are needed.", f"{BUILD}, rekey", "3"),
    "holdfast_pgp_keys": Setting(
        "list",
        "Files of public PGP keys, one for each keeper of a share. Implies holdfast_leave_sealed.",
        f"{CHANGE}, rekey",
        "shares are not encrypted",
    ),
    # How servers find their cluster, and what they are made of
    "holdfast_release": Setting(
        "path",
        "The release file of OpenBao or Vault that the hosts get, as its makers publish it: .tar.gz, .zip or .deb. It stays set as long as "
        "the cluster lives.",
        CHANGE,
        "the servers are of holdfast",
    ),
    "holdfast_release_checksum": Setting(
        "str",
        "The checksum that the release file must have, as for get_url: `sha256:CHECKSUM`, or `sha256:URL` of a list of checksums.",
        CHANGE,
        "the file is not verified",
    ),
    "holdfast_seal": Setting(
        "dict",
        "What unseals the servers instead of shares, by kind, with the keys of the server's own configuration, such as "
        "`{transit: {address: …, mount_path: transit, key_name: …, token: …}}`. `{static: {}}`: with a key that the playbook makes, and "
        "keeps as seal.key in holdfast_secrets_dir.",
        CHANGE,
        "shares",
    ),
    "holdfast_rotate_seal_key": Setting(
        "bool", "Also replace the static seal key that build made. Every server restarts twice, one at a time.", "rekey", "false"
    ),
    "holdfast_audit": Setting(
        "list",
        "Where the servers log all requests: dictionaries with type, path, description and options, such as "
        "`[{type: file, options: {file_path: /var/log/holdfast-audit/requests.log}}]`.",
        CHANGE,
    ),
    "holdfast_auto_join": Setting("str", "An expression with which a joining server searches the leader.", BUILD),
    "holdfast_auto_join_scheme": Setting("str", "The scheme of the addresses that it finds.", BUILD, "https", ("http", "https")),
    "holdfast_auto_join_port": Setting("int", "Their port.", BUILD, "8200"),
    "holdfast_leader_tls_servername": Setting("str", "The name that the leader's certificate must have.", BUILD),
    "holdfast_retry_join": Setting("list", "Stanzas retry_join of the configuration.", CHANGE),
    "holdfast_environment": Setting("dict", "Environment variables of the servers' processes, which may be secrets.", CHANGE),
    "holdfast_extras": Setting("list", "What the archive of the node has besides, such as aws.", BUILD),
    # A database
    "holdfast_storage": Setting("str", "Where the data is.", default="raft", choices=("raft", "postgresql")),
    "holdfast_postgresql_url": Setting("str", "Where the database is, as for libpq."),
    "holdfast_postgresql_controller_url": Setting("str", "How the controller reaches it.", "snapshot, restore, clean", "the same"),
    "holdfast_postgresql_table": Setting("str", "The table.", default="openbao_kv_store"),
    # Restarts
    "holdfast_restart": Setting("bool", "Restart servers that run with an older configuration or version.", BUILD, "true"),
    "holdfast_leave_sealed": Setting("bool", "Never unseal a server: others do it.", f"{CHANGE}, restore", "false"),
    "holdfast_partial": Setting("bool", "Give the shares though they are too few: others give theirs.", "unseal", "false"),
    "holdfast_reboot": Setting("bool", "Reboot the hosts instead of restarting the servers.", "rolling_restart", "false"),
    "holdfast_reboot_timeout": Setting("int", "Seconds that a reboot may take.", "rolling_restart", "600"),
    "holdfast_before_host": Setting("path", "A file of tasks that run on each host before its restart.", "rolling_restart"),
    "holdfast_after_host": Setting("path", "A file of tasks that run on each host after it.", "rolling_restart"),
    "holdfast_finish_upgrade": Setting("bool", "Give up the way back to the version before.", "upgrade", "false"),
    # Leaving
    "holdfast_remove": Setting(
        "list",
        "Hosts that are to leave. Without it, shrink removes the members that the group no longer names. build leaves them alone.",
        "shrink, build",
    ),
    "holdfast_wipe": Setting("bool", "Stop and wipe the servers that left.", "shrink", "true"),
    "holdfast_force": Setting(
        "bool",
        "shrink: allow steps that leave no majority of healthy voters. restore: also a snapshot of another cluster, or one that does not "
        "know the token. snapshot: also in the place of another cluster's. rotate_certificates: also what was made less than a day ago. "
        "build: also older certificates from elsewhere than the hosts have, and a changed seal that cannot be checked against the cluster. "
        "rekey: also while somebody else replaces the shares. rolling_restart: also servers whose seal does not work.",
        "shrink, restore, snapshot, rotate_certificates, build, rekey, rolling_restart",
        "false",
    ),
    # Snapshots
    "holdfast_snapshot_file": Setting("path", "The file to save or to restore.", "snapshot, restore, upgrade, decommission", "a new one"),
    "holdfast_snapshot_keep": Setting(
        "int",
        "How many files the playbook leaves in holdfast_snapshot_dir, the newest ones. Others than its own stay.",
        "snapshot",
        "all",
        least=0,
    ),
    "holdfast_restore_shares_file": Setting("path", "The keys of the cluster that the snapshot is of.", "restore"),
    "holdfast_take_over": Setting(
        "bool",
        "On OpenBao and Vault, restore the snapshot of another cluster, which is gone or whose databases these servers cannot reach. They "
        "revoke its leases and change its passwords there.",
        "restore",
        "false",
    ),
    "holdfast_restore_timeout": Setting("int", "Seconds that a restore may take.", "restore", "600"),
    "holdfast_backup": Setting("bool", "Save the present state first.", "restore, decommission", "true"),
    # In general
    "holdfast_confirm": Setting("str", "The name of the cluster, to confirm that it is meant.", "restore, shrink, decommission"),
    "holdfast_clean": Setting("str", "The name of the cluster, to confirm that it is to go.", "clean"),
    "holdfast_wait_timeout": Setting("int", "Seconds that each wait may take.", default="120"),
    "holdfast_status_fail": Setting("bool", "Fail when something is wrong.", "status", "true"),
}
ROLES = {"holdfast_node": holdfast_node.SPEC, "holdfast_pki": {**store.SPEC, "dir": {}, "client_names": {}, "api_addr": {}}}
for name in ("state", "older_than"):  # of the playbooks alone
    del ROLES["holdfast_pki"][name]
# Variables of the roles that the playbooks set themselves, or have to know from another one.
TAKEN = {
    "holdfast_node_cluster_name": "holdfast_cluster_name",
    "holdfast_node_tls_ca_src": "holdfast_ca_cert",
    "holdfast_node_tls_cert_src": "holdfast_tls_cert",
    "holdfast_node_tls_key_src": "holdfast_tls_key",
    "holdfast_node_storage": "holdfast_storage",
    "holdfast_node_postgresql_url": "holdfast_postgresql_url",
    "holdfast_node_postgresql_table": "holdfast_postgresql_table",
    "holdfast_node_restart": "holdfast_restart",
    "holdfast_node_seal": "holdfast_seal",
    "holdfast_node_seal_key_src": "holdfast_secrets_dir",
    "holdfast_node_previous_seal_key_src": "holdfast_secrets_dir",
    "holdfast_node_audit": "holdfast_audit",
    "holdfast_node_state": "the playbook for it",
    "holdfast_node_way_back": "the playbooks, which know it",
    "holdfast_node_remove_only": "the playbooks shrink and clean",
    "holdfast_pki_allow_ephemeral": "holdfast_allow_ephemeral",
    "holdfast_pki_new_keys": "the playbook rotate_certificates",
    "holdfast_pki_ca_rotation": "holdfast_rotate with the playbook rotate_certificates",
}
# What says which cluster is meant, and where its things are. What may hold a password is not among them.
PLACES = tuple(
    name
    for name, setting in SETTINGS.items()
    if setting.playbooks == "all" and name not in ("holdfast_token", "holdfast_wait_timeout") and not name.endswith("_url")
)
# The playbooks whose steps another one runs.
INCLUDED = {"grow": ("build",), "rotate_certificates": ("build",), "upgrade": ("build", "snapshot"), "decommission": ("snapshot", "clean")}
ROLE_FLAGS = ("holdfast_node_become", "holdfast_node_create_user", "holdfast_node_non_voter")
PLAIN = (str, int, float, list, dict)
CLOSE = 0.88  # how like a known name another one must be, to be taken for a slip


def known() -> set[str]:
    """The names of all variables."""
    of_roles = {f"{role}_{name}" for role, spec in ROLES.items() for name in spec}
    return {
        *SETTINGS,
        *of_roles,
        "holdfast_node_id",
        "holdfast_node_become",
        "holdfast_pki_subject_alt_names",
        "holdfast_state_dir",
        "holdfast_api",
        "holdfast_plan",
    }


def used_by(playbook: str) -> set[str]:
    """Return the names of the variables that a playbook reads. Others may need files that this run was not given."""
    parts = {playbook, *INCLUDED.get(playbook, ())}
    names = {name for name, setting in SETTINGS.items() if setting.playbooks == "all" or parts & set(setting.playbooks.split(", "))}
    if parts & {"build", "rolling_restart", "shrink", "clean"}:
        names |= known() - set(SETTINGS) - {"holdfast_api", "holdfast_plan"}
    if parts & {"rekey", "restore", "clean"}:
        names.add("holdfast_seal")  # It says whether there is a seal key to check or to keep.
    return names


def faults(given: t.Mapping[str, t.Any]) -> list[str]:
    """What is wrong with the variables among C(given): one text each. Templates cannot be judged here, and what is empty was not given.

    A name that is not known may be the user's own, unless it looks like one of ours."""
    ours, found = known(), []
    values = {name: value for name, value in given.items() if str(name).startswith("holdfast_") and value not in ("", None)}
    for name in sorted(set(values) - ours):
        like = difflib.get_close_matches(name, ours, n=1, cutoff=CLOSE)
        if like:
            found.append(f"there is no variable {name}; is {like[0]} meant?")
    settings = {**SETTINGS, **dict.fromkeys(ROLE_FLAGS, Setting("bool", ""))}
    plain = {name: value for name, value in values.items() if name in settings and _is_plain(value)}
    for name, value in plain.items():
        setting = settings[name]
        spec = {name: {"type": setting.kind, **({"choices": list(setting.choices)} if setting.choices else {})}}
        judged = ArgumentSpecValidator(spec).validate({name: value})
        found += [str(text) for text in judged.error_messages]
        if not judged.error_messages and setting.kind == "int" and judged.validated_parameters[name] < setting.least:
            found.append(f"{name} must be at least {setting.least}, not {value}")
    return found


def taken(given: t.Iterable[str]) -> list[str]:
    """Which names of C(given) are for the roles alone, so that a playbook would ignore them or heed them in part: one text each."""
    return [f"{name} is for the role alone, use {TAKEN[name]}" for name in sorted(given) if name in TAKEN]


def _is_plain(value: t.Any) -> bool:
    """Neither a template nor something that Ansible Vault still has to open."""
    return isinstance(value, PLAIN) and "{{" not in str(value)
