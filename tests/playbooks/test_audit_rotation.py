# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests in which the real logrotate rotates the audit log of a real server while a client writes."""

from __future__ import annotations

import gzip
import json
import os
import pathlib
import shutil
import subprocess
import sys
import threading

import pytest
from framework.single_server import Api
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._host.service import logrotate
from ansible_collections.holdfast.raft.plugins.modules import holdfast_node
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.release.package import (
    INSTALLER,
    SUPERVISOR,
    Packages,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from tools.live_server import release
from tools.local_cluster import free_base

pytestmark = [
    pytest.mark.gate,
    pytest.mark.root(reason="only root installs a logrotate file"),
    pytest.mark.skipif(not shutil.which("logrotate"), reason="logrotate is missing"),
]
ROTATIONS = 4


@pytest.mark.parametrize("product", ["holdfast", pytest.param("release", marks=pytest.mark.live)])
def test_no_entry_is_lost(tmp_path: pathlib.Path, archive: str, monkeypatch: pytest.MonkeyPatch, product: str) -> None:
    if product == "release" and not os.environ.get("BAO_BIN"):
        pytest.skip("no BAO_BIN names the program of an OpenBao or a Vault")
    monkeypatch.setattr(logrotate, "DIRECTORY", str(tmp_path / "logrotate.d"))
    path = archive if product == "holdfast" else str(release(os.environ["BAO_BIN"], tmp_path))
    package = Packages(path, [], str(tmp_path / "cache")).described()
    log, port = tmp_path / "audit" / "requests.log", free_base()
    device = {"type": "file", "options": {"file_path": str(log)}}
    server = Api(f"http://127.0.0.1:{port}")
    given = {
        "version": package.version,
        "extras": [],
        "path": path,
        "release": list(package.release or ()),
        "supervisor": SUPERVISOR,
        "installer": INSTALLER,
    }
    options = {
        **{name: str(tmp_path / name) for name in ("prefix", "config_dir", "data_dir", "run_dir", "log_dir")},
        "node_id": "n1",
        "api_addr": server.url,
        "cluster_addr": f"https://127.0.0.1:{port + 1}",
        "listen_address": f"127.0.0.1:{port}",
        "cluster_listen_address": f"127.0.0.1:{port + 1}",
        "python": sys.executable,
        "user": "root",  # This account exists, so the test adds none to the machine.
        "service_manager": "process",
        "audit": [device],
        "_given": {**given, "tls": False, "ca": False},
    }
    written: list[str] = []
    over = threading.Event()

    def write() -> None:
        while not over.is_set():
            name = f"cubbyhole/{len(written)}"
            server.request("PUT", name, {"a": "b"}).raise_for_status()
            written.append(name)

    def rotate() -> None:
        subprocess.run(["logrotate", "--force", "--state", tmp_path / "state", logrotate.DIRECTORY], check=True)

    writer = threading.Thread(target=write)
    try:
        run_module(holdfast_node.main, options)
        assert not run_module(holdfast_node.main, options)["changed"]
        rotate()  # The log may not exist yet.
        keys = server.request("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1}).json()
        server.token = keys["root_token"]
        server.unseal(keys["keys"])
        if package.release and package.release.server == "Vault":
            server.request("PUT", "sys/audit/file", device).raise_for_status()
        writer.start()
        for rotation in range(ROTATIONS + 1):
            until(lambda: log.exists() and log.read_text().count("cubbyhole/") > 20)
            if rotation < ROTATIONS:
                rotate()
        assert writer.is_alive()
    finally:
        over.set()
        if writer.ident:
            writer.join()
        run_module(holdfast_node.main, {**options, "state": "absent"})

    assert os.listdir(logrotate.DIRECTORY) == []
    files = list(log.parent.iterdir())
    assert len(files) > ROTATIONS
    lines = b"".join(
        gzip.decompress(file.read_bytes()) if file.suffix == ".gz" else file.read_bytes() for file in files
    ).splitlines()
    logged = {(entry["type"], entry["request"].get("path")) for entry in map(json.loads, lines)}
    assert {(kind, name) for name in written for kind in ("request", "response")} <= logged
