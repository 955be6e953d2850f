# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests in which a real HAProxy, with the file in docs/operate/load-balancer.md, stands in front of three servers."""

from __future__ import annotations

import contextlib
import csv
import http.client
import json
import os
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import typing as t

import pytest
from framework.manual import blocks, production, run_commands, set_variables
from framework.products import LIVE_GATE, PRODUCTS
from framework.single_server import Api, shares_in
from framework.waiting import until

from tools.local_cluster import LocalCluster, free_base

HAPROXY = shutil.which("haproxy", path=f"{os.environ['PATH']}{os.pathsep}/usr/sbin")
pytestmark = [pytest.mark.skipif(not HAPROXY, reason="haproxy is not installed"), pytest.mark.gate]
NAME = "vault.example.com"
HOSTS = ("vault1", "vault2", "vault3")
ALL_UP = dict.fromkeys(HOSTS, "UP L7OK")


class Balancer:
    """A context manager for HAProxy with the manual's file, adapted to local addresses and paths.

    `changes` replaces more text.
    """

    def __init__(self, cluster: LocalCluster, place: pathlib.Path, changes: dict[str, str] | None = None) -> None:
        self.cluster, self.place, self.port = cluster, place, free_base()
        self.token = json.loads(cluster.shares_file.read_text())["root_token"]
        (text,) = blocks("load-balancer", "haproxy")
        local = {
            "    user haproxy\n    group haproxy\n": "",
            "/run/haproxy/": "unix@",  # A relative path, because the length of a socket's path is limited.
            "bind :8200": f"bind 127.0.0.1:{self.port}",
            "/etc/haproxy/ca.pem": str(cluster.ca_cert),
            **{f"192.0.2.1{number}:8200": cluster.url(f"n{number}").removeprefix("https://") for number in (1, 2, 3)},
        }
        for old, new in {**local, **(changes or {})}.items():
            assert old in text
            text = text.replace(old, new)
        assert set(re.findall(r"(?m)^ +(?:bind|server \S+) (\S*):", text)) == {"127.0.0.1"}
        (place / "haproxy.cfg").write_text(text)

    def __enter__(self) -> Balancer:
        # HAProxy makes its standard output non-blocking, so it must not share pytest's with later tests.
        with open(self.place / "haproxy.log", "ab") as log:
            self.process = subprocess.Popen([str(HAPROXY), "-db", "-f", "haproxy.cfg"], cwd=self.place, stdout=log)
        return self

    def __exit__(self, *_error: object) -> None:
        self.process.kill()
        self.process.wait()

    def states(self) -> dict[str, str]:
        """Return each server's state with the result of its last check, or nothing while HAProxy starts."""
        assert self.process.poll() is None, "HAProxy has exited"
        with socket.socket(socket.AF_UNIX) as admin, contextlib.chdir(self.place):
            if admin.connect_ex("admin.sock"):
                return {}
            admin.sendall(b"show stat\n")
            with admin.makefile() as table:
                return {
                    row["svname"]: f"{row['status']} {row['check_status']}"
                    for row in csv.DictReader(table)
                    if row["svname"] in HOSTS
                }

    def connect(self) -> http.client.HTTPConnection:
        """Open a connection that verifies the cluster's certificate for the load balancer's name."""
        context = ssl.create_default_context(cafile=self.cluster.ca_cert)
        connection = http.client.HTTPConnection("127.0.0.1", self.port)
        connection.sock = context.wrap_socket(
            socket.create_connection(("127.0.0.1", self.port), timeout=30), server_hostname=NAME
        )
        return connection

    def request(self, method: str, path: str, body: object = None) -> tuple[int, t.Any]:
        """Send one request on a new connection, and return the status and the decoded body."""
        with contextlib.closing(self.connect()) as connection:
            return send(connection, method, path, body, self.token)

    def wait_for_service(self, value: str) -> None:
        """Wait until a write and a read have succeeded on three connections in a row, and so on every server in use."""

        def serves() -> bool:
            with contextlib.closing(self.connect()) as connection:
                if send(connection, "PUT", "kv/a", {"v": value}, self.token)[0] != 204:
                    return False
                return send(connection, "GET", "kv/a", None, self.token)[1].get("data") == {"v": value}

        until(lambda: all(serves() for _host in HOSTS))


