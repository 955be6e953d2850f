# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of a cluster with a transit seal and an audit device. No playbook may print a secret from the inventory."""

from __future__ import annotations

import json
import os
import pathlib
import stat
import subprocess
import time
import typing as t

import pytest
import requests

if not os.environ.get("BAO_BIN"):
    pytest.skip("no BAO_BIN names the program of an OpenBao or a Vault: none unseals another", allow_module_level=True)

from live_server import release
from local_cluster import LocalCluster, free_base

from ansible_collections.holdfast.raft.plugins.modules import audit_devices
from ansible_collections.holdfast.raft.tests.live.conftest import FAST
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

TOKEN = "planted"
NAMES = ("n1", "n2", "n3")


@pytest.fixture
def unsealer(tmp_path: pathlib.Path) -> t.Iterator[str]:
    """Provide the address of a server that has a key in its `transit` engine."""
    url = f"http://127.0.0.1:{free_base()}"
    command = [
        os.environ["BAO_BIN"],
        "server",
        "-dev",
        f"-dev-listen-address={url[7:]}",
        f"-dev-root-token-id={TOKEN}",
        "-dev-no-store-token",
    ]
    with (tmp_path / "unsealer.log").open("w") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log, env={"HOME": str(tmp_path)})
    try:
        session = requests.Session()
        session.trust_env = False
        session.headers["X-Vault-Token"] = TOKEN
        deadline = time.monotonic() + 60
        while True:
            try:
                if session.post(f"{url}/v1/sys/mounts/transit", json={"type": "transit"}, timeout=5).ok:
                    break
            except requests.ConnectionError:
                assert time.monotonic() < deadline, (tmp_path / "unsealer.log").read_text()
            time.sleep(0.1)
        session.post(f"{url}/v1/transit/keys/unseal", timeout=5).raise_for_status()
        yield url
    finally:
        process.terminate()
        process.wait()


def test_a_cluster_with_a_transit_seal_is_managed_without_leaking_secrets(tmp_path: pathlib.Path, unsealer: str) -> None:
    path = release(os.environ["BAO_BIN"], tmp_path)
    cluster = LocalCluster(tmp_path / "state", str(path))
    log = tmp_path / "audit" / "requests.log"
    device = {"type": "file", "options": {"file_path": str(log)}}
    cluster.variables = {
        "holdfast_node_storage_settings": FAST,
        "holdfast_seal": {"transit": {"address": unsealer, "token": TOKEN, "key_name": "unseal", "mount_path": "transit/"}},
        "holdfast_audit": [device],
    }
    try:
        assert TOKEN not in cluster.play("build", "-vvv", "--diff").output
        configurations = list((cluster.state / "cluster").glob("etc/n*/*.hcl"))
        assert [stat.S_IMODE(path.stat().st_mode) for path in configurations] == [0o600] * 3
        assert "recovery_keys_base64" in json.loads(cluster.shares_file.read_text())
        assert [json.loads(line)["type"] for line in log.read_text().splitlines()[:2]]
        cluster.variables["holdfast_node_settings"] = {"default_lease_ttl": "24h"}
        pids = [cluster.pid(name) for name in NAMES]
        done = cluster.play("build", "-vvv", "--diff")
        assert TOKEN not in done.output
        assert not set(pids) & {cluster.pid(name) for name in NAMES}, "they were restarted, and opened without shares"
        assert cluster.play("build").changed == 0
        wish = {"url": cluster.url("n1"), "ca_cert": str(cluster.ca_cert), "token_file": str(cluster.shares_file)}
        assert not run_module(audit_devices.main, {**wish, "devices": [device]})["changed"]
        with pytest.raises(ModuleFailed, match="there is an audit device file/ with another type or other options"):
            run_module(audit_devices.main, {**wish, "devices": [{"type": "file", "options": {"file_path": "/dev/null"}}]})
    finally:
        path.unlink()
        cluster.archive = ""  # Without an archive, the playbook detects the installed product.
        cluster.clean()
