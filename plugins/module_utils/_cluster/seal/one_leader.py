# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rule that keeps the old members of a recovered cluster from electing a second leader. It needs no token.

While a leader serves, a server gets its keys only when no other old member may be unsealed. A sealed holdfast server
votes too, so it must follow the leader before it gets any keys. Without a leader, old members cannot be recognised, so
the task watches the election that follows.
"""

from __future__ import annotations

import contextlib
import dataclasses
import threading
import typing as t

from ..._base.address import is_same_url
from ..._base.errors import ApiError, RaftError, Unreachable
from ..._base.products import HOLDFAST
from ..._base.waiter import Waiter
from ..._http.client import Client, Settings
from ..models import Node
from ..session import ELECTION_TIMEOUT_S, RAFT, read_nodes, try_node
from ..split_brain import after_election, describe_rivals, is_foreign, rival_leaders
from ..workers import for_each, impatient


class LeaderGuard:
    """The state of the rule for one task, whose threads each unseal one server.

    `urls` are the servers that may lead or be unsealed already. `timeout` is the time that each has to catch up.
    `left_out` are those that the operator has excluded from the run.
    """

    def __init__(
        self, urls: t.Sequence[str], settings: Settings, timeout: float, left_out: t.Collection[str] = ()
    ) -> None:
        self._urls: list[str] = []
        for url in urls:
            if not any(is_same_url(url, known) for known in self._urls):
                self._urls.append(url.rstrip("/"))
        self._settings = dataclasses.replace(settings, recent=None, token=None)
        self._timeout = timeout
        self._left_out = left_out
        self._lock = threading.Lock()
        self._leader_url = ""  # It stays set, so that a leader's short absence lifts no refusal.
        self._had_rivals = False  # The cluster had two leaders before this task.
        self._opened_beside_leader: set[str] = set()  # the servers that got keys while a leader served
        self._opened_before_leader: set[str] = set()
        self._doubted: set[str] = set()  # the unsealed servers that have not been seen to follow
        self._cut_off: set[str] = set()  # those of them that count as members with a broken link
        self._first_index: dict[str, int] = {}
        self._ahead: set[str] = set()  # the servers that have applied an entry which the leader never had
        self._error = ""

    @contextlib.contextmanager
    def turn(self, node: Node) -> t.Iterator[None]:
        """Wait until a sealed server may get its keys. Raise RaftError if it must stay sealed."""
        if not self.has_leader():
            self._opened_before_leader.add(node.url)
            yield
            return
        is_member = self._follows_while_sealed(node)
        with self._lock:
            if not is_member:
                self._wait_for(self._obstacles)
            self._opened_beside_leader.add(node.url)
            self._doubted.add(node.url)
            yield

    def predict(self, node: Node) -> None:
        """Raise the error of `turn`, for check mode."""
        if self.has_leader() and not self._follows_while_sealed(node):
            self._wait_for(self._obstacles)

    def has_leader(self) -> bool:
        """Return whether a leader has served during this task. A single address shows nothing of the others."""
        if not self._leader_url and len(self._urls) > 1:
            nodes = self._read()
            if not self._opened and rival_leaders(nodes):
                self._had_rivals = True
            self._leaders(nodes)
        return bool(self._leader_url)

    def finish(self) -> None:
        """Raise RaftError like `check_election`, or if a server that got its keys beside a leader does not follow."""
        if self._opened_beside_leader:
            self._wait_for(lambda: self._doubted & self._opened_beside_leader)
        if self._opened_before_leader:
            self.check_election()

    def check_election(self) -> None:
        """Raise RaftError if the keys of this task have brought about a second leader, or still may.

        One server that neither follows nor leads after an election's time can do no such harm.
        """
        if not self._opened or not self.has_leader():
            return
        for _round in Waiter(min(self._timeout, ELECTION_TIMEOUT_S)).rounds():
            self._observe()
            candidates = self._obstacles() if self._opened_before_leader else self._doubted & self._opened
            # Servers that earlier runs have unsealed may still be in their own election.
            may_elect = self._opened_before_leader and len(self._doubted) > 1
            if not candidates and not may_elect:
                return
        if len(candidates) > 1 and candidates & self._opened:
            raise RaftError(self._refusal(candidates))

    @property
    def _opened(self) -> set[str]:
        return self._opened_beside_leader | self._opened_before_leader

    def _obstacles(self) -> set[str]:
        """Return the unsealed servers that may be old members."""
        return self._doubted - self._cut_off

    def _wait_for(self, lagging: t.Callable[[], set[str]]) -> None:
        """Wait until `lagging` returns no server. Raise RaftError if one remains."""
        if self._error:
            raise RaftError(self._error)
        for _round in Waiter(self._timeout).rounds():
            self._observe()
            if not lagging():
                return
        self._error = self._refusal(lagging())
        raise RaftError(self._error)

    def _observe(self) -> None:
        """Judge all servers once. Raise RaftError if a second leader has appeared since this task sent keys."""
        nodes = self._read()
        if self._opened and not self._had_rivals:
            nodes = after_election(nodes, self._settings)
            if rivals := rival_leaders(nodes):
                raise RaftError(
                    f"the cluster now has two leaders: {describe_rivals(node.url for node in rivals)}. One side has "
                    "the data from before a quorum recovery. Stop its servers at once; the playbook status names them"
                )
        leaders = self._leaders(nodes)
        for node in nodes:
            if node.is_port_closed or (node.reachable and node.sealed):
                self._doubted.discard(node.url)
            elif node.reachable and leaders:
                self._judge(node, leaders)
        self._cut_off = self._find_cut_off(nodes, leaders)

    def _find_cut_off(self, nodes: t.Sequence[Node], leaders: t.Sequence[Node]) -> set[str]:
        """Return the servers that were unsealed before this task, and that lag without a sign of a recovery.

        A recovery leaves a leader without followers, or one whose addresses the old members do not have. A member that
        was cut off under an earlier leader looks the same, so only the operator can leave that one out.
        """
        addresses = {(leader.leader_address, leader.leader_cluster_address) for leader in leaders}
        naming = {node.url for node in nodes if (node.leader_address, node.leader_cluster_address) in addresses}
        followers = naming - self._doubted - {leader.url for leader in leaders}
        if not followers:
            return set()
        return {*naming, *self._left_out} - self._opened - self._ahead

    def _read(self) -> list[Node]:
        """Return the servers' status. Wait only briefly for those that may be dead hosts."""
        expected = {self._leader_url, *self._doubted} - {""}

        def read(url: str) -> Node:
            return try_node(Client(url, self._settings if url in expected else impatient(self._settings)))

        return for_each(sorted({*self._urls, *expected}), read)

    def _leaders(self, nodes: t.Sequence[Node]) -> list[Node]:
        """Return the leaders, except one that this task has just made. A shared database allows only one anyway."""
        leaders = [node for node in nodes if node.is_leader and node.applied_index and not node.shared]
        if len(leaders) > 1:
            leaders = [node for node in leaders if node.url not in self._doubted]
        if leaders:
            self._leader_url = leaders[0].url
        return leaders

    def _judge(self, node: Node, leaders: t.Sequence[Node]) -> None:
        names_leader = node.leader_address in [leader.leader_address for leader in leaders]
        is_follower = self._receives_log(node.url, node.applied_index or 0, leaders) and names_leader
        # A server that lacks a new data key has received the entry for it, and reports nothing else.
        if is_follower or node.lacks_data_key or node in leaders or is_foreign(node, leaders):
            self._doubted.discard(node.url)
        else:
            self._doubted.add(node.url)

    def _receives_log(self, url: str, index: int, leaders: t.Sequence[Node]) -> bool:
        """Return whether a server has reached the leader's index, or is on its way there.

        An old member may have a longer log than the survivor had, so reaching the index alone proves nothing.
        """
        leaders_now = read_nodes([leader.url for leader in leaders], self._settings)
        last_index = max(leader.committed_index or 0 for leader in leaders_now)
        if not index or not last_index:
            return False
        if index > last_index:
            self._ahead.add(url)
        has_advanced = index > self._first_index.setdefault(url, index)
        has_arrived = any(index >= (leader.applied_index or 0) for leader in leaders)
        return has_advanced or (has_arrived and url not in self._ahead)

    def _follows_while_sealed(self, node: Node) -> bool:
        """Wait until a sealed holdfast server follows the leader. Return False for a server that cannot show that."""
        if node.product != HOLDFAST.name:
            return False
        for _round in Waiter(self._timeout).rounds():
            leaders = self._leaders(self._read())
            try:
                status = Client(node.url, self._settings).get(f"{RAFT}/join-status").body
            except (ApiError, Unreachable):
                continue
            if "has_leader" not in status:
                return False
            if leaders and self._receives_log(node.url, status["raft_applied_index"], leaders) and status["has_leader"]:
                return True
        raise RaftError(self._refusal([node.url]))

    def _refusal(self, urls: t.Iterable[str]) -> str:
        return (
            f"{', '.join(sorted(urls))} does not follow the leader {self._leader_url}. It may have the data from "
            "before a quorum recovery. Such servers can elect a second leader, so no more servers are unsealed. Stop "
            "that server, or let it catch up, and run again. The playbook status names the cause and the remedy"
        )