def send(
    connection: http.client.HTTPConnection, method: str, path: str, body: object = None, token: str = ""
) -> tuple[int, t.Any]:
    connection.request(method, f"/v1/{path}", None if body is None else json.dumps(body), {"X-Vault-Token": token})
    response = connection.getresponse()
    return response.status, json.loads(response.read() or "{}")


@pytest.fixture(scope="module", params=[PRODUCTS[0], *LIVE_GATE])
def built(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory, archive: str
) -> t.Iterator[LocalCluster]:
    with production(request.param, archive, tmp_path_factory.mktemp("balanced")) as cluster:
        set_variables(cluster, *blocks("load-balancer", "yaml", "Add its name to the certificates"))
        run_commands(cluster, "ansible-playbook -i production.yml holdfast.raft.build")
        yield cluster


@pytest.mark.parametrize("built", PRODUCTS[:1], indirect=True)  # HAProxy makes this check, whatever the product.
@pytest.mark.parametrize("fault", ["name", "ca"])
def test_a_server_with_a_wrong_certificate_is_not_used(built: LocalCluster, tmp_path: pathlib.Path, fault: str) -> None:
    other_ca = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=other -keyout other.key -out other.pem"
    subprocess.run(other_ca.split(), cwd=tmp_path, capture_output=True, check=True)
    changes = {"name": {NAME: "other.example.com"}, "ca": {str(built.ca_cert): "other.pem"}}
    with Balancer(built, tmp_path, changes[fault]) as balancer:
        until(lambda: balancer.states() == dict.fromkeys(HOSTS, "DOWN L6RSP"))  # L6RSP is a failed TLS handshake.
        # The TLS error depends on the Python release.
        with pytest.raises((ssl.SSLEOFError, ssl.SSLZeroReturnError, ConnectionError)):
            balancer.connect()


def test_only_the_leader_gets_requests(built: LocalCluster, tmp_path: pathlib.Path) -> None:
    all_down = dict.fromkeys(HOSTS, "DOWN L7STS")
    with Balancer(built, tmp_path) as balancer:
        old_leader = built.leader()
        until(lambda: balancer.states() == {**all_down, old_leader: "UP L7OK"})
        assert balancer.request("PUT", "sys/step-down")[0] == 204
        until(lambda: balancer.states()[old_leader] == "DOWN L7STS")
        until(lambda: list(balancer.states().values()).count("UP L7OK") == 1)
        assert [balancer.request("GET", "sys/leader")[1]["is_self"] for _host in HOSTS] == [True] * 3


def test_clients_are_served_after_the_leader_is_sealed_and_after_the_next_one_stops(
    built: LocalCluster, tmp_path: pathlib.Path
) -> None:
    all_servers = {"/v1/sys/health": "/v1/sys/health?standbyok=true"}
    with Balancer(built, tmp_path, all_servers) as balancer, contextlib.ExitStack() as stack:
        servers = {host: Api(built.url(f"n{host[-1]}"), balancer.token, built.ca_cert) for host in HOSTS}
        until(lambda: balancer.states() == ALL_UP)
        assert balancer.request("POST", "sys/mounts/kv", {"type": "kv"})[0] == 204
        balancer.wait_for_service("first")

        connections = [stack.enter_context(contextlib.closing(balancer.connect())) for _host in HOSTS]
        (to_leader,) = [
            connection for connection in connections if send(connection, "GET", "sys/leader")[1].get("is_self")
        ]
        sealed = built.leader()
        servers[sealed].request("PUT", "sys/seal").raise_for_status()
        until(lambda: balancer.states() == {**ALL_UP, sealed: "DOWN L7STS"})  # L7STS is an unexpected HTTP status.
        with pytest.raises((ssl.SSLError, ConnectionError)):
            send(to_leader, "GET", "sys/leader")
        balancer.wait_for_service("after the seal")

        for share in shares_in(built.shares_file):
            servers[sealed].request("PUT", "sys/unseal", {"key": share})
        until(lambda: balancer.states() == ALL_UP)
        balancer.wait_for_service("after the unseal")

        stopped = built.leader()
        built.stop(stopped)
        # It does not wait for the check.
        assert [balancer.request("GET", "sys/seal-status")[0] for _host in HOSTS] == [200] * 3
        until(lambda: balancer.states() == {**ALL_UP, stopped: "DOWN L4CON"})  # L4CON is a refused connection.
        balancer.wait_for_service("after the stop")
