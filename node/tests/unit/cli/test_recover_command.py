# SPDX-License-Identifier: Apache-2.0
"""`operator raft recover` on prepared data directories: what it stores, and what it refuses."""

from __future__ import annotations

import errno
import hashlib
import json
import os
import shutil
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgpack
import pytest

from holdfast.cli.main import run
from holdfast.cluster.ca import ClusterCa, new_request
from holdfast.consensus import types as t
from holdfast.consensus.raft.incarnation import TERMS
from holdfast.consensus.transport import credentials
from holdfast.consensus.wal import replay, writer
from holdfast.consensus.wal.disk import FileDisk
from holdfast.storage.directory import DataLock
from tests.integration.test_upgrade import contents
from tests.ports import free_ports

SEGMENT = 4096
STATE = b"a state"
RESTORE = bytes([t.RESTORE]) + msgpack.packb(["restore-1.state", hashlib.sha256(STATE).hexdigest(), len(STATE)])


class Stopped:
    """The files of the stopped server n1, in a cluster whose other servers are gone."""

    def __init__(self, folder: Path, capsys: pytest.CaptureFixture[str]) -> None:
        self.data, self.config, self._capsys = folder / "data", folder / "config.json", capsys
        ca, (key, request) = ClusterCa.generate("cl"), new_request("n1")
        credentials.save(self.data / "identity", "cl", "n1", ca.cert_pem, ca.sign(request, "n1"), key, {})
        credentials.confirm(self.data / "identity")
        own: Any = credentials.load(self.data / "identity")
        self.key: str = own.key_fingerprint()
        members = tuple(
            t.Member(f"n{number}", f"127.0.0.1:{port}", t.Role.VOTER, t.FORMAT, self.key if number == 1 else "k", 1)
            for number, port in enumerate(free_ports(3), 1)
        )
        self.configuration = t.Configuration("cl", members, (ca.cert_pem,), ("n0",), t.FORMAT)
        self.configure(storage={"raft": {"path": str(self.data)}})

    def configure(self, **blocks: Any) -> None:
        listener = {"tcp": {"address": "127.0.0.1:8200", "tls_disable": True}}
        addresses = {"api_addr": "http://127.0.0.1:8200", "cluster_addr": "https://127.0.0.1:9201"}
        self.config.write_text(json.dumps({"listener": listener, **addresses, **blocks}))

    def log(self, *commands: bytes | t.Configuration) -> None:
        """Create a log of term 3 with these entries, none of them known to be committed."""
        packed = [c if isinstance(c, bytes) else bytes([t.MEMBERSHIP]) + c.pack() for c in commands]
        disk = FileDisk(self.data / "raft")
        writer.create(disk, "cl", "n1", SEGMENT, [t.Entry(c, index, 3) for index, c in enumerate(packed, 2)], 3)
        disk.close()

    def stored(self) -> t.Recovered:
        disk = FileDisk(self.data / "raft")
        try:
            return replay.read(disk)
        finally:
            disk.close()

    def recover(self) -> Any:
        assert run(["operator", "raft", "recover", f"-config={self.config}", "-force"]) == 0
        return json.loads(self._capsys.readouterr().out)

    def refuses(self, words: str) -> None:
        """Assert that the command is refused, with and without -force, and changes no file."""
        before = contents(self.data / "raft")
        for flags in ([], ["-force", "-ignore-quorum"]):
            assert run(["operator", "raft", "recover", f"-config={self.config}", *flags]) == 1
            said = self._capsys.readouterr()
            assert (said.out, said.err.count("\n")) == ("", 1)
            assert words in said.err
        assert contents(self.data / "raft") == before


