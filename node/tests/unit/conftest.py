# SPDX-License-Identifier: Apache-2.0
"""Fixtures for cores on in-memory storage with a fake cluster, and a thin client that imitates the HTTP layer."""

from __future__ import annotations

import functools
import itertools
import json
import logging
import random
import time
import zlib
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from types import SimpleNamespace
from typing import Any

import pytest
from cryptography.hazmat.primitives.asymmetric import rsa
from pytest_asyncio import is_async_test

from holdfast.api.status import seal_status
from holdfast.api.table import router
from holdfast.cli.dev import start_dev
from holdfast.consensus.replica import replica
from holdfast.core.core import HoldfastCore
from holdfast.core.pipeline.pipeline import Pipeline, status_of
from holdfast.core.request import Request
from holdfast.core.seal.configured import ConfiguredSeals
from holdfast.eventloop import clock
from holdfast.http.complexity import JsonLimits
from holdfast.http.request import decode
from holdfast.logical.response import ApiError, Operation, Response, StandbyError
from holdfast.storage.inmem import InmemStorage
from holdfast.storage.types import (
    Event,
    Storage,
)
from tests.controlled_time import CLOCK, new_event_loop
from tests.fake_raft import FakeCluster, RaftStorage
from tests.pocket import PocketSettings

LOGGER = logging.getLogger("holdfast.test")
NOW = 1_900_000_000  # The Unix time of `frozen_clocks`.
_ROUTER = router()
_generate_rsa_key = rsa.generate_private_key


_VERBS = {
    "GET": Operation.READ,
    "PUT": Operation.UPDATE,
    "POST": Operation.UPDATE,
    "PATCH": Operation.PATCH,
    "DELETE": Operation.DELETE,
    "LIST": Operation.LIST,
    "SCAN": Operation.SCAN,
}


async def _decode(request: Request) -> dict[str, Any]:
    if request.operation in (Operation.UPDATE, Operation.PATCH):
        return await decode(request, JsonLimits())
    return request.data


class Node:
    """A core with a client for it. `call` returns the status and body that the HTTP layer would send."""

    def __init__(self, core: HoldfastCore, storage: Any, cluster: FakeCluster | None) -> None:
        self.core = core
        self.pipeline = Pipeline(core, _ROUTER)
        self.storage = storage
        self.cluster = cluster
        self.keys: list[str] = []
        self.token = ""

    async def call(
        self,
        method: str,
        path: str,
        body: Any = None,
        token: str | None = None,
        *,
        wrap: float = 0,
        address: str = "",
        chain: list[bytes] | None = None,
    ) -> tuple[int, Any]:
        body, token = body or {}, self.token if token is None else token
        request = Request(
            _VERBS[method], path, body, token, body=json.dumps(body).encode(), remote_addr=address, wrap_ttl=wrap
        )
        request.client_chain = lambda: chain or []
        try:
            return await self._call(request)
        except ApiError as error:
            if error.data is not None:
                return error.status, Response(error.data).envelope("")
            return error.status, {"errors": error.errors}
        except StandbyError:
            return 307, {}

    async def _call(self, request: Request) -> tuple[int, Any]:
        response = await self.pipeline.run(request, _decode)
        status = status_of(response, request)
        if response is None:
            return (404, {"errors": []}) if status == 404 else (204, "")
        if response.bare:
            return status, "" if response.data is None else response.data
        envelope = response.envelope("")
        if response.top_level:
            envelope = {**(response.data or {}), **envelope}
        return status, json.loads(json.dumps(envelope))

    async def done(self, method: str, path: str, body: Any = None, token: str | None = None, **more: Any) -> Any:
        """Send a request that must succeed and return the response body."""
        status, answer = await self.call(method, path, body, token, **more)
        assert status < 300, (path, answer)
        return answer

    async def token_with(self, policy: str) -> str:
        """Return a token whose only policy is `policy`."""
        name = f"p{zlib.crc32(policy.encode())}"
        await self.done("PUT", f"sys/policies/acl/{name}", {"policy": policy})
        made = await self.done("POST", "auth/token/create", {"policies": [name], "no_default_policy": True})
        return str(made["auth"]["client_token"])

    async def stored(self, prefix: str = "") -> dict[str, bytes]:
        """Return the raw stored values below `prefix`."""
        items = {key: await self.storage.get(key) async for page in self.storage.scan(prefix) for key in page}
        return {key: item.value for key, item in items.items() if item is not None}

    async def followed(self) -> None:
        """Wait until the core has loaded the stored state or is sealed."""
        if self.core.seal_config_cache._task is not None:
            await self.core.seal_config_cache._task
        if self.core._loader is not None:
            await self.core._loader.wait(10)

    async def replaced(self) -> None:
        """Signal that a restore or an installed snapshot replaced the state, and wait for the core's reload."""
        assert self.cluster is not None
        self.cluster.emit(Event.STATE_REPLACED)
        await self.followed()

    async def init(self, shares: int = 5, threshold: int = 3) -> None:
        _, body = await self.call("PUT", "sys/init", {"secret_shares": shares, "secret_threshold": threshold})
        self.keys, self.token = body["keys"], body["root_token"]

    async def unseal(self, keys: list[str] | None = None) -> dict[str, Any]:
        keys = self.keys if keys is None else keys
        body: dict[str, Any] = {}
        for key in keys[: max(1, seal_status(self.core)["t"])]:
            status, body = await self.call("PUT", "sys/unseal", {"key": key})
            assert status == 200, body
        return body


