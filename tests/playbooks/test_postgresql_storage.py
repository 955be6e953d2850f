# SPDX-License-Identifier: GPL-3.0-or-later
"""End-to-end tests of a cluster that stores its data in PostgreSQL. The tests depend on each other and run in order."""

from __future__ import annotations

import json
import pathlib
import shutil
import stat
import typing as t

import pytest
from framework import ROOT

from tools.local_cluster import LocalCluster, build_archive
from tools.local_database import PASSWORD, Postgres, keep_data_in, programs

pytestmark = pytest.mark.gate

NODES = ("n1", "n2", "n3")
MOUNT = {"type": "kv", "options": {"version": "2"}}


@pytest.fixture(scope="module")
def postgres() -> t.Iterator[Postgres]:
    if programs() is None:
        pytest.skip(Postgres.missing)
    found = Postgres()
    yield found
    found.close()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory, postgres: Postgres) -> t.Iterator[LocalCluster]:
    found = LocalCluster(tmp_path_factory.mktemp("cluster"), build_archive(ROOT / ".state" / "cache", "postgresql"))
    keep_data_in(found, postgres)
    yield found
    if (found.state / "cluster").exists():
        found.clean()


def store(cluster: LocalCluster, value: str, server: str = "n1") -> None:
    answer = cluster.session().post(f"{cluster.url(server)}/v1/secret/data/a", json={"data": {"v": value}}, timeout=30)
    answer.raise_for_status()


def fetch(cluster: LocalCluster, server: str) -> str:
    return str(cluster.get("secret/data/a", server)["data"]["data"]["v"])


def text_of(output: str) -> str:
    return " ".join(output.split())


def assert_no_secret(cluster: LocalCluster, output: str) -> None:
    kept = json.loads(cluster.shares_file.read_text())
    for secret in (PASSWORD, kept["root_token"], *kept["keys"], *kept["keys_base64"]):
        assert secret not in output


def test_invalid_settings_are_refused_before_the_first_build(cluster: LocalCluster) -> None:
    wrong = {"holdfast_postgresql_url": "", "holdfast_auto_join": "provider=dns host=localhost"}
    refused = cluster.play("build", "--check", "-e", json.dumps(wrong), fails=True)
    for text in ("holdfast_postgresql_url is missing", "a server finds its cluster through the database"):
        assert text in text_of(refused.output)
    assert refused.changed == 0


def test_build_creates_a_cluster_on_postgresql(cluster: LocalCluster) -> None:
    built = cluster.play("build", "--diff", "-vvv")
    assert cluster.members() == dict.fromkeys(NODES, True)
    assert_no_secret(cluster, built.output)
    assert cluster.get("sys/seal-status", "n2")["storage_type"] == "postgresql"
    for node in NODES:
        etc = cluster.state / "cluster" / "etc" / node
        assert PASSWORD not in (etc / "holdfast.hcl").read_text()
        assert stat.S_IMODE((etc / "environment").stat().st_mode) == 0o600
        assert PASSWORD.encode() not in pathlib.Path(f"/proc/{cluster.pid(node)}/cmdline").read_bytes()
    assert cluster.play("build").changed == 0
    cluster.session().post(f"{cluster.url('n1')}/v1/sys/mounts/secret", json=MOUNT, timeout=30).raise_for_status()
    store(cluster, "before")


def test_data_is_not_moved_to_another_storage(cluster: LocalCluster) -> None:
    refused = cluster.play("build", "-e", "holdfast_storage=raft", fails=True)
    assert "has its data in the table openbao_kv_store of postgresql, and the inventory says raft" in text_of(
        refused.output
    )
    assert refused.changed == 0


def test_snapshot_saves_a_private_file_once(cluster: LocalCluster) -> None:
    path = cluster.state / "saved" / "a.dump"
    option = ("-e", f"holdfast_snapshot_file={path}")
    saved = cluster.play("snapshot", *option, "-vvv")
    assert saved.changed > 0
    assert_no_secret(cluster, saved.output)
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert cluster.play("snapshot", *option).changed == 0
    assert [entry.name for entry in path.parent.iterdir()] == ["a.dump"]


def test_new_servers_read_the_existing_data(cluster: LocalCluster) -> None:
    assert cluster.play("grow", nodes=5).changed > 0
    assert cluster.members() == dict.fromkeys((*NODES, "n4", "n5"), True)
    assert fetch(cluster, "n5") == "before"


def test_restore_brings_back_the_saved_state(cluster: LocalCluster) -> None:
    store(cluster, "after")
    restored = cluster.play(
        "restore", "-e", f"holdfast_snapshot_file={cluster.state / 'saved' / 'a.dump'}", "-vvv", nodes=5
    )
    assert_no_secret(cluster, restored.output)
    assert [fetch(cluster, server) for server in ("n1", "n3", "n5")] == ["before"] * 3
    (backup,) = (cluster.state / "cluster-snapshots").iterdir()
    assert f"the state before the restore is in {backup}" in text_of(restored.output)
    store(cluster, "later", "n2")
    assert fetch(cluster, "n4") == "later"


def test_shrink_can_remove_the_leader(cluster: LocalCluster) -> None:
    leader = cluster.leader()
    other = "n4" if leader != "n4" else "n5"
    assert cluster.play("shrink", "-e", f"holdfast_remove={leader},{other}", nodes=5).changed > 0
    left = sorted({*NODES, "n4", "n5"} - {leader, other})
    assert cluster.members(left[0]) == dict.fromkeys(left, True)
    assert fetch(cluster, left[0]) == "later"


def test_a_cluster_is_built_on_a_restored_database(cluster: LocalCluster) -> None:
    """All servers and the tables are lost."""
    shares = cluster.state / "saved" / "init.json"
    shutil.copy(cluster.shares_file, shares)
    cluster.clean()
    dump = ("-e", f"holdfast_snapshot_file={cluster.state / 'saved' / 'a.dump'}")
    restored = cluster.play("restore", *dump, "-e", f"holdfast_restore_shares_file={shares}")
    assert "Build the cluster next" in text_of(restored.output)
    cluster.play("build")
    assert cluster.members() == dict.fromkeys(NODES, True)
    assert fetch(cluster, "n3") == "before"