@pytest.fixture
def server(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Stopped:
    return Stopped(tmp_path, capsys)


@pytest.mark.parametrize("data_format", [t.BASE, t.FORMAT])
def test_the_whole_log_is_committed_and_the_data_format_stays(server: Stopped, data_format: int) -> None:
    old = replace(server.configuration, format=data_format, more=("from a later version",))
    server.log(old, b"\x00a write")
    before = server.stored()
    assert server.recover() == {
        "node_id": "n1",
        "last_term": TERMS,
        "last_index": 4,
        "removed": False,
        "members": [{"node_id": "n1", "address": "127.0.0.1:9201", "voter": True}],
        "recovered": True,
    }
    after = server.stored()
    assert (after.entries[:-1], after.commit, after.term) == (before.entries, 4, TERMS)
    alone = replace(old.members[0], address="127.0.0.1:9201")
    assert after.last_configuration() == replace(old, members=(alone,), removed=("n0", "n2", "n3"))
    assert server.recover()["last_term"] == 2 * TERMS


@pytest.mark.parametrize("listed", ["not at all", "with another key", "as a non-voter"])
def test_any_server_with_data_becomes_the_voter(server: Stopped, listed: str) -> None:
    own, *others = server.configuration.members
    members = {
        "not at all": others,
        "with another key": [replace(own, key="former"), *others],
        "as a non-voter": [replace(own, role=t.Role.NON_VOTER), *others],
    }[listed]
    server.log(replace(server.configuration, members=tuple(members), removed=("n1",) * (listed == "not at all")))
    server.recover()
    new: Any = server.stored().last_configuration()
    assert [(m.node_id, m.role, m.key) for m in new.members] == [("n1", t.Role.VOTER, server.key)]
    assert new.removed == ("n2", "n3")


def test_a_restore_entry_needs_its_file(server: Stopped) -> None:
    server.log(server.configuration, RESTORE)
    server.refuses("restore-1.state, which is missing or damaged")
    (server.data / "raft" / "restore-1.state").write_bytes(STATE[1:])
    server.refuses("restore-1.state, which is missing or damaged")
    (server.data / "raft" / "restore-1.state").write_bytes(STATE)
    assert server.recover()["recovered"]


def test_a_snapshot_needs_its_file_and_replaces_earlier_restores(server: Stopped) -> None:
    server.log(server.configuration, RESTORE)
    disk = FileDisk(server.data / "raft")
    wal, _ = replay.recover(disk, SEGMENT)
    sha256 = hashlib.sha256(STATE).hexdigest()
    wal.snap(t.Snapshot(3, 3, "snap-3.state", len(STATE), sha256, server.configuration, 2), 0)
    wal.write(wal.take())
    disk.close()
    server.refuses("snap-3.state is missing or damaged")
    (server.data / "raft" / "snap-3.state").write_bytes(STATE)
    assert server.recover()["recovered"]


def test_a_log_without_members_is_refused(server: Stopped) -> None:
    server.log()
    server.refuses("lists no members")


def test_a_newer_data_format_is_refused(server: Stopped) -> None:
    server.log(replace(server.configuration, format=t.FORMAT + 1))
    server.refuses("install the version that the other servers run")


def test_a_running_server_is_refused(server: Stopped) -> None:
    server.log(server.configuration)
    lock = DataLock(server.data)
    server.refuses("stop the server first")
    lock.release()


def test_another_account_is_refused(server: Stopped, monkeypatch: pytest.MonkeyPatch) -> None:
    server.log(server.configuration)
    monkeypatch.setattr(os, "geteuid", lambda: os.getuid() + 1)
    server.refuses("run this command as that user")
    assert not (server.data / "holdfast.lock").exists()


def test_another_node_id_is_refused(server: Stopped) -> None:
    server.log(server.configuration)
    server.configure(storage={"raft": {"path": str(server.data), "node_id": "n2"}})
    server.refuses("belongs to server n1, not to n2")


def test_ha_storage_is_refused(server: Stopped, tmp_path: Path) -> None:
    server.log(server.configuration)
    server.configure(
        storage={"file": {"path": str(tmp_path / "shared")}}, ha_storage={"raft": {"path": str(server.data)}}
    )
    server.refuses("no ha_storage")


def test_the_secrets_of_the_seal_are_not_needed(server: Stopped) -> None:
    server.log(server.configuration)
    seal = {"static": {"current_key_id": "a", "current_key": "env://ONLY_THE_SERVICE_HAS_IT"}}
    server.configure(storage={"raft": {"path": str(server.data)}}, seal=seal)
    assert server.recover()["recovered"]


def test_a_missing_directory_is_not_created(server: Stopped) -> None:
    shutil.rmtree(server.data)
    server.refuses("holds no data")
    assert not server.data.exists()


def test_a_full_disk_changes_nothing(
    server: Stopped, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def full(*_arguments: Any) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    server.log(server.configuration)
    before = server.stored()
    monkeypatch.setattr(os, "posix_fallocate", full)
    assert run(["operator", "raft", "recover", f"-config={server.config}", "-force"]) == 1
    assert "No space left on device" in capsys.readouterr().err
    assert server.stored() == before
