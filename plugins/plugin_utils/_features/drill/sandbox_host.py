# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host on which an action plugin opens a snapshot in a sandbox.

Ansible writes a module's arguments into a file on the host. So a module only inspects the host, and the keys go to a
program's input, which does not pass through `become`.
"""

from __future__ import annotations

import contextlib
import copy
import json
import os
import secrets
import shlex
import threading
import time
import typing as t

from ansible.errors import AnsibleError
from ansible.plugins.action import ActionBase

from ....module_utils._base.errors import Refused
from ....module_utils._features.drill import host
from ....module_utils._host.sandbox import limits
from ....module_utils._host.sandbox.order import Order
from ..._actions.controller import Values
from ..._actions.host_programs import pack
from ..._actions.host_python import explain_old_python
from ..._actions.packages import install_package
from ..._actions.progress import showing
from ..._ansible import internals
from ..._ansible.task_results import module_output
from .private_command import run_python

PACKAGES = {"bwrap": "bubblewrap", "rclone": "rclone"}
PROGRESS_MARK = "progress:"  # A login script may print other text.
READ_PROGRESS = (
    "import socket, sys; client = socket.socket(socket.AF_UNIX); client.settimeout(5); "
    f"client.connect(chr(0) + sys.argv[1]); print({PROGRESS_MARK!r} + client.recv(200).decode())"
)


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
        internals.remove_temporary_directory(action)
        if inspection.get("failed"):
            error = module_output(inspection) or str(inspection.get("msg"))
            raise Refused(" ".join(error.split())[-400:])
        self.server = dict(inspection)

    def lacks(self, *programs: str) -> list[str]:
        """Return the packages with those of `programs` that are not installed."""
        return [PACKAGES[program] for program in programs if program in self.server["missing"]]

    def install(self, package: str) -> None:
        install_package(self._action, self._task_vars, package)
        internals.remove_temporary_directory(self._action)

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

    def run(
        self, snapshot_file: str, package_file: str = "", plugin_files: t.Sequence[str] = (), **fields: t.Any
    ) -> Values:
        """Send the files and an Order with `fields`, and return the fields of the Report, and the `result`."""
        paths = {"snapshot": snapshot_file, "package": package_file}
        paths.update({os.path.basename(path): path for path in plugin_files})
        sizes = {name: os.path.getsize(path) if path else 0 for name, path in paths.items()}
        server = {name: self.server[name] for name in ("product", "program", "places", "python", "unit", "files")}
        order = Order(**server, **fields, sizes=sizes, progress_name=f"holdfast-{secrets.token_hex(8)}")
        program = pack("_features.drill.host", order.inside)
        threading.Thread(target=_end_with_the_playbook, args=[os.getppid()], daemon=True).start()
        second_connection = copy.copy(self._action._connection)
        with showing(lambda: self._progress(second_connection, order)):
            process = run_python(
                self._action,
                self.server["interpreter"],
                self.server["uid"],
                arguments=["-c", host.START, str(len(program))],
                start=program + order.line(),
                paths=filter(None, paths.values()),
            )
        with contextlib.suppress(ValueError, IndexError):
            if process["rc"] == 0:
                return dict(json.loads(process["stdout"].strip().splitlines()[-1]))
        raise limits.early_end("the drill's program", process["rc"], process["stderr"])

    def _progress(self, connection: t.Any, order: Order) -> str:
        """Ask the sandbox for its progress, with a second command. Ansible shows no output of a running one."""
        line = ""
        if connection.transport.rpartition(".")[2] in ("local", "ssh"):  # Others may allow only one command at a time.
            connection.become = None
            command = shlex.join([self.server["interpreter"], "-I", "-S", "-c", READ_PROGRESS, order.progress_name])
            with contextlib.suppress(AnsibleError, OSError):
                _status, output, _errors = connection.exec_command(command, sudoable=False)
                line = output.decode("ascii", "replace").partition(PROGRESS_MARK)[2].strip()
        return f"{self._task_vars['inventory_hostname']}: {line or 'Working on the snapshot'}"


def _end_with_the_playbook(parent: int) -> None:
    """End this worker process when ansible-playbook has been killed.

    That closes the connection, which ends the drill.
    """
    while os.getppid() == parent:
        time.sleep(host.HEARTBEAT_S)
    os._exit(1)
