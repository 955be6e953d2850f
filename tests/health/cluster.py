# SPDX-License-Identifier: GPL-3.0-or-later
"""A built cluster in the lab, which can return to a saved state within seconds."""

from __future__ import annotations

import concurrent.futures
import contextlib
import json
import shutil
import typing as t

import requests
from framework.single_server import shares_in
from framework.waiting import until
from hosts.lab import Lab

from .key_service import KeyService
from .server import Server

Value = t.TypeVar("Value")
PATIENCE_S = 40
REQUEST_TIMEOUT_S = 4


class Violation(Exception):
    """An error for a cluster that does not do what it must."""


def require(claim: str, condition: t.Callable[[], Value]) -> Value:
    """Wait for a true result of `condition`, and return it. Otherwise raise Violation."""
    try:
        return until(condition, seconds=PATIENCE_S)
    except TimeoutError as error:
        cause = f" ({error.__cause__})" if error.__cause__ is not None else ""
        raise Violation(f"expected that {claim}{cause}") from None


class Cluster:
    """The members of a lab, with the root token."""

    def __init__(self, lab: Lab, seal: str, key_service: KeyService | None = None) -> None:
        self.lab = lab
        self.seal = seal
        self.key_service = key_service
        self.servers = [Server(lab.machines[name]) for name in lab.members]
        self._token = json.loads(lab.keys.read_text())["root_token"]
        self._home = lab.holdfast_home
        self._saved_home = lab.place / "saved-home"

    def request(self, server: Server, method: str, path: str, body: object = None) -> requests.Response:
        """Send a request. Raise an OSError unless it succeeds."""
        with requests.Session() as session:
            session.trust_env = False
            session.verify = str(self.lab.ca)
            session.headers["X-Vault-Token"] = self._token
            url = f"{self.lab.url(server.name)}/v1/{path}"
            response = session.request(method, url, json=body, timeout=REQUEST_TIMEOUT_S)
        if not response.ok:
            raise requests.HTTPError(f"{path} on {server.name}: {response.status_code} {response.text.strip()}")
        return response

    def read(self, server: Server, path: str) -> t.Any:
        return self.request(server, "GET", path).json()

    def write(self, server: Server, path: str, **body: object) -> t.Any:
        response = self.request(server, "POST", path, body)
        return response.json() if response.content else {}

    def on_all(self, action: t.Callable[[Server], Value]) -> list[Value]:
        """Run an action for all servers at once, and return its results."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            return list(pool.map(action, self.servers))

    def leader(self) -> Server:
        """Return the active server. Raise an OSError if there is none."""
        for server in self.servers:
            with contextlib.suppress(OSError):
                if self.read(server, "sys/leader").get("is_self"):
                    return server
        raise OSError("no server is active")

    def by_role(self) -> list[Server]:
        """Return the leader, followed by the other servers."""
        leader = require("there is a leader", self.leader)
        return [leader, *(server for server in self.servers if server is not leader)]

    def start(self, server: Server) -> None:
        """Start a server, and wait until it is unsealed."""
        server.systemctl("start --no-block")
        require(f"{server.name} starts and is unsealed", lambda: self._unseal(server))

    def _unseal(self, server: Server) -> bool:
        if not self.read(server, "sys/seal-status")["sealed"]:
            return True
        if self.seal == "shamir":
            for key in shares_in(self.lab.keys):
                if not self.write(server, "sys/unseal", key=key)["sealed"]:
                    return True
        return False

    def settle(self) -> None:
        """Wait until all servers follow one leader, and autopilot calls them healthy."""
        require("all servers follow the leader", self._is_settled)

    def _is_settled(self) -> bool:
        leader = self.leader()
        state = self.read(leader, "sys/storage/raft/autopilot/state")["data"]
        leaders = {self.read(server, "sys/leader").get("leader_address") for server in self.servers}
        return state["healthy"] and state["failure_tolerance"] == 1 and leaders == {self.lab.url(leader.name)}

    def save(self) -> None:
        """Stop the servers, and save the state that `reset` returns to."""
        self.on_all(Server.kill)
        self.on_all(Server.save)
        shutil.copytree(self._home, self._saved_home)

    def undo_changes(self) -> None:
        """Stop the servers, and restore the hosts and the controller. The servers keep their data."""
        self.on_all(Server.kill)
        self.on_all(Server.restore_host)
        shutil.rmtree(self._home)
        shutil.copytree(self._saved_home, self._home)

    def reset(self) -> None:
        """Return to the saved state, and wait until the cluster is healthy."""
        self.undo_changes()
        self.on_all(Server.restore_data)
        if self.key_service:
            self.key_service.reset()
        self.on_all(self.start)
        self.settle()
