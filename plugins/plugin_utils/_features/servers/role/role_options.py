# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The options of the module holdfast_node that follow from the variables of its role.

With a template for each option, Ansible would compile about sixty of them again for every task and host.
"""

from __future__ import annotations

import collections
import contextlib
import typing as t

from ansible.errors import AnsibleError, AnsibleUndefinedVariable

from .....module_utils._base.errors import NothingChanged
from .....module_utils._host.node.options import SPEC
from ...._actions.controller import Templated, Values
from ...._ansible.versions import OptionValues
from ...._plan.inventory.local import VARIABLE, local_defaults, without_role_defaults
from ...._plan.inventory.values import Variables, names

ROLE_TASK = "_holdfast_node_is_roles_task"  # Only the role's own task defines this variable.
WITHOUT_VARIABLE = ("seen", "tls_ca_content", "tls_cert_content", "tls_key_content", "_given")
VARIABLES = {
    **{option: f"holdfast_node_{option}" for option in SPEC if option not in WITHOUT_VARIABLE},
    "node_id": "holdfast_node_id",
    "backup_id": "_holdfast_node_backup_id",
}


def of_task(task_vars: Values, templar: t.Any) -> Values:
    """Return the options for the role's task. Raise NothingChanged if a variable cannot be evaluated."""
    implied = {}
    if VARIABLE in task_vars:
        inventory = Templated(without_role_defaults(task_vars), templar.template)
        implied = local_defaults(task_vars["inventory_hostname"], inventory)
    return of_variables(collections.ChainMap(implied, t.cast(Values, OptionValues(task_vars, templar))))


def of_variables(variables: Variables) -> Values:
    """Return the options for a host with these variables. One that is not set leaves the module's default."""
    options = {}
    for option, variable in VARIABLES.items():
        try:
            if SPEC[option]["type"] not in ("str", "path"):
                options[option] = variables[variable]
            elif text := _optional(variables, variable):
                options[option] = text
        except KeyError:
            continue
        except AnsibleError as exc:
            raise NothingChanged(f"the variable {variable} cannot be evaluated: {exc}") from None

    host = variables["inventory_hostname"]
    options.setdefault("node_id", host)
    if "api_addr" not in options:
        options["api_addr"] = _optional(variables, "ansible_host") or host
    if options.get("archive", "auto") == "auto":
        options["archive"] = _optional(variables, "holdfast_release") or "auto"
    if options.get("audit_log_days") in ("", None):
        options.pop("audit_log_days", None)
    options["extras"] = names(options.get("extras"))
    with contextlib.suppress(KeyError, AnsibleUndefinedVariable):
        options["way_back"] = variables["holdfast_node_rollback"]
    if _optional(variables, "_hf_non_voter"):
        options["non_voter"] = True
    if result := _reusable_result(variables):
        options["seen"] = result
    return options


def _reusable_result(variables: Variables) -> Values | None:
    """Return the role's last result on this host, if nothing has touched the host since.

    Only the collection's playbooks know that. Their plays define _hf_member, also for the user's tasks in
    holdfast_before_host and holdfast_after_host.
    """
    if _optional(variables, "_holdfast_node_is_users_call"):
        return None
    result: Values | None = _optional(variables, "_holdfast_node_seen")
    return result if result and _optional(variables, "_hf_member") else None


def _optional(variables: Variables, name: str) -> t.Any:
    """Return a variable's value, or None if it is missing or refers to an undefined one."""
    try:
        return variables[name]
    except (KeyError, AnsibleUndefinedVariable):
        return None
