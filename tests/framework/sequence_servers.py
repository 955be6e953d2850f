# SPDX-License-Identifier: GPL-3.0-or-later
"""The servers of a sequence as their clients and their hosts see them. It does not use the playbooks."""

from __future__ import annotations

import contextlib
import hashlib
import itertools
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import threading
import typing as t

import requests

from framework.oracle import Oracle
from framework.sequence_controller import HOSTS, Controller
from framework.sequence_products import CHECKOUT
from framework.single_server import Api, shares_in
from framework.waiting import until

SUPERVISOR = CHECKOUT / "roles" / "holdfast_node" / "files" / "supervise.py"
ELECTION_SECONDS = 20  # The time for an unsealed quorum to elect a leader.


class Servers:
    """The members of a cluster. The clients keep their own token and CA, whatever happens to the controller's.

    `absent_hosts` are members or former members that the clients do not use for now.
    """

    def __init__(self, controller: Controller, oracle: Oracle) -> None:
        self.controller = controller
        self.oracle = oracle
        self.token = ""
        self.ca_cert = controller.state / "clients-ca.pem"
        self.absent_hosts: list[str] = []

    @property
    def hosts(self) -> list[str]:
        return [host for host in self.controller.variables[HOSTS] if host not in self.absent_hosts]

    def trust_controller(self) -> None:
        """Give the clients the controller's CA."""
        shutil.copy(self.controller.ca_cert, self.ca_cert)

    def api(self, host: str) -> Api:
        return Api(self.controller.url(host), self.token, self.ca_cert)

    def apis(self) -> dict[str, Api]:
        return {host: self.api(host) for host in self.hosts}

    def health(self, host: str) -> int:
        """Return the status of sys/health, or 0 without a response."""
        if not self.ca_cert.exists():
            return 0
        try:
            return self.api(host).request("GET", "sys/health").status_code
        except requests.RequestException:
            return 0

    def is_unsealed(self, host: str) -> bool:
        return self.health(host) not in (0, 501, 503)

    def active_hosts(self) -> list[str]:
        return [host for host in self.hosts if self.health(host) == 200]

    def leader_host(self) -> str:
        return until(self.active_hosts, lambda: "no server is active")[0]

    def leader(self) -> Api:
        return self.api(self.leader_host())

    def standbys(self) -> list[str]:
        leader = self.leader_host()
        return [host for host in self.hosts if host != leader]

    def leaders(self) -> list[str]:
        """Return every active server. If several absent ones are unsealed, give them the time for an election."""
        if sum(map(self.is_unsealed, self.absent_hosts)) > 1:
            with contextlib.suppress(TimeoutError):
                until(lambda: 200 in map(self.health, self.absent_hosts), seconds=ELECTION_SECONDS)
        return [host for host in [*self.hosts, *self.absent_hosts] if self.health(host) == 200]

    def members(self) -> dict[str, bool]:
        """Return whether each member votes."""
        configuration = self.leader().call("sys/storage/raft/configuration", "GET")["data"]["config"]
        return {member["node_id"]: member["voter"] for member in configuration["servers"]}

    def healthy_hosts(self) -> set[str]:
        """Return the members that autopilot calls healthy."""
        return {host for host, member in self._autopilot_state().items() if member["healthy"]}

    def wait_for_log(self, host: str) -> None:
        """Wait until a server has every entry that is committed now."""
        index = self.leader().call("sys/leader", "GET")["raft_committed_index"]
        until(lambda: self._autopilot_state()[host]["last_index"] >= index, lambda: f"{host} lacks entries")

    def wait_until_healthy(self) -> None:
        until(lambda: self.healthy_hosts() >= set(self.hosts), lambda: f"only {self.healthy_hosts()} are healthy")

    def fingerprint(self, has_leader: bool) -> dict[str, object]:
        """Return what a refusal and a dry run must leave as it is. Only a leader can tell the members and the data."""
        state = self.controller.state
        facts: dict[str, object] = {}
        for path in [*state.glob("cluster/etc/**/*"), *self.controller.home.glob("secrets/*")]:
            if path.is_file() and path.suffix != ".lock":
                facts[str(path.relative_to(state))] = hashlib.sha256(path.read_bytes()).hexdigest()
        for host in self.controller.variables[HOSTS]:
            with contextlib.suppress(FileNotFoundError):
                facts[f"the process of {host}"] = self.controller.pid(host)
            facts[f"the seal of {host}"] = self.is_unsealed(host)
        if has_leader:
            with contextlib.suppress(TimeoutError, AssertionError, requests.RequestException):
                leader = until(self.active_hosts, seconds=ELECTION_SECONDS)[0]
                facts["the data"] = self.oracle.sample(self.api(leader))
                facts["the members"] = self.members()
        return facts

    def stop(self, *hosts: str) -> None:
        self._supervise("stop", hosts)

    def boot(self, *hosts: str, group: int | None = None) -> None:
        """Start servers as their hosts would, with the files that they have."""
        self._supervise("again", hosts, group)

    def unseal(self, host: str, shares_file: pathlib.Path) -> None:
        until(lambda: unseals(self.api(host), shares_in(shares_file)), lambda: f"{host} stays sealed")

    @contextlib.contextmanager
    def writing(self) -> t.Iterator[None]:
        """Write from a background client while the block runs."""
        done = threading.Event()
        servers = itertools.cycle(self.apis().values())

        def write() -> None:
            while not done.wait(0.5):
                self.oracle.write(next(servers))

        client = threading.Thread(target=write)
        client.start()
        try:
            yield
        finally:
            done.set()
            client.join()

    def _autopilot_state(self) -> dict[str, dict[str, t.Any]]:
        response = self.leader().request("GET", "sys/storage/raft/autopilot/state")
        response.raise_for_status()
        return response.json()["data"]["servers"]

    def _supervise(self, verb: str, hosts: t.Iterable[str], group: int | None = None) -> None:
        directories = [self.controller.state / "cluster" / "run" / host for host in hosts]
        command = [sys.executable, "-I", SUPERVISOR, verb, "--run"]
        processes = [
            subprocess.Popen([*command, directory], stdout=subprocess.DEVNULL, group=group) for directory in directories
        ]
        statuses = [process.wait() for process in processes]
        assert not any(statuses), f"the supervisor's {verb} has failed"


def end_plugins(state: pathlib.Path) -> None:
    """End the processes of a cluster's plugins, which outlive a server that is killed."""
    directory = os.fsencode(f"{state}/cluster/opt/plugins/")
    for command_line in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if command_line.read_bytes().startswith(directory):
                os.kill(int(command_line.parent.name), signal.SIGKILL)


def unseals(server: Api, shares: t.Sequence[str]) -> bool:
    """Send the keys if the server needs them, and return whether it was unsealed before."""
    status = server.request("GET", "sys/seal-status").json()
    if status.get("sealed") and status["type"] == "shamir":
        server.request("PUT", "sys/unseal", {"reset": True})
        for share in shares[: status["t"]]:
            server.request("PUT", "sys/unseal", {"key": share})
    return status.get("sealed") is False
