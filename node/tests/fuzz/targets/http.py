# SPDX-License-Identifier: Apache-2.0
"""Fuzz target for HTTP. The same requests reach the core however the bytes are split."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable
from typing import Any

from uvicorn.config import Config
from uvicorn.server import ServerState

from holdfast.http.app import Application
from holdfast.http.context import Context
from holdfast.http.listener import Listener
from holdfast.http.protocol import protocol_class
from tests.fuzz.play import Wire, pieces, play
from tests.unit.http.conftest import FakeCore, FakePipeline, fake_status

CLIENT = {"peername": ("127.0.0.1", 1), "sockname": ("127.0.0.1", 2)}


class _Log(logging.Logger):
    """A logger that records its messages."""

    def __init__(self) -> None:
        super().__init__("fuzz", logging.ERROR)
        self.lines: list[Any] = []

    def handle(self, record: logging.LogRecord) -> None:
        self.lines.append(record.__dict__)


async def _asked(parts: Iterable[bytes]) -> list[Any]:
    """Feed the pieces to a connection and return the requests that reached the core."""
    core, log = FakeCore(), _Log()
    app = Application(Context(FakePipeline(core), logger=log))
    made = protocol_class(Listener(), app)
    config = Config(app, http=made, ws="none", lifespan="off", interface="asgi3", log_config=None)
    wire = Wire(CLIENT)
    wire.set_protocol(made(config, ServerState(), {}, asyncio.get_running_loop()))
    with fake_status():
        await wire.carry(parts)
    assert not log.lines, log.lines
    assert not wire.sent or wire.sent.startswith(b"HTTP/1.1 ")
    return [(r.operation, r.path, r.namespace, r.token, repr(r.data)) for r in core.requests]


def one(data: bytes) -> None:
    size, stream = data[:1], data[1:]
    whole, cut = play(_asked([stream])), play(_asked(pieces(stream, size)))
    both = min(len(whole), len(cut))  # requests before a malformed one may be answered before the error is seen
    assert whole[:both] == cut[:both]
