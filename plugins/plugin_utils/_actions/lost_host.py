# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The remedy for a host that a playbook cannot reach. Ansible prints only the connection's error."""

from __future__ import annotations

import typing as t

from ansible.errors import AnsibleConnectionFailure
from ansible.plugins.action import ActionBase, normal

from ...module_utils._base.text import playbook_arguments
from .._plan import command_line
from .._plan.inventory.values import RunVariables
from .._plan.repeated import with_repeated
from .controller import Templated, Values
from .forecast import is_users_play

# These stop at a lost host, and can be repeated without it.
PLAYBOOKS = ("build", "grow", "upgrade", "rolling_restart", "rotate_certificates")
SSH_HOST_KEY_ERROR = "Host key verification failed"
HOST_KEY_ADVICE = (
    "The host's SSH key is unknown or has changed. Check its fingerprint, put it into known_hosts, and repeat this run"
)


def remedy(host: str, variables: RunVariables) -> str:
    """Return the next steps after a failed login, with a command at the end."""
    removal = command_line.for_this_inventory(playbook_arguments("shrink", remove=host), variables)
    return (
        f"Bring {host} back or correct its login, and repeat this run. If it is lost for good, take it out of the "
        f"inventory. Only if it is a lost member, remove it before that: {removal}"
    )


def with_remedy(error: str, host: str, variables: RunVariables) -> str:
    """Return a connection's error, followed by the next steps."""
    cause = error.strip().rstrip(".")
    if SSH_HOST_KEY_ERROR in error:  # The host responds, so it is not lost.
        return f"{cause}. {HOST_KEY_ADVICE}"
    return f"{cause}. {remedy(host, variables)}"


def advises_on_lost_host(run: t.Callable[..., Values]) -> t.Callable[..., Values]:
    """Wrap an action's `run`, so that a connection error which stops a playbook has the remedy."""

    def run_with_advice(action: ActionBase, tmp: str | None = None, task_vars: Values | None = None) -> Values:
        try:
            return run(action, tmp, task_vars)
        except AnsibleConnectionFailure as exc:
            values = task_vars or {}
            playbook = (values.get("holdfast_plan") or {}).get("playbook")
            if playbook not in PLAYBOOKS or action._task.ignore_unreachable or is_users_play(values):
                raise
            variables = with_repeated(RunVariables(Templated(values, action._templar.template)), action, values)
            return {"unreachable": True, "msg": with_remedy(str(exc), values["inventory_hostname"], variables)}

    return run_with_advice


class HostAction(normal.ActionModule):  # type: ignore[misc]
    """Ansible's normal way to run a module on its host, with the remedy for a lost host."""

    run = advises_on_lost_host(normal.ActionModule.run)
