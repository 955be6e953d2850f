# SPDX-License-Identifier: Apache-2.0
"""Tests of snapshot transfers through a standby: complete, refused, and aborted by either side."""

from __future__ import annotations

import contextlib
import http.client
import os
import random
import re
import signal
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from holdfast.snapshot.archive import ArchiveReader
from tests.integration.harness import Server, ServerGroup
from tests.polling import wait_for

pytestmark = pytest.mark.slow

MIB = 1024 * 1024
PATH = "/v1/sys/storage/raft/snapshot"
Make = Callable[[int], ServerGroup]


def filled(make_cluster: Make, mib: int) -> tuple[ServerGroup, Server, Server]:
    """Return a cluster holding `mib` MiB of data, its leader and a standby."""
    cluster = make_cluster(3)
    cluster.mount()
    leader = cluster.leader()
    for number in range(mib):
        value = random.randbytes(MIB // 2 - 200).hex()
        assert leader.post(f"secret/data/big{number}", {"data": {"v": value}}).status == 200
    return cluster, leader, next(s for s in cluster.servers.values() if s is not leader)


def state_of(archive: bytes) -> tuple[str, int]:
    """Verify a snapshot and return the hash and size of its state."""
    reader = ArchiveReader(lambda piece: None)
    reader.feed(archive)
    verified = reader.finish()
    return verified.state_sha256, verified.state_size


def begin(server: Server, method: str, path: str = PATH) -> http.client.HTTPConnection:
    """Send only the request's headers and return the connection."""
    connection = http.client.HTTPConnection("127.0.0.1", server.api_port, timeout=20)
    connection.putrequest(method, path)
    connection.putheader("X-Vault-Token", server.token)
    if method == "POST":
        connection.putheader("Transfer-Encoding", "chunked")
    connection.endheaders()
    return connection


def chunk(data: bytes) -> bytes:
    return b"%x\r\n%b\r\n" % (len(data), data)


def rest_of(answer: http.client.HTTPResponse) -> int:
    """Read the rest of the response and return its size in bytes."""
    size = 0
    while piece := answer.read(MIB):
        size += len(piece)
    return size


def stage(server: Server) -> str:
    text: str = server.get("sys/storage/raft/snapshot-status").data.get("stage", "")
    return text


def sockets(server: Server) -> int:
    """Return the number of sockets that the server has open."""
    assert server.process is not None
    count = 0
    for entry in Path(f"/proc/{server.process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # closed since it was listed
            count += os.readlink(entry).startswith("socket:")
    return count


def elections(cluster: ServerGroup) -> int:
    return sum(server.log.read_text().count("leads=true") for server in cluster.servers.values())


def test_save_and_restore_through_a_standby(make_cluster: Make) -> None:
    cluster, leader, standby = filled(make_cluster, 24)
    before = elections(cluster)
    assert before
    stored = [standby.get(f"secret/data/big{number}").json["data"]["data"] for number in range(24)]
    direct = leader.get("sys/storage/raft/snapshot")
    through = standby.get("sys/storage/raft/snapshot")
    assert (through.status, through.headers["content-type"]) == (200, "application/gzip")
    assert through.headers["content-disposition"] == "attachment"
    assert state_of(through.body) == state_of(direct.body)
    assert leader.request("DELETE", "secret/metadata/big3").status == 204
    assert standby.post("sys/storage/raft/snapshot", through.body).status == 204
    after = standby.get("secret/data/big3")
    assert after.status == 200, after.body[:300]
    assert [standby.get(f"secret/data/big{number}").json["data"]["data"] for number in range(24)] == stored
    answer = standby.post("sys/storage/raft/snapshot", through.body[:-1])
    assert (answer.status, bool(answer.json["errors"][0])) == (400, True)
    assert (stage(standby), stage(leader)) == ("failed", "failed")
    assert standby.post("sys/storage/raft/snapshot-force", through.body).status == 204
    assert elections(cluster) == before
    # A token that a server does not know is looked for in the latest state, which is just being loaded.
    assert standby.request("GET", "secret/data/big3", token="x").status == 403

    for method, path, body in (("GET", "", None), ("POST", "", through.body), ("POST", "-force", through.body)):
        for token in ("nonsense", ""):
            refused = standby.request(method, f"sys/storage/raft/snapshot{path}", body, token=token or "x")
            assert (refused.status, refused.json) == (403, {"errors": ["permission denied"]}), (method, path)
    redirect = begin_unforwarded(standby)
    assert (redirect.status, redirect.headers["location"]) == (307, f"{leader.address}{PATH}")


def begin_unforwarded(server: Server) -> http.client.HTTPResponse:
    connection = http.client.HTTPConnection("127.0.0.1", server.api_port, timeout=20)
    connection.request("GET", PATH, headers={"X-Vault-Token": server.token, "X-Vault-No-Request-Forwarding": "true"})
    return connection.getresponse()


@pytest.mark.gate
@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGSTOP])
def test_a_leader_that_is_lost_breaks_a_download_visibly(make_cluster: Make, how: signal.Signals) -> None:
    cluster, leader, standby = filled(make_cluster, 40)
    connection = begin(standby, "GET")
    answer = connection.getresponse()
    assert answer.status == 200
    assert len(answer.read(MIB)) == MIB
    leader.signal(how)
    with pytest.raises((http.client.IncompleteRead, ConnectionError)):
        rest_of(answer)
    connection.close()
    if how is signal.SIGKILL:
        leader.kill()
    wait_for(lambda: standby.get("secret/data/big1", timeout=2.0).status == 200, "another leader answers")
    cluster.close()


def test_an_upload_ends_with_its_client(make_cluster: Make) -> None:
    cluster, leader, standby = filled(make_cluster, 8)
    archive = standby.get("sys/storage/raft/snapshot").body
    connection = begin(standby, "POST")
    connection.send(chunk(archive[: 6 * MIB]))
    wait_for(lambda: stage(leader) not in ("idle", "done", "failed", ""), "the leader receives it")
    connection.close()
    wait_for(lambda: stage(leader) == "failed", "the leader's restore ends")
    assert standby.post("sys/storage/raft/snapshot", archive).status == 204
    cluster.close()


@pytest.mark.gate
@pytest.mark.root(reason="only root can list the open files of a server")
def test_a_download_ends_with_its_client_and_a_slow_one_is_waited_for(make_cluster: Make) -> None:
    cluster, leader, standby = filled(make_cluster, 40)
    rest = sockets(leader)
    connection = begin(standby, "GET")
    answer = connection.getresponse()
    assert len(answer.read(MIB)) == MIB
    time.sleep(8)  # longer than TCP_USER_TIMEOUT of the other connections: the window is closed all that time
    assert rest_of(answer) > 38 * MIB
    connection.close()

    connection = begin(standby, "GET")
    answer = connection.getresponse()
    assert len(answer.read(MIB)) == MIB
    answer.close()
    connection.close()
    assert re.search("snapshot download failed", leader.log.read_text()) is None
    wait_for(lambda: sockets(leader) <= rest, "the leader's work for it ends")
    cluster.close()
