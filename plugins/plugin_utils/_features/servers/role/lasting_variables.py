# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The lasting variables that a task of holdfast_node has. The module compares them with its host's record."""

from __future__ import annotations

import contextlib
import json
import typing as t

from .....module_utils._base.address import covers
from .....module_utils._host.configuration import lasting
from ...._actions.controller import Templated, Values
from ...._plan.inventory.templates import role_defaults
from ...._plan.inventory.values import RunVariables, flag
from .role_options import ROLE_TASK, VARIABLES


def of_task(task_vars: Values, arguments: Values, template: t.Callable[[t.Any], t.Any]) -> dict[str, bool]:
    """Return for each defined variable whether it sets anything. `arguments` are those of the task."""
    variables = Templated(task_vars, template)
    states = {}
    for name, variable in lasting.VARIABLES.items():
        if variable.option and ROLE_TASK not in task_vars:
            value = arguments.get(variable.option)
        else:
            value = variables.get(_source(name, task_vars))
        # Empty text for a list or a dictionary comes from a lookup that has found nothing, or from a survey.
        if value is not None and (value != "" or variable.empty == '""'):
            states[name] = _sets_anything(name, value, RunVariables(variables))
    if states.get("holdfast_active_zone"):  # The zones decide who votes.
        states.setdefault("holdfast_node_non_voter", False)
    return states


def _source(name: str, task_vars: Values) -> str:
    """Return the variable from which the role takes a setting, or "" if only the role's default defines it."""
    role_variable = VARIABLES.get(lasting.VARIABLES[name].option)
    if not role_variable:
        return name
    if role_variable in task_vars and task_vars[role_variable] != role_defaults()[role_variable]:
        return role_variable
    return "" if name == role_variable else name


def _sets_anything(name: str, value: t.Any, variables: RunVariables) -> bool:
    empty = json.loads(lasting.VARIABLES[name].empty)
    if isinstance(empty, bool):
        return flag(value, empty) != empty
    if isinstance(value, str) and empty != "":  # -e gives text.
        with contextlib.suppress(ValueError):
            value = json.loads(value)
    if name == lasting.SEAL and isinstance(value, dict):  # The cluster is leaving a disabled seal.
        return not all(map(_is_disabled, value.values()))
    if name == "holdfast_tls_server_name" and value:
        return _adds_name(str(value), variables)
    return bool(value)


def _is_disabled(seal: t.Any) -> bool:
    return isinstance(seal, dict) and str(seal.get("disabled")).lower() == "true"


def _adds_name(server_name: str, variables: RunVariables) -> bool:
    """Return whether the certificates have a name only because of holdfast_tls_server_name.

    Otherwise that variable is an option of the connection, which some errors advise for a single run.
    """
    if variables.is_false("holdfast_pki") or variables.value("holdfast_tls_cert"):
        return False
    other_names = [name.partition(":")[2] for name in variables.names("holdfast_pki_subject_alt_names")]
    return not covers(["localhost", "127.0.0.1", *other_names], server_name)
