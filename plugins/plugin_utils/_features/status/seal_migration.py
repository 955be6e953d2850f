# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The detection of a seal migration during a run. Earlier snapshots then need the old seal. No I/O."""

from __future__ import annotations

import typing as t

from ....module_utils._cluster.models import Node
from ....module_utils._cluster.seal import blocks
from ....module_utils._cluster.seal.unseal import SHAMIR
from ..._plan.plan import Plan
from ..._plan.run_inputs import RunInputs


class SealState(t.NamedTuple):
    """A cluster's seal, or "" if that is unknown, and whether a migration has begun but not ended."""

    seal_type: str
    migrates: bool


def state_of(nodes: t.Iterable[Node]) -> SealState:
    """Return the leader's seal, or else that of all servers. During a migration, standbys get the new seal first."""
    members = [node for node in nodes if node.initialized]
    witnesses = [node for node in members if node.is_leader] or members
    seal_types = {node.seal_type for node in witnesses}
    return SealState(seal_types.pop() if len(seal_types) == 1 else "", any(node.migrates for node in witnesses))


def old_seal(inputs: RunInputs, plan: Plan) -> str:
    """Return the type of the seal before the run, from the servers or else from their configuration, or ""."""
    return plan["before"].get("seal_type") or configured_seal(inputs)


def configured_seal(inputs: RunInputs) -> str:
    """Return the seal in the hosts' configuration at their last inspection, or "". A restart inspects them again."""
    return _common_seal(inputs, "configured")


def predicted_seal(inputs: RunInputs, plan: Plan) -> str:
    """Return the seal that a run in check mode would leave, or "" if that is unknown or the leader keeps running."""
    leaders = plan["before"]["leaders"]
    restarting = plan.get("restarting", ())
    if inputs.reboots or not all(host in restarting and host in inputs.play_hosts for host in leaders):
        return ""
    return _common_seal(inputs, "wanted")


def has_ended(inputs: RunInputs, plan: Plan, state: SealState) -> bool:
    """Return whether a migration has ended during this run, even if an earlier run began it."""
    if inputs.check_mode or "before" not in plan or state.migrates or not state.seal_type:
        return False
    return plan["before"].get("seal_migrates", False) or old_seal(inputs, plan) not in ("", state.seal_type)


def returns_to_unseal_keys(inputs: RunInputs) -> bool:
    """Return whether the run takes auto-unseal away from a server with data."""
    return _seals(inputs, "wanted") == {SHAMIR} and _seals(inputs, "configured") != {SHAMIR}


def _common_seal(inputs: RunInputs, version: t.Literal["configured", "wanted"]) -> str:
    """Return the seal that the configuration of all hosts with data enables, or ""."""
    seal_types = _seals(inputs, version)
    return seal_types.pop() if len(seal_types) == 1 else ""


def _seals(inputs: RunInputs, version: t.Literal["configured", "wanted"]) -> set[str]:
    seal_types = set()
    for host in inputs.play_hosts:
        inspection = inputs.registered(host).inspection
        seal = inspection.get("seal", {})
        is_installed = inspection.get("has_data") and inspection.get("storage")
        # `wanted` is None if a setting or an environment variable chooses the seal.
        if is_installed and seal.get("wanted") is not None and blocks.UNKNOWN not in seal[version]:
            seal_types.add(blocks.enabled(seal[version]))
    return seal_types
