# SPDX-License-Identifier: Apache-2.0
"""A survey of how real servers in each role respond to cluster management requests.

The same code surveys OpenBao if `Server.program` points to it.
"""

from __future__ import annotations

import json
import shutil
import time
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from holdfast.cluster.ca import new_request
from tests.integration.harness import Answer, Server, ServerGroup
from tests.integration.sharing import Group
from tests.polling import wait_for
from tests.ports import free_ports
from tests.postgres import Postgres

RAFT = "sys/storage/raft/"
Answers = dict[str, dict[str, tuple[int, str]]]  # request -> kind of server -> (status, error)


class Kinds:
    """A cluster in which n1 and n2 alternate as leader, and `others` have other roles.

    `subject`: the server to promote and demote, by default the standby.
    `pause`: the seconds that a change may take after its response.
    """

    def __init__(
        self, cluster: ServerGroup, others: dict[str, Server], subject: Server | None = None, pause: float = 0
    ) -> None:
        self.cluster = cluster
        self.others = others
        self.prefix = "ha_storage " if isinstance(cluster, Group) else ""
        self._subject = subject
        self._pause = pause

    def standby(self) -> Server:
        leader = self.cluster.leader()
        return next(
            server for name, server in self.cluster.servers.items() if name in ("n1", "n2") and server is not leader
        )

    def now(self) -> dict[str, Server]:
        return {"leader": self.cluster.leader(), "standby": self.standby(), **self.others}

    def suffrage(self, change: str) -> dict[str, str]:
        """Promote or demote the subject if necessary, and return the request body for repeating that."""
        body = {"server_id": (self._subject or self.standby()).node_id}

        def done() -> bool:
            answer = self.cluster.leader().post(RAFT + change, body)
            return answer.status == 204 or b"non-voter" in answer.body

        wait_for(done, f"it answers to {change}")
        return body

    def settle(self) -> None:
        """Restore every server's role after a request that may have changed it."""
        time.sleep(self._pause)
        for name, server in self.cluster.servers.items():
            if name in ("n1", "n2", "non-voter") and server.get("sys/seal-status").json["sealed"]:
                self.cluster.unseal(server)
        fresh = self.others.get("uninitialised")
        if fresh and fresh.get("sys/seal-status").json["t"]:
            fresh.kill()
            shutil.rmtree(fresh.data)
            fresh.start()
        self.suffrage("demote" if self._subject else "promote")
        wait_for(lambda: self.standby().get("sys/leader").json.get("leader_address"), "the standby follows")

    def ask(self, call: Call) -> dict[str, tuple[int, str]]:
        found = {}
        for kind in ("leader", "standby", *self.others):
            answer = self._answer(call, kind)
            found[self.prefix + kind] = (answer.status, error_of(answer))
            if call.changes:
                self.settle()
        return found

    def _answer(self, call: Call, kind: str) -> Answer:
        """Send the request, and repeat it if leadership moved unexpectedly.

        The server's role is then uncertain.
        """
        while True:
            leader = self.cluster.leader()
            body = call.body(self) if callable(call.body) else call.body
            answer = self.now()[kind].request(call.method, call.path, body, timeout=60)
            if (call.changes and answer.status == 204) or self.cluster.leader() is leader:
                return answer


def error_of(answer: Answer) -> str:
    """Return the first sentence of an error without the surrounding boilerplate."""
    if answer.status < 400 or not answer.body.startswith(b"{"):
        return ""
    body, _ = json.JSONDecoder().raw_decode(answer.body.decode())  # OpenBao may send two documents in one body
    errors = body.get("errors") or [""]
    return str(errors[0]).removeprefix("1 error occurred:\n\t* ").strip()


@dataclass(frozen=True)
class Call:
    """One request. `body` is JSON or a function that builds it. `changes` means that it may change a server's role."""

    method: str
    path: str
    body: Any | Callable[[Kinds], Any] = None
    changes: bool = False

    @property
    def name(self) -> str:
        return f"{self.method} {self.path}"


