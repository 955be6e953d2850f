# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the module raft_data and its log reader, with logs that the server's own code writes and reads."""

from __future__ import annotations

import itertools
import json
import os
import pathlib
import random
import shutil
import sys
import typing as t

import msgpack
import pytest
from holdfast.consensus import types as raft
from holdfast.consensus.wal import replay, writer
from holdfast.consensus.wal.disk import FileDisk

from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_quorum import directory, encoding, wal
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_quorum.log import (
    Peer,
    Position,
    RaftLog,
    Unreadable,
)
from ansible_collections.holdfast.raft.plugins.module_utils._host import facts
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import config
from ansible_collections.holdfast.raft.plugins.modules import raft_data
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

SEGMENT_BYTES = 4096


def membership(size: int) -> raft.Configuration:
    """Return `size` voters and a non-voter. Their addresses have no valid port, so nothing connects to them."""
    roles = [raft.Role.VOTER] * size + [raft.Role.NON_VOTER]
    return raft.Configuration(
        "cluster", tuple(raft.Member(f"n{number}", f"n{number}:none", role) for number, role in enumerate(roles, 1))
    )


def write_log(data: pathlib.Path, seed: int = 0, size: int = 0) -> None:
    """Write a log with truncations, snapshots and changes of the membership.

    With `size`, it ends with that many voters.
    """
    (data / "raft").mkdir(parents=True)
    chance, disk = random.Random(seed), FileDisk(data / "raft")
    entries = [raft.Entry(bytes([raft.MEMBERSHIP]) + membership(3).pack(), 2, 1)]
    writer.create(disk, "cluster", "n1", SEGMENT_BYTES, entries, term=1)
    log, _found = replay.recover(disk, SEGMENT_BYTES)
    for _step in range(40):
        last, action = entries[-1], chance.choice(["write"] * 8 + ["change", "cut", "snapshot", "reset"])
        if action == "cut" and len(entries) > 1:
            log.cut(entries.pop().index, entries[-1].term)
        elif action in ("snapshot", "reset"):
            index = last.index + 5 * (action == "reset")
            (data / "raft" / f"state-{index}").write_bytes(b"state")
            snapshot = raft.Snapshot(index, last.term, f"state-{index}", 5, "", membership(chance.randint(1, 5)), 1)
            log.reset(snapshot) if action == "reset" else log.snap(snapshot, index)
            entries = [raft.Entry(b"", index, last.term)]
        else:
            change = bytes([raft.MEMBERSHIP]) + membership(chance.randint(1, 5)).pack()
            entries.append(
                raft.Entry(
                    change if action == "change" else bytes(600), last.index + 1, last.term + chance.randint(0, 1)
                )
            )
            log.entry(entries[-1])
        log.write(log.take())
    if size:
        log.entry(
            raft.Entry(bytes([raft.MEMBERSHIP]) + membership(size).pack(), entries[-1].index + 1, entries[-1].term)
        )
    log.meta(entries[-1].term, None)
    if seed % 4 == 1:
        log.mark_removed()
    log.write(log.take())
    log.note_end()
    disk.close()


def as_the_server_reads(data: pathlib.Path) -> RaftLog:
    disk = FileDisk(data / "raft")
    found = replay.read(disk)
    disk.close()
    latest, last = found.last_configuration(), found.entries[-1]
    assert latest is not None
    members = tuple(Peer(member.node_id, member.address, member.role is raft.Role.VOTER) for member in latest.members)
    return RaftLog(Position(last.term, last.index), members, found.node_id, found.cluster_id, found.removed)


def contents(data: pathlib.Path) -> dict[str, bytes]:
    return {
        str(path.relative_to(data)): path.read_bytes()
        for name in ("raft", "identity")
        for path in (data / name).glob("*")
    }


@pytest.fixture
def data(tmp_path: pathlib.Path) -> pathlib.Path:
    found = tmp_path / "lib" / "default"
    write_log(found, size=3)
    (found / "identity").mkdir()
    (found / "identity" / "identity.json").write_text("{}")
    (found / "node-id").write_text("n1")
    return found


@pytest.mark.parametrize(
    "value", [0, -1, -33, 200, 2**40, -(2**40), None, True, b"x" * 300, [1] * 20, {b"a": [b"x" * 70000]}]
)
def test_messagepack_is_decoded(value: t.Any) -> None:
    assert [encoding.unpack(msgpack.packb(value, use_bin_type=binary)) for binary in (True, False)] == [value, value]


@pytest.mark.parametrize("seed", range(12))
def test_the_reader_agrees_with_the_server(tmp_path: pathlib.Path, seed: int) -> None:
    write_log(tmp_path, seed)
    assert wal.read(str(tmp_path)) == as_the_server_reads(tmp_path)


