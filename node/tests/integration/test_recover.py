# SPDX-License-Identifier: Apache-2.0
"""Recovery from quorum loss with real servers, and the fencing of former members that return."""

from __future__ import annotations

import json
import shutil
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from holdfast.consensus.raft.incarnation import TERMS
from tests.integration.harness import Server, ServerGroup
from tests.integration.test_auto_unseal import configure, seal
from tests.integration.test_cluster import Writer, put, value_of
from tests.integration.test_keys import rekey
from tests.integration.test_upgrade import contents
from tests.polling import wait_for

pytestmark = pytest.mark.slow

Make = Callable[[int], ServerGroup]
SNAPSHOT = "sys/storage/raft/snapshot"


def report(server: Server, *flags: str) -> dict[str, Any]:
    done = server.recover(*flags)
    assert (done.returncode, done.stderr) == (0, "")
    found: dict[str, Any] = json.loads(done.stdout)
    return found


def refusal(server: Server, *flags: str) -> str:
    done = server.recover(*flags)
    assert (done.returncode, done.stdout, done.stderr.count("\n")) == (1, "", 1), done.stderr
    return done.stderr


def recover(cluster: ServerGroup, server: Server, *flags: str) -> None:
    """Make a stopped server the only voter, and wait until it leads."""
    assert report(server, "-force", *flags)["recovered"]
    server.start()
    if cluster.keys:
        cluster.unseal(server)
    wait_for(lambda: server.get("sys/health").status == 200, "the recovered server leads")


def rejoin(cluster: ServerGroup, server: Server, leader: Server) -> None:
    """Move a stopped server's data aside inside its data directory, as the playbooks do, and join it again."""
    names = [path for path in server.data.iterdir() if not path.name.startswith("before-")]
    aside = server.data / f"before-rejoin-{len(list(server.data.glob('before-*')))}"
    aside.mkdir()
    for path in names:
        path.rename(aside / path.name)
    server.start()
    assert server.get("sys/init").json["initialized"] is False
    cluster.join(server, leader)


def wait_caught_up(server: Server, leader: Server) -> None:
    """Wait until a server has everything that the leader has applied. A read cannot show that, as it is forwarded."""
    applied = leader.get("sys/leader").json["raft_applied_index"]
    wait_for(lambda: server.get("sys/leader").json["raft_applied_index"] >= applied, "the follower has caught up")


def stop_caught_up(server: Server, leader: Server) -> None:
    wait_caught_up(server, leader)
    assert server.stop() == 0


def wait_fenced(*servers: Server) -> None:
    for server in servers:
        wait_for(lambda: server.get("sys/health").status == 530, f"{server.node_id} is fenced")  # noqa: B023
        assert put(server, "late", "1") == 503
        assert server.get("secret/data/a").status == 503
        assert "recovered from quorum loss without this server" in server.log.read_text()


