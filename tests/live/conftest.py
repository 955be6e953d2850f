# SPDX-License-Identifier: GPL-3.0-or-later
"""Fixtures that run real OpenBao or Vault servers on loopback with TLS, using the binary in BAO_BIN."""

from __future__ import annotations

import json
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import time
import typing as t

import pytest
import requests

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tools"), str(ROOT / "build")]

from ansible_collections.holdfast.raft.plugins.modules import raft_join
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import CONNECTION, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import make_tls

# The fastest election and autopilot settings that both products allow.
FAST = {"performance_multiplier": "1", "autopilot_reconcile_interval": "1s", "autopilot_update_interval": "500ms"}


class Server:
    """A server that stores its data in `place` and uses the certificate there."""

    def __init__(self, place: pathlib.Path, node_id: str, tuning: t.Mapping[str, str] | None = None) -> None:
        self.place, self.node_id = place / node_id.replace("/", "-"), node_id
        sockets = [socket.create_server(("127.0.0.1", 0)) for _socket in range(2)]
        self.api, cluster = (item.getsockname()[1] for item in sockets)
        for item in sockets:
            item.close()
        self.url = f"https://127.0.0.1:{self.api}"
        self.process: subprocess.Popen[bytes] | None = None
        (self.place / "data").mkdir(parents=True)
        self.address = f"127.0.0.1:{cluster}"
        tls = {"tls_cert_file": str(place / "server.pem"), "tls_key_file": str(place / "server.key")}
        listener = {"address": f"127.0.0.1:{self.api}", "cluster_address": self.address, **tls}
        configuration = {
            "storage": {"raft": {"path": str(self.place / "data"), "node_id": node_id, **(tuning or FAST)}},
            "listener": {"tcp": listener},
            "api_addr": self.url,
            "cluster_addr": f"https://{self.address}",
            "disable_mlock": True,  # Vault requires this setting.
        }
        (self.place / "config.json").write_text(json.dumps(configuration))

    def start(self) -> Server:
        with (self.place / "log").open("ab") as log:
            command = [os.environ["BAO_BIN"], "server", f"-config={self.place / 'config.json'}"]
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env={"HOME": str(self.place)})
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline and self.process.poll() is None:
            try:
                requests.get(f"{self.url}/v1/sys/seal-status", timeout=5)
                return self
            except requests.ConnectionError:
                time.sleep(0.1)
        raise AssertionError((self.place / "log").read_text()[-2000:])

    def stop(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def wipe(self) -> None:
        self.stop()
        shutil.rmtree(self.place / "data")
        (self.place / "data").mkdir()


class Bao:
    """A set of servers, keyed by name and created on first use."""

    def __init__(self, place: pathlib.Path) -> None:
        self.place = make_tls(place)
        self.servers: dict[str, Server] = {}
        version = subprocess.run([os.environ["BAO_BIN"], "version"], capture_output=True, text=True, check=True).stdout
        self.vault = version.startswith("Vault")

    def __getitem__(self, node_id: str) -> Server:
        if node_id not in self.servers:
            self.servers[node_id] = Server(self.place, node_id).start()
        return self.servers[node_id]

    @property
    def token(self) -> str:
        """Return the root token from the cluster's initialisation."""
        return str(json.loads((self.place / "init.json").read_text())["root_token"])

    @property
    def shares(self) -> list[str]:
        """Return the unseal keys from the cluster's initialisation."""
        return list(json.loads((self.place / "init.json").read_text())["keys_base64"])

    @property
    def ca(self) -> str:
        return str(self.place / "ca.pem")

    @property
    def keys(self) -> dict[str, str]:
        """Return the module option that names the file with the unseal keys."""
        return {"shares_file": str(self.place / "init.json")}

    def urls(self, *node_ids: str) -> list[str]:
        return [self[node_id].url for node_id in node_ids]

    def options(self, *node_ids: str, **more: t.Any) -> dict[str, t.Any]:
        """Return module options for reaching these servers with the root token."""
        return {"url": self.urls(*node_ids), "token_file": str(self.place / "init.json"), "timeout": 20, **more}

    def join(self, node_id: str, leader: str, **more: t.Any) -> dict[str, t.Any]:
        """Run raft_join and return its result."""
        wish = self.options(node_id, node_id=node_id, leader_api_addr=self[leader].url, cluster_url=self.urls(leader), **self.keys)
        return run_module(raft_join.main, {**wish, "url": self[node_id].url, "leader_ca_cert_file": self.ca, **more})


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> t.Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add the end of each server's log to the report of a failed test."""
    report = yield
    if report.failed and (found := getattr(item, "funcargs", {}).get("bao")):
        for log in sorted(found.place.glob("*/log")):
            report.sections.append((f"log of {log.parent.name}", "\n".join(log.read_text(errors="replace").splitlines()[-25:])))
    return report


@pytest.fixture(scope="module")
def bao(tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[Bao]:
    found = Bao(tmp_path_factory.mktemp("bao"))
    with pytest.MonkeyPatch.context() as here:
        for name in CONNECTION:
            here.delenv(name, raising=False)
        for name in ("BAO_CACERT", "REQUESTS_CA_BUNDLE"):  # For the modules, and for the tests' own requests.
            here.setenv(name, found.ca)
        yield found
    for server in found.servers.values():
        server.stop()
