# SPDX-License-Identifier: Apache-2.0
"""Tests of joining with real servers: retries, several methods at once, TLS, and status reporting."""

from __future__ import annotations

import json
import re
import shutil
import signal
import socket
import ssl
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.certificates import issue
from tests.integration.harness import SOURCE, Server, ServerGroup
from tests.polling import wait_for
from tests.ports import free_ports

pytestmark = pytest.mark.slow

JOIN, STATUS = "sys/storage/raft/join", "sys/storage/raft/join-status"
NOT_PENDING: dict[str, Any] = {"pending": False, "since": None, "attempts": 0, "candidates": []}
UNUSABLE = "no usable answer (unreachable, not TLS, or its certificate is not trusted); the log of this server says why"


def certificate(folder: Path, days: int) -> tuple[Path, Path]:
    """Write a self-signed certificate and key for an API server at 127.0.0.1."""
    folder.mkdir(exist_ok=True)
    issued = issue(folder, f"api{days}", ca=True, hours=24 * days)
    return issued.cert, issued.key


@pytest.fixture
def expired_server(tmp_path: Path) -> Iterator[tuple[str, str]]:
    """Yield the address and PEM certificate of a TLS server whose certificate has expired."""
    public, key = certificate(tmp_path, -2)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(public, key)
    port = free_ports(1)[0]
    listener = socket.create_server(("127.0.0.1", port))
    halt = threading.Event()

    def serve() -> None:
        while not halt.is_set():
            try:
                raw, _ = listener.accept()
                context.wrap_socket(raw, server_side=True).close()
            except OSError:
                continue

    thread = threading.Thread(target=serve, daemon=True)
    thread.start()
    yield f"https://127.0.0.1:{port}", public.read_text()
    halt.set()
    listener.shutdown(socket.SHUT_RDWR)
    listener.close()
    thread.join(5)


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Callable[..., ServerGroup]]:
    """Yield a factory for empty clusters, and stop all their processes afterwards."""
    made: list[ServerGroup] = []

    def make(tls: tuple[Path, Path] | None = None) -> ServerGroup:
        made.append(ServerGroup(tmp_path / f"c{len(made)}", tls))
        return made[-1]

    yield make
    for item in made:
        item.close()


def prepared(cluster: ServerGroup, node_id: str, stanzas: list[dict[str, Any]]) -> Server:
    """Return a server with `retry_join` stanzas that has not been started."""
    server = cluster.servers[node_id] = Server(cluster.folder / node_id, node_id, None, cluster.tls)
    config = json.loads(server.config.read_text())
    config["storage"]["raft"]["retry_join"] = stanzas
    server.config.write_text(json.dumps(config))
    return server


def status(server: Server) -> dict[str, Any]:
    answer = server.get(STATUS, token="")
    assert answer.status == 200, answer.body
    return dict(answer.json)


def failed_round(server: Server) -> dict[str, Any]:
    """Wait for a failed round of join attempts and return the status."""

    def failed() -> dict[str, Any]:
        said = status(server)
        return said if said["attempts"] else {}

    return dict(wait_for(failed, "a round has failed"))


def challenged(server: Server) -> None:
    wait_for(lambda: server.get("sys/seal-status").json["initialized"], "a challenge is here")


def endpoint(server: Server) -> str:
    return server.address.partition("://")[2]


def found(cluster: ServerGroup, server: Server) -> None:
    """Wait until the server holds a join challenge, then unseal it so that it becomes a member."""
    challenged(server)
    cluster.unseal(server)
    cluster.wait_voters(len(cluster.servers))
    assert status(server) == NOT_PENDING


def founded(cluster: ServerGroup, server: Server) -> None:
    """Initialise the cluster on `server`."""
    answer = server.post("sys/init", {"secret_shares": 3, "secret_threshold": 2})
    cluster.keys, cluster.token = answer.json["keys"], answer.json["root_token"]
    for item in cluster.servers.values():
        item.token = cluster.token
    cluster.unseal(server)


def test_retry_until_a_leader_comes_up(tmp_path: Path, cluster: Callable[..., ServerGroup]) -> None:
    tls = certificate(tmp_path, 20)
    group = cluster(tls)
    first, second = group.add("n1"), group.add("n2")
    assert status(second) == NOT_PENDING
    dead = free_ports(1)[0]
    join = {"leader_api_addr": f"https://127.0.0.1:{dead}", "leader_ca_cert": tls[0].read_text(), "retry": True}
    assert second.post(JOIN, join, token="").json == {"joined": False}
    now = failed_round(second)
    assert now["pending"] is True
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ", now["since"])
    assert now["candidates"] == [{"address": f"127.0.0.1:{dead}", "class": "no_answer"}]
    assert second.post(JOIN, {**join, "leader_api_addr": first.address}, token="").json == {"joined": False}
    now = failed_round(second)
    assert now["candidates"] == [{"address": endpoint(first), "class": "sealed"}]
    founded(group, first)
    found(group, second)
    log = second.log.read_text()
    assert f"https://127.0.0.1:{dead}: connection refused" in log
    assert f"{first.address}: the server responded with 503: Vault is sealed" in log
    for server in (first, second):
        assert status(server) == NOT_PENDING


