# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's part of a rollback: finding the server again, and restoring the stored certificates."""

from __future__ import annotations

import datetime

from ....module_utils._base import secret_files
from ....module_utils._base.address import covers, is_same_url, url
from ....module_utils._base.durable import write_credential
from ....module_utils._base.errors import RaftError
from ....module_utils._host.pki import certificate, x509
from ..._plan import addresses
from ..._plan.modules import RunModule, raft_info
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs


def locate(inputs: RunInputs, run_module: RunModule, plan: Plan) -> ModuleResult:
    """Return the addresses of the server that was rolled back on the `host` in `result`.

    The inventory's API address is preferred while it works, because a server may advertise its load balancer. If the
    server has kept the change, `error` adds that to the error in `result`.
    """
    host = inputs.result["host"]
    member = plan["members"][host]
    inspection = inputs.registered(host).inspection
    address = member["url"]
    configured = url(inspection.get("api_addr") or address)
    # The unseal keys go there, so the address must be verified by TLS.
    if not is_same_url(configured, address) and configured.startswith("https://"):
        if address in raft_info(run_module, url=[address, configured], probe=False).not_answering:
            address = configured
    error = inputs.result.get("error", "")
    if inspection.get("keeps_change"):
        error = (
            f"{error.rstrip('.')}. {host} was not rolled back, because its previous version may be older than the "
            "leader's. It keeps its new version, configuration and certificate"
        )
    return {
        "error": error,
        "url": address,
        "cluster_addr": inspection.get("cluster_addr") or member["cluster_addr"],
        "urls": list(dict.fromkeys([address, *plan["api"]["url"]])),
        "url_of": {**plan["url_of"], member["node_id"]: address},
    }


def restore_certificates(inputs: RunInputs) -> list[str]:
    """Store the certificates again that hosts have kept or got back in a failed build. Return the errors."""
    if inputs.check_mode or not inputs.playbook.builds:
        return []
    errors = []
    for host in inputs.initial_hosts:
        inspection = inputs.registered(host).inspection
        has_the_change = inspection.get("restart") is False  # The result of a rollback lacks this key.
        if has_the_change or not inspection.get("certificate") or not addresses.issues_certificate(inputs, host):
            continue
        try:
            _restore_certificate(inputs, host, f"{inspection['certificate']}\n".encode())
        except (RaftError, OSError) as exc:
            errors.append(f"The certificate of {host} on this controller was not restored ({exc}): run build again")
    return errors


def _restore_certificate(inputs: RunInputs, host: str, installed: bytes) -> None:
    """Replace a stored certificate that lacks a name of the `installed` one, if that suits the stored key and CA."""
    chain = certificate.certificates_in(installed)
    stored_names = addresses.stored_names(inputs, host)
    if not chain or not stored_names or all(covers(stored_names, name) for name in x509.host_names(chain[0])):
        return
    key = secret_files.read(f"{inputs.paths.certificates.directory}/{host}.key")
    ca = secret_files.read(inputs.paths.certificates.ca)
    if not certificate.validation_errors(installed, key, ca, datetime.datetime.now(datetime.UTC)):
        write_credential(addresses.certificate_file(inputs, host), installed, 0o644)
