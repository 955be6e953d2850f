# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host on which an action plugin opens a snapshot in a sandbox.

Ansible writes a module's arguments into a file on the host. So a module only inspects the host, and the keys go to a
program's input.
"""

from __future__ import annotations

import contextlib
import json
import mmap
import os
import shlex
import threading
import time
import typing as t

from ansible.plugins.action import ActionBase

from ansible_collections.holdfast.raft.plugins.module_utils._drill import host, limits
from ansible_collections.holdfast.raft.plugins.module_utils._drill.order import Order
from ansible_collections.holdfast.raft.plugins.module_utils._errors import Refused
from ansible_collections.holdfast.raft.plugins.plugin_utils._controller import Values
from ansible_collections.holdfast.raft.plugins.plugin_utils._host_programs import pack
from ansible_collections.holdfast.raft.plugins.plugin_utils._host_python import explain_old_python
from ansible_collections.holdfast.raft.plugins.plugin_utils._packages import install_package

PACKAGES = {"bwrap": "bubblewrap", "rclone": "rclone"}


class SandboxHost:
    """The host of an action.

    `server` is the result of the module raft_drill for `arguments`. Raises Refused if that fails.
    """

    def __init__(self, action: ActionBase, task_vars: Values, **arguments: object) -> None:
        self._action = action
        self._task_vars = task_vars
        inspection = explain_old_python(
            action._execute_module("holdfast.raft.raft_drill", arguments, task_vars=task_vars)
        )
        action._remove_tmp_path(action._connection._shell.tmpdir)
        if inspection.get("failed"):
            error = str(inspection.get("module_stderr") or inspection.get("msg"))
            raise Refused(" ".join(error.split())[-400:])
        self.server = dict(inspection)

    def lacks(self, *programs: str) -> list[str]:
        """Return the packages with those of `programs` that are not installed."""
        return [PACKAGES[program] for program in programs if program in self.server["missing"]]

    def install(self, package: str) -> None:
        install_package(self._action, self._task_vars, package)
        self._action._remove_tmp_path(self._action._connection._shell.tmpdir)

    def require(self, *programs: str, check_mode: bool) -> bool:
        """Install the programs that are missing, and return whether there were any.

        In check mode, raise Refused instead.
        """
        for package in self.lacks(*programs):
            if check_mode:
                name = self._task_vars["inventory_hostname"]
                raise Refused(f"{name} lacks the package {package}, which only a run without --check installs")
            self.install(package)
        return bool(self.lacks(*programs))

    def run(self, snapshot_file: str, package_file: str = "", **fields: t.Any) -> Values:
        """Send the files and an Order with `fields`, and return the fields of the Report, and the `result`."""
        with contextlib.ExitStack() as stack:
            snapshot = _mapped(snapshot_file, stack)
            package = _mapped(package_file, stack)
            server = {name: self.server[name] for name in ("product", "program", "places", "python", "unit", "files")}
            order = Order(**server, **fields, sizes={"snapshot": len(snapshot), "package": len(package)})
            program = pack("_drill.host", order.inside)
            payload = b"".join([program, order.line(), snapshot, package])
        threading.Thread(target=_end_with_the_playbook, args=[os.getppid()], daemon=True).start()
        command = shlex.join([self.server["interpreter"], "-I", "-S", "-c", host.START, str(len(program))])
        process = self._action._low_level_execute_command(f"exec {command}", in_data=payload)
        with contextlib.suppress(ValueError, IndexError):
            if process["rc"] == 0:
                return dict(json.loads(process["stdout"].strip().splitlines()[-1]))
        raise limits.early_end("the drill's program", process["rc"], process["stderr"])


def _mapped(path: str, stack: contextlib.ExitStack) -> mmap.mmap | bytes:
    """Return a file's content without copying it, or nothing if `path` is empty. It is valid until `stack` closes."""
    if not path or not os.path.getsize(path):
        return b""
    with open(path, "rb") as stream:
        return stack.enter_context(mmap.mmap(stream.fileno(), 0, access=mmap.ACCESS_READ))


def _end_with_the_playbook(parent: int) -> None:
    """End this worker process when ansible-playbook has been killed.

    That closes the connection, which ends the drill.
    """
    while os.getppid() == parent:
        time.sleep(host.HEARTBEAT_S)
    os._exit(1)