@pytest.mark.gate
def test_stanzas_of_which_one_is_dead(tmp_path: Path, cluster: Callable[..., ServerGroup]) -> None:
    """One has its certificate inline, the other in a file; both are asked at once, and one is enough."""
    tls = certificate(tmp_path, 20)
    group = cluster(tls)
    first = group.add("n1")
    dead = {"leader_api_addr": f"https://127.0.0.1:{free_ports(1)[0]}", "leader_ca_cert_file": str(tls[0])}
    alive = {"leader_api_addr": first.address, "leader_ca_cert": tls[0].read_text()}
    servers = [
        prepared(group, "n2", [dead, alive]),
        prepared(group, "n3", [{**alive, "leader_ca_cert": "", "leader_ca_cert_file": str(tls[0])}, dead]),
    ]
    for server in servers:
        server.start()
        now = failed_round(server)
        classes = {item["address"]: item["class"] for item in now["candidates"]}
        assert classes == {endpoint(first): "sealed", dead["leader_api_addr"][8:]: "no_answer"}
    founded(group, first)
    for voters, server in enumerate(servers, 2):
        challenged(server)
        group.unseal(server)
        group.wait_voters(voters)  # one change of members at a time


@pytest.mark.gate
def test_a_leader_that_dies_between_the_phases(cluster: Callable[..., ServerGroup]) -> None:
    """The unseal keys are entered once, while there is no leader. retry_join completes the join."""
    group = cluster()
    group.build(3)
    joiner = prepared(group, "n4", [{"leader_api_addr": server.address} for server in group.servers.values()])
    joiner.start()
    challenged(joiner)
    group.leader().kill()
    group.unseal(joiner)
    wait_for(lambda: status(joiner) == NOT_PENDING, "the join is over")
    assert group.configuration()["n4"]["voter"] in (True, False)


def test_a_node_id_can_be_reused_once_its_member_is_gone(cluster: Callable[..., ServerGroup]) -> None:
    group = cluster()
    group.build(3)
    leader = group.leader()
    member = next(server for server in group.servers.values() if server is not leader)
    twin = Server(group.folder / "twin", member.node_id)
    try:
        twin.start()
        assert twin.post(JOIN, {"leader_api_addr": leader.address}, token="").status == 500
        assert f"{member.node_id} is a live member" in twin.log.read_text()
        member.kill()
        join = {"leader_api_addr": leader.address}
        wait_for(lambda: twin.post(JOIN, join, token="").json == {"joined": True}, "the id is free")
        assert twin.get("sys/seal-status").json["leader_api_addr"] == leader.address
    finally:
        twin.kill()


@pytest.mark.gate
@pytest.mark.parametrize("removed", [True, False])
def test_a_replaced_server_cannot_return_under_its_old_name(cluster: Callable[..., ServerGroup], removed: bool) -> None:
    """By name alone, the returning machine would count towards a quorum without having its successor's writes."""
    group = cluster()
    group.build(3)
    group.mount()
    first = group.leader()
    member = next(server for server in group.servers.values() if server is not first)
    other = next(server for server in group.servers.values() if server not in (first, member))
    member.kill()
    if removed:
        assert first.post("sys/storage/raft/remove-peer", {"server_id": member.node_id}).status == 204
    again = group.servers["again"] = Server(group.folder / "again", member.node_id)
    again.token = group.token
    again.start()
    wait_for(
        lambda: again.post(JOIN, {"leader_api_addr": first.address}, token="").json == {"joined": True}, "it may join"
    )
    group.unseal(again)
    group.wait_voters(3)
    address = group.configuration()[member.node_id]["address"]
    other.kill()
    assert first.post("secret/data/late", {"data": {"a": 1}}).status == 200
    first.kill()
    again.kill()
    member.start()
    other.start()
    group.unseal(other)
    for share in group.keys[: group.threshold]:
        member.post("sys/unseal", {"key": share})
    time.sleep(5)
    assert {server.get("sys/health").status for server in (member, other)} <= {429, 503, 530}, "nobody may lead"
    first.start()
    group.unseal(first)
    leader = group.leader()
    assert leader is not member
    assert leader.get("secret/data/late").data["data"] == {"a": 1}
    wait_for(lambda: member.get("sys/seal-status").json["removed_from_cluster"], "it has heard that it is out")
    assert group.configuration()[member.node_id]["address"] == address


