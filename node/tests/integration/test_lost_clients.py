# SPDX-License-Identifier: Apache-2.0
"""Clients that go away in the middle of a login or a rekey, at the leader and at a standby."""

from __future__ import annotations

import json
import socket
import subprocess
import sys
from collections.abc import Callable
from typing import Any

import pytest

from holdfast.eventloop.compute import usable_cores
from tests.integration.harness import Server, ServerGroup
from tests.polling import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.gate]

Make = Callable[[int], ServerGroup]


def send(server: Server, path: str, body: Any) -> socket.socket:
    text = json.dumps(body).encode()
    client = socket.create_connection(("127.0.0.1", server.api_port))
    client.sendall(
        b"POST /v1/%b HTTP/1.1\r\nHost: here\r\nContent-Length: %d\r\n\r\n%b" % (path.encode(), len(text), text)
    )
    return client


def test_a_login_whose_client_has_gone_is_not_hashed(make_cluster: Make) -> None:
    """A failed login counts towards a lockout only if its password was hashed, so the count reveals the hashing."""
    cluster = make_cluster(2)
    leader = cluster.leader()
    config = {"user_lockout_config": {"lockout_threshold": "20"}}
    assert leader.post("sys/auth/userpass", {"type": "userpass", "config": config}).status == 204
    for server in cluster.servers.values():
        path = f"auth/userpass/login/{server.node_id}"
        slowest = "$2a$12$" + "." * 53
        assert leader.post(f"auth/userpass/users/{server.node_id}-slow", {"password_hash": slowest}).status == 204
        assert leader.post(path.replace("login", "users"), {"password": "right"}).status == 204
        before = len(leader.request("LIST", "auth/token/accessors").data["keys"])
        clients = [send(server, f"{path}-slow", {"password": "x"}) for _ in range(3 * usable_cores())]
        clients += [send(server, path, {"password": password}) for password in ["right"] * 25 + ["wrong"] * 25]
        clients[0].recv(1)  # All are in the queue by now.
        for client in clients:
            client.close()
        assert server.post(path, {"password": "right"}, token="").status == 200
        assert len(leader.request("LIST", "auth/token/accessors").data["keys"]) - before < 10


def test_the_command_line_gets_lost_keys_from_a_sealed_server(make_cluster: Make) -> None:
    cluster = make_cluster(1)
    server = cluster.leader()
    nonce = server.post("sys/rotate/root/init", {"secret_shares": 2, "secret_threshold": 2}).data["nonce"]

    def give(key: str) -> Any:
        command = [sys.executable, "-m", "holdfast", "operator", "rotate-keys", f"-nonce={nonce}", "-format=json", "-"]
        environment = {"BAO_ADDR": server.address, "BAO_TOKEN": cluster.token}
        return json.loads(
            subprocess.run(command, input=key, env=environment, capture_output=True, text=True, check=True).stdout
        )

    give(cluster.keys[0])
    new = give(cluster.keys[1])["keys"]
    assert give(cluster.keys[1])["keys"] == new
    server.kill()
    server.start()
    assert give(cluster.keys[1])["keys"] == new
    cluster.keys = new
    cluster.unseal(server)
    wait_for(lambda: server.get("sys/key-status").status == 200, "it serves")
