# SPDX-License-Identifier: Apache-2.0
"""`python -m tests.fuzz.flood KIND TOKEN API:CLUSTER…` floods the servers on these local ports until SIGTERM.

It prints "begun" once it has reached every server, and then runs at nice 19. On exit it prints the number of
connections.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import json
import os
import signal
import socket
import ssl
import sys
import zlib
from collections.abc import Awaitable, Callable
from functools import cache

from holdfast.http.accept import raise_descriptor_limit
from holdfast.snapshot.archive import ArchiveWriter, Meta
from holdfast.state.records import encode_entry

MIB = 1 << 20
DOCUMENTS = [  # each just under the size limit for unauthenticated bodies
    b'{"key":' + b"[" * 1_000_000,
    b'{"key":' + b"[" * 90 + b"]" * 90 + b"}" + b" " * 900_000,
    json.dumps({f"k{number}": 0 for number in range(80_000)}).encode(),
    b'{"key":[' + b"0," * 500_000 + b"0]}",
    b'{"key":[' + b"[]," * 330_000 + b"0]}",
    b'{"key":[' + b"1e9," * 240_000 + b"0]}",
    b'{"key":"' + b"\\u0041" * 160_000 + b'"}',
    b'{"key":' + b"9" * 1_000_000 + b"}",
]
OPEN = (
    "sys/unseal",
    "sys/init",
    "sys/storage/raft/join",
    "sys/storage/raft/bootstrap/challenge",
    "auth/userpass/login/a",
)


class Target:
    """One server."""

    def __init__(self, ports: str, token: str) -> None:
        self.api, self.cluster = map(int, ports.split(":"))
        self.token = token
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.context.check_hostname, self.context.verify_mode = False, ssl.CERT_NONE
        self.turns = itertools.count()
        self.opened = 0

    async def connect(self, buffer: int = 0) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Connect to the API. `buffer` is the size of the kernel's receive buffer, or 0 for the default."""
        raw = socket.socket()
        if buffer:
            raw.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer)
        raw.setblocking(False)
        try:
            await asyncio.get_running_loop().sock_connect(raw, ("127.0.0.1", self.api))
            made = await asyncio.open_connection(
                sock=raw, ssl=self.context, server_hostname="t", limit=buffer or 65_536
            )
        except BaseException:
            raw.close()
            raise
        self.opened += 1
        return made


def _head(path: str, size: int, *more: str) -> bytes:
    lines = [f"POST /v1/{path} HTTP/1.1", "Host: t", f"Content-Length: {size}", *more]
    return "\r\n".join(lines).encode() + b"\r\n\r\n"


async def heads(target: Target) -> None:
    """Send headers slowly and without end (slowloris)."""
    reader, writer = await target.connect()
    writer.write(b"GET /v1/sys/health HTTP/1.1\r\nHost: t\r\n")
    while not reader.at_eof():
        writer.write(b"X-A: " + b"b" * 1000 + b"\r\n")
        await writer.drain()
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(reader.read(1), 1.0)
    writer.close()


async def bodies(target: Target) -> None:
    """Send almost all of the largest body allowed without a token, then stall."""
    reader, writer = await target.connect()
    writer.write(_head(OPEN[next(target.turns) % len(OPEN)], MIB) + b" " * (MIB - 1))
    await reader.read()
    writer.close()


