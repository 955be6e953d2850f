# SPDX-License-Identifier: GPL-3.0-or-later
"""Tables of the states in which raft_dump refuses to replace or drop tables. PostgreSQL's programs are fakes."""

from __future__ import annotations

import json
import os
import time

import pytest

from ansible_collections.holdfast.raft.plugins.modules import raft_dump
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Member
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_shared import formed
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import NAMES, Seal
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import failing

# A dump is the SQL that pg_restore prints. psql records each change in the file `changes`.
PROGRAMS = {
    "pg_dump": 'for last; do :; done; cat rows > "${last#--file=}"',
    "pg_restore": 'for last; do :; done; cat "$last"',
    "psql": """case "$*" in
        *concat_ws*) cat tables;;
        *encode*) cat values;;
        *DROP*) echo DROP > changes;;
        *) cat > changes;;
    esac""",
}
TABLES = "public.data|public.data_fence"
OTHER_SEAL = Seal.make(5, 3)
OVERRIDES = {"force": True, "allow_ephemeral": True}


class Database:
    """The files behind the fake programs, and the two servers that use them."""

    def __init__(self, lab, directory):
        self.lab = lab
        self.directory = directory
        self.leader, self.follower = formed(lab, "n1", "n2")
        self.cluster = self.leader.cluster
        self.dump = directory / "a.dump"
        self.dump.write_text(sql_of(self.entries()))
        self.fill()

    def entries(self, seal=None, seal_type="shamir", layout="holdfast", origin=b"ours"):
        config = {"type": seal_type, "secret_shares": 5, "secret_threshold": 3}
        return {
            **dict.fromkeys(NAMES[layout], b"\0x"),
            "core/cluster/local/info": origin,
            "core/seal-config": json.dumps(config).encode(),
            "core/hsm/barrier-unseal-keys": (seal or self.cluster.seal).blob,
        }

    def fill(self, tables=TABLES, unreadable="", **state):
        entries = self.entries(**state)
        (self.directory / "tables").write_text(tables)
        (self.directory / "rows").write_text(sql_of(entries))
        (self.directory / "values").write_text("".join(f"/{name}|{value.hex()}\n" for name, value in entries.items()))
        if unreadable:
            (self.directory / unreadable).unlink()

    def run(self, state, error, **options):
        """Run the module, and assert that it changes the tables unless it fails with `error`."""
        defaults = {"connection_url": "postgres://127.0.0.1/a", "path": str(self.dump), "shares": self.cluster.shares}
        with failing(error):
            run_module(raft_dump.main, self.lab.params(self.cluster, state=state, **{**defaults, **options}))
        assert (self.directory / "changes").exists() == (not error)
        assert not self.leader.sealed


def sql_of(entries):
    lines = ["COPY public.data (parent_path, path, key, value) FROM stdin;"]
    for name, value in entries.items():
        folder, _slash, key = name.rpartition("/")
        lines.append(f"/\t/{folder}/\t{key}\t\\\\x{value.hex()}")
    return "\n".join([*lines, "\\.", "COPY public.data_fence (one) FROM stdin;", "\\.", ""])


@pytest.fixture
def database(lab, tmp_path, monkeypatch):
    for name, script in PROGRAMS.items():
        (tmp_path / name).write_text(f"#!/bin/sh\ncd '{tmp_path}'\n{script}\n")
        (tmp_path / name).chmod(0o700)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    return Database(lab, tmp_path)


@pytest.mark.parametrize(
    ("present", "error"),
    [
        ({}, ""),
        ({"seal_type": "static"}, ""),  # Its seal was migrated after the dump.
        ({"seal": OTHER_SEAL}, "is from another cluster"),
        ({"seal": OTHER_SEAL, "seal_type": "static", "origin": b"other"}, "is from another cluster"),
        ({"tables": "public.data"}, "was not made by holdfast"),
        ({"tables": "public.other|public.other_fence"}, "holds the table public.data"),
        ({"unreadable": "tables"}, "psql failed"),
        ({"unreadable": "rows"}, "pg_dump failed"),
    ],
)
def test_a_restore_replaces_only_the_data_of_its_own_cluster(database, present, error):
    database.fill(**present)
    database.run("restored", error, **OVERRIDES)
    if not error:
        assert database.leader.seals == 1
        assert len(list(database.directory.glob("*.dump"))) == 2