def test_damage_is_never_mistaken_for_a_shorter_log(data: pathlib.Path) -> None:
    whole, reported = wal.read(str(data)), 0
    for path in map(pathlib.Path, wal.segments(str(data))):
        before = path.read_bytes()
        for offset in range(0, len(before), 97):
            path.write_bytes(before[:offset] + bytes([before[offset] ^ 1]) + before[offset + 1 :])
            try:
                assert wal.read(str(data)) == whole
            except Unreadable:
                reported += 1
        path.write_bytes(before)
    assert reported


@pytest.mark.parametrize("pattern", ["wal-*", "newest", "state-*"])
def test_missing_files_are_reported(data: pathlib.Path, pattern: str) -> None:
    for path in (data / "raft").glob(pattern):
        path.unlink()
    with pytest.raises(Unreadable):
        directory.read_log(str(data))


class Killed(BaseException):
    """The end of the process at an arbitrary point."""


@pytest.mark.parametrize("linked", [False, True])
@pytest.mark.parametrize("operation", ["keep_copy", "move_aside"])
def test_an_interrupted_copy_or_move_loses_nothing(
    data: pathlib.Path, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch, operation: str, linked: bool
) -> None:
    """With `linked`, the log is on another disk, behind a symbolic link."""
    original, whole = contents(data), wal.read(str(data))
    monkeypatch.setattr(os, "fsync", lambda _descriptor: None)
    for limit in itertools.count():
        place = shutil.copytree(data, tmp_path / str(limit))
        if linked:
            (place / "raft").symlink_to((place / "raft").rename(tmp_path / f"disk{limit}"))
        found, calls = directory.DataDirectory(str(place)), itertools.count()

        def mortal(
            function: t.Callable[..., t.Any], calls: t.Iterator[int] = calls, limit: int = limit
        ) -> t.Callable[..., t.Any]:
            def call(*arguments: t.Any, **options: t.Any) -> t.Any:
                if next(calls) == limit:
                    raise Killed
                return function(*arguments, **options)

            return call

        with monkeypatch.context() as patch:
            for name in ("rename", "unlink", "mkdir", "fsync"):
                patch.setattr(os, name, mortal(getattr(os, name)))
            try:
                getattr(found, operation)()
                break
            except Killed:
                pass
        assert found.log() in ((whole,) if operation == "keep_copy" else (whole, None))
        if not (found.current_copy() if operation == "keep_copy" else found.is_empty()):
            getattr(found, operation)()
        assert original in map(contents, place.glob("before-*Z"))
        assert contents(place) == (original if operation == "keep_copy" else {})
        assert facts.has_state(str(place)) == (operation == "keep_copy")
        assert ((place / "node-id").exists(), (place / "raft").is_symlink()) == (True, linked)
    assert limit > 4


def test_new_files_never_replace_those_of_an_interrupted_move(data: pathlib.Path) -> None:
    original, interrupted = contents(data), data / "before-recovery-20260101T000000Z.moving"
    interrupted.mkdir()
    for name in ("raft", "identity"):
        (data / name).rename(interrupted / name)
    (data / "raft").mkdir()
    (data / "raft" / "newest").write_bytes(b"new")
    directory.DataDirectory(str(data)).move_aside()
    assert sorted(map(contents, data.glob("before-*Z")), key=len) == [{"raft/newest": b"new"}, original]


