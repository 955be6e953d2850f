# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of holdfast_node: validates the options, reads certificates and keys, and uploads the archive."""

from __future__ import annotations

import copy
import typing as t

from ..module_utils._base import masking
from ..module_utils._base.errors import RaftError
from ..module_utils._cluster.module_base import Caller
from ..modules.holdfast_node import SPEC
from ..plugin_utils._actions.controller import Action, Values, is_controller, run_for_step, use_controller
from ..plugin_utils._actions.lost_host import advises_on_lost_host
from ..plugin_utils._actions.packages import check_offered, install_package, package_offered
from ..plugin_utils._actions.proxy.action import serving_routes
from ..plugin_utils._actions.release import installations
from ..plugin_utils._ansible import internals
from ..plugin_utils._ansible.forked import fork_modules
from ..plugin_utils._features.servers.role import role_options
from ..plugin_utils._features.servers.role.node import NodeTask

MODULE = "holdfast.raft.holdfast_node"


class ActionModule(Action):
    """The host of a NodeTask."""

    run = advises_on_lost_host(Action.run)

    def _run(self, task_vars: Values) -> Values:
        if role_options.ROLE_TASK in task_vars:
            self._task.args.update(role_options.of_task(task_vars, self._templar))
        if is_controller(self, task_vars):
            fork_modules(self)
        if error := masking.nested_list_error(SPEC, self._task.args):
            return {"failed": True, "msg": error}
        _result, options = self.validate_argument_spec(argument_spec=masking.for_validation(SPEC))
        self._task_vars = task_vars
        task = NodeTask(
            self, task_vars, bool(self._task.check_mode), self._templar, self._loader, self._display.warning
        )
        if internals.is_in_role(self._task):
            task.check_role_variables(options)
        return task.run(options, self._task.args)

    def list_installations(self, prefix: str) -> str:
        process = internals.run_command(self, installations.command(prefix))
        if process["rc"]:
            reason = process["stderr"].strip() or process["stdout"].strip()
            raise RaftError(f"the versions on this host cannot be listed: {reason}. Nothing was changed")
        return str(process["stdout"])

    def execute(self, arguments: Values) -> Values:
        return dict(self._execute_module(MODULE, arguments, task_vars=self._task_vars))

    def ask_cluster(self, function: t.Callable[[Caller], t.Any], options: Values) -> t.Any:
        action = copy.copy(self)  # This action keeps its connection to the host.
        with serving_routes(self, self._task_vars):
            values = use_controller(action, self._task_vars)
            return run_for_step(action, values, function, **options)

    def offers(self, package: str) -> bool:
        return bool(package_offered(self, package))

    def check_offered(self, package: str) -> None:
        check_offered(self, package)

    def install(self, package: str) -> None:
        install_package(self, self._task_vars, package)

    def upload(self, archive: str) -> str:
        """Copy the installation file to the host unless that is the controller itself, and return its path there."""
        if self._connection.transport == "local" and not self._play_context.become:
            return archive
        return internals.upload(self, archive)
