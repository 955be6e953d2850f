# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The options that the inventory gives raft_preflight, raft_bootstrap and holdfast_pki."""

from __future__ import annotations

import json

from ....module_utils._base import overrides
from ..._plan.inventory.hosts import preflight_host
from ..._plan.plan import Options
from ..._plan.run_inputs import RunInputs

# Variables of the holdfast_pki role that the playbooks also read.
PKI = ("ca_common_name", "ca_valid_days", "valid_days", "renew_before_days")


def preflight_hosts(inputs: RunInputs) -> list[Options]:
    members = inputs.members.items()
    return [preflight_host(member, inputs.hostvars[host], host in inputs.play_hosts) for host, member in members]


def preflight_options(inputs: RunInputs) -> Options:
    """Return the raft_preflight options that builds and rolling restarts share."""
    variables = inputs.variables
    paths = inputs.paths
    audit = inputs.variables.value("holdfast_audit")
    audit_devices = None
    restores_old_units = inputs.playbook.name == "adopt" and variables.flag("holdfast_undo_adoption")
    if audit and server_versions(inputs) and not inputs.reboots and not restores_old_units:
        audit_devices = json.dumps(audit, default=str)
    allows_older = overrides.OLDER_CERTIFICATES.name in inputs.override_names
    return {
        "servers": server_versions(inputs),
        "audit_devices": audit_devices,
        "ca_cert": paths.certificates.ca or paths.certificates.trusted,
        "installs_ca": bool(paths.certificates.ca),
        "ca_common_name": ca_name(inputs),
        "new_ca": variables.flag("holdfast_pki_new_ca"),
        "certificate_dir": paths.certificates.directory,
        "own_certificates": inputs.own_certificates,
        # With the collection's own CA, the better remedy is to issue new keys for all hosts.
        "older_certificates": allows_older and not paths.certificates.own_ca,
        "override": inputs.override_names,
        "leave_sealed": inputs.leave_sealed,
        "ha_storage": inputs.in_database,
        **new_cluster(inputs),
    }


def server_versions(inputs: RunInputs) -> list[str]:
    """Return the products and versions that the hosts will run, such as `Vault 2.0.1`."""
    servers = [inputs.registered(host).inspection.get("server") for host in inputs.play_hosts]
    return sorted(set(filter(None, servers)))


def new_cluster(inputs: RunInputs) -> Options:
    """Return the initialization options of a new cluster, for raft_preflight and raft_bootstrap."""
    return {
        "secret_shares": inputs.variables.number("holdfast_secret_shares", 5),
        "secret_threshold": inputs.variables.number("holdfast_secret_threshold", 3),
        "pgp_key_files": inputs.pgp_keys or None,
        "share_dir": inputs.paths.shares if inputs.pgp_keys else None,
        "allow_ephemeral": inputs.variables.flag("holdfast_allow_ephemeral"),
    }


def ca_name(inputs: RunInputs) -> str:
    return inputs.variables.text("holdfast_pki_ca_common_name", "holdfast API CA")


def ca_key(inputs: RunInputs) -> str:
    certificates = inputs.paths.certificates
    return f"{certificates.directory}/ca.key" if certificates.own_ca else ""


def pki_options(inputs: RunInputs) -> Options:
    """Return the options for the holdfast_pki module."""
    variables = inputs.variables
    options: Options = {
        "path": inputs.paths.certificates.directory,
        "servers": [vars(member) for host, member in inputs.members.items() if host in inputs.play_hosts],
        "allow_ephemeral": variables.flag("holdfast_allow_ephemeral"),
        "renew_expired_ca": True,  # The plan checks the controller's clock.
    }
    settings = {name: variables.value(f"holdfast_pki_{name}") for name in PKI}
    settings["clients"] = variables.value("holdfast_pki_client_names")
    for name, value in settings.items():
        if value is not None:
            options[name] = value
    if inputs.rotation == "certificates":
        options["new_keys"] = True
        options["older_than"] = rotated_after(inputs)
    elif inputs.rotation:
        options["ca_rotation"] = inputs.rotation.removeprefix("ca_")
    return options


def rotated_after(inputs: RunInputs) -> int:
    """Return the age in days from which rotate_certificates replaces a certificate.

    It is normally one day, so that repeating an interrupted run does not replace the new certificates again.
    """
    return 0 if inputs.use_override(overrides.YOUNG_CERTIFICATES) else 1