def test_a_survivor_keeps_every_write_and_the_cluster_works_as_before(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    leader = cluster.leader()
    survivor, third = (server for server in cluster.servers.values() if server is not leader)
    assert put(leader, "a", "old") == 200
    archive = leader.get(SNAPSHOT).body
    writer = Writer(cluster, "w")
    writer.start()
    wait_for(lambda: len(writer.acknowledged) > 20, "there are writes")
    third.kill()  # from now on, the survivor has every acknowledged write
    seen = len(writer.acknowledged)
    wait_for(lambda: len(writer.acknowledged) > seen + 20, "writes go on")
    leader.kill()
    writer.halt.set()
    writer.join(30)
    assert "stop the server first" in refusal(survivor, "-force")
    survivor.kill()

    data = contents(survivor.data)
    before = report(survivor)
    assert contents(survivor.data) == data
    assert (before["node_id"], before["removed"], before["recovered"]) == (survivor.node_id, False, False)
    assert {member["node_id"] for member in before["members"] if member["voter"]} == {*cluster.servers}
    shutil.copytree(survivor.data, survivor.folder / "copy")
    (survivor.folder / "copy").rename(survivor.data / "before-recovery-1")
    assert report(survivor, "-force") == {
        **before,
        "last_term": TERMS,
        "last_index": before["last_index"] + 1,
        "members": [{"node_id": survivor.node_id, "address": f"127.0.0.1:{survivor.cluster_port}", "voter": True}],
        "recovered": True,
    }
    recover(cluster, survivor)  # a second time, as after an interrupted playbook
    assert [value_of(survivor, name) for name in writer.acknowledged] == writer.acknowledged

    for server in (leader, third):
        rejoin(cluster, server, survivor)
    cluster.wait_voters(3)
    assert survivor.stop() == 0
    assert put(cluster.leader(), "a", "new") == 200
    survivor.start()
    cluster.unseal(survivor)
    assert cluster.leader().post(SNAPSHOT, archive).status == 204  # from the first incarnation
    wait_for(lambda: all(value_of(server, "a") == "old" for server in cluster.servers.values()), "all have restored")
    for server in cluster.servers.values():
        wait_caught_up(server, cluster.leader())
    cluster.keys, cluster.threshold = rekey(cluster, cluster.leader())[0], 3
    assert put(cluster.leader(), "a", "last") == 200

    for server in cluster.servers.values():
        server.kill()
    reports = {server: report(server) for server in (leader, third)}
    best = max(reports, key=lambda server: (reports[server]["last_term"], reports[server]["last_index"]))
    recover(cluster, best)
    assert value_of(best, "a") == "last"
    survivor.start()
    wait_fenced(survivor)
    assert "Traceback" not in "".join(server.log.read_text() for server in cluster.servers.values())


def test_an_old_majority_is_fenced_and_a_mistaken_recovery_can_be_undone(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    leader = cluster.leader()
    lagging, third = (server for server in cluster.servers.values() if server is not leader)
    stop_caught_up(lagging, leader)
    assert put(leader, "a", "only on the majority") == 200
    data = contents(lagging.data)
    assert "-ignore-quorum" in refusal(lagging, "-force")
    assert contents(lagging.data) == data

    recover(cluster, lagging, "-ignore-quorum")
    wait_fenced(leader, third)
    assert value_of(lagging, "a") is None
    assert put(lagging, "b", "1") == 200

    third.kill()
    assert leader.stop() == 0
    assert report(leader)["removed"] is True
    recover(cluster, leader)
    assert value_of(leader, "a") == "only on the majority"
    assert leader.get("sys/seal-status").json["removed_from_cluster"] is False


@pytest.mark.gate
def test_old_members_are_fenced_after_their_names_were_reused(make_cluster: Make) -> None:
    """The old servers were only paused, and the new ones run under the same node IDs at other addresses."""
    cluster = make_cluster(3)
    cluster.mount()
    old_leader = cluster.leader()
    survivor, old_follower = (server for server in cluster.servers.values() if server is not old_leader)
    old = (old_leader, old_follower)
    stop_caught_up(survivor, old_leader)
    for server in old:
        server.signal(signal.SIGSTOP)
        cluster.servers[f"old {server.node_id}"] = cluster.servers.pop(server.node_id)
    recover(cluster, survivor, "-ignore-quorum")  # the kernel accepts connections for a paused process
    for server in old:
        new = cluster.servers[server.node_id] = Server(cluster.folder / f"new-{server.node_id}", server.node_id)
        new.token = cluster.token
        new.start()
        cluster.join(new, survivor)
    assert put(survivor, "a", "new") == 200

    for server in old:
        server.signal(signal.SIGCONT)
    wait_fenced(*old)
    cluster.wait_voters(3)
    assert [value_of(cluster.servers[server.node_id], "a") for server in (survivor, *old)] == ["new"] * 3


@pytest.mark.gate
def test_a_static_seal_needs_no_keys_after_a_recovery(tmp_path: Path) -> None:
    cluster = ServerGroup(tmp_path)
    try:
        for name in ("n1", "n2"):
            cluster.servers[name] = Server(tmp_path / name, name)
            configure(cluster.servers[name], seal(tmp_path, "key"))
            cluster.servers[name].start()
        first, second = cluster.servers.values()
        answer = first.post("sys/init", {"recovery_shares": 1, "recovery_threshold": 1})
        first.token = second.token = answer.json["root_token"]
        cluster.mount()
        assert second.post("sys/storage/raft/join", {"leader_api_addr": first.address}).json == {"joined": True}
        cluster.wait_voters(2)
        assert put(cluster.leader(), "a", "1") == 200
        first.kill()
        second.kill()
        (second.data / "raft" / "peers.json").write_text("[]")
        recover(cluster, second)
        assert value_of(second, "a") == "1"
        assert "peers.json has no effect" in second.log.read_text()
        first.start()
        wait_fenced(first)
    finally:
        cluster.close()
