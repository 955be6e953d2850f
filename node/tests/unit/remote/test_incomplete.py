# SPDX-License-Identifier: Apache-2.0
"""Tests that the command and the server's own calls name a cut or garbled response, and quote none of it."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator

import pytest

from holdfast.cli.client import Client, ClientError, Settings
from holdfast.remote.client import RemoteClient, RemoteError, TlsMaterial

BODY = b'{"a":"s3cr3t"}'
OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"
RESPONSES = {
    "in the headers": OK + b"Content-Ty",
    "no body": OK + b"Content-Length: 99\r\n\r\n",
    "half a body": OK + b"Content-Length: 99\r\n\r\n" + BODY,
    "half an error": b"HTTP/1.1 500 Error\r\nContent-Length: 99\r\n\r\n" + BODY,
    "half a chunk": CHUNKED + b"99\r\n" + BODY,
    "no last chunk": CHUNKED + b"e\r\n" + BODY + b"\r\n",
    "chunk size": CHUNKED + BODY + b"\r\n",
    "status line": BODY + b"\r\n\r\n",
    "encoding": OK + b"Content-Encoding: gzip\r\nContent-Length: 14\r\n\r\n" + BODY,
}


@contextlib.asynccontextmanager
async def sending(response: bytes) -> AsyncIterator[str]:
    """Run a server that sends these bytes and no more, and give its address."""

    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError):
            await reader.readuntil(b"\r\n\r\n")
            writer.write(response)
            writer.write_eof()
            await reader.read()

    async with await asyncio.start_server(respond, "127.0.0.1", 0) as server:
        yield f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"


@pytest.mark.parametrize("kind", RESPONSES)
async def test_a_call_to_another_server(kind: str) -> None:
    async with sending(RESPONSES[kind]) as address:
        client = await RemoteClient.open(address, TlsMaterial())
        with pytest.raises(RemoteError, match="is incomplete") as caught:
            await client.call("a", {})
    assert "s3cr3t" not in str(caught.value)


@pytest.mark.parametrize("is_download", [False, True])
@pytest.mark.parametrize("kind", RESPONSES)
async def test_the_command(kind: str, is_download: bool) -> None:
    def read(client: Client) -> object:
        return list(client.download("a")[0]) if is_download else client.get("a")

    async with sending(RESPONSES[kind]) as address:
        with pytest.raises(ClientError, match="is incomplete") as caught:
            await asyncio.to_thread(read, Client(Settings(address=address)))
    assert "s3cr3t" not in str(caught.value)
