# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of raft_drill: gathers the keys and files on the controller, and sends them with the drill's program to the host.

Ansible writes a module's arguments into a file on the host, and unpacks the module there. So the module only inspects the host.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import mmap
import os
import shlex
import threading
import time

from ansible.plugins.action import ActionBase

from ansible_collections.holdfast.raft.plugins.module_utils._backup.schedule import Schedule
from ansible_collections.holdfast.raft.plugins.module_utils._drill import host
from ansible_collections.holdfast.raft.plugins.module_utils._drill.order import Order
from ansible_collections.holdfast.raft.plugins.module_utils._drill.report import FAILED, REFUSED, Report
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError, Refused
from ansible_collections.holdfast.raft.plugins.module_utils._snapshot.archive import as_saved
from ansible_collections.holdfast.raft.plugins.modules.raft_drill import SPEC
from ansible_collections.holdfast.raft.plugins.plugin_utils import _drill_inputs as inputs
from ansible_collections.holdfast.raft.plugins.plugin_utils._controller import Values
from ansible_collections.holdfast.raft.plugins.plugin_utils._host_programs import install_package, pack


class ActionModule(ActionBase):  # type: ignore[misc]
    """Runs a drill on the task's host. Every failure comes with a report."""

    def run(self, tmp: str | None = None, task_vars: Values | None = None) -> Values:
        result: Values = {**super().run(tmp, task_vars), "changed": False}
        values, sources = task_vars or {}, [["path", "schedule"]]
        _result, options = self.validate_argument_spec(argument_spec=SPEC, required_one_of=sources, mutually_exclusive=sources)
        report = Report(host=values["inventory_hostname"])
        try:
            server = self._inspect(options, values)
            needed = {"bwrap": "bubblewrap", **({"rclone": "rclone"} if options["schedule"] else {})}
            packages = [package for program, package in needed.items() if program in server["missing"]]
            result["changed"] = bool(packages)
            if self._task.check_mode:
                return {**result, "skipped": True, "msg": "no snapshot is restored in check mode"}
            for package in packages:
                install_package(self, values, package)
            self._drill(options, server, report)
        except (RaftError, OSError) as exc:
            report.verdict, report.reason = REFUSED if isinstance(exc, Refused) else FAILED, str(exc)
        return {
            **result,
            "failed": not report.is_good,
            "msg": report.summary,
            "report": dataclasses.asdict(report),
            "lines": report.lines(),
        }

    def _inspect(self, options: Values, task_vars: Values) -> Values:
        arguments = {name: options[name] for name in ("location", "python", "package")}
        found = self._execute_module("holdfast.raft.raft_drill", arguments, task_vars=task_vars)
        if found.get("failed"):
            raise Refused(" ".join(str(found.get("module_stderr") or found.get("msg")).split())[-400:])
        return dict(found)

    def _drill(self, options: Values, server: Values, report: Report) -> None:
        """Run the drill's program on the host, and complete `report` with its result."""
        schedule = Schedule.parse(options["schedule"]) if options["schedule"] else None
        path, selection = ("", None) if schedule else inputs.local_snapshot(options)
        package, warnings = inputs.new_version(options, server)
        with contextlib.ExitStack() as stack:
            snapshot = _mapped(stack.enter_context(as_saved(path)), stack) if path else b""
            new = _mapped(package, stack) if package else b""
            order = Order(
                cluster=options["cluster_name"],
                **{name: server[name] for name in ("product", "program", "places", "python")},
                snapshot=os.path.basename(path) or options["snapshot"],
                timeout=options["timeout"],
                running=options["cluster_id"],
                package=os.path.basename(package),
                sizes={"snapshot": len(snapshot), "package": len(new)},
                schedule=dataclasses.asdict(schedule) if schedule else None,
                **inputs.keys(self._loader, options),
            )
            program = pack("_drill.host", "_drill.inside")
            sent = b"".join([program, order.line(), snapshot, new])
        found = self._send(server["interpreter"], len(program), sent)
        vars(report).update(found, host=report.host, source=found["source"] or os.path.dirname(path))
        report.warnings += [*warnings, *(selection.warnings if selection else ())]
        if selection and report.is_good:
            selection.check_not_rebuilt(report.counts.get("secrets"))

    def _send(self, python: str, program_size: int, sent: bytes) -> Values:
        """Start the program with `sent` on its standard input, and return the report that it prints."""
        self._remove_tmp_path(self._connection._shell.tmpdir)
        threading.Thread(target=_end_with_the_playbook, args=[os.getppid()], daemon=True).start()
        done = self._low_level_execute_command(
            f"exec {shlex.join([python, '-I', '-S', '-c', host.START, str(program_size)])}", in_data=sent
        )
        with contextlib.suppress(ValueError, IndexError):
            if done["rc"] == 0:
                return dict(json.loads(done["stdout"].strip().splitlines()[-1]))
        reason = "".join(done["stderr"].strip().splitlines()[-1:]) or "it was killed, possibly for lack of memory"
        raise RaftError(f"the drill's program ended with status {done['rc']}: {reason}")


def _mapped(path: str, stack: contextlib.ExitStack) -> mmap.mmap | bytes:
    """Return a file's content without copying it. It is valid until `stack` closes."""
    with open(path, "rb") as stream:
        return stack.enter_context(mmap.mmap(stream.fileno(), 0, access=mmap.ACCESS_READ)) if os.path.getsize(path) else b""


def _end_with_the_playbook(parent: int) -> None:
    """End this worker process when ansible-playbook has been killed. That closes the connection, which ends the drill."""
    while os.getppid() == parent:
        time.sleep(host.HEARTBEAT_S)
    os._exit(1)
