# SPDX-License-Identifier: Apache-2.0
"""Proof that a new audit device needs only one class, like `Lines` below, and one line in the registry."""

from __future__ import annotations

import asyncio
import json
import logging
import urllib.error
import urllib.request
from collections.abc import Mapping
from pathlib import Path

import pytest

from holdfast.audit.registry import DEVICES
from holdfast.audit.types import DeviceType
from holdfast.audit.writer import Writer
from holdfast.cli.dev import start_dev
from holdfast.config import ConfigError, load_config
from holdfast.node import Node, NodeError


class Lines:
    """An audit target that opens its file for each batch."""

    def __init__(self, options: Mapping[str, str]) -> None:
        if "to" not in options:
            raise ValueError("it needs the option to")
        self._path = Path(options["to"])

    def open(self) -> None:
        self.write(b"")

    def write(self, lines: bytes) -> None:
        with self._path.open("ab") as file:
            file.write(lines)

    def close(self) -> None:
        pass


KIND = DeviceType(lambda options: Writer(Lines(options)), ("to",))


def configuration(tmp_path: Path, options: str) -> Path:
    path = tmp_path / "server.hcl"
    path.write_text(
        'storage "inmem" {}\nlistener "tcp" {\n  address = "127.0.0.1:0"\n  tls_disable = true\n}\n'
        f'api_addr = "http://127.0.0.1:1"\naudit "lines" "mine" {{\n  options {{ {options} }}\n}}\n'
    )
    return path


def asked(port: int, path: str) -> int:
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/v1/{path}") as answer:
            return int(answer.status)
    except urllib.error.HTTPError as error:
        return error.code


async def test_one_file_and_one_line_make_a_device(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(DEVICES, "lines", KIND)
    log = tmp_path / "audit"
    node = Node(load_config(configuration(tmp_path, f'to = "{log}"')), logging.getLogger("t"))
    await node.start()
    try:
        port = node.servers[0].port
        assert await asyncio.to_thread(asked, port, "secret/sealed") == 503
        await start_dev(node.core)
        assert await asyncio.to_thread(asked, port, "sys/seal-status") == 200
        assert await asyncio.to_thread(asked, port, "secret/a") == 403
    finally:
        await node.stop()
    entries = [json.loads(line) for line in log.read_text().splitlines()]
    assert [(entry["type"], entry["request"]["path"]) for entry in entries] == [
        ("request", "secret/a"),
        ("response", "secret/a"),
    ]
    with pytest.raises(ConfigError, match="needs the option to"):
        load_config(configuration(tmp_path, ""))
    node = Node(load_config(configuration(tmp_path, f'to = "{tmp_path}/none/audit"')), logging.getLogger("t"))
    with pytest.raises(NodeError, match="the audit device mine/ cannot be used"):
        await node.start()