async def documents(target: Target) -> None:
    """Send the JSON that is most expensive to parse, without a token."""
    reader, writer = await target.connect()
    turn = next(target.turns)
    document = DOCUMENTS[turn % len(DOCUMENTS)]
    writer.write(_head(OPEN[turn // len(DOCUMENTS) % len(OPEN)], len(document), "Connection: close") + document)
    await reader.read()
    writer.close()


async def idle(target: Target) -> None:
    """Open a connection to either port and send nothing."""
    port = (target.api, target.cluster)[next(target.turns) % 2]
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    target.opened += 1
    await reader.read()
    writer.close()
    await asyncio.sleep(0.2)


async def requests(target: Target) -> None:
    """Send many small requests at once: invalid tokens, invalid unseal keys and malformed HTTP."""
    reader, writer = await target.connect()
    wrong = b"GET /v1/secret/a HTTP/1.1\r\nHost: t\r\nX-Vault-Token: s.%d\r\n\r\n" % next(target.turns)
    writer.write(wrong * 50 + _head("sys/unseal", 13) + b'{"key":"0000"' + b"nonsense\r\n\r\n")
    await reader.read()
    writer.close()


async def answers(target: Target, pause: float = 0.2) -> None:
    """Keep sending requests without reading the responses."""
    _, writer = await target.connect(4096)
    while True:
        writer.write(b"GET /v1/sys/health HTTP/1.1\r\nHost: t\r\n\r\n" * 200)
        await writer.drain()
        await asyncio.sleep(pause)


async def questions(target: Target) -> None:
    """Do the same as `answers`, without pausing."""
    await answers(target, 0)


async def handshakes(target: Target) -> None:
    """Open a new connection with a handshake for each request."""
    reader, writer = await target.connect()
    writer.write(b"GET /v1/sys/health HTTP/1.1\r\nHost: t\r\nConnection: close\r\n\r\n")
    await reader.read()
    writer.close()


@cache
def _bomb() -> bytes:
    """Return a highly compressed snapshot that claims to hold 8 GiB and ends after 128 MiB."""
    packer = zlib.compressobj(1, zlib.DEFLATED, 31)
    tar = zlib.decompressobj(31).decompress(ArchiveWriter(Meta(1, 1, 1 << 33), 0).start())
    return (
        packer.compress(tar)
        + b"".join(packer.compress(encode_entry(f"x/{n}", bytes(MIB))) for n in range(128))
        + packer.flush()
    )


async def bombs(target: Target) -> None:
    """Upload a decompression bomb with a valid token."""
    bomb = _bomb()
    reader, writer = await target.connect()
    writer.write(
        _head("sys/storage/raft/snapshot-force", len(bomb), "Connection: close", f"X-Vault-Token: {target.token}")
        + bomb
    )
    await reader.read()
    writer.close()


# Each kind of flood, and how many instances run against a server at once.
KINDS: dict[str, tuple[Callable[[Target], Awaitable[None]], int]] = {
    "heads": (heads, 150),
    "bodies": (bodies, 100),
    "documents": (documents, 4),
    "answers": (answers, 20),
    "questions": (questions, 600),
    "handshakes": (handshakes, 200),
    "idle": (idle, 1000),
    "requests": (requests, 4),
    "bombs": (bombs, 1),
}


async def main(kind: str, token: str, *servers: str) -> None:
    """Run the flood."""
    strike, at_once = KINDS[kind]

    async def strike_on(target: Target) -> None:
        while True:
            with contextlib.suppress(OSError, EOFError):
                await strike(target)
            await asyncio.sleep(0.01)

    targets = [Target(server, token) for server in servers]

    def end(*_: object) -> None:
        print(sum(target.opened for target in targets), flush=True)
        os._exit(0)  # skip closing thousands of connections

    signal.signal(signal.SIGTERM, end)  # bypass the busy event loop's signal handling

    async def opened(count: int) -> None:
        while any(target.opened < count for target in targets):
            await asyncio.sleep(0.01)

    # On a busy machine, hundreds of handshakes at once can all time out, again and again. So one comes first.
    tasks = [asyncio.create_task(strike_on(target)) for target in targets]
    await asyncio.wait_for(opened(1), 120)
    tasks += [asyncio.create_task(strike_on(target)) for _ in range(at_once - 1) for target in targets]
    with contextlib.suppress(TimeoutError):
        await asyncio.wait_for(opened(min(at_once, 2)), 30)
    print("begun", flush=True)
    os.nice(19)  # Not earlier: on a busy machine it would hardly get to open a connection.
    await asyncio.gather(*tasks)


if __name__ == "__main__":
    raise_descriptor_limit()
    asyncio.run(main(*sys.argv[1:]))
