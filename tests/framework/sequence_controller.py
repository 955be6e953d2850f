# SPDX-License-Identifier: GPL-3.0-or-later
"""A team's controller: its inventory, its home and its own plays, and the runs that it starts."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import re
import shlex
import shutil
import time
import typing as t

import yaml

from framework.interruptions import TaskCountdown, run_until
from framework.products import STANDBY_READS
from framework.sequence_products import ARCHIVE_CACHE, CHECKOUT
from framework.sequence_steps import NON_VOTER
from framework.sequence_teams import LOGINS, Team
from tools.local_cluster import LocalCluster, PlayFailed

Variables = dict[str, t.Any]
# The variables hold the hosts too, so that a copy of them is a whole inventory.
HOSTS, RETIRED, CLUSTER_PORT = "hosts", "retired_hosts", "cluster_port_offset"
MAIN_MODULES = {f"holdfast.raft.raft_{name}" for name in ("bootstrap", "join", "peer", "snapshot")}
PRINTED_COMMAND = re.compile(r"(?m)^[\s-]*(\S*ansible-playbook .*)$")


@dataclasses.dataclass(frozen=True)
class Task:
    """A task of a team. A team with the roles runs `own_play` instead of `playbook`, if there is one.

    `is_done` tells from the servers or the result that the purpose is achieved, whatever the run's exit status.
    """

    playbook: str
    variables: Variables = dataclasses.field(default_factory=dict)
    arguments: tuple[str, ...] = ()
    own_play: str = ""
    is_done: t.Callable[[Result], bool] | None = None
    has_writers: bool = False  # Clients write while it runs.
    changes_seal: bool = False  # The manual has another token for that.


class Result(t.NamedTuple):
    """The end of a run. `report` is the result file, which a team's own play does not write."""

    succeeded: bool
    output: str
    report: Variables
    was_killed: bool = False

    @property
    def text(self) -> str:
        """Return the output on one line."""
        return " ".join(self.output.split())

    @property
    def error(self) -> str:
        messages = [error["message"] for error in self.report.get("errors", [])]
        messages = messages or re.findall(r"(?m)^\[ERROR\]: (.*)", self.output)
        return " ".join(messages[0].split()) if messages else self.text[-1000:]

    @property
    def commands(self) -> list[str]:
        """Return the printed commands that run a playbook, apart from those with a condition."""
        listed = self.report.get("next", [])
        commands = [entry["command"] for entry in listed]
        for error in self.report.get("errors", []):
            commands += PRINTED_COMMAND.findall(error["message"])
        conditional = [entry["command"] for entry in listed if (entry.get("note") or "").startswith("only if")]
        return [
            command
            for command in dict.fromkeys(commands)
            if PRINTED_COMMAND.match(command) and command not in conditional
        ]


