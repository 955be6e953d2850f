# SPDX-License-Identifier: Apache-2.0
"""Tables of the node IDs and addresses that a leader refuses in a join."""

from __future__ import annotations

import dataclasses
from typing import Any

import pytest

from tests.http_stub import Candidate

OWN = "raft2.test:8201"
NEW = "new.test:8201"
DEAD = {"alive": False, "connected": False}
JUST_LOST = {"alive": True, "connected": False}
IN_USE = "in use by a live server"


@pytest.mark.parametrize(
    ("node_id", "address", "health", "error"),
    [
        ("raft2", NEW, DEAD, ""),
        ("raft2", OWN, JUST_LOST, ""),
        ("raft2", "", JUST_LOST, ""),
        ("raft2", NEW, JUST_LOST, IN_USE),
        ("raft2", NEW, {**JUST_LOST, "healthy": False}, IN_USE),
        ("raft2", OWN, {"alive": False, "connected": True}, IN_USE),
        ("raft2", OWN, None, ""),
        ("raft1", NEW, None, "that of the leader"),
        ("raft2", "raft3.test:8201", DEAD, "belongs to the server raft3"),
        ("raft4", OWN, None, "belongs to the server raft2"),
    ],
)
async def test_whose_place_a_server_may_take(
    three: Any, monkeypatch: Any, node_id: str, address: str, health: dict | None, error: str
) -> None:
    state = three.cluster.autopilot_state()
    servers = tuple(dataclasses.replace(server, **health) for server in state.servers) if health else ()
    monkeypatch.setattr(three.cluster, "autopilot_state", lambda: dataclasses.replace(state, servers=servers))
    status, response = await Candidate(three).challenge(server_id=node_id, cluster_addr=address)
    assert status == (400 if error else 200)
    assert error in str(response)


async def test_a_cluster_address_needs_a_host_and_a_port(leader: Any) -> None:
    joiner = Candidate(leader)
    for address in (":8201", "a:", "a:port", "a:\u0668", "a:0", "a:65536", "https://a:8201"):
        _, challenge = await joiner.challenge()
        _, response = await joiner.send(joiner.answer(challenge["data"], cluster_addr=address))
        assert "is not of the form host:port" in response["errors"][0], address
    assert set(leader.cluster.world.servers) == {"raft1"}
