# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the restart check.

They have a table of situations, and the property that an allowed restart never loses the quorum.
"""

from __future__ import annotations

import dataclasses
import typing as t

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import ClusterView, Server
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft.planner import check_restart

IDS = ["n1", "n2", "n3", "n4", "n5"]


def view(count: int, tolerance: int | None = 1, leader: str = "n1", **health: bool | None) -> ClusterView:
    servers = [
        Server(i, f"{i}:8201", True, i == leader, health.get(i, True), permanent_non_voter=False) for i in IDS[:count]
    ]
    return ClusterView(tuple(servers), tolerance)


def non_voter(seen: ClusterView, node_id: str) -> ClusterView:
    server = seen.get(node_id)
    assert server is not None
    return seen.having(dataclasses.replace(server, voter=False, permanent_non_voter=True))


def up(count: int, **state: bool | None) -> dict[str, bool | None]:
    return {i: state.get(i, True) for i in IDS[:count]}


# It still responds to requests.
CUT_OFF = view(5, tolerance=2).having(Server("n5", "n5:8201", True, healthy=False, behind=True))
ALLOWED: dict[str, tuple[ClusterView | None, dict[str, bool | None], str, bool]] = {
    "one of three": (view(3), up(3), "n2", False),
    "the leader of three": (view(3), up(3), "n1", False),
    "the dead one of three": (view(3, tolerance=0, n2=False), up(3, n2=None), "n2", False),
    "the sealed one of three": (view(3, n2=True), up(3, n2=False), "n2", False),
    "one of five with one sealed": (view(5, tolerance=2), up(5, n5=False), "n2", False),
    "one of two": (view(2, tolerance=0), up(2), "n2", False),
    "the only one": (view(1, tolerance=0), up(1), "n1", False),
    "the only one, sealed": (view(1, tolerance=0), up(1, n1=False), "n1", False),
    "the one of five that gets no log": (CUT_OFF, up(5), "n5", False),
    "a non-voter, whatever the others are": (
        non_voter(view(3, tolerance=0, n3=False), "n2"),
        up(3, n3=None),
        "n2",
        False,
    ),
    "the only one of the inventory, answering nobody": (None, {"n1": None}, "n1", True),
}
REFUSED: dict[str, tuple[ClusterView | None, dict[str, bool | None], str, bool, str]] = {
    "membership unknown": (None, up(3), "n2", False, "membership cannot be read"),
    "membership unknown, and it is sealed": (None, up(3, n2=False), "n2", False, "membership cannot be read"),
    "membership unknown, and it is silent": (None, up(3, n2=None), "n2", False, "membership cannot be read"),
    "membership unknown, and it serves, alone": (None, up(1), "n1", True, "membership cannot be read"),
    "membership unknown, and it is sealed, alone": (None, up(1, n1=False), "n1", True, "membership cannot be read"),
    "an empty membership": (ClusterView(()), up(3), "n2", False, "membership cannot be read"),
    "no leader": (view(3, leader=""), up(3), "n2", False, "membership cannot be read"),
    "no member": (
        view(3),
        up(3),
        "n5",
        False,
        r"n5 is no member of this cluster, which has n1 \(n1:8201\), n2.*holdfast_node_id",
    ),
    "another one of five gets no log": (CUT_OFF, up(5), "n2", False, "n5 responds but does not receive the Raft log"),
    "another is sealed": (view(3), up(3, n3=False), "n2", False, "n3 is sealed"),
    "another does not respond": (view(3), up(3, n3=None), "n2", False, "n3 does not respond"),
    "another was never asked": (view(3), {"n1": True, "n2": True}, "n2", False, "n3 does not respond"),
    "another is not healthy": (view(3, tolerance=0, n3=False), up(3), "n2", False, "n3 is not healthy"),
    "health unknown after an election": (
        view(3, tolerance=None, n2=None, n3=None),
        up(3),
        "n1",
        False,
        "not known to be healthy",
    ),
    "tolerance unknown": (view(3, tolerance=None), up(3), "n2", False, "failure tolerance"),
    "tolerance -1": (view(3, tolerance=-1), up(3), "n2", False, "failure tolerance"),
    "no tolerance": (view(3, tolerance=0), up(3), "n2", False, "failure tolerance"),
    "two of three sealed, a sealed one": (view(3), up(3, n2=False, n3=False), "n2", False, "1 of the 2 other voters"),
    "one of two, the other sealed": (view(2, tolerance=0), up(2, n1=False), "n2", False, "n1 is sealed"),
    "one of two, the other dead": (view(2, tolerance=0, n1=False), up(2, n1=None), "n2", False, "n1 does not respond"),
    "one of four with one dead": (
        view(4, tolerance=0, n4=False),
        up(4, n4=None),
        "n2",
        False,
        "2 of the 3 other voters",
    ),
    "one of five with two sealed": (
        view(5, tolerance=2),
        up(5, n4=False, n5=False),
        "n2",
        False,
        "2 of the 4 other voters",
    ),
}


@pytest.mark.parametrize("name", ALLOWED)
def test_safe_restarts_are_allowed(name: str) -> None:
    seen, serving, node_id, alone = ALLOWED[name]
    check_restart(seen, serving, node_id, alone)


@pytest.mark.parametrize("name", REFUSED)
def test_unsafe_restarts_are_refused(name: str) -> None:
    seen, serving, node_id, alone, text = REFUSED[name]
    with pytest.raises(Refused, match=text) as caught:
        check_restart(seen, serving, node_id, alone)
    assert str(caught.value).startswith(f"{node_id} is not restarted: ")


@st.composite
def situations(draw: st.DrawFn) -> tuple[ClusterView, dict[str, bool | None], str]:
    count = draw(st.integers(1, 5))
    known = st.sampled_from([True, True, False, None])
    seen = view(count, draw(st.sampled_from([None, -1, 0, 1, 2])), **{i: draw(known) for i in IDS[1:count]})
    for node_id in IDS[1:count]:
        if draw(st.integers(0, 4)) == 0:
            seen = non_voter(seen, node_id)
    return seen, {i: draw(known) for i in IDS[:count]}, draw(st.sampled_from(IDS[:count]))


@settings(max_examples=500)
@given(situations())
def test_an_allowed_restart_never_loses_the_quorum(situation: tuple[ClusterView, dict[str, bool | None], str]) -> None:
    seen, serving, node_id = situation
    try:
        check_restart(seen, serving, node_id)
    except Refused:
        return
    server = seen.get(node_id)
    assert server is not None
    left = [s for s in seen.voters if s.node_id != node_id and s.healthy and serving[s.node_id]]
    assert not server.voter or len(seen.voters) < 3 or len(left) >= seen.majority
    assert not server.voter or len(seen.voters) >= 3 or len(left) == len(seen.voters) - 1


def test_servers_left_sealed_are_counted_as_sealed() -> None:
    """If servers are not unsealed after a restart, the second restart is refused until the first server is unsealed."""
    serving: dict[str, bool | None] = {**up(3)}
    restarted: list[str] = []
    for node_id in IDS[:3]:
        try:
            check_restart(view(3), serving, node_id)
        except Refused as exc:
            assert "n1 is sealed" in str(exc)
            continue
        restarted.append(node_id)
        serving[node_id] = False
    assert restarted == ["n1"]
    check_restart(view(3), t.cast("dict[str, bool | None]", up(3)), "n2")
