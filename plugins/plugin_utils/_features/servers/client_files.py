# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The files that a run changes and that clients need: the CA and the client certificates."""

from __future__ import annotations

import os
import time
import typing as t

from ....module_utils._base import pem
from ....module_utils._base.next_steps import NextStep
from ....module_utils._base.products import HOLDFAST
from ....module_utils._base.text import utc_time
from ....module_utils._host.pki import certificate, chain, rotation, x509
from ....module_utils._host.pki.chain import readable_certificates
from ..._plan import addresses, command_line
from ..._plan.plan import Plan
from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs
from .options import ca_name, server_versions

CA = "ca.pem"
AT_ONCE = 0.0


def find_changed(inputs: RunInputs, hosts: t.Iterable[str], issued: t.Collection[str]) -> dict[str, str]:
    """Return the clients' deadline for each file, by path. `issued` names the files that get a new certificate."""
    return {**_changed_ca(inputs, hosts, issued), **_changed_client_certificates(inputs, issued)}


def _changed_ca(inputs: RunInputs, hosts: t.Iterable[str], issued: t.Collection[str]) -> dict[str, str]:
    """Return the CA file and the time by which the clients need it, or nothing if their copies are current."""
    certificates = inputs.paths.certificates
    is_issued = CA in issued and certificates.own_ca and inputs.rotation != "ca_switch"
    has_had_clients = os.path.isfile(inputs.paths.keys.shares_file) or inputs.variables.has("_hf_replaced")
    if is_issued and has_had_clients and not pem.read(certificates.ca):  # A lost CA is replaced.
        return {certificates.ca: _deadline(AT_ONCE)}

    ends = _ends_of_old_copies(inputs, hosts, is_issued)
    stage = rotation.next_stage(certificates.directory)
    if not ends:
        drops_old_ca = inputs.rotation == "ca_finish" and stage == rotation.FINISH
        return {certificates.ca: "that should stop trusting the old CA. There is no deadline"} if drops_old_ca else {}
    if inputs.rotation == "ca_switch":
        return {certificates.ca: _deadline(AT_ONCE)}
    has_next_ca = inputs.rotation == "ca_begin" or stage == rotation.SWITCH
    return {certificates.ca: _deadline(min(ends), "ca_switch" if has_next_ca else "")}


def _ends_of_old_copies(inputs: RunInputs, hosts: t.Iterable[str], is_issued: bool) -> list[float]:
    """Return when each outdated copy of the CA file stops working. `is_issued` means that this run changes the CA.

    The clients' copies are unknown, so they are assumed to equal the hosts'.
    """
    current_pem = pem.read(inputs.paths.certificates.ca)
    ends = []
    if is_issued and current_pem:
        ends.append(_end_of_own_ca(inputs, current_pem, current_pem))
    for host in hosts:
        old_pem = inputs.registered(host).inspection.get("ca", "")
        old_cas = readable_certificates(old_pem)
        is_current = not is_issued and set(readable_certificates(current_pem)) <= set(old_cas)
        if not old_cas or is_current:
            continue
        if inputs.paths.certificates.own_ca:
            ends.append(_end_of_own_ca(inputs, old_pem, current_pem))
        else:
            ends.append(_end_of_trust(old_pem, pem.read(addresses.certificate_file(inputs, host))))
    return ends


def _end_of_own_ca(inputs: RunInputs, old_pem: str, current_pem: str) -> float:
    """Return the time until which the CAs in `old_pem` can verify the certificates that this run's CA signs."""
    signers = readable_certificates(current_pem)[:1]
    if not signers or x509.common_name(signers[0]) != ca_name(inputs)[: certificate.MAX_COMMON_NAME_LENGTH]:
        return AT_ONCE
    earlier_versions = [ca for ca in readable_certificates(old_pem) if x509.issued_by(signers[0], ca)]
    return max((x509.not_after(ca).timestamp() for ca in earlier_versions), default=AT_ONCE)


def _end_of_trust(old_pem: str, chain_pem: str) -> float:
    """Return the time until which the CAs in `old_pem` can verify a server's certificate."""
    old_cas = readable_certificates(old_pem)
    anchors = [ca for ca in chain.issuers(readable_certificates(chain_pem), old_cas) if ca in old_cas]
    return chain.common_period(anchors).end if anchors else AT_ONCE


def _changed_client_certificates(inputs: RunInputs, issued: t.Iterable[str]) -> dict[str, str]:
    """Return each client certificate that the run replaces, with its client's deadline."""
    certificates = inputs.paths.certificates
    ca = pem.read(os.path.join(certificates.directory, CA))
    deadlines = {}
    for name in issued:
        path = os.path.join(certificates.directory, name)
        previous = readable_certificates(pem.read(path)) if name.startswith("client-") else []
        if not previous:
            continue
        issuers = chain.issuers(previous, readable_certificates(ca))
        end = chain.common_period([*previous, *issuers]).end if issuers else AT_ONCE
        deadlines[path] = _deadline(end, "ca_finish" if inputs.rotation == "ca_switch" else "")
    return deadlines


def _deadline(end: float, next_stage: str = "") -> str:
    """Return the words for the time by which a client needs a file. The rotation's next stage may come earlier."""
    if end <= time.time():
        return "now, because the old one no longer works"
    deadline = f"by {utc_time(end)}, when the old one expires"
    return f"before holdfast_rotate={next_stage}, and at the latest {deadline}" if next_stage else deadline


def of_client_files(inputs: RunInputs, plan: Plan, has_updated_jobs: bool = False) -> t.Iterator[Change]:
    """Yield a warning for each changed file that clients need, and the commands for the CA's other users."""
    verb = "would change" if inputs.check_mode else "has changed"
    deadlines = plan.get("client_files", {})
    if inputs.variables.flag("_hf_rebuilt"):
        deadlines = {**deadlines, **(inputs.variables.value("_hf_first_client_files") or {})}
    for path, deadline in deadlines.items():
        if path == plan["ca"]:
            warning = f"{path} {verb}. Give it to every client {deadline}"
            yield Change(warning=warning, next_steps=_ca_commands(inputs, plan, has_updated_jobs))
        else:
            yield Change(warning=f"{path} {verb}. Give it and its key to that client {deadline}")


def _ca_commands(inputs: RunInputs, plan: Plan, has_updated_jobs: bool) -> list[NextStep]:
    purposes = {}
    if inputs.schedule_state == "present" and not has_updated_jobs:
        purposes["snapshot_schedule"] = "gives the snapshot job the new CA"
    if inputs.listener_setting("tls_client_ca_file") and server_versions(inputs) != [HOLDFAST.name]:
        if plan["before"]["leaders"]:
            purposes["rolling_restart"] = "the servers read tls_client_ca_file only when they start"
        else:  # They may reject the controller already, and a rolling restart needs their API.
            purposes["status"] = "names the servers that need a restart to read tls_client_ca_file"
    commands = []
    for name, purpose in purposes.items():
        if name != inputs.playbook.name:
            commands.append(NextStep(command_line.for_this_inventory(name, inputs.variables), purpose))
    return commands
