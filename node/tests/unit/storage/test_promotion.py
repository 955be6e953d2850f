# SPDX-License-Identifier: Apache-2.0
"""A test of autopilot's promotion while an operator demotes the same server."""

from __future__ import annotations

import asyncio

from holdfast.consensus.replica.proposals import Proposals


async def test_a_waiting_promotion_does_not_undo_a_demotion(group, monkeypatch):
    leader = await group.first()
    await group.join("n2", leader, voter=False)
    commit = Proposals.change
    promotion_ended = asyncio.Event()

    async def demote_before_the_promotion(proposals, change):
        if "n2" not in change(proposals._raft.history.latest).voters:
            return await commit(proposals, change)
        await leader.membership.demote("n2")
        try:
            return await commit(proposals, change)
        finally:
            promotion_ended.set()

    monkeypatch.setattr(Proposals, "change", demote_before_the_promotion)
    await leader.membership.promote("n2")
    await asyncio.wait_for(promotion_ended.wait(), 60)
    assert [server.node_id for server in leader.membership.servers() if server.permanent_non_voter] == ["n2"]
