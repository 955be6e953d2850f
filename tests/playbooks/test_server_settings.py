# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of real clusters with added settings: OpenBao's example inventory, and a cluster behind a load balancer."""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import pathlib
import select
import socket
import socketserver
import subprocess
import threading
import typing as t

import pytest
import requests
import yaml
from framework import ROOT
from framework.intermediates import Issued
from framework.products import IS_VAULT

from ansible_collections.holdfast.raft.plugins.modules import holdfast_pki
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from tools.live_server import release
from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate
HOSTS = ("n1", "n2", "n3")
PROGRAM = os.environ.get("BAO_BIN", "")
NAME = "secrets.example.test"
SECRET = "s3cr3t-of-the-operator"


@pytest.fixture
def local(tmp_path: pathlib.Path, archive: str) -> t.Iterator[LocalCluster]:
    cluster = LocalCluster(tmp_path, archive)
    yield cluster
    if (tmp_path / "cluster").exists():
        cluster.clean()


def install_release(cluster: LocalCluster) -> None:
    cluster.archive = ""
    cluster.variables["holdfast_release"] = str(release(PROGRAM, cluster.state))


@pytest.mark.live
@pytest.mark.skipif(not PROGRAM or IS_VAULT, reason="BAO_BIN names no OpenBao")
def test_a_namespace_with_its_own_seal_holds_back_the_default_for_standby_reads(local: LocalCluster) -> None:
    install_release(local)
    local.use_hosts("n1")
    local.play("build", "-e", json.dumps({"holdfast_node_settings": {"disable_standby_reads": False}}))
    namespace = f"{local.url('n1')}/v1/sys/namespaces/team"
    response = local.session().post(namespace, json={"seal": 'seal "shamir" {\nshares = 1\nthreshold = 1\n}'})
    if not response.json()["data"].get("key_shares"):
        pytest.skip("this version has no seals for namespaces")
    process = local.pid("n1")
    assert "Set disable_standby_reads" in " ".join(local.play("build", fails=True).output.split())
    assert local.pid("n1") == process


class Balancer(socketserver.ThreadingTCPServer):
    """A TCP load balancer that gives each new connection to the next of its `ports`."""

    daemon_threads = True

    def __init__(self, ports: t.Iterable[int]) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.ports = itertools.cycle(ports)
        self.url = f"https://127.0.0.1:{self.server_address[1]}"

    def finish_request(self, request: t.Any, client_address: t.Any) -> None:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", next(self.ports))) as server:
            while True:
                source = select.select([request, server], [], [])[0][0]
                if not (data := source.recv(65536)):
                    return
                (server if source is request else request).sendall(data)