def _way_in(kinds: Kinds) -> dict[str, str]:
    return {} if kinds.prefix else {"leader_api_addr": kinds.cluster.leader().address}


def _archive(kinds: Kinds) -> bytes:
    return kinds.cluster.leader().get(RAFT + "snapshot").body


CALLS = (
    Call("GET", "sys/health"),
    Call("GET", "sys/leader"),
    Call("GET", "sys/seal-status"),
    Call("GET", "sys/init"),
    Call("POST", "sys/init", {"secret_shares": 1, "secret_threshold": 1}, changes=True),
    Call("POST", "sys/unseal", {"reset": True}),
    Call("POST", RAFT + "join", _way_in, changes=True),
    Call("GET", RAFT + "join-status"),
    Call("POST", RAFT + "bootstrap"),
    Call("POST", RAFT + "bootstrap/challenge", {"server_id": "nobody", "csr": new_request("nobody")[1]}),
    Call(
        "POST", RAFT + "bootstrap/answer", {"server_id": "nobody", "answer": "AAAA", "cluster_addr": "h:1", "csr": "x"}
    ),
    Call("GET", RAFT + "configuration"),
    Call("POST", RAFT + "remove-peer", {"server_id": "nobody"}),
    Call("POST", RAFT + "promote", lambda kinds: kinds.suffrage("demote"), changes=True),
    Call("POST", RAFT + "demote", lambda kinds: kinds.suffrage("promote"), changes=True),
    Call("GET", RAFT + "upgrade"),
    Call("GET", RAFT + "tls"),
    Call("GET", RAFT + "autopilot/state"),
    Call("GET", RAFT + "autopilot/configuration"),
    Call("POST", RAFT + "autopilot/configuration", {"max_trailing_logs": 1000}),
    Call("GET", RAFT + "snapshot"),
    Call("POST", RAFT + "snapshot", _archive, changes=True),
    Call("POST", RAFT + "snapshot-force", _archive, changes=True),
    Call("GET", RAFT + "snapshot-status"),
    Call("POST", "sys/step-down", changes=True),
    Call("POST", "sys/seal", changes=True),
)


def with_raft(cluster: ServerGroup, pause: float = 0) -> Kinds:
    """Build a cluster with Raft storage and a server in every role."""
    cluster.build(2)
    others = {kind: cluster.add(kind) for kind in ("non-voter", "sealed", "removed")}
    leader = cluster.leader()
    for voters, server in enumerate(others.values(), 3):
        cluster.join(server, leader)
        cluster.wait_voters(voters)
    for change, server_id in (("remove-peer", "removed"), ("demote", "non-voter")):
        assert cluster.leader().post(RAFT + change, {"server_id": server_id}).status == 204
    if not pause:  # OpenBao never notifies the server
        wait_for(lambda: others["removed"].get("sys/health").status == 530, "the removed server knows it")
    others["sealed"].kill()
    others["sealed"].start()
    others["uninitialised"] = cluster.add("uninitialised")
    cluster.wait_voters(3)
    return Kinds(cluster, others, others["non-voter"], pause)


_TABLE = {"postgresql": {"table": "answers"}}


def with_ha_storage(group: Group, pause: float = 0) -> Kinds:
    """Build a cluster with PostgreSQL storage and Raft as ha_storage."""
    group.first()
    group.grow("n2")
    group.wait_voters(2)
    return Kinds(group, {"sealed": group.server("sealed")}, None, pause)


def ask(folder: Path, pause: float = 0) -> Answers:
    """Send every request to every kind of server and return the responses."""
    found: Answers = {call.name: {} for call in CALLS}
    with (
        closing(Postgres(port=free_ports(1)[0])) as postgres,
        closing(ServerGroup(folder / "raft")) as cluster,
        closing(Group(folder / "ha", _TABLE, {"BAO_PG_CONNECTION_URL": postgres.url()})) as group,
    ):
        for kinds in (with_raft(cluster, pause), with_ha_storage(group, pause)):
            for call in CALLS:
                found[call.name] |= kinds.ask(call)
    return found