@pytest.mark.parametrize(
    ("state", "suffix", "error"),
    [
        ({"layout": "openbao"}, "", "is a dump of OpenBao or Vault"),
        ({"layout": "vault"}, "", "is a dump of OpenBao or Vault"),
        ({"seal_type": "static"}, "", "with the seal static"),
        ({"seal": OTHER_SEAL}, "", "do not open"),
        ({}, "COPY public.third (a) FROM stdin;\n", "two tables of a cluster and no other"),
    ],
)
def test_a_dump_that_the_servers_could_not_use_is_refused(database, state, suffix, error):
    database.dump.write_text(sql_of(database.entries(**state)) + suffix)
    database.run("restored", error, **OVERRIDES)
    assert database.leader.seals == 0


def test_a_restore_needs_to_seal_the_leader(database):
    follower = database.follower
    follower.sealed = False
    database.cluster.members["n2"] = Member(follower.address, voter=True)
    database.run("restored", "permission denied", token="s.wrong", **OVERRIDES)
    database.run("restored", "the leader .* does not respond", url=[follower.url], **OVERRIDES)
    follower.stop()
    database.run("restored", "no server responds", url=[follower.url], **OVERRIDES)
    database.run("restored", "")


def test_a_token_that_is_newer_than_the_dump_needs_force(database):
    database.cluster.about_token = {"creation_time": int(database.dump.stat().st_mtime) + 1}
    database.run("restored", "would be invalid after restoring", allow_ephemeral=True)
    database.run("restored", "", force=True)


def test_a_backup_that_ends_with_the_job_needs_allow_ephemeral(database, monkeypatch):
    monkeypatch.setenv("AWX_PRIVATE_DATA_DIR", "/runner")
    database.run("restored", "inside an execution environment", force=True)
    database.run("restored", "", allow_ephemeral=True)


@pytest.mark.parametrize(
    ("present", "key_count", "error"),
    [
        ({}, 3, ""),
        ({"seal_type": "static"}, 0, ""),
        ({}, 2, "do not open the data"),
        ({}, 0, "do not open the data"),
        ({"seal": OTHER_SEAL}, 5, "do not open the data"),
        ({"tables": "public.data"}, 5, "was not made by holdfast"),
        ({"unreadable": "values"}, 5, "psql failed"),
    ],
)
def test_tables_are_dropped_only_with_their_unseal_keys(database, present, key_count, error):
    database.fill(**present)
    database.run("absent", error, shares=database.cluster.shares[:key_count], **OVERRIDES)


@pytest.mark.parametrize("state", ["saved", "restored"])
def test_a_periodic_token_is_renewed_before_a_dump(database, state):
    database.cluster.about_token = {"renewable": True, "period": 10**10, "creation_ttl": 10**10, "ttl": 100}
    options = {"connection_url": "postgres://127.0.0.1/a", "path": str(database.dump), "state": state}
    options = database.lab.params(database.cluster, shares=database.cluster.shares, **options)
    for check_mode, ttl in ((True, 100), (False, 10**10)):
        run_module(raft_dump.main, options, check_mode)
        assert database.cluster.about_token["ttl"] == ttl


@pytest.mark.parametrize("other_began_later", [True, False])
def test_of_two_overlapping_saves_the_one_that_began_later_is_kept(database, monkeypatch, other_began_later):
    options = database.lab.params(database.cluster, connection_url="postgres://127.0.0.1/a", path=str(database.dump))
    save = raft_dump.Database.save
    others = sql_of({**database.entries(), "logical/other": b"x"})

    def overlapped(self, path, contents):
        dump = save(self, path, contents)
        database.dump.write_text(others)
        began_at = time.time() - (0 if other_began_later else 60)
        os.utime(database.dump, (began_at, began_at))
        dumped_at.append(time.time())
        os.utime(path, (dumped_at[0], dumped_at[0]))
        return dump

    dumped_at = []
    monkeypatch.setattr(raft_dump.Database, "save", overlapped)
    assert run_module(raft_dump.main, options)["changed"] != other_began_later
    assert (database.dump.read_text() == others) == other_began_later
    assert database.dump.stat().st_mtime < dumped_at[0]
