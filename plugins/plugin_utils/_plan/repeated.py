# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The variables that a printed command repeats with `-e`, so that it acts on the same cluster as this run.

The command calls our playbook directly, so it gets neither the `vars` of an import nor this run's single variables.
Variables that allow or describe one change, such as holdfast_confirm, are never repeated. Nor are secrets.
The settings of the servers need no repetition, because an import refuses them.
"""

from __future__ import annotations

import contextlib
import json
import typing as t

import yaml
from ansible.errors import AnsibleError

from .._ansible import run_state
from .inventory.extra_vars import MAY_BE_SECRET
from .inventory.templates import used_names
from .inventory.values import RunVariables, Variables
from .inventory.variables import CLUSTER_ROLE_SETTINGS, LOCATION_VARIABLES, SETTINGS, Scope

# The key of the result of `of_task` among a run's variables. It is no valid name of a variable.
REPEATED = "repeated variables"
# The variables that say how to log in. None of them can hold a password.
LOGIN_VARIABLES = (
    "ansible_user",
    "ansible_ssh_user",
    "ansible_port",
    "ansible_ssh_port",
    "ansible_private_key_file",
    "ansible_ssh_private_key_file",
    "ansible_become_method",
    "ansible_become_user",
)
# These select the cluster, its keys and its servers' files. They are also repeated from `-e`.
SELECTING = (
    *LOCATION_VARIABLES,
    *LOGIN_VARIABLES,
    "holdfast_proxy",
    "holdfast_data_dir",
    "holdfast_pki",
    "holdfast_pki_dir",
    *(f"holdfast_node_{name}" for name in ("instance", "unit", "prefix", "config_dir", "data_dir", "run_dir")),
)
# These say how a run works on the cluster. They are repeated only from an import.
WORKING = (
    "holdfast_after_host",
    "holdfast_before_host",
    "holdfast_certificate_days",
    "holdfast_node_archive_cache",
    "holdfast_node_become",
    "holdfast_snapshot_keep",
)
# A command is printed as it is written. The variables in its templates may be secrets.
COMMANDS = ("holdfast_shares_command", "holdfast_token_command")


def in_option(option: str) -> dict[str, t.Any]:
    """Return the variables in one argument of `-e`, or none if it names a file."""
    if option.startswith("@"):
        return {}
    try:
        if option.startswith(("{", "[")):
            return dict(yaml.safe_load(option) or {})
        return run_state.parse_assignments(option)
    except (yaml.YAMLError, AnsibleError):  # It may be encrypted.
        return {}


def may_be_secret(name: str, value: t.Any) -> bool:
    """Return whether a value may have a password or a token in it."""
    if name == "holdfast_proxy":
        return "@" in str(value)
    return name not in COMMANDS and bool(MAY_BE_SECRET.search(name) or "://" in str(value))


def with_repeated(variables: RunVariables, action: t.Any, task_vars: Variables) -> RunVariables:
    """Return an action's variables, together with what its printed commands must repeat."""
    extra_names = run_state.extra_variables(action._loader)
    of_play = action._task.get_play().get_vars()
    imported = {name: value for name, value in of_play.items() if name not in extra_names}
    return variables.overridden(**{REPEATED: of_task(imported, task_vars, action._templar.template)})


def of_task(imported: Variables, written: Variables, evaluate: t.Callable[[t.Any], t.Any]) -> dict[str, t.Any]:
    """Return the variables that a command needs besides the repeated options of this run.

    `imported` has the `vars` of the import, and `written` all variables of the task. Both are untemplated.
    """
    of_this_run = dict(imported)
    for option in run_state.extra_options():
        of_this_run.update(in_option(option))

    repeated = {}
    for name in (*SELECTING, *WORKING):
        value = written.get(name)
        used = {other: of_this_run[other] for other in sorted(used_names(value, written)) if other in of_this_run}
        lost = {other: used[other] for other in used if other not in SELECTING}
        if name in imported or (lost and name in SELECTING):
            repeated.update(_stand_ins(name, value, lost, name in imported, evaluate))
    return {name: value for name, value in repeated.items() if _can_be_printed(value)}


def _stand_ins(
    name: str, value: t.Any, lost: Variables, is_imported: bool, evaluate: t.Callable[[t.Any], t.Any]
) -> dict[str, t.Any]:
    """Return the variables that give `name` the same value in the next run, as far as they show no secret.

    `lost` has the variables that its templates use, and that the next run would lack.
    """
    as_written = {name: value} if is_imported else {}
    if name in COMMANDS:
        return as_written
    result = value
    if not may_be_secret(name, value):
        with contextlib.suppress(AnsibleError):
            result = evaluate(value)
    if may_be_secret(name, result):
        return {}
    setting = {**SETTINGS, **CLUSTER_ROLE_SETTINGS}.get(name)
    if setting and setting.scope is Scope.CLUSTER:
        return {name: result}
    # Each host evaluates the template for itself. The other entries of a list or a dictionary may be secrets.
    scalars = {other: part for other, part in lost.items() if isinstance(part, (str, int))}
    return {**as_written, **scalars}


def _can_be_printed(value: t.Any) -> bool:
    """Return whether a value is plain data. One that is encrypted with Ansible Vault is not."""
    try:
        json.dumps(value)
    except TypeError:
        return False
    return True
