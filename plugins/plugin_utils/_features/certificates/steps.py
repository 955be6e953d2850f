# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of the playbook renew_certificates, which runs unattended and so must change nothing else."""

from __future__ import annotations

import os
import time
import typing as t

from ....module_utils._base import overrides
from ....module_utils._base.errors import RaftError
from ....module_utils._base.next_steps import printed
from ....module_utils._base.waiter import Waiter
from ....module_utils._cluster.models import Node
from ....module_utils._host.pki import ca_checks, certificate, chain, store
from ..._plan import addresses
from ..._plan.changes import describe, left_to_do, of_run
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs
from ..servers.certificates import plan_installation
from ..servers.options import ca_name, pki_options
from ..servers.plan import BuildPlan
from ..status import closing, leaders

RELOAD_TIMEOUT_S = 5


def hosts(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> BuildPlan:
    """Plan which hosts to inspect: none, unless the collection issues their certificates."""
    return {} if _issues(inputs) else {"managed_hosts": [], "unmanaged_hosts": []}


def renew(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> Plan:
    """Plan the renewal for the hosts that have a certificate.

    Raise RaftError if a certificate would change in another way too, unless all servers have lost their clients.
    """
    if not _issues(inputs):
        return {
            "installing": [],
            "warnings": [f"nothing was renewed, because the certificates of {inputs.name} come from elsewhere"],
        }
    pki = pki_options(inputs)
    certificates = inputs.paths.certificates
    installed = []
    for host, member in inputs.members.items():
        inspection = inputs.registered(host).inspection
        if inspection.get("certificate") and not inputs.hostvars[host].get("holdfast_tls_cert"):
            path = f"{certificates.directory}/{host}.pem"
            installed.append(
                ca_checks.HostCertificates(host, member.url, inspection["ca"], inspection["certificate"], own=path)
            )
    if not installed:
        raise RaftError(f"No host of {inputs.name} has a certificate to renew. Run the playbook build first")
    names = [entry.host for entry in installed]
    pki["servers"] = [server for server in pki["servers"] if server["host"] in names]
    ca_checks.check(
        ca_checks.ControllerCa(certificates.ca, os.path.join(certificates.directory, "ca.key"), ca_name(inputs)),
        installed,
    )
    due = store.due(pki)
    if not all(map(_has_expired, installed)):  # Otherwise build could not help, if it needs the API.
        _check_only_renewals(inputs, due)
    reissued = [entry for entry in installed if f"{entry.host}.pem" in due]
    ca_checks.check_reissued(certificates.ca, reissued, new_keys=False)
    left_alone = [host for host in inputs.hosts_losing(overrides.OLDER_CERTIFICATES) if host not in names]
    inputs.accept_loss(overrides.OLDER_CERTIFICATES, left_alone)
    installing = [host for host in names if due or not inputs.registered(host).is_up_to_date]
    return {"installing": installing, **plan_installation(inputs, run_module, pki, bool(due))}


def check_result(inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> ModuleResult:
    """Run the closing check. Raise RaftError if the servers reject their clients after the renewal of the CA.

    The shared check misses that: an expired CA hides the leader from the start, so the run seems to need none.
    """
    has_new_ca = plan["ca"] in plan.get("client_files", {}) and not inputs.check_mode
    if has_new_ca and inputs.listener_setting("tls_client_ca_file") and not plan["before"]["leaders"]:
        _check_accepts_clients(inputs, run_module, plan)
    return closing.check_result(inputs, run_module, plan)


def _check_accepts_clients(inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> None:
    """Raise RaftError if no leader responds, and the TLS handshake fails with a server that has the new files."""
    changes = of_run(inputs, plan)
    updated_hosts = [host for change in changes for host in change.updated]
    waiter = Waiter(min(inputs.wait_timeout, RELOAD_TIMEOUT_S))
    while True:
        nodes = leaders.read_nodes(inputs, run_module, inputs.wanted)
        rejecting_hosts = [host for host, node in nodes.items() if host in updated_hosts and _may_reject(node)]
        if not rejecting_hosts or any(node.is_leader for node in nodes.values()):
            return
        if not waiter.left():
            break
        time.sleep(1)

    cause = (
        f"cluster {inputs.name} is not in service: the TLS handshake still fails with {', '.join(rejecting_hosts)}. "
        "OpenBao and Vault verify their clients with the old CA until they restart. The renewal was not undone"
    )
    raise RaftError("\n".join([cause, *describe(inputs, changes), *printed(left_to_do(inputs, changes))]))


def _may_reject(node: Node) -> bool:
    """Return whether a server ends each connection. With TLS 1.3, its alert about the certificate is often lost."""
    return node.untrusted or (node.silent and node.port_state == "open")


def _has_expired(installed: ca_checks.HostCertificates) -> bool:
    period = chain.accepted_period(installed.certificate, installed.ca)
    return period is not None and period.end <= time.time()


def _check_only_renewals(inputs: RunInputs, due: t.Mapping[str, list[str]]) -> None:
    for file, reasons in due.items():
        if other_reasons := sorted(set(reasons) - {certificate.EXPIRES_SOON, certificate.KEY_MODE}):
            advice = addresses.api_change_advice(inputs) or "Run the playbook build"
            raise RaftError(
                f"{file} needs more than a renewal ({', '.join(other_reasons)}). Nothing was changed. {advice}"
            )


def _issues(inputs: RunInputs) -> bool:
    return inputs.paths.certificates.own_ca and not inputs.foreign(installs=True)
