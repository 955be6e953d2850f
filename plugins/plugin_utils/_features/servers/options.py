# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The options that the inventory gives raft_preflight, raft_bootstrap and holdfast_pki."""

from __future__ import annotations

import json

from ....module_utils._base import overrides
from ..._plan.inventory.hosts import preflight_host
from ..._plan.plan import Plan
from ..._plan.result import Options

# Variables of the holdfast_pki role that the playbooks also read.
PKI = ("ca_common_name", "ca_valid_days", "valid_days", "renew_before_days")


def preflight_hosts(plan: Plan) -> list[Options]:
    return [
        preflight_host(member, plan.hostvars[host], host in plan.play_hosts) for host, member in plan.members.items()
    ]


def preflight_options(plan: Plan) -> Options:
    """Return the raft_preflight options that builds and rolling restarts share."""
    variables = plan.variables
    paths = plan.paths
    audit = plan.variables.value("holdfast_audit")
    audit_devices = None
    restores_old_units = plan.playbook.name == "adopt" and variables.flag("holdfast_undo_adoption")
    if audit and server_versions(plan) and not plan.reboots and not restores_old_units:
        audit_devices = json.dumps(audit, default=str)
    allows_older = overrides.OLDER_CERTIFICATES.name in plan.override_names
    return {
        "servers": server_versions(plan),
        "audit_devices": audit_devices,
        "ca_cert": paths.certificates.ca,
        "ca_common_name": ca_name(plan),
        "new_ca": variables.flag("holdfast_pki_new_ca"),
        "certificate_dir": paths.certificates.directory,
        "own_certificates": plan.own_certificates,
        # With the collection's own CA, the better remedy is to issue new keys for all hosts.
        "older_certificates": allows_older and not paths.certificates.own_ca,
        "override": plan.override_names,
        "leave_sealed": plan.leave_sealed,
        "ha_storage": plan.in_database,
        **new_cluster(plan),
    }


def server_versions(plan: Plan) -> list[str]:
    """Return the products and versions that the hosts will run, such as `Vault 2.0.1`."""
    servers = [plan.registered(host).inspection.get("server") for host in plan.play_hosts]
    return sorted(set(filter(None, servers)))


def new_cluster(plan: Plan) -> Options:
    """Return the initialization options of a new cluster, for raft_preflight and raft_bootstrap."""
    return {
        "secret_shares": plan.variables.number("holdfast_secret_shares", 5),
        "secret_threshold": plan.variables.number("holdfast_secret_threshold", 3),
        "pgp_key_files": plan.pgp_keys or None,
        "share_dir": plan.paths.shares if plan.pgp_keys else None,
        "allow_ephemeral": plan.variables.flag("holdfast_allow_ephemeral"),
    }


def ca_name(plan: Plan) -> str:
    return plan.variables.text("holdfast_pki_ca_common_name", "holdfast API CA")


def ca_key(plan: Plan) -> str:
    certificates = plan.paths.certificates
    return f"{certificates.directory}/ca.key" if certificates.own_ca else ""


def pki_options(plan: Plan) -> Options:
    """Return the options for the holdfast_pki module."""
    variables = plan.variables
    options: Options = {
        "path": plan.paths.certificates.directory,
        "servers": [vars(member) for host, member in plan.members.items() if host in plan.play_hosts],
        "allow_ephemeral": variables.flag("holdfast_allow_ephemeral"),
    }
    settings = {name: variables.value(f"holdfast_pki_{name}") for name in PKI}
    settings["clients"] = variables.value("holdfast_pki_client_names")
    for name, value in settings.items():
        if value is not None:
            options[name] = value
    if plan.rotation == "certificates":
        options["new_keys"] = True
        options["older_than"] = rotated_after(plan)
    elif plan.rotation:
        options["ca_rotation"] = plan.rotation.removeprefix("ca_")
    return options


def rotated_after(plan: Plan) -> int:
    """Return the age in days from which rotate_certificates replaces a certificate.

    With one day, a second run right after the first changes nothing.
    """
    return 0 if plan.use_override(overrides.YOUNG_CERTIFICATES) else 1
