# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the playbook migrate, and of restoring another product's snapshot, with the commands of docs/migrate.md."""

from __future__ import annotations

import os
import pathlib
import re
import shutil
import typing as t

import live_server
import pytest
from migrations import BACK, BUILD, CHECK, MOVE, VALUE, Pair, Side
from test_drill import release_0_2_archive

Clusters = t.Callable[..., Pair]
ONE_KEY = {"holdfast_secret_shares": 1, "holdfast_secret_threshold": 1}


def program(product: str) -> str:
    """Return a product's binary, or "" for holdfast. `live` is that of BAO_BIN, and VAULT_BIN may name a Vault beside an OpenBao."""
    given = os.environ.get("BAO_BIN", "")
    if product == "holdfast":
        return ""
    if given and product in ("live", pathlib.Path(given).name):
        return given
    return (product == "vault" and (os.environ.get("VAULT_BIN") or live_server.vault())) or pytest.skip(f"BAO_BIN names no {product}")


@pytest.fixture
def clusters(tmp_path: pathlib.Path, archive: str) -> t.Iterator[Clusters]:
    """Provide a function that describes two clusters. Their servers are stopped afterwards."""
    sides: list[Side] = []

    def describe(old: str, new: str, servers: int = 1, **of_old: t.Any) -> Pair:
        sides.append(Side(tmp_path, "old", program(old), servers, archive, **of_old))
        sides.append(Side(tmp_path, "holdfast", program(new), servers, archive))
        if (old, new) == ("vault", "bao"):
            sides[1].variables["holdfast_leave_behind"] = "agent-registry/"  # Vault 2 has this mount from the start.
        return Pair(tmp_path, *sides)

    yield describe
    for side in sides:
        side.stop()


@pytest.mark.live
def test_the_page_moves_a_cluster_to_holdfast_and_back(clusters: Clusters) -> None:
    pair = clusters("live", "holdfast")
    pair.build()
    assert "moves: " in pair.run(*CHECK)
    assert not (pair.new.home / "migration").exists()
    said = pair.run(*MOVE, "-vvv")
    assert "equal in both clusters" in said
    assert "unseal keys: proven" in said
    pair.assert_serving(pair.new)
    assert "out of service" in pair.run(*BUILD, "-e", "holdfast_group=old", fails=True)
    pair.run(*BACK)
    pair.assert_serving(pair.old)


@pytest.mark.live
@pytest.mark.gate
@pytest.mark.parametrize(("old", "new", "servers"), [("holdfast", "vault", 3), ("bao", "vault", 1)])
def test_a_move_to_servers_that_need_a_restart(clusters: Clusters, old: str, new: str, servers: int) -> None:
    pair = clusters(old, new, servers, **ONE_KEY)
    pair.build()
    pair.run(*MOVE)
    pair.assert_serving(pair.new)
    assert pair.new.local.shares_file.read_text() == pair.old.local.shares_file.read_text()
    assert "out of service" in pair.run("holdfast.raft.unseal", "-e", "holdfast_group=old", fails=True)


@pytest.mark.live
@pytest.mark.gate
def test_the_traps_of_vault_to_openbao_are_refused(clusters: Clusters, tmp_path: pathlib.Path) -> None:
    (tmp_path / "plugins").mkdir(0o700)
    (tmp_path / "plugins" / "own").touch(0o700)
    pair = clusters("vault", "bao", holdfast_node_settings={"plugin_directory": str(tmp_path / "plugins")})
    pair.build()
    pair.old.call("POST", "sys/plugins/catalog/secret/own-plugin", command="own", sha256="0" * 64)
    pair.old.call("POST", "sys/policies/acl/listener", policy='path "a" {\ncapabilities = ["read"]\nsubscribe_event_types = ["*"]\n}')
    pair.old.call("POST", "sys/mounts/consul", type="consul")
    said = pair.run(*CHECK, fails=True)
    assert [name for name in ("own-plugin", "listener", "holdfast_leave_behind=") if name not in said] == []
    pair.old.call("DELETE", "sys/plugins/catalog/secret/own-plugin")
    pair.old.call("DELETE", "sys/policies/acl/listener")
    pair.run(*MOVE, "-e", "holdfast_leave_behind=consul/,agent-registry/")
    pair.assert_serving(pair.new)
    assert "consul/" not in pair.new.call("GET", "sys/mounts")["data"]


@pytest.mark.live
@pytest.mark.gate
@pytest.mark.parametrize(("old", "new", "servers"), [("live", "holdfast", 1), ("vault", "bao", 3)])
def test_a_killed_run_goes_on(clusters: Clusters, old: str, new: str, servers: int) -> None:
    pair = clusters(old, new, servers, **ONE_KEY)
    pair.build()
    pair.kill("Stop servers", *MOVE)
    pair.old.call("POST", "app/data/late", data={"v": "late"})
    for at in ("Fill the new cluster", "Prove the move", "Compare the two clusters", "End the migration"):
        pair.kill(at, *MOVE)
    pair.run(*MOVE)
    pair.assert_serving(pair.new)
    assert pair.new.call("GET", "app/data/late")["data"]["data"] == {"v": "late"}
    for at in ("Choose the cluster that serves", "End the migration"):
        pair.kill(at, *BACK)
    pair.run(*BACK)
    pair.assert_serving(pair.old)


