# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin shared by all modules that call the API.

meta/runtime.yml binds the modules to it.

If the variable `holdfast_api` is a dictionary, it supplies the options that the task leaves out. The module then runs
on the controller without `become`, unless the task has `delegate_to`. Such a task needs no address or keys, and it
works while its host is unreachable.

Tasks that must not change one cluster at the same time wait for each other here.
"""

from __future__ import annotations

import contextlib
import os
import typing as t

from ansible.errors import AnsibleActionFail
from ansible.plugins.action.normal import ActionModule as NormalAction

from ..module_utils._base.errors import RaftError
from ..module_utils._base.masking import ON_CONTROLLER
from ..plugin_utils._actions import converter, forecast, task_lock
from ..plugin_utils._actions.api import add_advice, exposed_keys_warning, moves_to_controller, withheld_token_names
from ..plugin_utils._actions.controller import (
    Templated,
    Values,
    api_error,
    use_controller,
    with_api_defaults,
    with_listed_servers,
    with_watched_servers,
)
from ..plugin_utils._actions.progress import showing_meters
from ..plugin_utils._actions.proxy.action import routes_despite_become, uses_proxy
from ..plugin_utils._ansible import internals
from ..plugin_utils._ansible.result_channel import CHANNEL
from ..plugin_utils._ansible.vault_files import can_serve_cipher, serve_cipher, with_decrypted_files
from ..plugin_utils._plan.inventory.paths import export_persistent_paths
from ..plugin_utils._plan.inventory.values import RunVariables
from ..plugin_utils._plan.repeated import with_repeated

WITHHELD_TOKEN = (
    "The shell's token was not sent, because it is from the file env of a cluster with other addresses. If the task "
    "needs it, give it in the option token"
)


class ActionModule(NormalAction):  # type: ignore[misc]
    """Completes the task's arguments from `holdfast_api` and runs its module."""

    @uses_proxy
    def run(self, tmp: str | None = None, task_vars: Values | None = None) -> Values:
        if self._task.action.endswith("api_action"):  # That module is only this plugin's documentation.
            return {"failed": True, "msg": "api_action does nothing by itself: call a module such as raft_info"}
        values = self._apply_api(task_vars or {})
        names = withheld_token_names(self._task.args, self._environment()) if self._is_local() else []
        withheld = {name: os.environ.pop(name) for name in names if name in os.environ}
        try:
            result = self._run_module(tmp, values)
        finally:
            os.environ.update(withheld)  # The next item of a loop may be for that cluster.
        if withheld and result.get("failed"):
            result["msg"] = f"{result.get('msg')}. {WITHHELD_TOKEN}"
        return result

    def _run_module(self, tmp: str | None, values: Values) -> Values:
        is_local = self._is_local()
        if is_local:
            os.environ[ON_CONTROLLER] = "1"
        if is_local and not can_serve_cipher(self):
            self._task.args = with_decrypted_files(self._loader, self._task.args)
        if warning := exposed_keys_warning(self._task.args, bool(internals.become_plugin(self)), is_local):
            self._display.warning(warning)
        if self._task.check_mode and forecast.is_users_play(values):
            self._task.args["forecast"] = forecast.read()
        with serve_cipher(self), routes_despite_become(self), self._task_lock(values), showing_meters():
            result: Values = super().run(tmp, values)
        if result.get("needs_converter") and is_local:
            try:
                variables = RunVariables(Templated(values, self._templar.template))
                self._task.args["converter"] = converter.install(variables)
                with serve_cipher(self), routes_despite_become(self), self._task_lock(values):
                    result = super().run(tmp, values)
            except RaftError as exc:
                result["msg"] = f"{result['msg']}; {exc}"
        if result.get("failed"):
            variables = with_repeated(RunVariables(values), self, values)
            add_advice(result, self._task.action, values.get("holdfast_plan"), variables)
        if self._task.action == "holdfast.raft.api_objects":
            CHANNEL.send("objects", {name: result[name] for name in ("written", "deleted", "drift") if name in result})
        if "forecast" in result:
            forecast.record(result.pop("forecast"))
        return result

    def _apply_api(self, values: Values) -> Values:
        """Apply holdfast_api to the task, and return the task variables to use."""
        api = self._templar.template(values.get("holdfast_api"))
        if error := api_error(api):
            raise AnsibleActionFail(error)
        if not isinstance(api, dict):
            export_persistent_paths(RunVariables(Templated(values, self._templar.template)))
            return values
        self._task.args = with_api_defaults(self._module(), self._task.args, api)
        if moves_to_controller(bool(self._task.delegate_to), bool(self._task.async_val)):
            values = use_controller(self, values)
        if self._module() == "raft_bootstrap":
            is_own_account = self._is_local() and not internals.become_plugin(self)
            environment = self._environment() if is_own_account else internals.task_environment(self)
            self._task.args = with_listed_servers(self._task.args, api, environment, is_own_account)
        if self._module() in ("raft_unseal", "raft_join") and forecast.is_users_play(values):
            self._task.args = with_watched_servers(self._task.args, api)
        return values

    @contextlib.contextmanager
    def _task_lock(self, values: Values) -> t.Iterator[None]:
        """Keep other tasks from changing this task's cluster during the block, if the task needs that."""

        def raft_info(options: Values) -> Values:
            result: Values = self._execute_module("holdfast.raft.raft_info", options, task_vars=values)
            return result

        module, arguments = self._module(), self._task.args
        with contextlib.ExitStack() as locks:
            if not self._task.check_mode and task_lock.is_needed(module, arguments):
                host = "" if self._is_local() else str(self._task.delegate_to or values["inventory_hostname"])
                locks.enter_context(task_lock.holding(module, arguments, self._environment(), host, raft_info))
            if not self._task.check_mode and forecast.is_users_play(values):
                locks.enter_context(task_lock.unsealing(module, arguments, raft_info))
            yield

    def _environment(self) -> Values:
        """Return the module's environment, as far as the controller knows it."""
        inherited = os.environ if self._is_local() else {}
        return {**inherited, **internals.task_environment(self)}

    def _module(self) -> str:
        return str(self._task.action.rpartition(".")[2])

    def _is_local(self) -> bool:
        return bool(self._connection.transport.rpartition(".")[2] == "local")
