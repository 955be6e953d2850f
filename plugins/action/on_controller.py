# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of on_controller: runs one module on the controller, whatever the task's host is."""

from __future__ import annotations

from ..module_utils._base.errors import KeyStoreError
from ..modules.on_controller import SPEC
from ..plugin_utils._actions import files
from ..plugin_utils._actions.controller import Action, Values, use_controller
from ..plugin_utils._actions.proxy.action import uses_proxy
from ..plugin_utils._ansible.vault_files import serve_cipher

MODULES = {"command": "ansible.builtin.command", "file": "ansible.builtin.file", "pki": "holdfast.raft.holdfast_pki"}


class ActionModule(Action):
    """Runs the module that the task's only option names."""

    run = uses_proxy(Action.run)

    def _run(self, task_vars: Values) -> Values:
        self.validate_argument_spec(argument_spec=SPEC, mutually_exclusive=[list(SPEC)], required_one_of=[list(SPEC)])
        ((name, arguments),) = self._task.args.items()
        variables = use_controller(self, task_vars)
        try:
            if name in files.OPERATIONS:
                return {"changed": files.OPERATIONS[name](self._task.check_mode, **arguments)}
            with serve_cipher(self):
                result = dict(self._execute_module(MODULES[name], dict(arguments), task_vars=variables))
            if name == "file" and not self._task.check_mode:
                files.sync_result(result)
        except (OSError, KeyStoreError) as exc:
            return {"failed": True, "msg": f"{exc}. Remove the cause, and run again"}
        return result
