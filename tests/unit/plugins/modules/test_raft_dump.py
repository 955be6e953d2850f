# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of dumps of a real PostgreSQL database.

The servers are fakes, because only sealing and unsealing matter here.
"""

from __future__ import annotations

import os
import pathlib
import shutil
import stat
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.postgres import Database
from ansible_collections.holdfast.raft.plugins.modules import raft_dump
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab, Member
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_shared import formed
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import NAMES, Seal
from tools.local_database import PASSWORD, Postgres, programs

psycopg = pytest.importorskip("psycopg")

TABLES = """
CREATE TABLE IF NOT EXISTS openbao_kv_store (parent_path text COLLATE "C" NOT NULL, path text COLLATE "C",
  key text COLLATE "C",
  value bytea, PRIMARY KEY (path, key));
CREATE TABLE IF NOT EXISTS openbao_kv_store_fence (one boolean PRIMARY KEY DEFAULT true CHECK (one),
  cluster_id text NOT NULL,
  term bigint NOT NULL, node_id text NOT NULL);
TRUNCATE openbao_kv_store, openbao_kv_store_fence;
"""


@pytest.fixture  # Not shared: ansible-test forks for each test, and would never stop a shared server.
def postgres() -> t.Iterator[Postgres]:
    if programs() is None:
        pytest.skip(Postgres.missing)
    found = Postgres()
    yield found
    found.close()


class Place:
    """A cluster's tables and servers."""

    def __init__(self, lab: Lab, url: str, folder: pathlib.Path) -> None:
        self.lab, self.url, self.folder = lab, url, folder
        self.nodes = formed(lab, "n1", "n2")
        self.query("DROP TABLE IF EXISTS openbao_kv_store, openbao_kv_store_fence, foreigner")
        self.fill(self.seal)

    @property
    def seal(self) -> Seal:
        cluster = self.nodes[0].cluster
        assert cluster is not None
        return cluster.seal

    def query(self, statement: str, *values: t.Any) -> list[tuple[t.Any, ...]]:
        with psycopg.connect(self.url, autocommit=True) as connection:
            cursor = connection.execute(statement, values or None)
            return list(cursor.fetchall()) if cursor.description else []

    def fill(self, seal: Seal, cluster_id: str = "c1", layout: str = "holdfast") -> None:
        """Fill the tables with the state of a new cluster that has this seal."""
        self.query(TABLES)
        config = (
            f'{{"type": "shamir", "secret_shares": {len(seal.shares)}, "secret_threshold": {seal.threshold}}}'.encode()
        )
        values = {
            "core/seal-config": config,
            "core/hsm/barrier-unseal-keys": seal.blob,
            **dict.fromkeys(NAMES[layout], b"\0x"),
        }
        for name, value in values.items():
            self.put(name, value)
        self.query(
            "INSERT INTO openbao_kv_store_fence (cluster_id, term, node_id) VALUES (%s, 7, 'n1.000000')", cluster_id
        )

    def put(self, name: str, value: bytes) -> None:
        path, _slash, key = name.rpartition("/")
        self.query("INSERT INTO openbao_kv_store VALUES ('/', %s, %s, %s)", f"/{path}/", key, value)

    def names(self) -> set[str]:
        return {path[1:] + key for path, key in self.query("SELECT path, key FROM openbao_kv_store")}

    def run(self, state: str, name: str = "a.dump", check: bool = False, **given: t.Any) -> dict[str, t.Any]:
        wish = {
            "connection_url": self.url,
            "path": str(self.folder / name),
            "state": state,
            "shares": self.seal.shares,
            "wait_timeout": 30,
        }
        return run_module(raft_dump.main, self.lab.params(self.nodes[0].cluster, **{**wish, **given}), check)


@pytest.fixture
def place(lab: Lab, postgres: Postgres, tmp_path: pathlib.Path) -> Place:
    return Place(lab, postgres.url(), tmp_path)


