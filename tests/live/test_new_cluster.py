# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of an OpenBao or Vault cluster's lifecycle on local servers, from the release file to removal."""

from __future__ import annotations

import os
import pathlib
import re
import typing as t

import pytest

if not os.environ.get("BAO_BIN"):
    pytest.skip(
        "no BAO_BIN names the program of an OpenBao or a Vault: no cluster of it is built", allow_module_level=True
    )

from framework.broken_clusters import Operator
from framework.processes import FAST
from framework.products import IS_VAULT

from tools.live_server import release
from tools.local_cluster import ROOT, LocalCluster


@pytest.fixture
def cluster(tmp_path: pathlib.Path) -> t.Iterator[LocalCluster]:
    path = release(os.environ["BAO_BIN"], tmp_path)
    found = LocalCluster(tmp_path / "state", str(path))
    found.variables = {"holdfast_node_storage_settings": FAST}
    try:
        yield found
    finally:
        path.unlink()
        found.archive = ""  # Without an archive, the playbook detects the installed product.
        found.clean()


def test_lifecycle_from_a_release_file_to_removal(cluster: LocalCluster) -> None:
    if IS_VAULT:
        refused = cluster.play("build", "-e", '{"holdfast_node_id": "{{ inventory_hostname }} a"}', fails=True)
        assert "may not start with the node ID 'n1 a'" in refused.output
        assert not list(cluster.state.rglob("*.key"))
    cluster.play("build")
    session, url = cluster.session(), cluster.url("n1")
    session.post(f"{url}/v1/sys/mounts/kv", json={"type": "kv"}, timeout=20).raise_for_status()
    session.post(f"{url}/v1/kv/a", json={"v": "kept"}, timeout=20).raise_for_status()
    pids = [cluster.pid(name) for name in ("n1", "n2", "n3")]
    cluster.variables["holdfast_node_log_level"] = "debug"
    cluster.play("grow", nodes=5)
    assert cluster.members() == dict.fromkeys(("n1", "n2", "n3", "n4", "n5"), True)
    assert pids == [cluster.pid(name) for name in ("n1", "n2", "n3")], "a log level needs no restart"
    cluster.play("shrink", "-e", "holdfast_remove=n4,n5", nodes=5)
    cluster.variables["holdfast_node_settings"] = {"default_lease_ttl": "24h"}
    cluster.play("build")
    assert not set(pids) & {cluster.pid(name) for name in ("n1", "n2", "n3")}, "they were restarted, one by one"
    assert cluster.get("kv/a")["data"] == {"v": "kept"}
    cluster.archive = ""
    cluster.clean()
    assert not (cluster.state / "cluster").exists()


@pytest.mark.gate
@pytest.mark.parametrize("seal", ["shamir"] if IS_VAULT else ["shamir", "static"])
def test_the_way_out_of_a_wrong_cluster_address_works(cluster: LocalCluster, seal: str) -> None:
    if seal == "static":
        cluster.variables["holdfast_seal"] = {"static": {}}
    suffix = "-of-the-test" if IS_VAULT else " of the test"  # Vault does not start with a space in its ID.
    cluster.variables["holdfast_node_id"] = "{{ inventory_hostname }}" + suffix
    cluster.play("build")

    right = cluster.variables.copy()
    wrong_address = f"127.0.0.2:{cluster.base + 31}"
    address = "{{ 'https://WRONG' if inventory_hostname == 'n4' else '' }}".replace("WRONG", wrong_address)
    listening = "{{ '127.0.0.1:PORT' if inventory_hostname == 'n4' else '' }}".replace("PORT", str(cluster.base + 31))
    cluster.variables.update(holdfast_node_cluster_addr=address, holdfast_node_cluster_listen_address=listening)
    cluster.variables["holdfast_wait_timeout"] = 20
    cluster.use_hosts("n1", "n2", "n3", "n4")
    cause = f"has not received the data: the leader tries it at its cluster address {wrong_address}"
    for _attempt in range(2):
        error = " ".join(cluster.play("grow", fails=True).output.split())
        assert cause in error
        assert re.search(r"shrink\S* -e holdfast_remove=n4.* && .*grow", error), error
        assert "rekey" not in error

    cluster.variables = {**right, "holdfast_node_cluster_listen_address": ""}
    operator = Operator(lambda: cluster.command("status"), cluster.environment, ROOT)
    report = operator.finds(cause)
    assert "holdfast_remove=n4" in report.commands[0]
    assert "holdfast_remove=n4" in cluster.play("grow", fails=True).output
    operator.follows(report)
    assert list(cluster.members().values()) == [True] * 4


@pytest.mark.gate
@pytest.mark.parametrize("remedy", ["purge its package", "holdfast_node_config_dir"])
def test_the_advice_for_an_unused_package_works(cluster: LocalCluster, tmp_path: pathlib.Path, remedy: str) -> None:
    packaged = tmp_path / "etc" / "server.hcl"
    packaged.parent.mkdir()
    packaged.write_text('listener "tcp" {}\n')
    log = tmp_path / "logs" / "server.log"
    cluster.state.mkdir()
    cluster.use_hosts("n1")
    cluster.variables["holdfast_node_config_dir"] = str(packaged.parent)
    cluster.variables["holdfast_node_settings"] = {"log_file": str(log)}
    refusal = " ".join(cluster.play("build", fails=True).output.split())
    assert remedy in refusal
    assert "holdfast_node_instance" not in refusal
    if remedy == "purge its package":
        packaged.unlink()
    else:
        cluster.variables[remedy] = str(tmp_path / "own")
    assert "is healthy" in cluster.play("build").output
    assert log.stat().st_size


@pytest.mark.gate
def test_a_changed_audit_device_is_refused_before_any_restart(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    """After such a change, no OpenBao server could become the leader."""
    cluster.variables["holdfast_audit"] = [{"type": "file", "options": {"file_path": f"{tmp_path}/audit/requests.log"}}]
    cluster.play("build")
    cluster.variables["holdfast_node_settings"] = {"default_lease_ttl": "24h"}
    assert cluster.play("build", "--check").changed > 0, "the same device is no change"
    pids = [cluster.pid(name) for name in ("n1", "n2", "n3")]
    cluster.variables["holdfast_audit"] = [{"type": "file", "options": {"file_path": f"{tmp_path}/audit/renamed.log"}}]
    refused = cluster.play("build", fails=True)
    assert "there is an audit device file/ with another type or other options" in " ".join(refused.output.split())
    assert (refused.changed, pids) == (0, [cluster.pid(name) for name in ("n1", "n2", "n3")])