@pytest.mark.gate
def test_a_clone_of_a_running_server_is_rejected(cluster: Callable[..., ServerGroup]) -> None:
    """If a clone could vote and acknowledge under the same name, acknowledged writes could be lost later."""
    group = cluster()
    group.build(3)
    first = group.leader()
    member, other = (server for server in group.servers.values() if server is not first)
    assert member.stop() == 0
    copy = group.servers["copy"] = Server(group.folder / "copy", member.node_id, group.folder / "copied")
    shutil.copytree(member.data, copy.data)
    member.start()
    group.unseal(member)
    wait_for(
        lambda: group.configuration()[member.node_id]["address"] == f"127.0.0.1:{member.cluster_port}", "it is back"
    )
    copy.start()
    for share in group.keys[: group.threshold]:
        copy.post("sys/unseal", {"key": share})
    wait_for(lambda: "stop the copy" in first.log.read_text(), "the leader names the copy")
    assert other.stop() == 0  # a restarting server may reach the clone first
    other.start()
    group.unseal(other)
    wait_for(lambda: "stop the copy" in other.log.read_text()[-20_000:], "the others tell it which one is the copy")
    time.sleep(3)
    for server in (first, other):
        said = server.log.read_text().splitlines()[-1]
        assert copy.get("sys/health").status != 200, said
    assert group.configuration()[member.node_id]["address"] == f"127.0.0.1:{member.cluster_port}"
    member.signal(signal.SIGSTOP)
    wait_for(
        lambda: group.configuration()[member.node_id]["address"] == f"127.0.0.1:{copy.cluster_port}",
        "the copy may take the place of one that hangs",
    )


PROVIDER = """
from holdfast.discovery.types import DiscoveryError

class Listed:
    keys = {"file": False, "password": True}

    def parse(self, settings):
        self.settings = settings
        return self

    async def addresses(self):
        try:
            return open(self.settings["file"]).read().split()
        except OSError:
            raise DiscoveryError("no list for " + self.settings["password"]) from None

PROVIDER = Listed()
"""


@pytest.fixture
def package(tmp_path: Path) -> dict[str, str]:
    """The environment of a server that has one more provider, of another package."""
    home = tmp_path / "packages"
    about = home / "listed-1.0.dist-info"
    about.mkdir(parents=True)
    (home / "listed.py").write_text(PROVIDER)
    (about / "METADATA").write_text("Metadata-Version: 2.1\nName: listed\nVersion: 1.0\n")
    (about / "entry_points.txt").write_text("[holdfast.discovery]\nlisted = listed:PROVIDER\n")
    return {"PYTHONPATH": f"{SOURCE}:{home}"}


def test_leader_address_and_auto_join_together(
    tmp_path: Path, cluster: Callable[..., ServerGroup], package: dict[str, str]
) -> None:
    group = cluster()
    first = group.add("n1")
    founded(group, first)
    wait_for(lambda: first.get("sys/health").status == 200, "the first server leads")
    names = tmp_path / "names"
    search = {"auto_join": f'provider=listed file="{names}" password=hunter2', "auto_join_scheme": "http"}
    dead = free_ports(1)[0]

    # A stanza whose auto_join finds the leader later. The password must not be disclosed.
    server = prepared(group, "n2", [{**search, "leader_api_addr": f"http://127.0.0.1:{dead}", "auto_join_port": dead}])
    server.environment = package
    server.start()
    now = failed_round(server)
    assert now["candidates"] == [{"address": f"127.0.0.1:{dead}", "class": "no_answer"}]
    names.write_text(f"127.0.0.1 {endpoint(first)}")
    found(group, server)
    log = server.log.read_text()
    assert "no list for <hidden>" in log
    assert "password=<hidden>" in log
    assert "hunter2" not in log

    # through the API: the search is of no use, the address answers
    names.unlink()
    other = group.servers["n3"] = Server(group.folder / "n3", "n3")
    other.environment, other.token = package, group.token
    other.start()
    failed = other.post(JOIN, search)
    assert failed.status == 500
    assert failed.json["errors"] == [
        "failed to join raft cluster: failed to get raft challenge: "
        "auto_join: no server was found; the log of this server says why"
    ]
    assert other.post(JOIN, {**search, "leader_api_addr": first.address}).json == {"joined": True}
    group.unseal(other)
    log = other.log.read_text()
    assert "auto_join search failed" in log
    assert "hunter2" not in log
    group.wait_voters(3)


def test_a_join_through_untrusted_tls_says_why_in_the_log(
    tmp_path: Path, cluster: Callable[..., ServerGroup], expired_server: tuple[str, str]
) -> None:
    address, expired = expired_server
    good, foreign = certificate(tmp_path, 20), certificate(tmp_path / "other", 20)
    secure, plain = cluster(good), cluster()
    secure.build(1)
    joiner = plain.add("n2")
    for target, ca, reason in (
        (secure.leader().address, foreign[0].read_text(), "certificate"),
        (secure.leader().address, "", "certificate"),
        (address, expired, "expired"),
        (address.replace("https", "http"), "", address.rpartition(":")[2]),
    ):
        body = {"leader_api_addr": target, "leader_ca_cert": ca} if ca else {"leader_api_addr": target}
        before = len(joiner.log.read_text())
        answer = joiner.post(JOIN, body)
        assert (answer.status, answer.json["errors"]) == (
            500,
            [f"failed to join raft cluster: failed to get raft challenge: {target}: {UNUSABLE}"],
        )
        said = joiner.log.read_text()[before:]
        assert f"{target}: " in said
        assert reason in said.lower()
    body = {"leader_api_addr": secure.leader().address, "leader_ca_cert": good[0].read_text()}
    assert joiner.post(JOIN, body).json == {"joined": True}  # it is still joinable
