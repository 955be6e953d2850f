# SPDX-License-Identifier: Apache-2.0
"""Tests of a node's pid file, its shutdown during `retry_join`, and the registration of a new storage backend."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

import pytest

from holdfast.api.status import health_status, seal_status
from holdfast.cli.server import banner
from holdfast.config import ConfigError, load_config
from holdfast.hcl.block import Block
from holdfast.hcl.read import scalars
from holdfast.hcl.values import string
from holdfast.node import Node, NodeError, pid_file
from holdfast.storage import registry
from holdfast.storage.inmem import InmemStorage
from holdfast.storage.member import BackendContext, RetryJoin
from tests.ports import free_ports


def test_pid_file(tmp_path: Path) -> None:
    with pytest.raises(NodeError, match="cannot write pid_file"), pid_file(str(tmp_path / "no" / "pid")):
        pass
    with pid_file(str(tmp_path / "pid")):
        assert (tmp_path / "pid").exists()
    assert not (tmp_path / "pid").exists()


@dataclass(frozen=True, slots=True)
class DummyConfig:
    """The minimum that a new backend must provide: its settings, `parse` and `open`."""

    colour: str
    clustered: ClassVar[bool] = False
    retry_join: ClassVar[tuple[RetryJoin, ...]] = ()
    retry_join_as_non_voter: ClassVar[bool] = False

    def describe(self) -> str:
        return f"dummy ({self.colour})"

    def open(self, surroundings: BackendContext) -> DummyStorage:
        assert surroundings.api_addr == "http://127.0.0.1:1"
        return DummyStorage(self.colour)

    @classmethod
    def parse(cls, block: Block, _: Mapping[str, str], warnings: list[str]) -> DummyConfig:
        return cls(**scalars(block, {"colour": string}))


class DummyStorage(InmemStorage):
    storage_type = "dummy"

    def __init__(self, colour: str) -> None:
        super().__init__()
        self.colour = colour
        self.life: list[str] = []

    async def start(self) -> None:
        self.life.append("start")

    async def stop(self) -> None:
        self.life.append("stop")


async def test_a_backend_is_one_file_and_one_line(tmp_path: Path, monkeypatch: Any) -> None:
    monkeypatch.setitem(registry.MEMBERS, "dummy", DummyConfig.parse)
    path = tmp_path / "server.hcl"
    path.write_text(
        'storage "dummy" {\n  colour = "green"\n}\n'
        'listener "tcp" {\n  address = "127.0.0.1:0"\n  tls_disable = true\n}\napi_addr = "http://127.0.0.1:1"\n'
    )
    config = load_config(path)
    assert "dummy (green)" in banner(config, [0])
    node = Node(config, logging.getLogger("test.node"))
    await node.start()
    try:
        storage = node.storage
        assert isinstance(storage, DummyStorage)
        assert storage.colour == "green"
        assert seal_status(node.core)["storage_type"] == "dummy"
        answer = await node.core.initialize({"secret_shares": 1, "secret_threshold": 1})
        await node.core.unseal({"key": answer["keys"][0]})
        assert not node.core.sealed()
        assert health_status(node.core)["standby"] is False
        assert await storage.list("sys/") == ["policy/", "token/"]
    finally:
        await node.stop()
    assert storage.life == ["start", "stop"]


def test_an_unknown_backend_is_refused_with_the_known_ones(tmp_path: Path, monkeypatch: Any) -> None:
    monkeypatch.setitem(registry.MEMBERS, "dummy", DummyConfig.parse)
    path = tmp_path / "server.hcl"
    path.write_text('storage "consul" {}\n')
    with pytest.raises(ConfigError, match=r'storage "consul" is not supported, use .* or "dummy"'):
        load_config(path)


async def test_shutdown_does_not_wait_for_an_unanswered_join_request(tmp_path: Path) -> None:
    asked = asyncio.Event()

    async def silent(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        asked.set()

    stranger = await asyncio.start_server(silent, "127.0.0.1", 0)
    api, cluster = free_ports(2)
    path = tmp_path / "server.hcl"
    path.write_text(
        f'storage "raft" {{\n  path = "{tmp_path}/data"\n  node_id = "n1"\n}}\n'
        f'listener "tcp" {{\n  address = "127.0.0.1:{api}"\n  cluster_address = "127.0.0.1:{cluster}"\n'
        f'  tls_disable = true\n}}\napi_addr = "http://127.0.0.1:{api}"\ncluster_addr = "https://127.0.0.1:{cluster}"\n'
    )
    node = Node(load_config(path), logging.getLogger("test.node"))
    await node.start()
    try:
        reader, writer = await asyncio.open_connection("127.0.0.1", api)
        body = b'{"leader_api_addr":"http://127.0.0.1:%d"}' % stranger.sockets[0].getsockname()[1]
        writer.write(
            b"POST /v1/sys/storage/raft/join HTTP/1.1\r\nHost: t\r\nContent-Length: %d\r\n\r\n" % len(body) + body
        )
        await asyncio.wait_for(asked.wait(), 10)
    finally:
        await node.stop()
        stranger.close()
    answer = await asyncio.wait_for(reader.read(), 10)
    assert b"the join was cancelled because the server is stopping" in answer
    writer.close()