@pytest.fixture
def balancer(local: LocalCluster) -> t.Iterator[Balancer]:
    with Balancer(local.base + 10 * number for number in range(3)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.mark.live
@pytest.mark.skipif(not PROGRAM, reason="no BAO_BIN names the program of an OpenBao or a Vault")
def test_the_example_inventory_works(local: LocalCluster) -> None:
    """Only its paths and addresses are replaced by local ones."""
    text = (ROOT / "inventories" / "openbao.yml").read_text()
    for example, here in {
        "/var/": f"{local.state}/",
        "127.0.0.1:9101": "127.0.0.1:{{ " + f"{local.base + 5} + 10 * node_number" + " }}",
        "192.0.2.10/32": "127.0.0.1/32",
        "proxy.example.com:3128": f"127.0.0.1:{local.base + 40}",
    }.items():
        assert example in text
        text = text.replace(example, here)
    given = yaml.safe_load(text)["openbao"]["vars"]
    of_hosts = ("ansible_user", "ansible_python_interpreter", "holdfast_cluster_name")
    local.variables = {name: value for name, value in given.items() if name not in of_hosts}
    install_release(local)
    local.play("build")
    assert local.play("build").changed == 0

    leader = local.leader()
    session, url = local.session(), local.url(leader)
    assert session.get(f"{url}/ui/", timeout=20).status_code == 200
    assert (local.state / "lib" / "openbao-plugins").is_dir()
    assert b"\0HTTPS_PROXY=http://127.0.0.1:" in b"\0" + pathlib.Path(f"/proc/{local.pid(leader)}/environ").read_bytes()
    with requests.Session() as anonymous:
        anonymous.trust_env = False
        port = local.base + 5 + 10 * HOSTS.index(leader)
        assert (
            "vault_core_" in anonymous.get(f"http://127.0.0.1:{port}/v1/sys/metrics?format=prometheus", timeout=20).text
        )
    session.post(f"{url}/v1/sys/auth/userpass", json={"type": "userpass"}, timeout=20).raise_for_status()
    session.post(f"{url}/v1/auth/userpass/users/ada", json={"password": "right"}, timeout=20).raise_for_status()
    forwarded = {"X-Forwarded-For": "198.51.100.7"}
    for password in ["wrong"] * 7 + ["right"]:  # By default, five failures lock a user out.
        login = session.post(
            f"{url}/v1/auth/userpass/login/ada", json={"password": password}, headers=forwarded, timeout=20
        )
    assert login.ok
    assert '"remote_address":"198.51.100.7"' in (local.state / "log" / "openbao-audit" / "requests.log").read_text()

    pids = [local.pid(host) for host in HOSTS]
    local.variables["holdfast_node_hcl"] += f'default_lease_ttl = "{SECRET}"\n'
    said = local.play("build", "--diff", "-vvv", fails=True).output
    assert "runs with the old ones" in said
    assert "invalid duration" in said
    assert SECRET not in said
    assert [local.pid(host) for host in HOSTS] == pids


def test_a_cluster_changes_from_an_intermediate_ca_to_its_root(local: LocalCluster) -> None:
    root = Issued("root")
    old_ca = Issued("old", root)
    new_ca = Issued("new", root)
    files = {name: local.state / name for name in ("holdfast_ca_cert", "holdfast_tls_cert", "holdfast_tls_key")}
    local.variables = {"holdfast_pki": False, **{name: str(path) for name, path in files.items()}}

    def build(server: Issued, chain: str, trusted: str, fails: bool = False) -> str:
        files["holdfast_tls_cert"].write_text(server.pem + chain)
        files["holdfast_tls_key"].write_text(server.key_pem)
        files["holdfast_ca_cert"].write_text(trusted)
        return " ".join(local.play("build", fails=fails).output.split())

    build(Issued("server", old_ca, is_ca=False), chain="", trusted=old_ca.pem)
    renewed = Issued("server", new_ca, is_ca=False)
    assert "name the root" in build(renewed, chain=new_ca.pem, trusted=new_ca.pem, fails=True)
    build(renewed, chain=new_ca.pem, trusted=root.pem + old_ca.pem)
    files["holdfast_ca_cert"].write_text(root.pem)
    assert "is healthy" in local.play("status").output


@pytest.mark.parametrize("product", ["holdfast", pytest.param("release", marks=pytest.mark.live)])
def test_a_cluster_with_one_name_and_one_load_balancer(local: LocalCluster, balancer: Balancer, product: str) -> None:
    """No certificate has a server's address, and every server advertises the load balancer."""
    if product == "release" and not PROGRAM:
        pytest.skip("no BAO_BIN names the program of an OpenBao or a Vault")
    tls = local.state / "tls"
    run_module(holdfast_pki.main, {"path": str(tls), "servers": [{"host": "service", "names": [f"DNS:{NAME}"]}]})
    connection = {"holdfast_ca_cert": str(tls / "ca.pem"), "holdfast_pki": False}
    local.variables = {
        **connection,
        "holdfast_tls_cert": str(tls / "service.pem"),
        "holdfast_tls_key": str(tls / "service.key"),
        "holdfast_tls_server_name": NAME,
        "holdfast_node_settings": {"api_addr": balancer.url},
    }
    if product == "release":
        install_release(local)
    local.play("build")
    for playbook in ("status", "snapshot", "rolling_restart"):
        local.play(playbook)
    for wrong in ("", "other.example.test"):
        said = " ".join(local.play("status", "-e", f"holdfast_tls_server_name={wrong}", fails=True).output.split())
        assert f"is for {NAME}" in said
        assert "Set holdfast_tls_server_name" in said

    source = local.state / "balanced.holdfast.yml"
    options = {
        "url": [balancer.url],
        "ca_cert": str(tls / "ca.pem"),
        "token_file": str(local.shares_file),
        "tls_server_name": NAME,
    }
    source.write_text(json.dumps({"plugin": "holdfast.raft.cluster", **options}))
    for first in range(3):  # The load balancer connects to the leader, or to either standby.
        balancer.ports = itertools.repeat(local.base + 10 * first)  # type: ignore[assignment]
        command = [local.programs / "ansible-inventory", "-i", source, "--list"]
        done = subprocess.run(command, env=local.environment, capture_output=True, text=True, check=True)
        assert "WARNING" not in done.stderr
        hosts = json.loads(done.stdout, object_hook=lambda value: value.get("__ansible_unsafe", value))["_meta"][
            "hostvars"
        ]
        assert {host: values["holdfast_node_api_addr"] for host, values in hosts.items()} == {
            host: local.url(host) for host in HOSTS
        }

    controller = {**connection, "holdfast_home": str(local.state / "cluster"), "holdfast_status_hosts": False}
    command = [local.programs / "ansible-playbook", "-i", source, "holdfast.raft.status", "-e", json.dumps(controller)]
    done = subprocess.run(
        command, env=local.environment, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
