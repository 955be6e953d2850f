# SPDX-License-Identifier: Apache-2.0
"""Tests that requests leave no reference cycles.

The garbage collector runs rarely, and a cycle can hold a 1 MiB body.
"""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.chaos.cluster import certificate
from tests.fuzz.flood import KINDS
from tests.integration.harness import SOURCE, Server, ServerGroup
from tests.polling import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.gate]

FEW = 20  # uncollected objects allowed per type, after hundreds of connections


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    folder = tmp_path_factory.mktemp("garbage")
    cluster = ServerGroup(folder, certificate(folder, ["127.0.0.1"]))
    patch = pytest.MonkeyPatch()
    patch.setattr(Server, "program", [sys.executable, "-m", "tests.fuzz.uncollected"])
    patch.setenv("FOUND", str(folder / "found"))
    try:
        cluster.build(1)
        server = cluster.servers["n1"]
        server.token = cluster.token
        garbage(server, folder / "found")  # discard garbage from startup
        yield server
    finally:
        patch.undo()
        cluster.close()


def garbage(server: Server, found: Path) -> dict[str, list[int]]:
    """Return the count and total size of uncollected objects by type."""
    found.unlink(missing_ok=True)
    server.signal(signal.SIGRTMIN)
    wait_for(found.exists, "the server has looked")
    answer: dict[str, list[int]] = json.loads(found.read_text())
    return answer


@pytest.mark.parametrize("kind", KINDS)
def test_requests_leave_no_reference_cycles(server: Server, kind: str) -> None:
    command = [sys.executable, "-m", "tests.fuzz.flood", kind, server.token]
    command.append(f"{server.api_port}:{server.cluster_port}")
    environment = {**os.environ, "PYTHONPATH": f"{SOURCE}:{SOURCE.parent}"}
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE) as attacker:
        assert attacker.stdout is not None
        assert attacker.stdout.readline() == b"begun\n"
        time.sleep(1.0)
        attacker.terminate()
        assert int(attacker.stdout.read()) > 0
    wait_for(lambda: server.get("sys/health").status == 200, "it answers again")
    left = garbage(server, server.folder.parent / "found")
    assert not {name: seen for name, seen in left.items() if seen[0] > FEW}, json.dumps(left)
    assert sum(size for _, size in left.values()) < 1 << 20
