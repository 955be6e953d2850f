# SPDX-License-Identifier: Apache-2.0
"""Fixtures that run real server processes for real clients."""

from __future__ import annotations

import subprocess
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from tests.client.ways import WAYS, Cluster, Way, filled
from tests.integration.harness import Server, environment, run_command


@dataclass
class Cli:
    """Runs `holdfast` commands against one server."""

    environ: dict[str, str] = field(default_factory=environment)

    def __call__(self, *arguments: str, stdin: str = "", **environ: str) -> subprocess.CompletedProcess[str]:
        return run_command(arguments, self.environ | environ, stdin)


@pytest.fixture
def start_server(tmp_path: Path) -> Iterator[Callable[..., Server]]:
    """Yield `start_server(configuration text, *arguments)`, and stop its servers afterwards."""
    running: list[Server] = []

    def begin(text: str, *arguments: str) -> Server:
        name = f"server{len(running)}"
        server = Server(tmp_path / name, name)
        running.append(server)
        server.start_with(text, *arguments)
        return server

    yield begin
    for server in running:
        server.stop()


@pytest.fixture
def server(start_server: Callable[..., Server]) -> Server:
    """Return an uninitialised server with in-memory storage."""
    return start_server(
        'storage "inmem" {}\nlistener "tcp" {\n  address = "127.0.0.1:0"\n  tls_disable = true\n}\n'
        'api_addr = "http://127.0.0.1:1"\n'
    )


@pytest.fixture
def cli(server: Server) -> Cli:
    """Return a CLI with BAO_ADDR set to `server`."""
    return Cli(environment(BAO_ADDR=server.address, HOME="/nonexistent"))


@pytest.fixture(scope="module")
def three(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Yield a cluster shared by the tests of one file, in the state that the previous test left."""
    with filled(tmp_path_factory.mktemp("cluster")) as found:
        yield found


@pytest.fixture
def cluster(three: Cluster) -> Cluster:
    """Return the shared cluster once all its servers are serving again."""
    three.mend()
    return three


@pytest.fixture(params=WAYS)
def way(three: Cluster, request: pytest.FixtureRequest) -> Way:
    """Run the test once for each scenario in WAYS."""
    return Way.to(three, request.param)
