# SPDX-License-Identifier: Apache-2.0
"""A cluster of three real servers, and the scenarios in which clients are tested against it.

Set CLIENTS_SERVER to an OpenBao binary to run the tests against OpenBao. A test that fails there has a wrong
expectation.
"""

from __future__ import annotations

import json
import os
import uuid
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from threading import Barrier
from typing import Any, TypeVar

import hvac
import requests
from requests.adapters import HTTPAdapter

from tests.integration.harness import Server, ServerGroup
from tests.polling import wait_for

T = TypeVar("T")

OTHER = os.environ.get("CLIENTS_SERVER", "")
WAYS = ("leader", "standby", "failover", "restart")
# OpenBao's statuses for a request that lost its leader or a race. holdfast must report what happened instead.
VAGUE = {307, 500} if OTHER else set()
SECRET = {"password": "planted"}  # at secret/app, which the policy app may read
POLICY = 'path "secret/data/app" { capabilities = ["read"] }'
_FAST = {"performance_multiplier": "1", "autopilot_reconcile_interval": "1s", "autopilot_update_interval": "500ms"}


class Cluster(ServerGroup):
    """A cluster of holdfast servers, or of those that CLIENTS_SERVER names."""

    def add(self, node_id: str, data: Path | None = None) -> Server:
        server = self.servers[node_id] = Server(self.folder / node_id, node_id, data)
        server.token = self.token
        config = json.loads(server.config.read_text()) | self.settings
        if OTHER:
            server.program, server.environment = [OTHER], {"HOME": str(server.folder)}
            server.data.mkdir()
            config["storage"]["raft"] |= _FAST
            config["disable_standby_reads"] = True  # OpenBao's standby reads may be seconds old
        server.config.write_text(json.dumps(config))
        server.start()
        return server

    def standbys(self) -> list[Server]:
        leader = self.leader()
        return [server for server in self.running() if server is not leader]

    def serving(self) -> None:
        """Wait until every running server knows the leader and serves requests through it."""
        for server in self.running():
            self._serving(server)

    def _serving(self, server: Server) -> None:
        def serves() -> bool:
            known = server.get("sys/leader").json.get("leader_address") == self.leader().address
            return known and server.post("sys/capabilities-self", {"path": "a"}).status == 200

        wait_for(serves, f"{server.node_id} serves")

    def mend(self) -> None:
        """Start and unseal the servers that have ended."""

        def again(server: Server) -> None:
            server.start()
            self.unseal(server)

        with ThreadPoolExecutor() as pool:
            list(pool.map(again, [server for server in self.servers.values() if server.ended()]))
        self.serving()

    def root(self, server: Server | None = None) -> Any:
        """Return an hvac client with the root token."""
        return client(server or self.leader(), self.token)


@contextmanager
def filled(folder: Path, **settings: Any) -> Iterator[Cluster]:
    """Yield a cluster with approle, userpass, SECRET and POLICY, and stop its processes afterwards."""
    cluster = Cluster(folder, settings=settings)
    try:
        cluster.build().mount()
        leader, root = cluster.leader(), cluster.root()
        wait_for(lambda: leader.post("secret/data/app", {"data": SECRET}).status == 200, "the engine takes a secret")
        root.sys.create_or_update_acl_policy("app", POLICY)
        for method in ("approle", "userpass"):
            root.sys.enable_auth_method(method)
        yield cluster
    finally:
        cluster.close()


@dataclass(frozen=True, slots=True)
class Way:
    """One scenario from WAYS. A test sets up on `first` and checks the result on the server that `then` returns."""

    name: str
    cluster: Cluster
    first: Server

    @classmethod
    def to(cls, cluster: Cluster, name: str) -> Way:
        cluster.mend()
        return cls(name, cluster, cluster.standbys()[0] if name == "standby" else cluster.leader())

    def then(self) -> Server:
        """Return the server on which to continue.

        Depending on the scenario, it is the leader, the other standby, a standby after the leader was killed, or the
        leader after a full restart.
        """
        if self.name == "failover":
            self.first.kill()
            self.cluster.serving()
        elif self.name == "restart":
            together([server.stop for server in self.cluster.running()])
            self.cluster.mend()
        return self.cluster.standbys()[-1] if self.name in ("standby", "failover") else self.cluster.leader()


class _From(HTTPAdapter):
    def __init__(self, source: str) -> None:
        self._source = source
        super().__init__()

    def init_poolmanager(self, *arguments: Any, **options: Any) -> None:
        super().init_poolmanager(*arguments, **options, source_address=(self._source, 0))


def client(server: Server, token: str = "", source: str = "127.0.0.1") -> Any:
    """Return an hvac client that connects from `source`. It follows no redirects, so the server itself must respond."""
    session = requests.Session()
    session.trust_env = False
    session.mount("http://", _From(source))
    return hvac.Client(url=server.address, token=token, session=session, allow_redirects=False)


def secret_of(user: Any) -> Any:
    """Read the secret at the path of SECRET with this client."""
    return user.secrets.kv.v2.read_secret_version("app", raise_on_deleted_version=True)["data"]["data"]


def fresh() -> str:
    """Return a unique name."""
    return f"n{uuid.uuid4().hex[:10]}"


def role(root: Any, **settings: Any) -> tuple[str, dict[str, str]]:
    """Create an AppRole role with the policy app. Return its name and login credentials."""
    name, approle = fresh(), root.auth.approle
    approle.create_or_update_approle(name, **{"token_policies": ["app"], **settings})
    role_id = approle.read_role_id(name)["data"]["role_id"]
    return name, {"role_id": role_id, "secret_id": approle.generate_secret_id(name)["data"]["secret_id"]}


def user(root: Any, **settings: Any) -> dict[str, str]:
    """Create a userpass user with the policy app. Return its login credentials."""
    login = {"username": fresh(), "password": "cörrect horse"}
    root.auth.userpass.create_or_update_user(**login, **{"policies": ["app"], **settings})
    return login


def together(calls: Sequence[Callable[[], T]]) -> list[T]:
    """Start all calls at the same moment and return their results."""
    start = Barrier(len(calls))

    def run(call: Callable[[], T]) -> T:
        start.wait()
        return call()

    with ThreadPoolExecutor(len(calls)) as pool:
        return list(pool.map(run, calls))
