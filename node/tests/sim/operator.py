# SPDX-License-Identifier: Apache-2.0
"""A simulated operator that runs multi-step jobs and retries each step until it succeeds.

As in production, configuration changes go to the leader, and a change to the leader itself waits until leadership has
moved (storage/raft/membership.py). A re-added member starts only after its addition is committed.
"""

from __future__ import annotations

import random
from collections.abc import Callable

from holdfast.consensus.raft import membership
from holdfast.consensus.types import FORMAT, Configuration, Member, Role
from tests.sim.node import NEWER, Node
from tests.sim.world import World, add_learner

_AGAIN = 0.2  # seconds between two tries


class Operator:
    """The operator. It replaces one server at a time, because losing a majority would void all guarantees."""

    def __init__(self, world: World, rng: random.Random) -> None:
        self.world = world
        self.rng = rng
        self.busy = False
        self.done = 0

    def _try(self, step: Callable[[Callable[[bool], None]], None], then: Callable[[], None]) -> None:
        """Call `step(report)` until it reports success, then `then()`."""
        finished = [False]

        def report(ok: bool) -> None:
            if ok and not finished[0]:
                finished[0] = True
                then()

        def again() -> None:
            if not finished[0]:
                step(report)
                self.world.at(self.world.now + _AGAIN, again)

        again()

    def _change(self, change: Callable[[Configuration], Configuration], concerns: str = "") -> Callable[..., None]:
        def step(report: Callable[[bool], None]) -> None:
            leader = self.world.leader()
            if leader is None:
                return
            if leader.id == concerns:
                self.transfer(leader)
            else:
                self.world.change(leader, change, report)

        return step

    def transfer(self, leader: Node) -> None:
        """Transfer leadership to any eligible server."""
        leader.run(lambda: leader.raft.leadership and leader.raft.leadership.begin_transfer(None, leader.clock(), 2.0))

    def admit(self, member: Member) -> None:
        """Add a non-voter. A server that was removed in the meantime does not join again until it is wiped."""
        change, server = self._change(lambda old: membership.add(old, member)), self.world.nodes[member.node_id]
        self._try(lambda report: report(True) if server.raft.removed else change(report), lambda: None)

    def remove(self, node_id: str, then: Callable[[], None] = lambda: None) -> None:
        """Remove a server, even the leader. Avoid doing so during another's rebuild, as the two might be a majority."""
        change, mine = self._change(lambda old: membership.remove(old, node_id), node_id), self.busy

        def step(report: Callable[[bool], None]) -> None:
            if mine or not self.busy:
                change(report)

        self._try(step, then)

    def promote(self, node_id: str, then: Callable[[], None] = lambda: None) -> None:
        """Make a learner a voter once the leader knows that it has caught up (autopilot's rule)."""

        def step(report: Callable[[bool], None]) -> None:
            leader = self.world.leader()
            progress = leader.raft.leadership.progress.get(node_id) if leader is not None else None
            if leader is not None and progress is not None and 0 < progress.match >= leader.raft.commit:
                self.world.change(leader, lambda old: membership.with_role(old, node_id, Role.VOTER), report)

        self._try(step, then)

    def rejoin(self, node: Node, remove_first: bool | None = None) -> None:
        """Wipe a server and let it join again, under the same id: after its removal, or in place of itself, perhaps
        elsewhere.
        """
        if self.busy:
            return
        self.busy = True
        kept = self.world.configuration.member(node.id)
        old_address = kept.address if kept else f"{node.id}:1"
        address = old_address if self.rng.random() < 0.5 else f"{node.id}-new:{self.rng.randint(1, 9)}"
        reads = NEWER if node.newer else FORMAT

        def finished() -> None:
            self.busy = False
            self.done += 1

        def joined() -> None:
            leader = self.world.leader()
            if leader is not None:  # Replica.add does this in the same step that commits the change
                leader.raft.leadership.restart(node.id, leader.clock())
            node.lost = ""
            node.start()
            self.promote(node.id, finished)

        def add() -> None:
            if node.up:
                node.kill()
            node.wipe()
            self._try(self._change(add_learner(node.id, address, reads), node.id), joined)

        if self.rng.random() < 0.5 if remove_first is None else remove_first:
            self.remove(node.id, add)
        else:
            if node.up:
                node.kill()
            add()

    def upgrade(self, node: Node, back_up: Callable[[Node], None]) -> None:
        """Restart a server with the newer version and record that in the configuration.

        The last one finishes the upgrade.
        """
        if node.newer or not node.up:
            return
        node.kill()
        node.newer = True
        back_up(node)
        finish = self._change(membership.finished)
        self._try(
            self._change(lambda old: membership.with_format(old, node.id, NEWER)),
            lambda: self._try(finish, lambda: None),
        )
