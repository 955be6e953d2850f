# SPDX-License-Identifier: GPL-3.0-or-later
"""The servers of a sequence of module calls, and what is true of them. It does not use the collection."""

from __future__ import annotations

import contextlib
import json
import pathlib
import typing as t

from framework.processes import FAST, ServerProcess
from framework.sequence_module_steps import NON_VOTER, VOTER, Setup
from framework.single_server import HOLDFAST, Api, leader_of, transit_seal
from framework.waiting import until
from tools.local_database import Postgres

RAFT = "sys/storage/raft"
# A dead voter looks healthy for long enough that a module can be misled.
AUTOPILOT = {"server_stabilization_time": "1s", "last_contact_threshold": "5s"}
PATIENCE = 30  # The seconds in which a cluster must reach a state that it is heading for.


class Servers(contextlib.ExitStack):
    """A context manager for the servers. `roles` has the members that the cluster should have."""

    def __init__(self, program: str, home: pathlib.Path, setup: Setup) -> None:
        super().__init__()
        self.program = program
        self.home = home
        self.setup = setup
        self.files = home / "files"  # All that the modules write.
        self.keys = self.files / "init.json"
        self.roles: dict[str, str] = {}
        self.empty: set[str] = set()  # The servers that have not joined since they got their disk.
        self.processes: dict[str, ServerProcess] = {}
        self.settings: dict[str, t.Any] = {}

    def prepare(self) -> None:
        """Start the key service and the database, if the servers need them."""
        self.files.mkdir()
        if self.setup.has_auto_unseal:
            self.settings["seal"] = {"transit": self.enter_context(transit_seal(self.program, self.home / "seal"))}
            self.settings["disable_standby_reads"] = True  # Otherwise OpenBao needs restarts after a restore.
        if self.setup.has_ha_storage:
            database = self.enter_context(contextlib.closing(Postgres()))
            self.settings["storage"] = {"postgresql": {"connection_url": database.url(), "max_parallel": "6"}}

    def add(self, name: str) -> None:
        """Start an empty server."""
        process = ServerProcess(self.program, self.home / name, name, tuning=FAST)
        if self.setup.has_ha_storage:
            process.configuration["ha_storage"] = process.configuration["storage"]
        process.configuration.update(self.settings)
        self.callback(process.stop)
        self.processes[name] = process.start()
        self.empty.add(name)

    def announce(self, name: str, address: str = "") -> None:
        """Restart a server with another `cluster_addr`, by default the one at which it listens."""
        process = self.processes[name]
        process.configuration["cluster_addr"] = f"https://{address or process.cluster_address}"
        self.inflict("restart", [name])

    def inflict(self, fault: str, names: t.Collection[str]) -> None:
        """Kill the servers. Start them again after a `restart` or a `wipe`."""
        for name in names:
            self.processes[name].stop()
            if fault == "wipe":
                self.processes[name].wipe()
                self.empty.add(name)
        if fault != "kill":
            self.start(names)

    def start(self, names: t.Collection[str]) -> None:
        """Start those that are stopped. Wait for an auto-unseal, so that a dry run sees the same as the real one."""
        for name in names:
            if not self.status(name):
                self.processes[name].start()
        if self.setup.has_auto_unseal:
            expected = [name for name in names if name in self.roles and name not in self.empty]
            until(lambda: all(map(self.is_unsealed, expected)), lambda: "no auto-unseal")

    def url(self, name: str) -> str:
        return self.processes[name].url

    def urls(self) -> list[str]:
        return [self.url(name) for name in self.roles]

    def status(self, name: str) -> dict[str, t.Any]:
        """Return what a server says of its seal, or nothing if it is stopped."""
        if self.processes[name].process.poll() is not None:
            return {}
        status = Api(self.url(name)).call("sys/seal-status", "GET")
        return {field: status[field] for field in ("initialized", "sealed", "progress")}

    def is_unsealed(self, name: str) -> bool:
        return self.status(name).get("sealed") is False

    def serving(self) -> dict[str, Api]:
        """Return a client for each member that is unsealed and has its data."""
        names = [name for name in self.roles if name not in self.empty and self.is_unsealed(name)]
        return {name: Api(self.url(name), json.loads(self.keys.read_text())["root_token"]) for name in names}

    def is_whole(self) -> bool:
        """Return whether every member serves."""
        return len(self.serving()) == len(self.roles)

    def has_quorum(self, roles: t.Mapping[str, str], unsealing: str = "") -> bool:
        """Return whether a cluster with these roles could elect a leader, once the server `unsealing` is unsealed."""
        voters = {name for name in roles if roles[name] == VOTER}
        candidates = voters & {*self.serving(), unsealing}
        voting = candidates
        if self.program == HOLDFAST:  # Its sealed servers vote.
            voting = candidates | {name for name in voters - self.empty if self.status(name)}
        return bool(candidates) and len(voting) > len(voters) / 2

    def leader(self) -> Api:
        return leader_of(self.serving().values())

    def members(self) -> dict[str, str]:
        """Return the roles in the leader's Raft configuration."""
        servers = self.leader().read(f"{RAFT}/configuration")["config"]["servers"]
        return {server["node_id"]: VOTER if server["voter"] else NON_VOTER for server in servers}

    def tune_autopilot(self) -> None:
        self.leader().call(f"{RAFT}/autopilot/configuration", **AUTOPILOT)

    def check_quorum(self) -> None:
        """Fail unless a member accepts a write."""

        def accepts_write() -> bool:
            return any(api.request("PUT", "cubbyhole/quorum", {"a": "b"}).ok for api in self.serving().values())

        until(accepts_write, lambda: "the cluster has lost its quorum", PATIENCE)

    def check_roles(self) -> None:
        """Fail unless the members get their roles, and autopilot calls all of them healthy."""

        def is_settled() -> bool:
            state = self.leader().read(f"{RAFT}/autopilot/state")
            healthy = {name for name, server in state["servers"].items() if server["healthy"]}
            return self.members() == self.roles and healthy == set(self.roles)

        until(is_settled, lambda: f"{self.members()} is not a healthy {self.roles}", PATIENCE)