def make_node(
    node_id: str = "raft1", *, raft: bool = True, backend: Callable[[], Storage] = InmemStorage, **options: Any
) -> Node:
    storage: Any = RaftStorage() if raft else backend()
    cluster = FakeCluster(node_id, storage) if raft else None
    if cluster is not None:
        cluster.new_storage = backend
    fields = {
        "version": "0.1.0",
        "cluster_name": "",
        "api_addr": f"http://{node_id}.test:8200",
        "logger": LOGGER,
        "paths": _ROUTER.paths,
        "routes": _ROUTER.routes,
    }
    core = HoldfastCore(storage, **{**fields, **options})
    if cluster is not None:
        cluster.seals = core.seals.keys
    return Node(core, storage, cluster)


async def restarted(node: Node, **options: Any) -> Node:
    """Return a new node with the same storage and membership, as after a process restart."""
    if node.cluster is not None:
        node.cluster.listeners.clear()
    core = HoldfastCore(
        node.storage,
        version="0.1.0",
        cluster_name="",
        api_addr="http://x.test:8200",
        logger=LOGGER,
        paths=_ROUTER.paths,
        routes=_ROUTER.routes,
        **options,
    )
    if node.cluster is not None:
        node.cluster.seals = core.seals.keys
    await core.start()
    again = Node(core, node.storage, node.cluster)
    again.keys, again.token = node.keys, node.token
    return again


@pytest.fixture
def new_node() -> Callable[..., Node]:
    """Return a function that creates a node."""
    return make_node


@pytest.fixture
def restart() -> Callable[[Node], Awaitable[Node]]:
    """Return a function that restarts a node."""
    return restarted


@pytest.fixture
def backend() -> Callable[[], Storage]:
    """Return the storage backend of `dev` and `leader`. A module can override this to run its tests on several."""
    return InmemStorage


@pytest.fixture
async def dev(backend: Callable[[], Storage]) -> Any:
    """Provide an unsealed development node."""
    node = make_node(raft=False, backend=backend)
    answer = await start_dev(node.core)
    node.keys, node.token = answer["keys"], answer["root_token"]
    yield node
    await node.core.shutdown()


@pytest.fixture
async def leader(backend: Callable[[], Storage]) -> Any:
    """Provide the unsealed, active leader of a one-node cluster."""
    node = make_node("raft1", backend=backend)
    await node.init()
    await node.unseal()
    yield node
    await node.core.shutdown()


