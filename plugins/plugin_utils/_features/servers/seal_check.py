# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The refusal to restart a server whose auto-unseal does not work. See decision 54."""

from __future__ import annotations

import typing as t

from ....module_utils._base import overrides
from ....module_utils._base.errors import RaftError
from ....module_utils._base.products import HOLDFAST
from ....module_utils._base.results import HostInfo, Preflight
from ....module_utils._host.probing import Probes
from ....module_utils._host.seal.key_service import KEY_SERVICES
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult
from ..._plan.run_inputs import RunInputs
from .plan import BuildPlan


def plan_test(inputs: RunInputs, preflight: Preflight) -> BuildPlan:
    """Choose the hosts that try their seal. Raise RaftError if the API has shown that a restart would fail."""
    unsealed = [host for host in preflight["restarting"] if host not in preflight["unsealing"]]
    hosts = [host for host in unsealed if not _gets_new_seal(inputs, host)]
    errors = {host: error for host, error in preflight["seal_errors"].items() if host in hosts}
    has_key_service = preflight["seal_type"] in KEY_SERVICES
    is_holdfast = preflight["product"] == HOLDFAST.name
    has_untested_file = preflight["seal_type"] == "static" and not is_holdfast
    testing_hosts = hosts if has_key_service or has_untested_file else []
    if (errors or testing_hosts) and inputs.use_override(overrides.SEAL_TEST):
        return {}
    # The host may have new credentials. But only holdfast itself can tell whether its root key is decrypted.
    if is_holdfast or not has_key_service:
        _refuse(errors)
    return {"testing_seal": testing_hosts, "seal_errors": errors}


def _gets_new_seal(inputs: RunInputs, host: str) -> bool:
    """Return whether the restart changes the seal's settings, which may be the repair."""
    seal = inputs.registered(host).inspection.get("seal", {})
    return bool(seal.get("changes")) and not inputs.reboots


def check_seals(inputs: RunInputs, _run_module: RunModule, plan: BuildPlan) -> ModuleResult:
    """Raise RaftError unless the seal works on each tested host. Where it could not be tried, the API decides."""
    errors = {}
    for host in plan["testing_seal"]:
        report = inputs.registered(host).host_info
        error = report.get("seal_error")
        if error is None:
            error = plan["seal_errors"].get(host) or _other_error(report)
        if error:
            errors[host] = error
    _refuse(errors)
    return {}


def _other_error(report: HostInfo) -> str:
    """Return why a static key's file is unusable, or the unknown error that has ended the test, or ""."""
    causes = [obstacle["cause"] for obstacle in report.get("obstacles", ()) if obstacle.get("is_seal_key")]
    failures = [str(check) for check in Probes.from_result(report).failed if check.kind in ("key_service", "host")]
    return "; ".join([*causes, *failures])


def _refuse(errors: t.Mapping[str, str]) -> None:
    if errors:
        reasons = "; ".join(dict.fromkeys(errors.values()))
        raise RaftError(
            f"{', '.join(errors)}: the seal does not work, so a restart would leave the server sealed ({reasons}). "
            "Nothing was restarted. Repair the key service, or give the seal new credentials. If the restart brings "
            f"the repair in another way, set {overrides.SEAL_TEST.setting}",
            overrides.SEAL_TEST.symptom,
        )
