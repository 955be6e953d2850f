# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests with unmanaged servers, and with servers whose inventory names differ from their node IDs."""

from __future__ import annotations

import contextlib
import json
import pathlib
import ssl
import subprocess
import threading
import typing as t
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from framework import ROOT

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate


@contextlib.contextmanager
def vault_at(port: int, directory: pathlib.Path) -> t.Iterator[None]:
    """Run a fake Vault that reports its status, with an untrusted certificate."""

    class Vault(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            body = json.dumps(
                {
                    "type": "shamir",
                    "initialized": True,
                    "sealed": False,
                    "version": "2.0.1",
                    "removed_from_cluster": False,
                }
            )
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body.encode())

        def log_message(self, *args: t.Any) -> None:
            """Suppress the request log."""

    pem = directory / "vault.pem"
    words = [
        "openssl",
        "req",
        "-x509",
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:P-256",
        "-nodes",
        "-days",
        "2",
        "-subj",
        "/CN=x",
    ]
    subprocess.run([*words, "-keyout", pem, "-out", directory / "vault.crt"], check=True, capture_output=True)
    pem.write_text(pem.read_text() + (directory / "vault.crt").read_text())
    server = ThreadingHTTPServer(("127.0.0.1", port), Vault)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pem)
    server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield
    finally:
        server.shutdown()
        server.server_close()


def test_nothing_is_installed_beside_a_running_vault(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    """A holdfast server would wait for the port and take it when Vault next restarts."""
    with vault_at(int(cluster.url("n2").rpartition(":")[2]), tmp_path):
        for playbook in ("build", "upgrade", "rolling_restart"):
            recap = cluster.play(playbook, fails=True)
            assert recap.changed == 0
        assert "Vault 2.0.1 answers" in " ".join(cluster.play("upgrade", fails=True).output.split())
    assert not any((cluster.state / "cluster" / name).exists() for name in ("opt", "etc", "lib", "pki"))


def test_host_names_may_differ_from_node_ids(built_cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    """A server must not be removed just because no inventory host has its node ID as a name."""
    cluster = built_cluster
    text = (ROOT / "inventories/local.yml").read_text()
    for number in (1, 2, 3):
        text = text.replace(f"n{number}: {{", f"vault{number}: {{holdfast_node_instance: n{number}, ")
    inventory = tmp_path / "renamed.yml"
    inventory.write_text(text)
    renamed = ("-i", str(inventory), "-e", f"holdfast_node_archive_cache={tmp_path}")

    def play(playbook: str, *arguments: str) -> tuple[int, str]:
        command = [cluster.programs / "ansible-playbook", *renamed, ROOT / "playbooks" / f"{playbook}.yml", *arguments]
        done = subprocess.run(
            command, env=cluster.environment, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False
        )
        return done.returncode, " ".join(done.stdout.split())

    code, said = play("status")
    assert (code, "does not name" in said) == (0, False), said
    code, said = play("build")
    assert (code, "set holdfast_node_id=n1 for it" in said) == (2, True), said
    code, said = play("shrink")
    assert (code, cluster.members()) == (0, {"n1": True, "n2": True, "n3": True}), said
    leaving = next(name for name in ("n2", "n3") if name != cluster.leader())
    code, said = play("shrink", "-e", f"holdfast_remove=vault{leaving[1]}")
    assert (code, set(cluster.members())) == (0, {"n1", "n2", "n3"} - {leaving}), said
    assert not (cluster.state / "cluster" / "lib" / leaving).exists()
