# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for the certificates that a run issues or installs."""

from __future__ import annotations

import time
import typing as t

from ....module_utils._base import overrides, pem
from ....module_utils._base.errors import RaftError
from ....module_utils._host.pki import ca_checks, certificate, chain, rotation, store
from ....module_utils._host.pki.chain import Period
from ..._plan import addresses
from ..._plan.modules import RunModule
from ..._plan.plan import Options, Plan
from ..._plan.run_inputs import RunInputs
from ..status import leaders
from . import clocks, old_addresses
from .client_files import CA, find_changed

DAY_S = 86400


def plan_installation(inputs: RunInputs, run_module: RunModule, pki: Options, is_due: bool) -> Plan:
    """Return the plan entries for the certificates. Raise RaftError if clients would reject one.

    `pki` has the options of holdfast_pki, which the run calls only if `is_due`.
    """
    issued = _issued_files(inputs, pki) if is_due else []
    hosts = []
    for host in inputs.wanted:
        if host in inputs.play_hosts and inputs.registered(host).inspection and host not in inputs.own_certificates:
            hosts.append(host)
    _judge_older(inputs, issued)
    old_addresses.check(inputs, run_module, hosts, issues=is_due)

    periods = {**_copied_periods(inputs, hosts, issued), **_issued_periods(pki, issued)}
    if periods:
        is_overridden = overrides.CONTROLLER_CLOCK.name in inputs.override_names
        if warning := clocks.check(periods, _clock_offsets(inputs, run_module, hosts), is_overridden):
            inputs.warn(warning)

    return {"pki": pki, "certificates_due": is_due, "client_files": find_changed(inputs, hosts, issued)}


def _judge_older(inputs: RunInputs, issued: t.Collection[str]) -> None:
    """Accept a certificate that is older than its host's if the run reissues it first, or if the user wants it.

    With the collection's own CA, the better remedy is to issue new keys for all hosts.
    """
    check = overrides.OLDER_CERTIFICATES
    hosts = inputs.hosts_losing(check)
    kept = [host for host in hosts if f"{host}.pem" not in issued]
    if kept and (inputs.paths.certificates.own_ca or not inputs.use_override(check)):
        error = ca_checks.newer_error(kept, addresses.certificate_file(inputs, kept[0]))
        raise RaftError(error, check.symptom)
    inputs.accept_loss(check, hosts)


def _issued_files(inputs: RunInputs, pki: Options) -> list[str]:
    """Return the names of the files that get a new certificate, without those that nobody uses."""
    due = store.due(pki)
    files = [name for name, reasons in due.items() if name.endswith(".pem") and reasons != [rotation.FINISHED]]
    if CA in files and pki.get("ca_rotation") == rotation.SWITCH:  # A prediction still sees the old CA.
        files += [f"client-{name}.pem" for name in inputs.variables.names("holdfast_pki_client_names")]
    unused = [f"{host}.pem" for host in inputs.wanted if not addresses.issues_certificate(inputs, host)]
    if len(unused) == len(inputs.wanted) and not inputs.paths.certificates.own_ca:
        unused.append(CA)
    return [name for name in files if name not in unused]


def _issued_periods(pki: Options, issued: t.Iterable[str]) -> dict[str, Period]:
    now = time.time()
    periods = {}
    for name in issued:
        option = "ca_valid_days" if name == CA else "valid_days"
        days = float(pki.get(option, store.SPEC[option]["default"]))
        periods[name] = Period(now - certificate.CLOCK_SKEW.total_seconds(), now + days * DAY_S)
    return periods


def _copied_periods(inputs: RunInputs, hosts: t.Iterable[str], issued: t.Collection[str]) -> dict[str, Period]:
    """Return the validity of the controller's existing certificates that the hosts lack."""
    ca = pem.read(inputs.paths.certificates.ca)
    periods = {}
    for host in hosts:
        inspection = inputs.registered(host).inspection
        if f"{host}.pem" in issued or not (inspection.get("planned") or inspection.get("restart")):
            continue
        path = addresses.certificate_file(inputs, host)
        period = chain.accepted_period(pem.read(path), ca)
        installed_period = chain.accepted_period(inspection.get("certificate", ""), inspection.get("ca", ""))
        # The role refuses a certificate that is not valid by the controller's own clock.
        if period and period != installed_period and period.contains(time.time()):
            periods[path] = period
    return periods


def _clock_offsets(inputs: RunInputs, run_module: RunModule, hosts: t.Iterable[str]) -> dict[str, float]:
    """Return the offset of each server's clock, or else of its host's. Servers outside the run count too."""
    offsets = {}
    for host in hosts:
        inspection = inputs.registered(host).inspection
        if "clock_offset" in inspection:
            offsets[host] = inspection["clock_offset"]
    stopped = [host for host in offsets if not inputs.registered(host).inspection.get("running")]
    may_respond = [host for host in inputs.wanted if host not in stopped]
    for host, node in leaders.read_nodes(inputs, run_module, may_respond).items():
        if node.clock_offset is not None:
            offsets[host] = node.clock_offset
    return offsets