def test_a_dump_is_saved_as_a_private_file(place: Place) -> None:
    assert place.run("saved", check=True)["changed"]
    assert list(place.folder.iterdir()) == []
    assert place.run("saved")["entries"] == len(place.names())
    assert stat.S_IMODE((place.folder / "a.dump").stat().st_mode) == 0o600
    assert not place.run("saved")["changed"]
    place.query("UPDATE openbao_kv_store_fence SET term = 8")
    assert not place.run("saved")["changed"], "another leader is no other state"
    place.put("logical/later", b"x")
    assert place.run("saved")["changed"]
    assert len(list(place.folder.iterdir())) == 1


def test_a_restore_names_the_revocations_that_it_undoes(place: Place) -> None:
    place.put("logical/1234/revoked/0a-01", b"x")
    place.run("saved")
    place.put("logical/1234/revoked/0a-02", b"x")
    for check in (True, False):
        assert place.run("restored", check=check)["undone_revocations"] == {"the mount with the UUID 1234": ["0a:02"]}


def test_the_dump_of_another_cluster_is_not_replaced(place: Place) -> None:
    place.run("saved")
    before = (place.folder / "a.dump").read_bytes()
    place.query("UPDATE openbao_kv_store SET value = 'another' WHERE path || key = '/core/cluster/local/info'")
    with pytest.raises(ModuleFailed, match=r"holds the state of another cluster.*nothing was saved"):
        place.run("saved")
    assert (place.folder / "a.dump").read_bytes() == before
    assert place.run("saved", force=True)["changed"]