def test_a_copy_needs_free_space(data: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(directory, "SPARE_BYTES", shutil.disk_usage(data).total)
    with pytest.raises(Exception, match="MiB more free space"):
        directory.DataDirectory(str(data)).keep_copy()
    assert not list(data.glob("before-*"))


@pytest.fixture
def module(data: pathlib.Path, tmp_path: pathlib.Path) -> t.Callable[..., dict[str, t.Any]]:
    """Provide raft_data for a stopped server under the supervisor."""
    (tmp_path / "etc" / "default").mkdir(parents=True)
    (tmp_path / "etc" / "default" / "holdfast.hcl").write_text(
        f'{config.MANAGED}\ncluster_name = "holdfast"\ncluster_addr = "https://127.0.0.1:1"\n'
        'api_addr = "https://127.0.0.1:2"\n'
        f'storage "raft" {{\n  path = "{data}"\n  node_id = "n1"\n}}\nlistener "tcp" {{\n  tls_disable = true\n}}\n'
    )
    (tmp_path / "opt" / "current").mkdir(parents=True)
    (tmp_path / "opt" / "current" / "bin").symlink_to(pathlib.Path(sys.executable).parent)
    places = {"prefix": "opt", "config_dir": "etc", "data_dir": "lib", "run_dir": "run", "log_dir": "log"}
    location = {"service_manager": "process", **{option: str(tmp_path / name) for option, name in places.items()}}
    return lambda check=False, **options: run_module(raft_data.main, {"location": location, **options}, check)


def test_the_module_moves_data_once_and_not_in_check_mode(
    module: t.Callable[..., dict[str, t.Any]], data: pathlib.Path
) -> None:
    original, predicted = contents(data), module(state="moved", check=True)
    assert (predicted["changed"], predicted["diff"]["after"], contents(data)) == (True, {"state": "moved"}, original)
    assert (predicted["last_term"], predicted["last_index"]) == as_the_server_reads(data).position
    moved = module(state="moved")
    assert (moved["members"], moved["node_id"], contents(pathlib.Path(moved["copy"]))) == ([], "n1", original)
    assert moved["old_position"] == [predicted["last_term"], predicted["last_index"]]
    assert not module(state="moved")["changed"]


@pytest.mark.parametrize("state", ["copied", "moved", "recovered"])
def test_the_module_leaves_a_running_servers_data_alone(
    module: t.Callable[..., t.Any], tmp_path: pathlib.Path, state: str
) -> None:
    (tmp_path / "run" / "default").mkdir(parents=True)
    (tmp_path / "run" / "default" / "state.json").write_text(json.dumps({"supervisor": os.getpid()}))
    with pytest.raises(ModuleFailed, match="the server is running"):
        module(state=state, node_id="n1", address="127.0.0.1:1")


def test_the_module_reports_damage_without_failing(
    module: t.Callable[..., dict[str, t.Any]], data: pathlib.Path
) -> None:
    (data / "raft" / "newest").write_bytes(bytes(8192))
    found = module()
    assert (found["changed"], found["members"], found["damage"]) == (
        False,
        [],
        f"{data}/raft/newest is damaged: it has no valid record",
    )


def test_the_record_of_a_recovery_is_read_as_it_was_written(module, data, monkeypatch):
    commands = []
    monkeypatch.setattr(raft_data.Server, "recover_command", lambda _server, *flags: commands.append(flags))
    stored = directory.DataDirectory(str(data))
    stored.keep_copy()
    options = {"state": "recovered", "node_id": "n1", "address": "127.0.0.1:1", "absent": ["n2", "n9"]}
    options["history"] = "h000000010000"
    assert module(check=True, **options)["recovery"] is None
    assert stored.lost_members() == []

    record = {"position": list(as_the_server_reads(data).position), "absent": ["n2", "n9"], "finished": False}
    record["history"] = "h000000010000"
    for ignore_quorum in (False, True):
        assert module(ignore_quorum=ignore_quorum, **options)["recovery"] == record
    assert commands == [("-force",), ("-force", "-ignore-quorum")]
    assert module(check=True, state="finished")["recovery"] == record
    assert module(state="finished")["recovery"] == {**record, "finished": True}
    assert stored.lost_members() == ["n9"], "the log lists n2"
    stored.write_peers("n1", "127.0.0.1:1")
    assert stored.lost_members() == ["n2", "n9"]


@pytest.mark.parametrize(("terms", "entries"), [(1, 0), (0, 1), (0, 0)])
def test_a_log_is_copied_only_if_the_server_finds_the_same_end(module, data, monkeypatch, terms, entries):
    term, index = as_the_server_reads(data).position
    report = json.dumps({"last_term": term + terms, "last_index": index + entries})
    monkeypatch.setattr(raft_data.Server, "recover_command", lambda _server: report)
    if terms or entries:
        with pytest.raises(ModuleFailed, match="holdfast finds the end of its log"):
            module(state="copied")
    else:
        assert not module(check=True, state="copied")["copy"]
        assert contents(pathlib.Path(module(state="copied")["copy"])) == contents(data)


@pytest.mark.parametrize("copy", ["missing", "outdated", "damaged"])
def test_a_recovery_needs_a_current_copy(module, data, copy):
    stored = directory.DataDirectory(str(data))
    if copy == "outdated":
        stored.write_record({"position": [1, 1], "absent": [], "finished": False}, stored.move_aside())
        write_log(data, size=2)
    elif copy == "damaged":
        pathlib.Path(stored.keep_copy(), "raft", "newest").unlink()
    for ignore_quorum in (False, True):
        with pytest.raises(ModuleFailed, match="has no copy of its current data"):
            module(state="recovered", node_id="n1", address="127.0.0.1:1", ignore_quorum=ignore_quorum)
