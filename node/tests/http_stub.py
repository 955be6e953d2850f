# SPDX-License-Identifier: Apache-2.0
"""Helpers for join tests, which serve a core over a real loopback connection."""

from __future__ import annotations

import asyncio
import base64
import json
import ssl
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

from holdfast.barrier import shamir
from holdfast.cluster import binding
from holdfast.cluster.ca import new_request, public_bytes
from holdfast.seals.shamir import decrypt
from tests import certificates

CHALLENGE, ANSWER = "sys/storage/raft/bootstrap/challenge", "sys/storage/raft/bootstrap/answer"
Answerer = Callable[[str, dict[str, Any]], Awaitable[tuple[int, Any, dict[str, str]]]]


class Server:
    """A minimal HTTP server in the test's own loop."""

    def __init__(self, answer: Answerer, context: ssl.SSLContext | None = None) -> None:
        self._answer = answer
        self._context = context
        self._server: asyncio.Server | None = None
        self.url = ""
        self.asked = 0

    async def __aenter__(self) -> Server:
        self._server = await asyncio.start_server(self._serve, "127.0.0.1", 0, ssl=self._context)
        port = self._server.sockets[0].getsockname()[1]
        self.url = f"{'https' if self._context else 'http'}://127.0.0.1:{port}"
        return self

    async def __aexit__(self, *_: object) -> None:
        assert self._server is not None
        self._server.close()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.asked += 1
        head = (await reader.readuntil(b"\r\n\r\n")).decode().split("\r\n")
        length = next(int(line.split(":")[1]) for line in head if line.lower().startswith("content-length"))
        body = json.loads(await reader.readexactly(length))
        status, answer, headers = await self._answer(head[0].split(" ")[1].removeprefix("/v1/"), body)
        text = json.dumps(answer).encode()
        lines = [f"HTTP/1.1 {status} X", f"Content-Length: {len(text)}", "Connection: close"]
        lines += [f"{name}: {value}" for name, value in headers.items()]
        writer.write("\r\n".join(lines).encode() + b"\r\n\r\n" + text)
        await writer.drain()
        writer.close()


def serving(node: Any, context: ssl.SSLContext | None = None) -> Server:
    async def answer(path: str, body: dict[str, Any]) -> tuple[int, Any, dict[str, str]]:
        status, reply = await node.call("PUT", path, body, token="")
        return status, reply, {}

    return Server(answer, context)


class Candidate:
    """A joining server that performs the two join phases by hand, using the unseal keys of `cluster`."""

    def __init__(self, cluster: Any, node_id: str = "raft2") -> None:
        self._cluster = cluster
        self._kek = shamir.combine([bytes.fromhex(key) for key in cluster.keys[:3]])
        self.node_id = node_id
        self.csr = new_request(node_id)[1]

    async def challenge(self, **changed: Any) -> tuple[int, Any]:
        """Send the phase-one request and return its status and body."""
        body = {"server_id": self.node_id, "cluster_addr": f"{self.node_id}.test:8201", "csr": self.csr, **changed}
        answer: tuple[int, Any] = await self._cluster.call("PUT", CHALLENGE, body, token="")
        return answer

    def answer(self, data: dict[str, Any], **changed: Any) -> dict[str, Any]:
        """Build the phase-two body from phase one's `data`. `changed` is applied before the proof is computed."""
        about = data["cluster"]
        aad = binding.challenge_aad(about["cluster_id"], self.node_id, public_bytes(self.csr), about["ca_pem"])
        secret = decrypt(self._kek, base64.b64decode(data["challenge"]), aad)
        body = {"server_id": self.node_id, "cluster_addr": f"{self.node_id}.test:8201", "non_voter": False}
        return binding.proven(bytes(secret), "answer", {**body, "csr": self.csr, "ticket": data["ticket"], **changed})

    async def send(self, body: dict[str, Any]) -> tuple[int, Any]:
        """Send the phase-two request and return its status and body."""
        answer: tuple[int, Any] = await self._cluster.call("PUT", ANSWER, body, token="")
        return answer


def reasons(caplog: Any) -> str:
    """Return the logged reasons for failed joins."""
    told = [record for record in caplog.records if record.message.startswith("join failed")]
    return "\n".join(f"{record.message}: {record.fields['reasons']}" for record in told)


def certificate(tmp_path: Path, name: str = "") -> tuple[str, ssl.SSLContext]:
    """Return the PEM and a server TLS context for a self-signed certificate for `name`, or for 127.0.0.1."""
    issued = certificates.issue(tmp_path, "test", ca=True, hosts=[name or "127.0.0.1"])
    return issued.pem, certificates.serving(issued)
