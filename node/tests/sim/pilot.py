# SPDX-License-Identifier: Apache-2.0
"""The real autopilot (storage/raft and consensus/replica/peer_health.py), run on each simulated server's clock.

Its actions are checked against what the leader has heard. A responsive server is never removed as dead, and only a
continuously healthy one is promoted.
"""

from __future__ import annotations

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any
from unittest import mock

from holdfast.consensus.raft import membership
from holdfast.consensus.replica.peer_health import PeerHealth
from holdfast.consensus.types import Configuration, Role
from holdfast.eventloop import clock
from holdfast.storage.raft.autopilot import Autopilot
from holdfast.storage.types import AutopilotConfig
from tests.sim.facts import Violation
from tests.sim.node import Node
from tests.sim.operator import Operator
from tests.sim.world import World

_EVERY = 0.2  # seconds between two rounds
DEAD = 2.0  # seconds
_LOST, _STABLE = 0.3, 1.0  # seconds, of AutopilotConfig


class Pilot:
    """Runs autopilot in a world. It removes no server during a rebuild, because the two might be a majority."""

    def __init__(self, world: World, operator: Operator, dead: float = DEAD) -> None:
        """Start autopilot. A server is considered dead after `dead` seconds of silence."""
        self.world = world
        self._dead = dead
        self.operator = operator
        self.removed = self.promoted = 0
        self._leading: Any = None
        self._autopilot: Autopilot
        self._since = 0.0  # when autopilot started on the current leader
        self._sick: dict[str, float] = {}  # server -> when it was last seen unhealthy
        self._round()

    def _round(self) -> None:
        self.world.at(self.world.now + _EVERY, self._round)
        for node in list(self.world.nodes.values()):
            if node.up and not node.paused and node.raft.leadership is not None and node.raft.leadership.ready:
                node.run(lambda node=node: self._tend(node))

    def _tend(self, node: Node) -> None:
        leading = node.raft.leadership
        if leading is None:
            return
        with mock.patch.object(clock, "now", node.clock):
            if self._leading is not leading:
                self._leading, self._sick = leading, {}
                self._autopilot, self._since = Autopilot(node.id, _EVERY), node.clock()
            self._autopilot.config = AutopilotConfig(not self.operator.busy, _LOST, self._dead, 1000, 3, _STABLE)
            self._examine(node)
            _finish(self._autopilot.round(self._replica(node)))
            for peer, progress in leading.progress.items():
                since = progress.stable_since
                if since is not None and since <= self._sick.get(peer, float("-inf")):
                    raise Violation(f"autopilot of {node.id} takes {peer} for well since {since}, but it was not")

    def _examine(self, node: Node) -> None:
        now, witness = node.clock(), node.witness
        for peer in node.raft.leadership.progress:
            if now - witness.heard.get(peer, float("-inf")) > _LOST or peer in witness.full:
                self._sick[peer] = now

    def _replica(self, node: Node) -> SimpleNamespace:
        """Return a stand-in with the parts of `Replica` that Autopilot uses."""
        configuration = node.raft.history.latest
        own = configuration.member(node.id)
        hello = SimpleNamespace(node_id=node.id, format=own.format if own else 0)
        transport = SimpleNamespace(
            hello=hello,
            peers={},
            announced=lambda peer: getattr(configuration.member(peer), "address", ""),
            connected=lambda _peer: True,
            linked=lambda _one, _other: True,
        )

        async def promote(change: Callable[[Configuration], Configuration]) -> None:
            new_voters = change(configuration).voters - configuration.voters
            if len(new_voters) != 1:
                raise Violation(f"autopilot of {node.id} promotes a server that is no learner")
            self._check_promotion(node, *new_voters)
            self.promoted += 1
            self._change(node, change)

        async def remove(peer: str) -> None:
            self._check_removal(node, peer)
            self.removed += 1
            self._change(node, lambda old: membership.remove(old, peer))

        proposals = SimpleNamespace(change=promote)
        return SimpleNamespace(watch=PeerHealth(node.raft, transport), proposals=proposals, remove=remove)

    def _change(self, node: Node, change: Callable[[Configuration], Configuration]) -> None:
        self.world.at(self.world.now, lambda: self.world.change(node, change))

    def _check_promotion(self, node: Node, peer: str) -> None:
        member = node.raft.history.latest.member(peer)
        if member is None or member.role is not Role.LEARNER:
            raise Violation(f"autopilot of {node.id} promotes {peer}, which is no learner")
        now = node.clock()
        fresh = now - self._since < _STABLE
        if now - self._sick.get(peer, float("-inf")) < (_EVERY / 2 if fresh else _STABLE):
            raise Violation(f"autopilot of {node.id} promotes {peer}, which was not well a moment ago")

    def _check_removal(self, node: Node, peer: str) -> None:
        now, voters, since = node.clock(), node.raft.history.latest.voters, node.raft.leadership.since
        heard = {v: node.witness.heard.get(v, since) for v in voters}
        if now - node.witness.present.get(peer, since) < self._dead:
            raise Violation(f"autopilot of {node.id} removes {peer}, which answers")
        dead = [v for v in voters if v != node.id and now - heard[v] >= self._dead]
        if peer in voters and (len(voters) <= 3 or 2 * len(dead) >= len(voters)):
            raise Violation(f"autopilot of {node.id} removes {peer} of {sorted(voters)}, of which {dead} are dead")


def _finish(work: Any) -> None:
    """Run a coroutine that never suspends."""
    try:
        work.send(None)
    except StopIteration:
        return
    raise AssertionError("autopilot waits for something that is not simulated")