@pytest.fixture
async def cluster(new_node: Callable[..., Any]) -> Any:
    """Provide a leader with five unseal keys and a threshold of three."""
    node = new_node("raft1")
    await node.init()
    await node.unseal()
    yield node
    await node.core.shutdown()


@pytest.fixture
async def three(leader: Any) -> Any:
    """Provide a leader with two additional fake voters."""
    for name in ("raft2", "raft3"):
        await leader.cluster.add_server(name, f"{name}.test:8201", False)
        await leader.cluster.promote(name)
    return leader


@pytest.fixture
def pocket(new_node: Callable[..., Node]) -> Callable[..., Awaitable[Any]]:
    """Return a function that creates an auto-unseal node whose seal uses `key`."""

    async def make(node_id: str, key: bytes = b"\7" * 32) -> Any:
        node = new_node(node_id, seals=ConfiguredSeals(PocketSettings((key,))))
        await node.core.start()
        return node

    return make


@pytest.fixture
async def standby(leader: Any, new_node: Callable[..., Any]) -> AsyncIterator[Any]:
    """Provide an unsealed server that follows `leader`."""
    node = new_node("raft2")
    await leader.cluster.add_server("raft2", "raft2.test:8201", False)
    await leader.cluster.promote("raft2")
    node.cluster._enter(leader.cluster.world, leader.cluster.identity)
    await node.core.start()
    node.keys, node.token = leader.keys, leader.token
    await node.unseal()
    yield node
    await node.core.shutdown()


class Clocks:
    """Offsets for the wall clock and for the monotonic clock that it is checked against."""

    def __init__(self) -> None:
        self.passed = self.leapt = 0.0


@pytest.fixture
def clocks(monkeypatch: pytest.MonkeyPatch) -> Clocks:
    """Patch both clocks. Add to `passed` to let time pass, or to `leapt` to make only the wall clock jump."""
    made, wall, other = Clocks(), time.time, clock.now
    monkeypatch.setattr(time, "time", lambda: wall() + made.passed + made.leapt)
    monkeypatch.setattr(clock, "now", lambda: other() + made.passed)
    return made


@pytest.fixture
def frozen_clocks(clocks: Clocks, monkeypatch: pytest.MonkeyPatch) -> Clocks:
    """Stop the wall clock at NOW, so that lifetimes are exact. Set `passed` to move it."""
    monkeypatch.setattr(time, "time", lambda: NOW + clocks.passed)
    return clocks


def _controls_time(item: pytest.Item) -> bool:
    return is_async_test(item) and not item.get_closest_marker("real_clock")


def pytest_asyncio_loop_factories() -> dict[str, Any]:
    return {"uvloop": new_event_loop}


@pytest.fixture(autouse=True)
def controlled_time(request: pytest.FixtureRequest) -> Iterator[None]:
    """Control the clock and seed Raft's timeouts."""
    with pytest.MonkeyPatch.context() as patch:
        if _controls_time(request.node):
            CLOCK.install(patch)
        patch.setattr(replica, "random", SimpleNamespace(Random=lambda: random.Random(random.random())))
        yield


@functools.cache
def _rsa_key(public_exponent: int, key_size: int, number: int) -> rsa.RSAPrivateKey:
    return _generate_rsa_key(public_exponent, key_size)


@pytest.fixture(autouse=True)
def reused_rsa_keys() -> Iterator[None]:
    """Give each test the RSA keys that earlier tests have generated. Within one test, all keys differ."""
    numbers: dict[int, Iterator[int]] = defaultdict(itertools.count)

    def next_key(public_exponent: int, key_size: int) -> rsa.RSAPrivateKey:
        return _rsa_key(public_exponent, key_size, next(numbers[key_size]))

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(rsa, "generate_private_key", next_key)
        yield
