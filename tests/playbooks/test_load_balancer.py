# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests in which a real HAProxy, with the files in docs/operate/load-balancer.md, stands in front of three servers."""

from __future__ import annotations

import contextlib
import csv
import http.client
import json
import os
import pathlib
import random
import re
import shutil
import socket
import ssl
import subprocess
import typing as t

import pytest
import yaml
from framework.manual import blocks, production, run_commands, set_variables
from framework.products import LIVE_GATE, PRODUCTS
from framework.single_server import HOLDFAST, Api, shares_in
from framework.waiting import until

from tools.local_cluster import LocalCluster, free_base

HAPROXY = shutil.which("haproxy", path=f"{os.environ['PATH']}{os.pathsep}/usr/sbin")
pytestmark = [pytest.mark.skipif(not HAPROXY, reason="haproxy is not installed"), pytest.mark.gate]
NAME = "vault.example.com"
HOSTS = ("vault1", "vault2", "vault3")
HTTP2 = "Give Go clients HTTP/2"
# The load balancer's two addresses in the manual, and those that stand for them here.
SOURCES = {"192.0.2.10": "127.0.0.10", "192.0.2.20": "127.0.0.20"}
CLIENT, OTHER_CLIENT = "127.0.0.77", "127.0.0.88"
ALL_UP = dict.fromkeys(HOSTS, "UP L7OK")


class Balancer:
    """A context manager for HAProxy with the manual's file, adapted to local addresses and paths.

    `changes` replaces more text.
    """

    section = "Configure HAProxy"

    def __init__(self, cluster: LocalCluster, place: pathlib.Path, changes: dict[str, str] | None = None) -> None:
        self.cluster, self.place, self.port = cluster, place, free_base()
        self.token = json.loads(cluster.shares_file.read_text())["root_token"]
        (text,) = blocks("load-balancer", "haproxy", self.section)
        local = {
            "    user haproxy\n    group haproxy\n": "",
            "/run/haproxy/": "unix@",  # A relative path, because the length of a socket's path is limited.
            "bind :8200": f"bind 127.0.0.1:{self.port}",
            "/etc/haproxy/ca.pem": str(cluster.ca_cert),
            **{f"192.0.2.1{number}:8200": cluster.url(f"n{number}").removeprefix("https://") for number in (1, 2, 3)},
        }
        for old, new in {**local, **self._changes(), **(changes or {})}.items():
            assert old in text
            text = text.replace(old, new)
        assert set(re.findall(r"(?m)^ +(?:bind|server \S+) (\S*):", text)) == {"127.0.0.1"}
        (place / "haproxy.cfg").write_text(text)

    def _changes(self) -> dict[str, str]:
        return {}

    def __enter__(self) -> Balancer:
        # HAProxy makes its standard output non-blocking, so it must not share pytest's with later tests.
        with open(self.place / "haproxy.log", "ab") as log:
            self.process = subprocess.Popen([str(HAPROXY), "-db", "-f", "haproxy.cfg"], cwd=self.place, stdout=log)
        return self

    def __exit__(self, *_error: object) -> None:
        self.process.kill()
        self.process.wait()

    def states(self, proxy: str = "vault") -> dict[str, str]:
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
                    if row["# pxname"] == proxy and row["svname"] in HOSTS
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


