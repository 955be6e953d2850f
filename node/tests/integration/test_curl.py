# SPDX-License-Identifier: Apache-2.0
"""Tests that run the curl examples from the sys/storage/raft API page verbatim.

The examples come from fixtures/raft-page.txt, or from the copy of the page that HOLDFAST_API_PAGE names.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from holdfast.snapshot.inspect import pieces_of, verify
from tests.integration.harness import Server, ServerGroup
from tests.integration.sharing import Group, filled_by_one
from tests.integration.test_join import certificate
from tests.polling import wait_for
from tests.ports import free_ports
from tests.postgres import Postgres, programs

pytestmark = [pytest.mark.slow, pytest.mark.skipif(shutil.which("curl") is None, reason="curl is not installed")]

PAGE = Path(os.environ.get("HOLDFAST_API_PAGE") or Path(__file__).parents[1] / "fixtures" / "raft-page.txt")
SAMPLE = re.compile(r"^### ([^\n]+)|^```shell-session\n\$ (.*?)^```", re.MULTILINE | re.DOTALL)
JOIN, CONFIGURATION, REMOVE = "Join a raft cluster", "Read raft configuration", "Remove a node from raft cluster"
SAVE, RESTORE = "Take a snapshot of the raft cluster", "Restore raft using a snapshot"
FORCE, BOOTSTRAP = "Force restore raft using a snapshot", "Bootstrap an HA node"


def samples() -> dict[str, str]:
    """Return the page's commands, keyed by heading."""
    found, heading = {}, ""
    for title, command in SAMPLE.findall(PAGE.read_text(encoding="utf-8")):
        if title:
            heading = title
        else:
            assert heading not in found
            found[heading] = command
    return found


class Reader:
    """A user who pastes the page's commands into a shell in a separate directory."""

    def __init__(self, folder: Path, ca: Path | None) -> None:
        self.folder = folder
        self.curl = f"curl --cacert {ca} " if ca else "curl "
        self.left = samples()
        self.commands = dict(self.left)
        self.snapshot = folder / "raft.snap"
        folder.mkdir()
        (folder / ".curlrc").write_text('silent\nwrite-out = "%{stderr}%{http_code}"\n')

    def runs(self, heading: str, server: Server, payload: Any = None) -> tuple[int, bytes]:
        """Run a command with address and token filled in and `payload` in payload.json. Return (HTTP status, body)."""
        (self.folder / "payload.json").write_text("" if payload is None else json.dumps(payload))
        command = self.commands[heading].replace("http://127.0.0.1:8200/", f"{server.address}/")
        assert server.address in command
        command = command.replace("X-Vault-Token: ...", f"X-Vault-Token: {server.token}")
        done = subprocess.run(
            ["bash", "-c", command.replace("curl ", self.curl, 1)],
            cwd=self.folder,
            env={**os.environ, "CURL_HOME": str(self.folder)},
            capture_output=True,
            check=True,
        )
        self.left.pop(heading, None)
        return int(done.stderr), done.stdout


@pytest.fixture(params=["http", "https"])
def tls(request: pytest.FixtureRequest, tmp_path: Path) -> tuple[Path, Path] | None:
    return certificate(tmp_path / "pki", 20) if request.param == "https" else None


@pytest.fixture
def reader(tmp_path: Path, tls: tuple[Path, Path] | None) -> Reader:
    return Reader(tmp_path / "reader", tls[0] if tls else None)


@pytest.fixture
def cluster(tmp_path: Path, tls: tuple[Path, Path] | None) -> Iterator[ServerGroup]:
    found = ServerGroup(tmp_path / "c", tls)
    yield found
    found.close()


@pytest.fixture
def group(tmp_path: Path, tls: tuple[Path, Path] | None, monkeypatch: pytest.MonkeyPatch) -> Iterator[Group]:
    """Yield a group whose servers trust the CA system-wide, because a join with ha_storage has an empty body."""
    if programs() is None:
        pytest.skip(Postgres.missing)
    if tls:
        monkeypatch.setenv("SSL_CERT_FILE", str(tls[0]))
    postgres = Postgres(port=free_ports(1)[0])
    storage = {"postgresql": {"table": f"t{uuid.uuid4().hex[:12]}"}}
    found = Group(tmp_path / "c", storage, {"BAO_PG_CONNECTION_URL": postgres.url()}, tls)
    yield found
    found.close()
    postgres.close()


