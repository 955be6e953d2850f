# SPDX-License-Identifier: GPL-3.0-or-later
"""An unmanaged OpenBao or Vault cluster with its own TLS setup, names and services.

A fake systemctl replaces systemd.
"""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import shlex
import signal
import subprocess
import sys
import threading
import time
import typing as t

import requests

from ansible_collections.holdfast.raft.plugins.modules import holdfast_pki, raft_bootstrap, raft_join
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from framework.processes import FAST, ServerProcess
from framework.waiting import until
from tools.local_cluster import controller_environment


class Run(t.NamedTuple):
    """A playbook's exit status, and its output on one line."""

    status: int
    text: str


class Installed:
    """Three unmanaged servers whose node IDs differ from their inventory host names."""

    def __init__(
        self, place: pathlib.Path, seal: dict[str, t.Any] | None = None, settings: dict[str, t.Any] | None = None
    ) -> None:
        self.place, self.program = place, os.environ["BAO_BIN"]
        self.hosts = {f"vault{number}": f"sec-{number}" for number in (1, 2, 3)}
        self._servers = {
            host: ServerProcess(self.program, place / "units" / host, node_id, place / "tls" / f"{host}.pem", FAST)
            for host, node_id in self.hosts.items()
        }
        self.urls = {host: server.url for host, server in self._servers.items()}
        (place / "bin").mkdir(parents=True)
        words = [
            sys.executable,
            str(pathlib.Path(__file__).with_name("systemctl.py")),
            str(place / "units"),
            self.program,
        ]
        (place / "bin" / "systemctl").write_text(f'#!/bin/sh\nexec {shlex.join(words)} "$@"\n')
        (place / "bin" / "systemctl").chmod(0o755)
        names = ["IP:127.0.0.1"]
        servers = [{"host": host, "names": names} for host in self.hosts]
        run_module(holdfast_pki.main, {"path": str(place / "tls"), "servers": servers})
        for server in self._servers.values():
            if seal:
                server.configuration["seal"] = seal
            server.configuration.update(settings or {})
            server.write_files()
        inventory = {
            host: {
                "ansible_connection": "local",
                "ansible_python_interpreter": sys.executable,
                "holdfast_service": host,  # All servers share one machine, so each needs its own unit.
                "holdfast_node_api_addr": self.urls[host],
            }
            for host in self.hosts
        }
        self.variables: dict[str, t.Any] = {
            "holdfast_cluster_name": "production",
            "holdfast_ca_cert": str(place / "tls" / "ca.pem"),
            "holdfast_token_file": str(place / "token"),
            "holdfast_shares_file": str(place / "init.json"),
            "holdfast_home": str(place / "home"),
            "holdfast_node_become": False,
        }
        self.group = {"hosts": inventory, "vars": self.variables}

    def systemctl(self, verb: str, host: str) -> None:
        done = subprocess.run(
            [self.place / "bin" / "systemctl", verb, host], capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stderr + self._servers[host].end_of_log()

    def begin(self) -> None:
        """Start the servers and form a cluster with the collection's modules."""
        for host in self.hosts:
            self.systemctl("start", host)
        first, *others = self.urls.values()
        shares = {"shares_file": str(self.place / "init.json"), "ca_cert": str(self.place / "tls" / "ca.pem")}
        run_module(raft_bootstrap.main, {"url": first, "unseal": True, **shares})
        for url, node_id in zip(others, list(self.hosts.values())[1:]):
            joined = {
                "leader_api_addr": first,
                "leader_ca_cert_file": shares["ca_cert"],
                "cluster_url": [first],
                "node_id": node_id,
            }
            run_module(
                raft_join.main,
                {"url": url, "token_file": shares["shares_file"], "wait_timeout": 60, **joined, **shares},
            )
        (self.place / "token").write_text(self.root_token)

    @property
    def root_token(self) -> str:
        return str(json.loads((self.place / "init.json").read_text())["root_token"])

    def ask(self, method: str, path: str, body: object = None, host: str = "", token: str = "") -> requests.Response:
        """Send a request to `host`, or to the first server that responds, and return the response."""
        headers = {"X-Vault-Token": token or self.root_token}
        for url in [self.urls[host]] if host else self.urls.values():
            try:
                answer = requests.request(
                    method,
                    f"{url}/v1/{path}",
                    json=body,
                    headers=headers,
                    verify=str(self.place / "tls" / "ca.pem"),
                    timeout=10,
                )
            except requests.RequestException:
                continue
            if host or answer.status_code < 500:
                return answer
        raise requests.ConnectionError(path)

    def token_for(self, *policies: str) -> str:
        """Create a token that has only these policies and `default`, and that survives revocation of the root token."""
        body = {"policies": list(policies), "period": "1h", "no_parent": True}
        return str(self.ask("POST", "auth/token/create", body).json()["auth"]["client_token"])

    def leader(self) -> str:
        """Return the leader's host name."""
        for host in self.hosts:
            with contextlib.suppress(requests.ConnectionError):  # The server may have been removed.
                if self.ask("GET", "sys/leader", host=host).json().get("is_self"):
                    return host
        raise AssertionError("nobody leads")

    def settle(self) -> None:
        """Wait until autopilot reports all servers as healthy. It lags behind, for example after a restore."""
        until(lambda: self.ask("GET", "sys/storage/raft/autopilot/state").json().get("data", {}).get("healthy"))

    def catch_up(self) -> None:
        """Wait until all servers have applied the leader's log.

        After an outage, the leader retries a server only every ten seconds.
        """
        index = self.ask("GET", "sys/leader", host=self.leader()).json()["raft_committed_index"]
        until(
            lambda: all(
                self.ask("GET", "sys/leader", host=host).json().get("raft_applied_index", 0) >= index
                for host in self.hosts
            )
        )

    def members(self) -> set[str]:
        """Return the members' node IDs."""
        servers = self.ask("GET", "sys/storage/raft/configuration").json()["data"]["config"]["servers"]
        return {server["node_id"] for server in servers}

    @property
    def environment(self) -> dict[str, str]:
        """Return the controller's environment, in which `systemctl` is the fake."""
        return {
            **controller_environment(self.place / "ansible"),
            "PATH": f"{self.place / 'bin'}:{pathlib.Path(sys.executable).parent}:{os.environ['PATH']}",
        }

    def write_inventory(self) -> None:
        (self.place / "production.yml").write_text(json.dumps({"vault": self.group}))

    def typed(self, command: str) -> Run:
        """Run a shell command on the controller, in the directory with the inventory production.yml."""
        self.write_inventory()
        words = ["sh", "-ec", command]
        done = subprocess.run(
            words,
            env=self.environment,
            cwd=self.place,
            capture_output=True,
            text=True,
            stdin=subprocess.DEVNULL,
            check=False,
        )
        return Run(done.returncode, " ".join((done.stdout + done.stderr).split()))

    def play(self, playbook: str, *arguments: str) -> Run:
        """Run one of the collection's playbooks."""
        return self.typed(f"ansible-playbook -i production.yml holdfast.raft.{playbook} {shlex.join(arguments)}")

    def calls(self, host: str) -> list[str]:
        """Return the systemctl verbs that the host's service has received since the last call."""
        place = self.place / "units" / host / "calls"
        found = place.read_text().split() if place.exists() else []
        place.unlink(missing_ok=True)
        return found

    def end(self) -> None:
        for host in self.hosts:
            with_pid = self.place / "units" / host / "pid"
            if with_pid.exists():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(with_pid.read_text()), signal.SIGKILL)


class Writer:
    """A client that writes numbers continuously and tracks how many servers are unavailable."""

    def __init__(self, cluster: Installed) -> None:
        self.cluster = cluster
        self.written: list[int] = []
        self.most_away = 0
        self._over = threading.Event()
        self._threads = [threading.Thread(target=work, daemon=True) for work in (self._write, self._watch)]

    def __enter__(self) -> Writer:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_exc: object) -> None:
        self._over.set()
        for thread in self._threads:
            thread.join()

    def _write(self) -> None:
        number = 0
        while not self._over.is_set():
            number += 1
            try:
                if self.cluster.ask("PUT", f"kv/{number}", {"v": number}).ok:
                    self.written.append(number)
            except requests.RequestException:
                time.sleep(0.05)

    def _watch(self) -> None:
        while not self._over.is_set():
            away = 0
            for host in self.cluster.hosts:
                try:
                    away += bool(self.cluster.ask("GET", "sys/seal-status", host=host).json()["sealed"])
                except (requests.RequestException, ValueError):
                    away += 1
            self.most_away = max(self.most_away, away)
            time.sleep(0.02)
