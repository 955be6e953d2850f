# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of a cluster with a transit seal and an audit device. No playbook may print a secret from the inventory."""

from __future__ import annotations

import json
import os
import pathlib
import stat
import typing as t

import pytest
from framework.single_server import transit_seal

if not os.environ.get("BAO_BIN"):
    pytest.skip("no BAO_BIN names the program of an OpenBao or a Vault: none unseals another", allow_module_level=True)

from framework.processes import FAST

from ansible_collections.holdfast.raft.plugins.modules import audit_devices
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from tools.live_server import release
from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate

NAMES = ("n1", "n2", "n3")


@pytest.fixture
def seal(tmp_path: pathlib.Path) -> t.Iterator[dict[str, str]]:
    with transit_seal(os.environ["BAO_BIN"], tmp_path / "service") as settings:
        yield settings


def test_a_cluster_with_a_transit_seal_is_managed_without_leaking_secrets(
    tmp_path: pathlib.Path, seal: dict[str, str]
) -> None:
    path = release(os.environ["BAO_BIN"], tmp_path)
    cluster = LocalCluster(tmp_path / "state", str(path))
    log = tmp_path / "audit" / "requests.log"
    device = {"type": "file", "options": {"file_path": str(log)}}
    cluster.variables = {
        "holdfast_node_storage_settings": FAST,
        "holdfast_seal": {"transit": seal},
        "holdfast_audit": [device],
    }
    try:
        assert seal["token"] not in cluster.play("build", "-vvv", "--diff").output
        configurations = list((cluster.state / "cluster").glob("etc/n*/*.hcl"))
        assert [stat.S_IMODE(path.stat().st_mode) for path in configurations] == [0o600] * 3
        assert "recovery_keys_base64" in json.loads(cluster.shares_file.read_text())
        assert [json.loads(line)["type"] for line in log.read_text().splitlines()[:2]]
        cluster.variables["holdfast_node_settings"] = {"default_lease_ttl": "24h"}
        pids = [cluster.pid(name) for name in NAMES]
        done = cluster.play("build", "-vvv", "--diff")
        assert seal["token"] not in done.output
        assert not set(pids) & {cluster.pid(name) for name in NAMES}, "they were restarted, and opened without shares"
        assert cluster.play("build").changed == 0
        wish = {"url": cluster.url("n1"), "ca_cert": str(cluster.ca_cert), "token_file": str(cluster.shares_file)}
        assert not run_module(audit_devices.main, {**wish, "devices": [device]})["changed"]
        with pytest.raises(ModuleFailed, match="there is an audit device file/ with another type or other options"):
            run_module(
                audit_devices.main, {**wish, "devices": [{"type": "file", "options": {"file_path": "/dev/null"}}]}
            )
    finally:
        path.unlink()
        cluster.archive = ""  # Without an archive, the playbook detects the installed product.
        cluster.clean()
