# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of snapshot_job: packs the job's program, and provides rclone and a token when the host lacks them."""

from __future__ import annotations

import functools
import json
import pathlib
import typing as t

from ..module_utils._base.errors import RaftError
from ..modules.snapshot_job import SPEC
from ..plugin_utils._actions.controller import (
    Action,
    Values,
    api_error,
    run_module,
    use_controller,
    with_api_defaults,
)
from ..plugin_utils._actions.host_python import explain_old_python
from ..plugin_utils._actions.lost_host import advises_on_lost_host
from ..plugin_utils._actions.packages import install_package
from ..plugin_utils._actions.proxy.action import uses_proxy
from ..plugin_utils._ansible import internals
from ..plugin_utils._features.snapshot.action import apply_job

POLICY = pathlib.Path(__file__).resolve().parents[2] / "playbooks" / "files" / "policies" / "snapshot.hcl"


class ActionModule(Action):
    """Runs the module on the host, again after each thing that it says it needs."""

    _connection: t.Any

    run = advises_on_lost_host(uses_proxy(Action.run))

    def _run(self, task_vars: Values) -> Values:
        _result, options = self.validate_argument_spec(
            argument_spec=SPEC, required_if=[("state", "present", ("url", "schedule"))]
        )
        return apply_job(
            options,
            read_api=functools.partial(self._read_api, task_vars),
            call=functools.partial(self._call, task_vars=task_vars),
            install=functools.partial(install_package, self, task_vars),
            new_token=functools.partial(self._new_token, task_vars=task_vars),
        )

    def _read_api(self, task_vars: Values) -> Values:
        api = self._templar.template(task_vars.get("holdfast_api"))
        if error := api_error(api):
            raise RaftError(error)
        return api if isinstance(api, dict) else {}

    def _call(self, options: Values, controller_inputs: Values, task_vars: Values) -> Values:
        arguments = {name: value for name, value in options.items() if value is not None}
        arguments["_given"] = json.dumps(controller_inputs)
        return explain_old_python(self._execute_module("holdfast.raft.snapshot_job", arguments, task_vars=task_vars))

    def _new_token(self, api: Values, task_vars: Values) -> str:
        """Create the job's token from the controller, so that the operator's token never reaches the host."""
        host_connection = self._connection
        options = {"host": task_vars["inventory_hostname"], "policy": POLICY.read_text(encoding="utf-8")}
        try:
            values = use_controller(self, task_vars)
            arguments = with_api_defaults("snapshot_token", options, api)
            result = run_module(self, values, "snapshot_token", **arguments)
            return str(result["client_token"])
        finally:
            internals.remove_temporary_directory(self)
            self._connection = host_connection
