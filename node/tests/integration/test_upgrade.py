# SPDX-License-Identifier: Apache-2.0
"""Servers of two versions in one cluster: upgraded one by one under load, rolled back, upgraded again and finished."""

from __future__ import annotations

import hashlib
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from holdfast.consensus.types import FORMAT
from tests.integration.harness import Server, ServerGroup
from tests.integration.test_cluster import Writer, value_of
from tests.polling import wait_for

pytestmark = pytest.mark.slow

NEXT = "tests.integration.next_version"


def switch(cluster: ServerGroup, server: Server, module: str) -> None:
    """Restart one server with another version, and wait until it is safe to restart the next."""
    assert server.stop() == 0
    server.program = [sys.executable, "-m", module]
    server.start()
    cluster.unseal(server)
    reads = FORMAT + 1 if module == NEXT else FORMAT
    wait_for(lambda: formats(cluster)["servers"][server.node_id] == reads, "the leader has noted what it reads")
    wait_for(
        lambda: cluster.leader().get("sys/storage/raft/autopilot/state").data.get("failure_tolerance") == 1, "all well"
    )


def formats(cluster: ServerGroup) -> dict[str, Any]:
    answer = cluster.leader().get("sys/storage/raft/upgrade")
    return answer.data or {"servers": dict.fromkeys(cluster.servers, 0)}


def new_token(server: Server) -> str:
    body = {"policies": ["default"], "ttl": "1h"}
    answer = wait_for(lambda: (found := server.post("auth/token/create", body)).status == 200 and found, "a new token")
    token: str = answer.json["auth"]["client_token"]
    return token


def renew(server: Server, token: str) -> None:
    """Renew the token, retrying if leadership moves."""

    def done() -> bool:
        status = server.post("auth/token/renew-self", {}, token=token).status
        assert status in (200, 0, 500, 503), status
        return status == 200

    wait_for(done, "the token is renewed")


def contents(folder: Path) -> dict[str, str]:
    return {str(p): hashlib.sha256(p.read_bytes()).hexdigest() for p in sorted(folder.rglob("*")) if p.is_file()}


def test_upgrade_rollback_and_second_upgrade(make_cluster: Callable[[int], ServerGroup]) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    writer = Writer(cluster, "w")
    writer.start()
    tokens = [new_token(cluster.leader())]
    for module in (NEXT, "holdfast", NEXT):
        for server in cluster.servers.values():
            switch(cluster, server, module)
            tokens.append(new_token(server))
            for token in tokens:  # an earlier version renews what a later one has made, and the other way round
                renew(server, token)
        if module == NEXT:
            assert formats(cluster) == {
                "format": FORMAT,
                "next_format": FORMAT + 1,
                "servers": dict.fromkeys(cluster.servers, FORMAT + 1),
            }
    assert cluster.leader().post("sys/storage/raft/upgrade").status == 204
    wait_for(lambda: formats(cluster)["format"] == FORMAT + 1, "the upgrade is finished")
    before = len(writer.acknowledged)
    wait_for(lambda: len(writer.acknowledged) > before + 20, "writes go on")
    writer.halt.set()
    writer.join(30)

    server = next(s for s in cluster.servers.values() if s is not cluster.leader())
    assert server.stop() == 0
    data = contents(server.data)
    server.program = [sys.executable, "-m", "holdfast"]
    log = server.log.stat().st_size
    server.launch()
    assert server.process is not None
    assert server.process.wait(60) != 0
    said = server.log.read_text()[log:]
    assert "install the version" in said
    assert "Traceback" not in said
    assert contents(server.data) == data
    server.program = [sys.executable, "-m", NEXT]
    server.start()
    cluster.unseal(server)

    for token in tokens:
        assert server.get("auth/token/lookup-self", token=token).status == 200
    for name in writer.acknowledged:
        assert value_of(server, name) == name
    text = "".join(s.log.read_text() for s in cluster.servers.values())
    assert "Traceback" not in text
    assert "ignored a peer's message that this version does not know" in text