def members(reader: Reader, asked: Server) -> set[str]:
    status, body = reader.runs(CONFIGURATION, asked)
    assert status == 200, body
    servers = json.loads(body)["data"]["config"]["servers"]
    assert [server["leader"] for server in servers].count(True) == 1
    assert all(set(server) == {"address", "leader", "node_id", "protocol_version", "voter"} for server in servers)
    return {server["node_id"] for server in servers}


def leaves(reader: Reader, asked: Server, server: Server) -> None:
    """Remove `server` and check that `asked` no longer lists it."""
    assert server.node_id in members(reader, asked)
    assert reader.runs(REMOVE, asked, {"server_id": server.node_id, "dr_operation_token": ""}) == (204, b"")
    assert server.node_id not in members(reader, asked)
    server.kill()


def test_the_requests_of_the_page(
    cluster: ServerGroup, reader: Reader, tls: tuple[Path, Path] | None, tmp_path: Path
) -> None:
    """Raft as storage, through the leader and through a standby."""
    cluster.build(2).mount()
    certificates = {
        "leader_ca_cert": tls[0].read_text() if tls else "",
        "leader_client_cert": tls[0].read_text() if tls else "",
        "leader_client_key": tls[1].read_text() if tls else "",
    }
    leader = cluster.leader()
    standby = next(server for server in cluster.servers.values() if server is not leader)
    for number, asked in enumerate((leader, standby)):
        joiner = cluster.add(f"joiner{number}")
        assert reader.runs(JOIN, joiner, {"leader_api_addr": asked.address, **certificates}) == (
            200,
            b'{"joined":true}\n',
        )
        cluster.unseal(joiner)
        cluster.wait_voters(3)
        leaves(reader, asked, joiner)

        assert asked.post("secret/data/a", {"data": {"v": "1"}}).status == 200
        assert reader.runs(SAVE, asked) == (200, b"")
        with reader.snapshot.open("rb") as file:
            verify(pieces_of(file))
        for heading in (RESTORE, FORCE):
            assert asked.request("DELETE", "secret/metadata/a").status == 204
            assert reader.runs(heading, asked) == (204, b"")
            wait_for(lambda: asked.get("secret/data/a").status == 200, "the restored secret is there")  # noqa: B023
        status, body = reader.runs(BOOTSTRAP, asked)
        assert (status, "cluster already has state" in json.loads(body)["errors"][0]) == (500, True)
    assert not reader.left


@pytest.mark.postgres
def test_the_requests_of_the_page_with_ha_storage(group: Group, reader: Reader) -> None:
    """Raft beside another storage: `bootstrap` forms the cluster, a join names no address, there are no snapshots."""
    leader = filled_by_one(group)
    assert reader.runs(BOOTSTRAP, leader) == (200, b"")
    wait_for(lambda: leader.get("sys/health").status == 200, "it leads")

    def enters(node_id: str) -> Server:
        server = group.server(node_id)
        group.unseal(server)
        wait_for(lambda: reader.runs(JOIN, server) == (200, b'{"joined":true}\n'), f"{node_id} has joined")
        return server

    for asked in (leader, enters("n2")):
        joiner = enters(f"joiner-by-{asked.node_id}")
        assert joiner.node_id in members(reader, asked)
        leaves(reader, asked, joiner)
        for heading in (SAVE, RESTORE, FORCE):
            status, body = reader.runs(heading, asked)
            refused = reader.snapshot.read_bytes() if heading == SAVE else body
            assert (status, json.loads(refused)) == (400, {"errors": ["raft storage is not in use"]})
        status, body = reader.runs(BOOTSTRAP, asked)
        assert (status, "cluster already has state" in json.loads(body)["errors"][0]) == (500, True)
    assert not reader.left
