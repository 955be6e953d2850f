# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of raft_host_info: reports a host that cannot be inspected, instead of failing the task."""

from __future__ import annotations

from ansible.errors import AnsibleConnectionFailure, AnsibleError

from ..plugin_utils._actions.controller import Action, Values, is_controller
from ..plugin_utils._actions.host_python import explain_old_python
from ..plugin_utils._ansible.forked import fork_modules
from ..plugin_utils._features.status.host_info import without_failure


class ActionModule(Action):
    """Runs the module, and turns a failed login, `become` or module run into the return value `error`."""

    def _run(self, task_vars: Values) -> Values:
        if is_controller(self, task_vars):
            fork_modules(self)
        try:
            inspection = explain_old_python(self._execute_module("holdfast.raft.raft_host_info", task_vars=task_vars))
        except AnsibleConnectionFailure as exc:
            return {**without_failure({"failed": True, "msg": str(exc)}), "is_lost": True}
        except AnsibleError as exc:
            inspection = {"failed": True, "msg": str(exc)}
        return without_failure(inspection)
