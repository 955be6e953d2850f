# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of the playbook renew_certificates, which runs unattended and so must change nothing else."""

from __future__ import annotations

import os

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._pki import ca_checks, certificate, store
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.modules import RunModule
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import PlanResult
from ansible_collections.holdfast.raft.plugins.plugin_utils._steps.build import ca_name, pki_options


def hosts(plan: Plan, _run_module: RunModule, _earlier: PlanResult) -> PlanResult:
    """Plan which hosts to inspect: none, unless the collection issues their certificates."""
    return {} if _issues(plan) else {"managed_hosts": [], "unmanaged_hosts": []}


def renew(plan: Plan, _run_module: RunModule, _earlier: PlanResult) -> PlanResult:
    """Plan the renewal for the hosts that have a certificate.

    Raise RaftError if a certificate would change in another way too.
    """
    if not _issues(plan):
        return {
            "installing": [],
            "warnings": [f"nothing was renewed, because the certificates of {plan.name} come from elsewhere"],
        }
    pki, own = pki_options(plan), plan.paths.certificates
    installed = [
        ca_checks.HostCertificates(host, member.url, seen["ca"], seen["certificate"], own=f"{own.directory}/{host}.pem")
        for host, member in plan.members.items()
        if (seen := plan.registered(host).inspection).get("certificate")
        and not plan.hostvars[host].get("holdfast_tls_cert")
    ]
    if not installed:
        raise RaftError(f"No host of {plan.name} has a certificate to renew. Run the playbook build first")
    names = [one.host for one in installed]
    pki["servers"] = [server for server in pki["servers"] if server["host"] in names]
    ca_checks.check(ca_checks.ControllerCa(own.ca, os.path.join(own.directory, "ca.key"), ca_name(plan)), installed)
    due = store.due(pki)
    for file, reasons in due.items():
        if others := sorted(set(reasons) - {certificate.EXPIRES_SOON, certificate.KEY_MODE}):
            raise RaftError(
                f"{file} needs more than a renewal ({', '.join(others)}). Nothing was changed. Run the playbook build"
            )
    ca_checks.check_newest(own.ca, installed, [name for name in names if f"{name}.pem" in due], new_keys=False)
    return {"installing": names, "pki": pki, "certificates_due": bool(due)}


def _issues(plan: Plan) -> bool:
    return plan.paths.certificates.own_ca and not plan.foreign(installs=True)