class Http2Balancer(Balancer):
    """HAProxy with the file that terminates TLS, and curl as its client."""

    section = HTTP2

    def _changes(self) -> dict[str, str]:
        shutil.copy(self.cluster.ca_cert.with_name("vault1.pem"), self.place / "vault.pem")
        shutil.copy(self.cluster.ca_cert.with_name("vault1.key"), self.place / "vault.pem.key")
        return {"/etc/haproxy/vault.pem": "vault.pem", "bind :8443": f"bind 127.0.0.1:{self.port + 1}", **SOURCES}

    def wait_for_leader(self) -> str:
        """Wait until both ports lead to the same server and no other, and return its name."""

        def only_server() -> str:
            states = [*self.states().items(), *self.states("certificate-logins").items()]
            hosts = [host for host, state in states if not state.startswith("DOWN")]
            is_checked = sum(state == "UP L7OK" for _host, state in states) == 2
            return hosts[0] if is_checked and hosts == [hosts[0]] * 2 else ""

        return until(only_server)

    def curl(self, path: str, *options: object, source: str = CLIENT, is_tcp: bool = False) -> tuple[int, t.Any]:
        """Send a request from `source`, and return the status and the decoded body. It must use HTTP/2 if it can."""
        port = self.port + is_tcp
        command = ["curl", "-qsS", "--noproxy", "*", "--max-time", "300", "--cacert", self.cluster.ca_cert]
        command += ["--interface", source, "--resolve", f"{NAME}:{port}:127.0.0.1", *options]
        command += ["--write-out", "\n%{http_version} %{http_code}", f"https://{NAME}:{port}/v1/{path}"]
        body, _newline, result = subprocess.check_output(list(map(str, command)), text=True).rpartition("\n")
        version, status = result.split()
        assert is_tcp or version == ("1.1" if "--http1.1" in options else "2")
        return int(status), json.loads(body) if body.startswith("{") else body

    def as_root(self, path: str, *options: object) -> tuple[int, t.Any]:
        return self.curl(path, "-H", f"X-Vault-Token: {self.token}", *options)

    def write(self, path: str, **body: object) -> t.Any:
        status, response = self.as_root(path, "--data", json.dumps(body))
        assert status in (200, 204), response
        return response

    def audited_addresses(self, path: str) -> list[str]:
        """Return the client's address of each request for `path` in the audit log."""
        entries = map(json.loads, (self.cluster.state / "audit.log").read_text().splitlines())
        requests = [entry["request"] for entry in entries if entry["type"] == "request"]
        return [request["remote_address"] for request in requests if request.get("path") == path]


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


@pytest.fixture(scope="module", params=[PRODUCTS[0], *LIVE_GATE])
def http2(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory, archive: str
) -> t.Iterator[Http2Balancer]:
    with production(request.param, archive, tmp_path_factory.mktemp("http2")) as cluster:
        (trust,) = blocks("load-balancer", "yaml", HTTP2)
        variables = yaml.safe_load(trust.replace("192.0.2.10", SOURCES["192.0.2.10"]))
        listener = variables["holdfast_node_listener_settings"]
        listener["tls_client_ca_file"] = str(cluster.ca_cert)
        if request.param == HOLDFAST:
            listener["tls_cert_logins"] = True
        variables["holdfast_pki_client_names"] = ["web"]
        variables["holdfast_audit"] = [{"type": "file", "options": {"file_path": str(cluster.state / "audit.log")}}]
        set_variables(cluster, yaml.safe_dump(variables))
        set_variables(cluster, *blocks("load-balancer", "yaml", "Add its name to the certificates"))
        run_commands(cluster, "ansible-playbook -i production.yml holdfast.raft.build")
        with Http2Balancer(cluster, cluster.state) as balancer:
            balancer.wait_for_leader()
            balancer.write("sys/mounts/kv", type="kv")
            yield balancer


@pytest.mark.parametrize("version", ["--http2", "--http1.1"])
def test_a_client_has_its_own_address_and_cannot_claim_another(http2: Http2Balancer, version: str) -> None:
    http2.write("auth/token/roles/bound", token_bound_cidrs=[f"{CLIENT}/32"], allowed_policies=["default"])
    token = http2.write("auth/token/create/bound")["auth"]["client_token"]
    request = ["auth/token/lookup-self", version, "-H", f"X-Vault-Token: {token}"]
    claim = ["-H", f"X-Forwarded-For: {CLIENT}"]
    assert http2.curl(*request)[0] == 200
    for headers in ([], claim, claim * 2, ["-H", f"x-forwarded-for: {CLIENT}, {CLIENT}"]):
        assert http2.curl(*request, *headers, source=OTHER_CLIENT)[0] == 403
    # OpenBao and Vault refuse the header from an address that they do not trust, and holdfast ignores it.
    assert http2.curl(*request, *claim, source=OTHER_CLIENT, is_tcp=True)[0] in (400, 403)

    path = f"kv/audited{version}"
    assert http2.as_root(path, version, "-H", f"X-Forwarded-For: {OTHER_CLIENT}")[0] == 404
    assert http2.audited_addresses(path) == [CLIENT]


