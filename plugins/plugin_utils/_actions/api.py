# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The decisions of the action that all modules which call the API share."""

from __future__ import annotations

import typing as t

from ansible.errors import AnsibleActionFail

from ...module_utils._base import symptoms
from ...module_utils._base.address import have_common_url
from ...module_utils._cluster import client_variables
from .._plan import members, shell_file
from .._plan.advice import with_advice
from .._plan.inventory.values import RunVariables, names
from .._plan.plan import Plan
from .controller import TOKEN, Values


def moves_to_controller(is_delegated: bool, is_async: bool) -> bool:
    """Return whether a task with holdfast_api runs on the controller. Raise AnsibleActionFail if it cannot."""
    if is_delegated:
        return False
    if is_async:
        raise AnsibleActionFail(
            "with holdfast_api this module runs on the controller, where async has no use: remove async, or set "
            "delegate_to"
        )
    return True


def withheld_token_names(arguments: Values, environment: t.Mapping[str, str]) -> list[str]:
    """Return the variables whose token a task must not use, because another cluster's file `env` has set it."""
    token_names, home = client_variables.marked_token(environment)
    if not token_names or any(arguments.get(name) for name in TOKEN):
        return []
    urls = names(arguments.get("url") or client_variables.value(environment, "ADDR"))
    urls += names(arguments.get("leader_api_addr"))
    record = members.read_if_intact(f"{home}/cluster.json")
    own_urls = [*shell_file.addresses(f"{home}/env"), *(record.servers if record else ())]
    return [] if have_common_url(urls, own_urls) else token_names


def exposed_keys_warning(arguments: Values, uses_become: bool, is_local: bool) -> str:
    """Return a warning if a task's arguments have keys that `become` or another host may record, or an empty string."""
    has_keys = arguments.get("shares") or arguments.get("decrypted_files")
    if not has_keys or (is_local and not uses_become):
        return ""
    return (
        "this task has keys in its arguments, which sudo may record and Ansible may write to a temporary file on the "
        "task's host. Run it on the controller, with become: false (docs/reference/security.md)"
    )


def add_advice(result: Values, module: str, plan: object, variables: RunVariables) -> None:
    """Add to an error the policies that the running playbook needs, a renewal, or the launch with an override."""
    error = result.get("msg")
    if not result.get("failed") or not isinstance(error, str) or not isinstance(plan, dict):
        return
    short_name = module.rpartition(".")[2]
    result["msg"] = with_advice(error, symptoms.of_result(result), t.cast(Plan, plan), variables, short_name)
