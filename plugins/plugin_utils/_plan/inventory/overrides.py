# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The variables holdfast_override and holdfast_force."""

from __future__ import annotations

import difflib

from ....module_utils._base.overrides import CHECKS
from .values import RunVariables, names

OVERRIDE_VARIABLES = ("holdfast_override", "holdfast_force")
FORCE_WARNING = (
    "holdfast_force overrides every check that can be overridden, and this run names each one that it affects. To "
    "accept a single risk, set holdfast_override to that name instead"
)


def overridden_checks(variables: RunVariables) -> list[str]:
    """Return the names of the checks that a run may override."""
    if variables.flag("holdfast_force"):
        return list(CHECKS)
    given_names = _given_names(variables)
    return [name for name in CHECKS if name in given_names]


def override_error(variables: RunVariables) -> str:
    """Return the error for a name in holdfast_override that no check has, or an empty string."""
    for name in _given_names(variables):
        if name not in CHECKS:
            similar = difflib.get_close_matches(name, CHECKS, n=1)
            advice = f"Did you mean {similar[0]}?" if similar else f"Use the names {', '.join(CHECKS)}."
            return f"holdfast_override names {name}, but there is no such check. {advice} Nothing was changed"
    return ""


def _given_names(variables: RunVariables) -> list[str]:
    value = variables.value("holdfast_override") or []
    items = value if isinstance(value, (list, tuple)) else [value]
    return [name for item in items for name in names(str(item))]
