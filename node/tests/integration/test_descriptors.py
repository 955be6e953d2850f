# SPDX-License-Identifier: Apache-2.0
"""Tests that idle clients cannot exhaust the file descriptors that the write-ahead log needs."""

from __future__ import annotations

import os
import socket
import ssl
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.chaos.cluster import certificate
from tests.integration.harness import Server
from tests.polling import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.gate]


def test_idle_connections_do_not_stop_a_server(tmp_path: Path) -> None:
    server = Server(tmp_path / "n1", "n1")
    server.wrapper = ["sh", "-c", 'ulimit -S -n 64 && ulimit -H -n 320 && exec "$@"', "sh"]
    server.start()
    try:
        keys = server.post("sys/init", {"secret_shares": 1, "secret_threshold": 1}).json
        server.token = keys["root_token"]
        assert server.post("sys/unseal", {"key": keys["keys"][0]}).status == 200
        wait_for(lambda: server.get("sys/health").status == 200, "the server is active")
        assert server.post("sys/mounts/kv1", {"type": "kv"}).status == 204
        with ExitStack() as open_ones:
            for _ in range(500):
                connection = open_ones.enter_context(socket.create_connection(("127.0.0.1", server.api_port), 10))
                connection.sendall(b"GET ")
            value = "x" * 900_000
            for number in range(22):  # more than one write-ahead log segment
                assert server.post(f"kv1/{number}", {"v": value}).status == 204
            assert server.get("sys/health").status == 200
        assert "the limit" in server.log.read_text()
        assert server.get("kv1/21").data["v"] == value
        assert not server.ended()
    finally:
        assert server.stop() == 0


@pytest.mark.root(reason="only root can list the open files of a server")
@pytest.mark.parametrize("encrypted", [False, True])
def test_previously_used_connections_are_evicted_too(tmp_path: Path, encrypted: bool) -> None:
    """An evicted plaintext connection must be closed, or it would stay open without being counted."""
    tls = certificate(tmp_path, ["127.0.0.1"]) if encrypted else None
    server = Server(tmp_path / "n1", "n1", tls=tls)
    server.wrapper = ["sh", "-c", 'ulimit -n 300 && exec "$@"', "sh"]
    server.start()
    try:
        assert server.process is not None
        context = ssl.create_default_context(cafile=str(tls[0])) if tls else None
        with ExitStack() as open_ones:
            for _ in range(250):
                connection = open_ones.enter_context(socket.create_connection(("127.0.0.1", server.api_port), 10))
                if context is not None:
                    connection = open_ones.enter_context(context.wrap_socket(connection, server_hostname="127.0.0.1"))
                connection.sendall(b"GET /v1/sys/health HTTP/1.1\r\nHost: x\r\n\r\n")
                assert connection.recv(100).startswith(b"HTTP/1.1 501")
            assert server.get("sys/health").status == 501
            assert len(os.listdir(f"/proc/{server.process.pid}/fd")) < 300 - 100, (
                "the journal and the state have theirs"
            )
        assert not server.ended()
    finally:
        assert server.stop() == 0
