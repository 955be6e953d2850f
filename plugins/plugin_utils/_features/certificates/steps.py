# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of the playbook renew_certificates, which runs unattended and so must change nothing else."""

from __future__ import annotations

import os

from ....module_utils._base.errors import RaftError
from ....module_utils._host.pki import ca_checks, certificate, store
from ..._plan.modules import RunModule
from ..._plan.plan import Plan
from ..._plan.result import PlanResult
from ..servers.options import ca_name, pki_options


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
    pki = pki_options(plan)
    certificates = plan.paths.certificates
    installed = []
    for host, member in plan.members.items():
        inspection = plan.registered(host).inspection
        if inspection.get("certificate") and not plan.hostvars[host].get("holdfast_tls_cert"):
            path = f"{certificates.directory}/{host}.pem"
            installed.append(
                ca_checks.HostCertificates(host, member.url, inspection["ca"], inspection["certificate"], own=path)
            )
    if not installed:
        raise RaftError(f"No host of {plan.name} has a certificate to renew. Run the playbook build first")
    names = [entry.host for entry in installed]
    pki["servers"] = [server for server in pki["servers"] if server["host"] in names]
    ca_checks.check(
        ca_checks.ControllerCa(certificates.ca, os.path.join(certificates.directory, "ca.key"), ca_name(plan)),
        installed,
    )
    due = store.due(pki)
    for file, reasons in due.items():
        if other_reasons := sorted(set(reasons) - {certificate.EXPIRES_SOON, certificate.KEY_MODE}):
            raise RaftError(
                f"{file} needs more than a renewal ({', '.join(other_reasons)}). Nothing was changed. Run the playbook "
                "build"
            )
    ca_checks.check_newest(certificates.ca, installed, [name for name in names if f"{name}.pem" in due], new_keys=False)
    return {"installing": names, "pki": pki, "certificates_due": bool(due)}


def _issues(plan: Plan) -> bool:
    return plan.paths.certificates.own_ca and not plan.foreign(installs=True)
