# SPDX-License-Identifier: Apache-2.0
"""Tests with clock jumps and clock drift. Consensus must be unaffected, and tokens expire by wall-clock time."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from random import Random

import pytest

from tests.chaos.client import Load
from tests.chaos.cluster import FaultCluster, another_leads, kill, restart, sleep_and_answer, term
from tests.chaos.judge import TOTALS, settle
from tests.polling import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.gate]

Make = Callable[..., FaultCluster]
Rounds = Callable[[int, int], int]
HOUR, DAY = 3600.0, 86400.0


def test_wall_clocks_jump(make_cluster: Make, tmp_path: Path, shim_library: Path, seed: int, rounds: Rounds) -> None:
    """Moving the leader's, a follower's or all clocks by an hour or a day, in either direction, causes no election."""
    cluster = make_cluster(3, shim_library)
    random = Random(seed)
    with Load(cluster, seed) as load:
        load.progress()
        before = term(cluster)
        for number, jump in enumerate([DAY, -HOUR, HOUR, -DAY, 30 * DAY][: rounds(1, 5)]):
            leader = cluster.leader()
            who = [[leader], [random.choice(cluster.followers())], list(cluster.servers.values())][number % 3]
            for server in who:
                cluster.shims[server.node_id].jump(jump)
                TOTALS.faults += 1
            load.progress(60)
            assert cluster.leader() is leader
            for server in who:
                cluster.shims[server.node_id].jump(0.0)
            load.progress(60)
            assert cluster.leader() is leader
        assert term(cluster) == before
    settle(load, tmp_path)


@pytest.mark.long
def test_wall_clocks_jump_while_leaders_die(make_cluster: Make, tmp_path: Path, shim_library: Path, seed: int) -> None:
    """Data on disk is read the same way after a restart, whether its timestamps lie in the future or in the past."""
    cluster = make_cluster(3, shim_library)
    with Load(cluster, seed) as load:
        for jump in (HOUR, DAY, 7 * DAY, -0.5 * HOUR, 0.0):
            load.progress()
            old = cluster.leader()
            kill(old)
            cluster.shims[old.node_id].jump(jump)
            another_leads(cluster, old)
            restart(cluster, old)
            load.progress()
        for shim in cluster.shims.values():
            shim.jump(0.0)
    settle(load, tmp_path)


@pytest.mark.long
def test_a_server_with_its_clock_a_day_behind_rejoins_once_it_is_corrected(
    make_cluster: Make, tmp_path: Path, shim_library: Path, seed: int
) -> None:
    """With its clock a day behind, a server sees the certificates as not yet valid. It is isolated and does no harm."""
    cluster = make_cluster(3, shim_library)
    with Load(cluster, seed) as load:
        load.progress()
        late = cluster.followers()[0]
        before = term(cluster)
        kill(late)
        cluster.shims[late.node_id].jump(-DAY)
        late.start()
        load.progress(60)
        cluster.shims[late.node_id].jump(0.0)
        cluster.unseal(late)
        load.progress()
        assert term(cluster) == before
    settle(load, tmp_path)


@pytest.mark.long
@pytest.mark.parametrize("lease", [False, True], ids=["read-index", "lease"])
def test_clocks_run_at_different_rates(
    make_cluster: Make, tmp_path: Path, shim_library: Path, seed: int, lease: bool
) -> None:
    """With clocks off by 5 %, and leaders paused or killed, no stale quorum, lease or heartbeat is trusted."""
    rates = {"n1": 5.0, "n2": -5.0}
    cluster = make_cluster(3, shim_library, rates=rates, raft={"lease_reads": lease})
    with Load(cluster, seed, clients=8) as load:
        load.progress(100)
        before = term(cluster)
        load.progress(100)
        assert term(cluster) == before
        for number in range(6):
            old = cluster.leader()
            if number % 2:
                kill(old)
                another_leads(cluster, old)
                restart(cluster, old)
            else:
                sleep_and_answer(load, old)
            load.progress()
    settle(load, tmp_path)


def test_token_expiry_follows_the_wall_clock(make_cluster: Make, shim_library: Path) -> None:
    """A token expires early if the leader's clock is ahead."""
    cluster = make_cluster(1, shim_library)
    server = cluster.leader()
    tokens = {}
    for ttl in ("2h", "2d"):
        answer = server.post("auth/token/create", {"ttl": ttl, "policies": ["default"]})
        assert answer.status == 200, answer.body
        tokens[ttl] = answer.json["auth"]["client_token"]

    def valid() -> list[str]:
        found = []
        for ttl, token in tokens.items():
            status = server.get("auth/token/lookup-self", token=token).status
            assert status in (200, 403)
            found += [ttl] if status == 200 else []
        return found

    shim = cluster.shims["n1"]
    shim.jump(HOUR)
    assert valid() == ["2h", "2d"]
    shim.jump(-DAY)
    assert valid() == ["2h", "2d"]
    shim.jump(DAY)
    assert valid() == ["2d"]


def test_expiry_is_enforced_on_a_server_whose_clock_is_slow(make_cluster: Make, shim_library: Path) -> None:
    """The leader reports its time, and a standby whose clock is behind forwards reads to it."""
    cluster = make_cluster(3, shim_library)
    leader, slow = cluster.leader(), cluster.followers()[0]
    cluster.shims[slow.node_id].jump(-HOUR)
    assert leader.post("secret/data/a", {"data": {"v": 1}}).status == 200
    assert leader.post("secret/metadata/b", {"delete_version_after": "3s"}).status == 204
    for _ in range(3):
        assert leader.post("secret/data/b", {"data": {"v": 1}}).status == 200
        body = {"ttl": "3s", "policies": ["root"]}
        token = leader.post("auth/token/create", body).json["auth"]["client_token"]
        assert (slow.get("secret/data/b").status, slow.get("secret/data/a", token=token).status) == (200, 200)
        wait_for(lambda: leader.get("secret/data/b").status == 404, "the version has ended")
        assert slow.get("secret/data/b").status == 404
        wait_for(lambda: leader.get("secret/data/a", token=token).status == 403, "the token has ended")  # noqa: B023
        assert slow.get("secret/data/a", token=token).status == 403
