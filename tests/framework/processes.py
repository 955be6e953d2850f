# SPDX-License-Identifier: GPL-3.0-or-later
"""A server process of any product on loopback, which is started without the collection."""

from __future__ import annotations

import json
import pathlib
import shutil
import subprocess
import typing as t

import requests

from framework.waiting import until
from tools.local_cluster import reserve_ports

# A single server cannot lose an election, so it gets the shortest timeout that all products allow.
FAST_ELECTION = {"performance_multiplier": "1"}
# With that timeout, a cluster's leader would step down after a stall of half a second.
FAST = {"performance_multiplier": "2", "autopilot_reconcile_interval": "1s", "autopilot_update_interval": "500ms"}
PORTS = range(31000, 32700, 2)  # Above those of the local clusters, and below the ephemeral ones.


class ServerProcess:
    """A server with its files in `home`. Change `configuration` before the start.

    With `certificate`, it serves TLS. The key and ca.pem lie beside that file.
    """

    def __init__(
        self,
        program: str,
        home: pathlib.Path,
        node_id: str = "n1",
        certificate: pathlib.Path | None = None,
        tuning: t.Mapping[str, str] | None = None,
    ) -> None:
        tuning = FAST_ELECTION if tuning is None else tuning
        self.program = program
        self.home = home
        self.node_id = node_id
        self.port, self._reservation = reserve_ports(PORTS, offsets=(0, 1))
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{self.port}"
        self.cluster_address = f"127.0.0.1:{self.port + 1}"
        self.ca_cert = certificate.with_name("ca.pem") if certificate else None
        self.process: subprocess.Popen[bytes] | None = None
        tls: dict[str, object] = {"tls_disable": True}
        if certificate:
            tls = {"tls_cert_file": str(certificate), "tls_key_file": str(certificate.with_suffix(".key"))}
        self.configuration: dict[str, t.Any] = {
            "storage": {"raft": {"path": str(home / "data"), "node_id": node_id, **tuning}},
            "listener": {"tcp": {"address": f"127.0.0.1:{self.port}", "cluster_address": self.cluster_address, **tls}},
            "api_addr": self.url,
            "cluster_addr": f"https://{self.cluster_address}",
            "disable_mlock": True,  # Vault requires this setting.
        }

    def write_files(self) -> None:
        """Create the data directory and server.json."""
        (self.home / "data").mkdir(parents=True, exist_ok=True)
        (self.home / "server.json").write_text(json.dumps(self.configuration))

    def start(self) -> t.Self:
        """Start the server, and wait until it responds."""
        self.write_files()
        command = [self.program, "server", f"-config={self.home / 'server.json'}"]
        environment = {"HOME": str(self.home), "AWS_EC2_METADATA_DISABLED": "true"}
        self.process = self.launch(command, environment)
        try:
            until(self._responds, self.end_of_log)
        except BaseException:
            self.stop()
            raise
        return self

    def launch(self, command: list[str], environment: dict[str, str]) -> subprocess.Popen[bytes]:
        """Start the process, with its output in the log."""
        with (self.home / "log").open("ab") as log:
            return subprocess.Popen(command, stdout=log, stderr=log, env=environment)

    def _responds(self) -> bool:
        assert self.process.poll() is None, self.end_of_log()
        with requests.Session() as session:
            session.trust_env = False
            session.verify = str(self.ca_cert) if self.ca_cert else True
            return session.get(f"{self.url}/v1/sys/seal-status", timeout=5).ok

    def end_of_log(self) -> str:
        """Return the last lines of the server's log."""
        return "\n".join((self.home / "log").read_text(errors="replace").splitlines()[-25:])

    def stop(self) -> None:
        """Kill the server."""
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def wipe(self) -> None:
        """Kill the server and delete its data."""
        self.stop()
        shutil.rmtree(self.home / "data")
        (self.home / "data").mkdir()
