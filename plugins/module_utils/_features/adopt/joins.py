# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The retry_join stanzas of another tool's server, in a form that holdfast_retry_join accepts. No I/O."""

from __future__ import annotations

import typing as t

from ..._base import hcl
from ..._base.errors import RaftError
from ..._cluster.raft import auto_join
from ..._host.node.options import JOIN
from .setup import Setup

# The servers ignore any other key. holdfast_retry_join lacks OpenBao's auto_join_plugin, which its validation reports.
EFFECTIVE_KEYS = (*JOIN, "auto_join_plugin")
# Seals, auth methods and secrets engines read the variables of these providers too, and would change their identity.
SHARED_VARIABLES = ("aws",)


def normalize(setup: Setup) -> list[str]:
    """Drop the keys that the server ignores, and move secrets into the environment. Return a note for each change."""
    notes = []
    stanzas = []
    for block in hcl.as_blocks(setup.raft.get("retry_join")):
        stanza = {key.lower(): value for key, value in block.items() if key.lower() in EFFECTIVE_KEYS}
        for key in block:
            if key.lower() not in EFFECTIVE_KEYS:
                notes.append(f"the server ignores {key} in retry_join, so it was left out")
        notes += _move_secrets(stanza, setup.environment)
        stanzas.append(stanza)
    if stanzas:
        setup.raft["retry_join"] = stanzas
    return list(dict.fromkeys(notes))


def _move_secrets(stanza: dict[str, t.Any], environment: dict[str, str]) -> list[str]:
    try:
        settings = auto_join.settings_of(str(stanza.get("auto_join") or ""))
    except RaftError:  # It has no expression, or one that the validation reports.
        return []
    if settings["provider"] in SHARED_VARIABLES:
        return []
    notes = []
    for key, value in settings.items():
        variable = auto_join.VARIABLES.get((settings["provider"], key))
        if variable and environment.setdefault(variable, value) == value:
            stanza["auto_join"] = auto_join.without(stanza["auto_join"], key)
            notes.append(f"{key} has moved from auto_join into holdfast_environment, as {variable}")
    return notes