class Controller(LocalCluster):
    """A local cluster whose `variables` are its inventory, which is written before each run.

    `distort` turns them into those of a mistake, and `credentials` gives the token variables for a task.
    """

    def __init__(self, state: pathlib.Path, team: Team) -> None:
        super().__init__(state)
        self.team = team
        self.home = state / "home"
        self.snapshot_dir = state / "snapshots"
        self.inventory = state / "hosts.json"
        self.variables = {HOSTS: ["n1"], CLUSTER_PORT: 1}
        self.distort: t.Callable[[Variables], Variables] = dict
        self.credentials: t.Callable[[Task], Variables] = lambda _task: {}
        self.unreachable_hosts: list[str] = []
        self.outputs: list[str] = []
        self.snapshot_dir.mkdir()
        link = state / "collections" / "ansible_collections" / "holdfast" / "raft"
        link.parent.mkdir(parents=True)
        link.symlink_to(CHECKOUT)
        if team.entry == "roles":
            self._copy_example()

    @property
    def environment(self) -> dict[str, str]:
        return {
            **super().environment,
            "ANSIBLE_CONFIG": str(CHECKOUT / "ansible.cfg"),
            "ANSIBLE_COLLECTIONS_PATH": str(self.state / "collections"),
            "PATH": f"{self.programs}{os.pathsep}{os.environ['PATH']}",
        }

    @property
    def shares_file(self) -> pathlib.Path:
        return self.home / "secrets" / "init.json"

    @property
    def ca_cert(self) -> pathlib.Path:
        return self.home / "pki" / "ca.pem"

    def port(self, host: str, offset: int = 0) -> int:
        return int(self.url(host).rpartition(":")[2]) + offset

    def entry_point(self, task: Task) -> str:
        """Return the playbook or the own play with which this team does a task."""
        return task.own_play if self.team.entry == "roles" and task.own_play else task.playbook

    def run(self, task: Task, is_dry: bool = False, kill_after: int = 0) -> Result:
        """Run a task. With `kill_after`, kill the controller after that many tasks, and repeat the command."""
        name = self.entry_point(task)
        playbook = f"holdfast.raft.{name}" if name == task.playbook else str(self.state / "plays" / name)
        command = ["ansible-playbook", "-i", str(self.inventory), playbook, *task.arguments]
        command += ["-e", json.dumps(task.variables, default=str)]
        if is_dry:
            command.append("--check")
        first = self._execute(task, command, kill_after)
        if not first.was_killed:
            return first
        second = self._execute(task, command)
        return second._replace(output=first.output + second.output, was_killed=True)

    def run_printed(self, line: str) -> Result:
        """Run a printed line of playbooks, each with its own token, until one fails."""
        for part in line.split(" && "):
            command = shlex.split(part)
            playbook = next(word for word in command if word.startswith("holdfast.raft."))
            result = self._execute(Task(playbook.removeprefix("holdfast.raft.")), command)
            if not result.succeeded:
                break
        return result

    def _execute(self, task: Task, command: list[str], kill_after: int = 0) -> Result:
        self._write_inventory(self.credentials(task))
        report_file = self.state / "result.json"
        report_file.unlink(missing_ok=True)
        name = pathlib.Path(next(word for word in command if word.startswith("holdfast.raft.") or ".yml" in word)).name
        if not name.endswith(".yml"):
            command = [*command, "-e", f"holdfast_report_file={report_file}"]
        countdown = TaskCountdown(kill_after)
        began = time.monotonic()
        try:
            output, was_killed = run_until(self, command, countdown if kill_after else None)
            outcome = f"killed at {countdown.task!r}" if was_killed else "ok"
        except PlayFailed as failure:
            output, was_killed = str(failure), False
            outcome = "failed"
        report = json.loads(report_file.read_text()) if report_file.exists() else {}
        result = Result(outcome == "ok", output, report, was_killed)

        log = self.state / f"run-{len(self.outputs)}.log"
        log.write_text(output)
        self.outputs.append(output)
        if kill_after and not was_killed:
            outcome += ", ended before the kill"
        mode = " --check" if "--check" in command else ""
        error = f": {result.error[:300]}" if outcome.startswith("failed") else ""
        print(f"    {name}{mode} ({log.name}, {time.monotonic() - began:.0f} s): {outcome}{error}", flush=True)
        return result

    def _write_inventory(self, credentials: Variables) -> None:
        variables = self.distort(self.variables)
        groups = {"holdfast": variables.pop(HOSTS), "holdfast_retired": variables.pop(RETIRED, [])}
        port_offset = variables.pop(CLUSTER_PORT)
        children = {}
        for group, hosts in groups.items():
            children[group] = {"hosts": {host: self._host_variables(host, variables, port_offset) for host in hosts}}
        common = {
            "ansible_connection": "local",
            "ansible_python_interpreter": "{{ ansible_playbook_python }}",
            "holdfast_cluster_name": "local",
            "holdfast_local_dir": str(self.state / "cluster"),
            "holdfast_home": str(self.home),
            "holdfast_snapshot_dir": str(self.snapshot_dir),
            "holdfast_node_archive_cache": str(ARCHIVE_CACHE),
        }
        inventory = {"all": {"vars": {**common, **variables, **credentials}, "children": children}}
        self.inventory.write_text(json.dumps(inventory))
        if self.team.entry == "roles" and credentials:
            self._give_modules(credentials)

    def _host_variables(self, host: str, variables: Variables, port_offset: int) -> Variables:
        own: Variables = {"holdfast_node_api_addr": self.url(host), "api_port": self.port(host)}
        if port_offset != 1:
            own["holdfast_node_cluster_addr"] = f"https://127.0.0.1:{self.port(host, port_offset)}"
        if host == NON_VOTER and "non_voter" in self.team.features:
            own["holdfast_node_non_voter"] = True
        if host in self.team.reading_hosts and "holdfast_node_settings" in variables:
            own["holdfast_node_settings"] = {**variables["holdfast_node_settings"], **STANDBY_READS}
        if host in self.unreachable_hosts:  # Nothing listens at the port of its stopped server.
            own.update(ansible_connection="ssh", ansible_host="127.0.0.1", ansible_port=self.port(host))
        return own

    def _copy_example(self) -> None:
        """Copy examples/own-playbook, and derive two plays that it has only as parts of cluster.yml."""
        plays = self.state / "plays"
        shutil.copytree(CHECKOUT / "examples" / "own-playbook", plays, ignore=shutil.ignore_patterns("inventory"))
        build, *_others, restart = yaml.safe_load((plays / "cluster.yml").read_text())
        # Like the README's play, it forms and unseals the cluster with the main modules alone.
        modules = {name: value for name, value in build.items() if name not in ("pre_tasks", "roles")}
        modules["tasks"] = [task for task in build["tasks"] if MAIN_MODULES.intersection(task)]
        (plays / "modules.yml").write_text(yaml.safe_dump([modules]))
        restart["tasks"] = [{"ansible.builtin.include_tasks": "tasks/restart.yml"}]
        (plays / "restart.yml").write_text(yaml.safe_dump([restart]))
        if self.team.token in LOGINS:  # The module's documentation asks for this, because a login's token is new.
            (restore,) = yaml.safe_load((plays / "restore.yml").read_text())
            restore["module_defaults"] = {"holdfast.raft.raft_snapshot": {"allow_newer_token": True}}
            (plays / "restore.yml").write_text(yaml.safe_dump([restore]))

    def _give_modules(self, credentials: Variables) -> None:
        """Replace the root token in the example's holdfast_api."""
        path = self.state / "plays" / "vars" / "cluster.yml"
        variables = yaml.safe_load(path.read_text())
        api = {name: value for name, value in variables["holdfast_api"].items() if not name.startswith("token")}
        api.update({name.removeprefix("holdfast_"): value for name, value in credentials.items()})
        path.write_text(yaml.safe_dump({**variables, "holdfast_api": api}))