def test_a_lockout_is_audited_with_its_address_and_spares_other_clients(http2: Http2Balancer) -> None:
    http2.write("sys/auth/userpass", type="userpass")
    for user in ("ann", "bob"):
        http2.write(f"auth/userpass/users/{user}", password="right")
    for _attempt in range(5):
        http2.curl("auth/userpass/login/ann", "--data", '{"password": "wrong"}', source=OTHER_CLIENT)
    assert http2.audited_addresses("auth/userpass/login/ann") == [OTHER_CLIENT] * 5
    assert http2.curl("auth/userpass/login/ann", "--data", '{"password": "right"}')[0] == 403
    assert http2.curl("auth/userpass/login/bob", "--data", '{"password": "right"}')[0] == 200


def test_only_the_tcp_port_logs_its_clients(http2: Http2Balancer) -> None:
    http_client, tcp_client = "127.0.0.98", "127.0.0.99"
    assert http2.curl("sys/seal-status", source=http_client)[0] == 200
    assert http2.curl("sys/seal-status", source=tcp_client, is_tcp=True)[0] == 200
    log = http2.place / "haproxy.log"
    until(lambda: tcp_client in log.read_text())
    assert http_client not in log.read_text()


def test_a_certificate_logs_in_at_the_tcp_port(http2: Http2Balancer) -> None:
    ca_cert = http2.cluster.ca_cert
    http2.write("sys/auth/cert", type="cert")
    http2.write("auth/cert/certs/web", certificate=ca_cert.read_text())
    pair = ["--cert", ca_cert.with_name("client-web.pem"), "--key", ca_cert.with_name("client-web.key")]
    assert http2.curl("auth/cert/login", "-X", "POST", *pair)[0] == 400
    status, login = http2.curl("auth/cert/login", "-X", "POST", *pair, is_tcp=True)
    assert status == 200
    assert http2.audited_addresses("auth/cert/login")[-1] == SOURCES["192.0.2.20"]
    assert http2.curl("auth/token/lookup-self", "-H", f"X-Vault-Token: {login['auth']['client_token']}")[0] == 200


@pytest.mark.parametrize("version", ["--http2", "--http1.1"])
def test_the_method_list(http2: Http2Balancer, version: str) -> None:
    http2.write("kv/folder/a", v="1")
    assert http2.as_root("kv/folder", version, "-X", "LIST")[1]["data"] == {"keys": ["a"]}


def test_a_snapshot_of_100_mb_is_saved_and_restored(http2: Http2Balancer, tmp_path: pathlib.Path) -> None:
    value = random.Random(0).randbytes(250_000).hex()
    for number in range(205):
        assert http2.request("PUT", f"kv/large/{number}", {"v": value})[0] == 204
    snapshot = tmp_path / "large.snap"
    assert http2.as_root("sys/storage/raft/snapshot", "--output", snapshot)[0] == 200
    assert snapshot.stat().st_size > 100_000_000
    assert http2.as_root("kv/large/204", "-X", "DELETE")[0] == 204
    upload = ["-X", "POST", "--upload-file", snapshot, "-H", "Content-Length:"]  # Vault's command sends no length.
    assert http2.as_root("sys/storage/raft/snapshot", *upload)[0] == 204
    until(lambda: http2.as_root("kv/large/204")[0] == 200)
    assert http2.as_root("kv/large/204")[1]["data"] == {"v": value}


def test_both_ports_lead_to_the_next_leader(http2: Http2Balancer) -> None:
    old_leader = http2.wait_for_leader()
    http2.write("kv/failover", v="before")
    with contextlib.closing(http2.connect()) as connection:
        assert send(connection, "GET", "kv/failover", None, http2.token)[0] == 200
        http2.cluster.stop(old_leader)
        until(lambda: http2.wait_for_leader() != old_leader)
        # The client's connection ends at HAProxy, so it outlives the server.
        assert send(connection, "GET", "kv/failover", None, http2.token)[1]["data"] == {"v": "before"}
    http2.write("kv/failover", v="after")
    assert http2.curl("sys/leader", is_tcp=True)[1]["is_self"]
