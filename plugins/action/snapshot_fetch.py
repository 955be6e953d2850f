# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of snapshot_fetch: copies the snapshot that the module has downloaded to the controller."""

from __future__ import annotations

import functools
import json
import time

from ..module_utils._cluster.backup.schedule import Schedule
from ..modules.snapshot_fetch import SPEC
from ..plugin_utils._actions.controller import Action, Templated, Values
from ..plugin_utils._actions.host_python import explain_old_python
from ..plugin_utils._actions.packages import install_package
from ..plugin_utils._ansible import internals
from ..plugin_utils._features.restore.snapshot_fetch import fetch_snapshot, with_commands
from ..plugin_utils._plan.inventory.values import RunVariables
from ..plugin_utils._plan.repeated import with_repeated


class ActionModule(Action):
    """Transfers the file as the login user. With `become`, Ansible's own fetch would read all of it into memory."""

    def _run(self, task_vars: Values) -> Values:
        _result, options = self.validate_argument_spec(argument_spec=SPEC)
        download = functools.partial(self._download, options, task_vars)
        install = functools.partial(install_package, self, task_vars)
        # The dry run of a rebuild installs rclone too, because its empty hosts could not read the target otherwise.
        is_rebuild = (task_vars.get("holdfast_plan") or {}).get("playbook") == "rebuild"
        may_install = is_rebuild or not self._task.check_mode
        try:
            result = fetch_snapshot(download, install, self._connection.fetch_file, check_mode=not may_install)
        finally:
            internals.remove_temporary_directory(self, force=True)
        variables = RunVariables(Templated(task_vars, self._templar.template))
        return with_commands(result, with_repeated(variables, self, task_vars))

    def _download(self, options: Values, task_vars: Values) -> Values:
        controller_inputs = {
            "environment": Schedule.parse(options["schedule"]).environment,
            "directory": internals.temporary_directory(self),
            "now": time.time(),  # A new host whose clock is behind would ignore the newest snapshots.
        }
        arguments = {**options, "schedule": {"to": options["schedule"]["to"]}, "_given": json.dumps(controller_inputs)}
        return explain_old_python(self._execute_module("holdfast.raft.snapshot_fetch", arguments, task_vars=task_vars))
