# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that build one cluster with interruptions, grow it and shrink it.

The tests depend on each other and run in order. CI grows and shrinks a cluster in test_tour.py.
"""

from __future__ import annotations

import pytest
import requests
from framework.interruptions import killed_at
from framework.prepared import fill

from tools.local_cluster import LocalCluster

POINTS: list[tuple[str, str]] = [
    ("Manage the CA and the certificates", "changed: [n"),
    ("Install, configure and start the server", ""),
    ("Install, configure and start the server", "changed: [n"),
    ("Initialize the first server", "changed: [n1"),
    ("Let every server join", "changed: [n2"),
    ("Wait until all of them vote", ""),
]


def fetch(cluster: LocalCluster, server: str) -> str:
    return str(cluster.get("kv/a", server)["data"]["v"])


@pytest.fixture(scope="module")
def filled(cluster: LocalCluster) -> None:
    if not cluster.shares_file.exists():  # The first test was not selected.
        cluster.play("build")
    fill(cluster)


@pytest.mark.promise("an interrupted run resumes")
def test_build_resumes_after_being_killed_at_each_point(cluster: LocalCluster) -> None:
    killed = [killed_at(cluster, task, "build", after=after) for task, after in POINTS]
    assert killed.count(True) >= len(POINTS) - 2
    is_reminded = f"back up {cluster.shares_file}" in cluster.play("build").output
    assert is_reminded == all(killed), "only a run that has finished counts as a reminder"
    assert cluster.members() == {"n1": True, "n2": True, "n3": True}
    repeated = cluster.play("build")
    assert (repeated.changed, "nothing changed" in repeated.output, "back up" in repeated.output) == (0, True, False)


@pytest.mark.gate
@pytest.mark.usefixtures("filled")
def test_grow_adds_two_voters(cluster: LocalCluster) -> None:
    predicted = cluster.play("grow", "--check", nodes=5)
    assert (predicted.changed > 0, "would have joined n4, n5" in predicted.output) == (True, True)
    assert "problem:" not in predicted.output
    assert not (cluster.state / "cluster" / "etc" / "n4").exists()
    grown = cluster.play("grow", nodes=5)
    assert (grown.changed > 0, grown.output.count("joined n4, n5"), grown.output.count("is healthy")) == (True, 1, 1)
    assert cluster.members() == {f"n{number}": True for number in range(1, 6)}
    assert fetch(cluster, "n5") == "kept"
    assert cluster.play("grow", nodes=5).changed == 0


@pytest.mark.gate
@pytest.mark.usefixtures("filled")
def test_shrink_can_remove_the_leader(cluster: LocalCluster) -> None:
    leader = cluster.leader()
    other = "n4" if leader != "n4" else "n5"
    option = ("-e", f"holdfast_remove={leader},{other}")
    predicted = cluster.play("shrink", "--check", *option, nodes=5)
    assert predicted.changed > 0
    assert len(cluster.members()) == 5
    assert cluster.play("shrink", *option, nodes=5).changed > 0
    left = next(name for name in ("n1", "n2", "n3") if name not in (leader, other))
    assert set(cluster.members(left)) == {"n1", "n2", "n3", "n4", "n5"} - {leader, other}
    assert fetch(cluster, left) == "kept"
    assert not (cluster.state / "cluster" / "lib" / leader).exists()
    with pytest.raises(requests.ConnectionError):
        requests.get(cluster.url(leader), timeout=5, verify=str(cluster.ca_cert))
    assert cluster.play("shrink", *option, nodes=5).changed == 0
    assert cluster.play("grow", nodes=5).changed > 0, "what was removed and wiped joins again under its name"
    assert len(cluster.members()) == 5
    assert cluster.play("shrink", "-e", "holdfast_remove=n4,n5", nodes=5).changed > 0
    assert cluster.members() == {"n1": True, "n2": True, "n3": True}
