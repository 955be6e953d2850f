# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The options that the inventory gives the checks before a run, raft_bootstrap and holdfast_pki."""

from __future__ import annotations

import functools
import json
import typing as t

from ....module_utils._base import overrides
from ....module_utils._base.results import Preflight
from ....module_utils._features.servers.preflight import preflight
from ....module_utils._features.servers.request import HostFacts, Request
from ..._plan.inventory.hosts import Member
from ..._plan.inventory.registered import Registered
from ..._plan.inventory.values import Variables, absolute
from ..._plan.modules import RunModule
from ..._plan.plan import Options
from ..._plan.run_inputs import RunInputs

# Variables of the holdfast_pki role that the playbooks also read.
PKI = ("ca_common_name", "ca_valid_days", "valid_days", "renew_before_days")


def preflight_host(member: Member, values: Variables, present: bool) -> HostFacts:
    """Return a server and the facts gathered from its host, as input for the checks of preflight.py.

    `present` is true if the host is in the play.
    """
    inspection = Registered(values).inspection if present else {}
    if unit := Registered(values).unit.get("status"):
        inspection = {"has_data": True, "running": unit.get("ActiveState") == "active"}
    return {
        "host": member.host,
        "node_id": member.node_id,
        "url": member.url,
        "non_voter": member.non_voter,
        "present": present,
        "state": bool(inspection.get("has_data")),
        "running": bool(inspection.get("running")),
        "restart": bool(inspection.get("restart")),
        "ca": str(inspection.get("ca") or ""),
        "certificate": str(inspection.get("certificate") or ""),
        "tls_cert": absolute(values.get("holdfast_tls_cert")),
        "tls_key": absolute(values.get("holdfast_tls_key")),
        "new_defaults": False,
        "seal": dict(inspection.get("seal") or {}),
        "audit_blocks": inspection.get("audit_blocks") or {},
    }


def preflight_hosts(inputs: RunInputs) -> list[HostFacts]:
    members = inputs.members.items()
    return [preflight_host(member, inputs.hostvars[host], host in inputs.play_hosts) for host, member in members]


def run_preflight(inputs: RunInputs, run_module: RunModule, request: Request) -> Preflight:
    """Return the work of a run. Raise RaftError if this controller could not complete it."""
    paths = inputs.paths
    return run_module(
        functools.partial(preflight, request=request),
        ca_cert=paths.certificates.ca or paths.certificates.trusted,
        shares_file=paths.keys.shares_file,
        shares_command=paths.keys.shares_command,
    )


def request_of(inputs: RunInputs, hosts: t.Sequence[HostFacts]) -> Request:
    """Return the request that builds and rolling restarts share."""
    variables = inputs.variables
    paths = inputs.paths
    audit = inputs.variables.value("holdfast_audit")
    audit_devices = None
    restores_old_units = inputs.playbook.name == "adopt" and variables.flag("holdfast_undo_adoption")
    if audit and server_versions(inputs) and not inputs.reboots and not restores_old_units:
        audit_devices = json.dumps(audit, default=str)
    return Request(
        hosts=hosts,
        servers=server_versions(inputs),
        audit_devices=audit_devices,
        installs_ca=bool(paths.certificates.ca),
        ca_common_name=ca_name(inputs),
        new_ca=variables.flag("holdfast_pki_new_ca"),
        certificate_dir=paths.certificates.directory,
        own_certificates=inputs.own_certificates,
        override=inputs.override_names,
        leave_sealed=inputs.leave_sealed,
        ha_storage=inputs.in_database,
        **new_cluster(inputs),
    )


def server_versions(inputs: RunInputs) -> list[str]:
    """Return the products and versions that the hosts will run, such as `Vault 2.0.1`."""
    servers = [inputs.registered(host).inspection.get("server") for host in inputs.play_hosts]
    return sorted(set(filter(None, servers)))


def new_cluster(inputs: RunInputs) -> Options:
    """Return the initialization options of a new cluster, for those checks and raft_bootstrap."""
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