def test_nothing_is_saved_in_an_awx_container(place: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    place.run("saved")
    monkeypatch.setenv("AWX_PRIVATE_DATA_DIR", "/runner")
    for state in ("saved", "restored"):
        with pytest.raises(ModuleFailed, match="inside an execution environment"):
            place.run(state)
        assert place.run(state, check=True, allow_ephemeral=True)["changed"]
    assert not any(node.sealed for node in place.nodes[:1])


def test_a_restore_replaces_the_data_and_fences_old_leaders(place: Place) -> None:
    """All servers are sealed while the tables change. Afterwards, only a new leader of the same cluster may write."""
    place.run("saved")
    before = place.names()
    place.put("logical/later", b"x")
    assert place.run("restored", check=True)["changed"]
    assert "logical/later" in place.names()
    result = place.run("restored")
    assert place.names() == before
    assert place.query("SELECT cluster_id, term, node_id FROM openbao_kv_store_fence") == [("c1", 7, "restored")]
    assert [node.url for node in place.nodes] == result["unsealed"]
    assert [node.sealed for node in place.nodes] == [False, False]
    assert [node.seals for node in place.nodes] == [1, 0], "the second one was sealed all along"
    place.run("restored", pathlib.Path(result["backup_file"]).name)
    assert "logical/later" in place.names()


def test_an_interrupted_restore_is_run_again(place: Place) -> None:
    """The run is interrupted after sealing all servers. The remaining steps need no token."""
    place.run("saved")
    place.put("logical/later", b"x")
    for node in place.nodes:
        node.sealed = True
    assert place.run("restored", token=None)["unsealed"]
    assert "logical/later" not in place.names()


def test_a_failed_restore_keeps_the_existing_data(place: Place) -> None:
    """The last row violates a constraint."""
    place.put("logical/early", b"x")
    place.run("saved")
    place.query("DELETE FROM openbao_kv_store WHERE key = 'early'")
    place.query("ALTER TABLE openbao_kv_store ADD CHECK (key <> 'early')")
    before = place.names()
    with pytest.raises(
        ModuleFailed,
        match=r"holds what it held before: .*violates check constraint.*The state before the restore is in",
    ):
        place.run("restored")
    assert place.names() == before
    assert place.query("SELECT node_id FROM openbao_kv_store_fence") == [("n1.000000",)]
    assert not any(node.sealed for node in place.nodes), "they go on with what there was"


def test_client_programs_newer_than_the_database_work(
    place: Place, monkeypatch: pytest.MonkeyPatch, tmp_path_factory: pytest.TempPathFactory
) -> None:
    """pg_restore 17 sets a parameter that older databases do not know."""
    place.run("saved")
    real, own = shutil.which("pg_restore"), tmp_path_factory.mktemp("bin")
    later = own / "pg_restore"
    later.write_text(
        f'#!/bin/sh\ncase "$*" in *--data-only*) echo \'SET transaction_timeout = 0;\';; esac\nexec {real} "$@"\n'
    )
    later.chmod(0o755)
    monkeypatch.setenv("PATH", f"{own}:{os.environ['PATH']}")
    place.put("logical/later", b"x")
    assert place.run("restored")["changed"]
    assert "logical/later" not in place.names()


def test_client_programs_older_than_the_database_are_reported(
    place: Place, monkeypatch: pytest.MonkeyPatch, tmp_path_factory: pytest.TempPathFactory
) -> None:
    """CentOS's default pg_dump is older than every supported database version, and refuses to dump them."""
    own = tmp_path_factory.mktemp("older")
    (own / "pg_dump").write_text(
        "#!/bin/sh\necho 'pg_dump: error: server version: 15.18; pg_dump version: 13.23' >&2\nexit 1\n"
    )
    (own / "pg_dump").chmod(0o755)
    monkeypatch.setenv("PATH", f"{own}:{os.environ['PATH']}")
    with pytest.raises(
        ModuleFailed,
        match=r"pg_dump version: 13\.23\. Install PostgreSQL's client programs in the version of the server",
    ):
        place.run("saved")


def test_invalid_dumps_are_refused_before_sealing(place: Place) -> None:
    place.run("saved")
    whole = (place.folder / "a.dump").read_bytes()
    (place.folder / "cut.dump").write_bytes(whole[:-200])
    (place.folder / "other.dump").write_bytes(b"no dump")
    for name, text in (
        ("cut.dump", "is not a complete dump"),
        ("other.dump", "is not a complete dump"),
        ("none.dump", "not a complete dump"),
    ):
        with pytest.raises(ModuleFailed, match=text):
            place.run("restored", name)
    with pytest.raises(ModuleFailed, match="do not open"):
        place.run("restored", shares=Seal.make(5, 3).shares)
    assert [node.seals for node in place.nodes] == [0, 0]


def test_a_dump_with_other_tables_is_refused(place: Place) -> None:
    place.query("CREATE TABLE foreigner (a int)")
    path = place.folder / "all.dump"
    Database(place.url, "")._run("pg_dump", "--format=custom", f"--file={path}")
    with pytest.raises(ModuleFailed, match=r"holds public\.foreigner, public\.openbao_kv_store, .* and no other"):
        place.run("restored", path.name)


@pytest.mark.parametrize("started", [True, False])
def test_a_dump_of_another_cluster_needs_an_empty_database(place: Place, started: bool) -> None:
    """If a server was `started` on the database, its tables exist but are empty."""
    own, foreign = place.seal, Seal.make(5, 3)
    place.fill(foreign, "c2")
    place.run("saved")
    place.fill(own)
    with pytest.raises(
        ModuleFailed, match="is from another cluster than the one whose data the database holds; nothing was changed"
    ):
        place.run("restored", shares=foreign.shares)
    assert len(list(place.folder.iterdir())) == 1
    assert place.run("absent")["changed"]
    assert not place.run("absent")["changed"]
    if started:
        place.query(TABLES)
    result = place.run("restored", url=["https://127.0.0.1:1"], shares=foreign.shares)
    assert (result["unsealed"], result["backup_file"]) == ([], "")
    assert place.query("SELECT cluster_id, term FROM openbao_kv_store_fence") == [("", 0)], (
        "whoever is built on it may claim it"
    )


def test_tables_of_another_cluster_are_not_removed(place: Place) -> None:
    """A copied inventory may still name the original cluster's database."""
    before = place.names()
    for shares in (Seal.make(5, 3).shares, []):
        for check in (True, False):
            with pytest.raises(
                ModuleFailed, match=r"do not open the data in the table openbao_kv_store, .* nothing was removed"
            ):
                place.run("absent", check=check, shares=shares)
    assert place.names() == before
    assert place.run("absent")["changed"]


def test_another_programs_table_is_refused(place: Place) -> None:
    place.query("CREATE TABLE foreigner (a int)")
    for state in ("saved", "restored"):
        place.run("saved")
        with pytest.raises(ModuleFailed, match="the table foreigner was not made by holdfast"):
            place.run(state, table="foreigner")


def test_errors_contain_no_secret(place: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(ModuleFailed, match="password authentication failed") as failed:
        place.run("saved", connection_url=place.url.replace(PASSWORD, "planted-wrong"))
    assert "planted" not in str(failed.value.result)
    monkeypatch.setenv("PATH", str(place.folder))
    with pytest.raises(ModuleFailed, match="pg_dump, pg_restore, psql not found"):
        place.run("saved")
    assert list(place.folder.iterdir()) == []


def test_the_environment_is_used_without_a_url(
    place: Place, postgres: Postgres, monkeypatch: pytest.MonkeyPatch
) -> None:
    with pytest.raises(ModuleFailed, match="the database's address is not known"):
        place.run("saved", connection_url="")
    for name, value in {
        "HOST": "127.0.0.1",
        "PORT": postgres.port,
        "USER": "holdfast",
        "PASSWORD": PASSWORD,
        "DATABASE": "postgres",
    }.items():
        monkeypatch.setenv(f"PG{name}", str(value))
    assert place.run("saved", connection_url="")["changed"]


def test_servers_are_sealed_before_the_tables_change(place: Place) -> None:
    place.run("saved")
    sealed: list[bool] = []
    replace = raft_dump.Restore.replace

    def watched(job: t.Any, dump: t.Any) -> None:
        sealed.extend(node.sealed for node in place.nodes)
        replace(job, dump)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(raft_dump.Restore, "replace", watched)
        place.run("restored")
    assert sealed == [True, True]


def test_the_backup_includes_writes_made_before_sealing(place: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    place.run("saved")
    seal = raft_dump.Restore.seal

    def late(job: t.Any) -> None:
        place.put("logical/late", b"x")
        seal(job)

    with monkeypatch.context() as patch:
        patch.setattr(raft_dump.Restore, "seal", late)
        result = place.run("restored")
    assert "logical/late" not in place.names()
    place.run("restored", pathlib.Path(result["backup_file"]).name)
    assert "logical/late" in place.names()
    assert len(list(place.folder.iterdir())) == 3, "one file for each restore"


def test_a_restore_is_refused_when_the_leader_is_unreachable(place: Place) -> None:
    """That leader would keep the old data in memory and continue to lead."""
    place.run("saved")
    leader, other = place.nodes
    assert other.cluster is not None
    other.sealed, other.cluster.members[other.node_id] = False, Member(other.address, voter=True)
    with pytest.raises(ModuleFailed, match=f"the leader {leader.url} does not respond .* nothing was changed"):
        place.run("restored", url=["https://127.0.0.1:1", other.url])
    assert (leader.seals, other.seals) == (0, 0)


def test_a_dump_that_another_task_saves_meanwhile_stays(place: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    place.run("saved", "other.dump")
    save = Database.save

    def save_slowly(*arguments: t.Any) -> t.Any:
        (place.folder / "other.dump").rename(place.folder / "a.dump")
        return save(*arguments)

    monkeypatch.setattr(Database, "save", save_slowly)
    assert not place.run("saved")["changed"]
    assert os.listdir(place.folder) == ["a.dump"]
