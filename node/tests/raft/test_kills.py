# SPDX-License-Identifier: Apache-2.0
"""A test that the check of kills.py, which `make faults` runs, would notice a lost write."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.raft.cluster import Cluster

pytestmark = [pytest.mark.slow, pytest.mark.gate]


def test_the_check_notices_a_loss(tmp_path: Path) -> None:
    cluster = Cluster(tmp_path)
    try:
        cluster.start()
        leader = cluster.leader()
        leader.ask("drive", writers=2, size=64)
        while cluster.total < 10:
            cluster.leader()
        leader.ask("rest")
        cluster.agree()
        assert cluster.lost(64) == []
        assert len(cluster.lost(65)) >= 3  # every server has other values than those
        writer = next(iter(cluster.acked))
        cluster.acked[writer] += 1  # one more than there was
        assert len(cluster.lost(64)) == 3
    finally:
        cluster.close()
