# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rule that keeps the old members of a recovered cluster from electing a second leader. It needs no token.

While a leader serves, a server gets its keys only when every unsealed server follows that leader. So at most one old
member is ever unsealed. A sealed holdfast server votes too, so it must follow the leader before it gets any keys.
"""

from __future__ import annotations

import contextlib
import dataclasses
import threading
import typing as t

from ..._base.errors import ApiError, RaftError, Unreachable
from ..._base.products import HOLDFAST
from ..._base.waiter import Waiter
from ..._http.client import Client, Settings
from ..models import Node
from ..session import RAFT, read_nodes, try_node
from ..workers import for_each, impatient
from .public_status import is_foreign


class LeaderGuard:
    """The state of the rule for one task, whose threads each unseal one server.

    `urls` are the servers that may lead or be unsealed already. `timeout` is the time that each has to catch up.
    """

    def __init__(self, urls: t.Sequence[str], settings: Settings, timeout: float) -> None:
        self._urls = list(urls)
        self._settings = dataclasses.replace(settings, recent=None)
        self._timeout = timeout
        self._lock = threading.Lock()
        self._leader_url = ""  # It stays set, so that a leader's short absence lifts no refusal.
        self._doubted: set[str] = set()  # the unsealed servers that have not been seen to follow
        self._first_index: dict[str, int] = {}
        self._ahead: set[str] = set()  # the servers that have applied an entry which the leader never had
        self._error = ""

    @contextlib.contextmanager
    def turn(self, node: Node) -> t.Iterator[None]:
        """Wait until a sealed server may get its keys. Raise RaftError if it must stay sealed."""
        if not self.has_leader():
            yield
            return
        if node.product == HOLDFAST.name:
            self._wait_for_sealed(node)
        with self._lock:
            self.wait_for_unsealed()
            self._doubted.add(node.url)
            yield

    def has_leader(self) -> bool:
        """Return whether a leader has served during this task."""
        if not self._leader_url:
            self._leaders(self._read())
        return bool(self._leader_url)

    def finish(self) -> None:
        """Raise RaftError if the last server that got its keys beside a leader does not follow it."""
        if self._doubted:
            self.wait_for_unsealed()

    def wait_for_unsealed(self) -> None:
        """Wait until every unsealed server follows the leader. Raise RaftError if one does not."""
        if self._error:
            raise RaftError(self._error)
        for _round in Waiter(self._timeout).rounds():
            nodes = self._read()
            leaders = self._leaders(nodes)
            for node in nodes:
                if node.is_port_closed or (node.reachable and node.sealed):
                    self._doubted.discard(node.url)
                elif node.reachable and leaders:
                    self._judge(node, leaders)
            if not self._doubted:
                return
        self._error = self._refusal(self._doubted)
        raise RaftError(self._error)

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

    def _wait_for_sealed(self, node: Node) -> None:
        """Wait until a sealed holdfast server follows the leader. One that reports nothing about that passes."""
        for _round in Waiter(self._timeout).rounds():
            leaders = self._leaders(self._read())
            try:
                status = Client(node.url, self._settings).get(f"{RAFT}/join-status").body
            except (ApiError, Unreachable):
                continue
            if "has_leader" not in status:
                return
            if leaders and self._receives_log(node.url, status["raft_applied_index"], leaders) and status["has_leader"]:
                return
        raise RaftError(self._refusal([node.url]))

    def _refusal(self, urls: t.Iterable[str]) -> str:
        return (
            f"{', '.join(sorted(urls))} does not follow the leader {self._leader_url}. It may have the data from "
            "before a quorum recovery. Such servers can elect a second leader, so no more servers are unsealed. The "
            "playbook status names the cause and the remedy. If the server is only catching up, run this again"
        )
