# SPDX-License-Identifier: Apache-2.0
"""A TCP proxy that adds a round-trip delay. It needs no privileges, and does not model bandwidth or packet loss."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import socket
import struct
import threading
from collections.abc import Iterator, Mapping

Address = tuple[str, int]


@contextlib.contextmanager
def delayed(routes: Mapping[Address, Address], round_trip: float) -> Iterator[None]:
    """Forward connections from each key of `routes` to its value, adding half of `round_trip` seconds each way."""
    with asyncio.Runner() as runner, contextlib.ExitStack() as stack:
        for front, back in routes.items():
            server = runner.run(asyncio.start_server(functools.partial(_connect, back, round_trip), *front))
            stack.callback(server.close)
        loop = runner.get_loop()
        thread = threading.Thread(target=loop.run_forever, daemon=True)
        thread.start()
        try:
            yield
        finally:
            loop.call_soon_threadsafe(loop.stop)
            thread.join()


async def _connect(
    back: Address, round_trip: float, from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter
) -> None:
    """Serve one connection. Reset it if nothing listens at `back`, because it is too late to refuse it."""
    with contextlib.closing(to_client), contextlib.suppress(asyncio.CancelledError):
        await asyncio.sleep(round_trip)  # TCP's handshake.
        try:
            from_server, to_server = await asyncio.open_connection(*back)
        except OSError:
            with contextlib.suppress(OSError):  # The client may have left.
                linger = struct.pack("ii", 1, 0)
                to_client.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)
            return
        with contextlib.closing(to_server):
            await asyncio.gather(
                _forward(from_client, to_server, round_trip / 2), _forward(from_server, to_client, round_trip / 2)
            )


async def _forward(source: asyncio.StreamReader, target: asyncio.StreamWriter, delay: float) -> None:
    """Copy a stream. Each chunk is sent `delay` seconds after it arrived, so the delays of chunks do not add up."""
    clock = asyncio.get_running_loop().time
    chunks: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

    async def receive() -> None:
        with contextlib.suppress(OSError):
            while chunk := await source.read(1 << 18):
                chunks.put_nowait((clock() + delay, chunk))
        chunks.put_nowait((clock() + delay, b""))

    async def send() -> None:
        with contextlib.suppress(OSError):
            while True:
                due, chunk = await chunks.get()
                await asyncio.sleep(due - clock())
                if not chunk:
                    target.write_eof()
                    return
                target.write(chunk)
                await target.drain()

    await asyncio.gather(receive(), send())
