# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The check that a new host has the lasting variables of the members. holdfast_node has no record for it yet."""

from __future__ import annotations

import typing as t

from ....module_utils._base.errors import NothingChanged
from ....module_utils._base.products import KINDS
from ....module_utils._base.results import Preflight
from ....module_utils._cluster import module_base
from ....module_utils._host.configuration import lasting
from ..._plan import members
from ..._plan.modules import RunModule
from ..._plan.run_inputs import RunInputs
from .options import server_versions


def check_variables(inputs: RunInputs, run_module: RunModule, preflight: Preflight) -> None:
    """Raise NothingChanged if a host would join without a variable that is set for all members.

    If --limit leaves out the members, the controller's record and the leader's audit devices stand in for them.
    """
    new_hosts = [host for host in preflight["joining"] if not inputs.registered(host).inspection.get("has_data")]
    if not preflight["initialized"] or not new_hosts:
        return
    old_hosts = [host for host in inputs.wanted if host in inputs.play_hosts and host not in new_hosts]
    if old_hosts:
        expected = members.shared_variables(inputs.registered(host).inspection for host in old_hosts)
    else:
        record = members.read_if_intact(inputs.paths.mark)
        expected = set(record.variables or ()) if record else set()
    for host in new_hosts:
        if missing := expected - _defined(inputs, host):
            raise NothingChanged(
                f"the cluster's servers have {', '.join(sorted(missing))}, which this run does not define for {host}. "
                f"Use the inventory and the options that they were built with. If {host} is to differ, set "
                f"{lasting.removal(missing)} for it"
            )
    if not old_hosts and preflight["has_leader"] and preflight["token"]:
        _check_audit(inputs, run_module, [host for host in new_hosts if lasting.AUDIT not in _defined(inputs, host)])


def _defined(inputs: RunInputs, host: str) -> set[str]:
    return set(inputs.registered(host).inspection.get("defined_variables", ()))


def _check_audit(inputs: RunInputs, run_module: RunModule, hosts: t.Sequence[str]) -> None:
    """Refuse hosts without holdfast_audit if the cluster has a device. A leader drops those that it lacks."""
    products = [KINDS[server.partition(" ")[0]] for server in server_versions(inputs)]
    if not hosts or not any(product.declares_audit for product in products):
        return
    if devices := run_module(_audit_devices):
        raise NothingChanged(
            f"the cluster has the audit device {', '.join(devices)}, and this run does not define {lasting.AUDIT} for "
            f"{', '.join(hosts)}, so the audit log could stop with the next leader. Put that variable into the "
            f"inventory. If no server has it, set {lasting.removal([lasting.AUDIT])}"
        )


def _audit_devices(caller: module_base.Caller) -> list[str]:
    return sorted(module_base.cluster_of(caller).leader().get("sys/audit").data)
