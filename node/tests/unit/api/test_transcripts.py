# SPDX-License-Identifier: Apache-2.0
"""Replays of responses recorded from OpenBao 2.6.2 that require Raft storage."""

from __future__ import annotations

from typing import Any

from tests.transcripts import FREE, Replay, needs_raft, records

# Addresses, versions and times come from fake servers here. Fields that only the HTTP layer adds are left out.
OWN = FREE | {
    "address", "leader_address", "leader_cluster_address", "api_address", "cluster_address", "hostname", "last_contact",
    "upgrade_version",
}  # fmt: skip


def player(node: Any) -> Replay:
    async def call(method: str, path: str, body: Any, token: str) -> tuple[int, Any]:
        status, answer = await node.call(method, path, body, token)
        return status, {"request_id": "", **answer} if "lease_id" in answer else answer

    return Replay(call, node.keys, node.token, OWN)


async def test_a_sealed_server_responds_as_recorded(new_node: Any) -> None:
    node = new_node("raft1")
    (before,), (after,) = (list(filter(needs_raft, records(scenario))) for scenario in ("uninitialised", "sealed"))
    assert await player(node).play(before) == []
    await node.init()
    assert await player(node).play(after) == []
    await node.core.shutdown()


async def test_join_errors(new_node: Any) -> None:
    """Our errors start with OpenBao's message and add the reason."""
    node, done = new_node("raft2"), 0
    for record in records("join errors", server="raft2"):
        if isinstance(record["request"]["body"], dict):
            done += 1
            found = await player(node).play(record)
            assert [
                item for item in found if "failed to join raft cluster: failed to get raft challenge: " not in item
            ] == []
    assert done == 10
    await node.core.shutdown()


async def test_a_cluster_responds_as_recorded(leader: Any) -> None:
    for name in ("raft2", "raft3"):
        await leader.cluster.add_server(name, f"{name}.test:8201", False)
    replay = player(leader)
    chosen = [record for record in records("cluster") if "?" not in record["request"]["path"]]
    assert len(chosen) == 17
    found = [item for record in chosen for item in await replay.play(record)]
    assert [item for item in found if "'server_id': 'nobody'" not in item] == [], "that is a 400 here, which names it"


async def test_policies_for_the_cluster(three: Any) -> None:
    replay = player(three)
    # served by the HTTP layer
    chosen = [record for record in records("kv") if record["request"]["path"] != "sys/storage/raft/snapshot"]
    found = [item for record in chosen for item in await replay.play(record) if needs_raft(record)]
    assert found == []
