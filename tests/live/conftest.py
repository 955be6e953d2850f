# SPDX-License-Identifier: GPL-3.0-or-later
"""Fixtures that run real OpenBao or Vault servers on loopback with TLS, using the binary in BAO_BIN."""

from __future__ import annotations

import json
import os
import pathlib
import subprocess
import typing as t

import pytest
from framework.processes import FAST, ServerProcess

from ansible_collections.holdfast.raft.plugins.modules import raft_join
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import CONNECTION, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import make_tls


class Bao:
    """A set of servers, keyed by name and created on first use."""

    def __init__(self, place: pathlib.Path) -> None:
        self.place = make_tls(place)
        self.servers: dict[str, ServerProcess] = {}
        version = subprocess.run([os.environ["BAO_BIN"], "version"], capture_output=True, text=True, check=True).stdout
        self.vault = version.startswith("Vault")

    def add(self, node_id: str, tuning: t.Mapping[str, str] | None = None) -> ServerProcess:
        """Add a server that is not started yet."""
        tuning = FAST if tuning is None else tuning
        home = self.place / node_id.replace("/", "-")
        self.servers[node_id] = ServerProcess(os.environ["BAO_BIN"], home, node_id, self.place / "server.pem", tuning)
        return self.servers[node_id]

    def __getitem__(self, node_id: str) -> ServerProcess:
        if node_id not in self.servers:
            self.add(node_id).start()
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
        wish = self.options(
            node_id, node_id=node_id, leader_api_addr=self[leader].url, cluster_url=self.urls(leader), **self.keys
        )
        return run_module(raft_join.main, {**wish, "url": self[node_id].url, "leader_ca_cert_file": self.ca, **more})


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> t.Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add the end of each server's log to the report of a failed test."""
    report = yield
    if report.failed and (found := getattr(item, "funcargs", {}).get("bao")):
        for log in sorted(found.place.glob("*/log")):
            report.sections.append(
                (f"log of {log.parent.name}", "\n".join(log.read_text(errors="replace").splitlines()[-25:]))
            )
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
