# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The check of a change to holdfast_seal, before a server starts with it."""

from __future__ import annotations

from ..._base import overrides
from ..._base.errors import Refused
from ..._cluster.models import Node
from ..._cluster.module_base import Caller
from ..._cluster.seal import blocks
from ..._cluster.snapshot.present import present_state
from ..._http.client import Client, Settings
from .request import Request
from .work import UNCHANGED, common_seal_type, leader_among


def check_seal(module: Caller, request: Request, nodes: list[Node], settings: Settings) -> None:
    """Refuse a seal with which a server would not start, or would stay sealed."""
    hosts = [entry for entry in request.hosts if entry["seal"]]
    for entry in hosts:
        if entry["seal"]["missing"]:
            raise Refused(
                f"holdfast_seal lacks {' and '.join(entry['seal']['missing'])}, which {entry['host']} needs; "
                f"{UNCHANGED}"
            )
    seals = [entry["seal"] for entry in hosts]
    changed = [seal["wanted"] for seal in seals if seal["wanted"] not in (None, seal["configured"])]
    configured = [entry["seal"]["configured"] for entry in hosts if entry["state"]]
    if not changed or not configured:
        return

    leader_node = leader_among(nodes)
    state = None
    if leader_node and settings.token:
        state = present_state(Client(leader_node.url, settings))
    if state:
        protection = blocks.Protection(state.seal_type, state.seal_key_id)
    else:
        seal_type = common_seal_type(node for node in nodes if not node.migrates)
        protection = blocks.Protection(seal_type)

    force = overrides.SEAL_CHANGE.name in request.override
    for wanted in changed:
        problem = blocks.change_error(wanted, configured, protection, force)
        if problem:
            is_certain = blocks.change_error(wanted, configured, protection, force=True)
            raise Refused(f"{problem}. Nothing was changed", *([] if is_certain else [overrides.SEAL_CHANGE.symptom]))
        if force and blocks.change_error(wanted, configured, protection):
            module.warn(overrides.SEAL_CHANGE.notice)