@pytest.mark.live
@pytest.mark.gate
@pytest.mark.parametrize(("old", "new"), [("holdfast", "live"), ("live", "holdfast"), ("vault", "bao")])
def test_a_difference_puts_the_old_cluster_back(clusters: Clusters, old: str, new: str) -> None:
    pair = clusters(old, new, **ONE_KEY)
    pair.build()
    pair.kill("Fill the new cluster", *MOVE)
    assert "is still empty" in pair.run(*BACK)
    pair.kill("Compare the two clusters", *MOVE)
    pair.new.call("POST", "app/data/a", data={"v": "changed"})
    said = pair.run(*MOVE, fails=True)
    assert "The migration failed" in said
    assert "app/" in said
    pair.assert_serving(pair.old)
    assert "out of service" in pair.run(*BUILD, fails=True)
    pair.run("holdfast.raft.clean", "-e", "holdfast_clean=production")
    assert [name for name in ("migration", "out-of-service") if (pair.new.home / name).exists()] == []


@pytest.fixture(scope="module")
def release_0_2(tmp_path_factory: pytest.TempPathFactory) -> str:
    """Build the archive of holdfast 0.2.0."""
    return release_0_2_archive(tmp_path_factory.mktemp("release"))


@pytest.mark.live
@pytest.mark.gate
@pytest.mark.parametrize("new", ["holdfast", "live"])
def test_holdfast_0_2_moves(clusters: Clusters, release_0_2: str, new: str) -> None:
    pair = clusters("holdfast", new, holdfast_node_archive=release_0_2, **ONE_KEY)
    pair.build()
    assert pair.old.call("GET", "sys/health")["version"] == "0.2.0"
    pair.old.call("POST", "auth/userpass/login/ann", password=VALUE)
    pair.old.call("POST", "sys/policies/acl/own", policy='path "app/data/{{identity.entity.id}}" { capabilities = ["read"] }')
    assert "Remove them from these policies until after the move: own" in pair.run(*MOVE, fails=True)
    pair.old.call("DELETE", "sys/policies/acl/own")
    assert "equal in both clusters" in pair.run(*MOVE)
    pair.assert_serving(pair.new)
    pair.run(*BACK)
    pair.assert_serving(pair.old)


@pytest.mark.gate
def test_a_move_into_holdfast_0_2_is_refused(clusters: Clusters, release_0_2: str) -> None:
    pair = clusters("holdfast", "holdfast", **ONE_KEY)
    pair.new.variables["holdfast_node_archive"] = release_0_2
    pair.build()
    assert "production runs holdfast 0.2.0, and a migration needs 0.3.0 or later" in pair.run(*MOVE, fails=True)
    assert not (pair.new.home / "migration").exists()
    pair.assert_serving(pair.old)


@pytest.mark.live
@pytest.mark.gate
def test_a_static_seal_moves_with_its_key(clusters: Clusters) -> None:
    pair = clusters("bao", "holdfast", holdfast_seal={"static": {}})
    pair.new.variables["holdfast_seal"] = {"static": {}}
    pair.build()
    assert "does not have the old one's seal key" in pair.run(*CHECK, fails=True)
    pair.run("holdfast.raft.clean", "-e", "holdfast_clean=production")
    (pair.new.home / "secrets").mkdir(parents=True)
    shutil.copy(pair.old.home / "secrets" / "seal.key", pair.new.home / "secrets")
    pair.run(*BUILD)
    said = pair.run(*MOVE)
    assert "recovery keys: proven" in said
    assert "seal key: proven" in said
    pair.assert_serving(pair.new)


@pytest.mark.live
@pytest.mark.gate
def test_restore_converts_only_with_consent(clusters: Clusters) -> None:
    pair = clusters("live", "holdfast")
    pair.build()
    pair.old.call("POST", "sys/mounts/transit", type="transit")
    file = ("-e", "holdfast_snapshot_file=old.snap")
    pair.run("holdfast.raft.snapshot", "-e", "holdfast_group=old", *file)
    restore = ("holdfast.raft.restore", *file, "-e", f"holdfast_restore_shares_file={pair.old.local.shares_file}")
    said = pair.run(*restore, fails=True)
    assert "holdfast_convert=true" in said
    assert "left behind: transit/" in said
    said = pair.run(*restore, "-e", "holdfast_convert=true", fails=True)
    assert re.search(r"holdfast_leave_behind=(agent-registry/,)?transit/\)", said)  # Vault 2 has the first mount from the start.
    assert "--leave-behind" not in said
    assert not pair.new.serves()
    assert "unseal keys: proven" in pair.run(*restore, "-e", "holdfast_leave_behind=transit/")
    assert pair.new.call("GET", "app/data/a")["data"]["data"] == {"v": VALUE}
    assert "is not empty" in pair.run(*CHECK, fails=True)
