# SPDX-License-Identifier: Apache-2.0
"""Tests that a running server finds and repairs damage to each of its files, and that a start reports it."""

from __future__ import annotations

import asyncio
import errno
import hashlib
import os
import random
import shutil
import threading
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from holdfast.consensus.replica import bootstrap, replica, verifier
from holdfast.consensus.wal import uncached_disk
from holdfast.consensus.wal.disk import FileDisk
from holdfast.state import files
from holdfast.state.records import encode_entry
from holdfast.storage.directory import NODE_ID_FILE, node_id_of
from holdfast.storage.raft.backend import RaftStorage
from holdfast.storage.types import StorageError, Verification
from tests.polling import eventually

from .conftest import Group

SEGMENT = 64 * 1024
CODE = "error_code=damaged_data: "
ADVICE = "wipe this server and join it again; if not, keep its directory, which may be the only copy"


@pytest.fixture(autouse=True)
def small_segments(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bootstrap, "SEGMENT", SEGMENT)
    monkeypatch.setattr(replica, "SEGMENT", SEGMENT)


class Single:
    """The only server of a cluster, with a generated node ID, and the values that it has acknowledged."""

    def __init__(self, group: Group) -> None:
        self.group = group
        self.path = group.folder / "data"
        self.path.mkdir()
        self.node_id = node_id_of(self.path, "")
        self.values: dict[str, bytes] = {}
        self.storage = self._open()

    def _open(self) -> RaftStorage:
        return self.group.storage(node_id_of(self.path, ""), "data", node_id_file=NODE_ID_FILE)

    @property
    def raft(self) -> Any:
        return self.storage._life.need().raft

    async def write(self, count: int = 1, size: int = 100) -> None:
        for _ in range(count):
            key, value = f"key{len(self.values)}", random.Random(len(self.values)).randbytes(size)
            await self.storage.transaction({}, {key: value})
            self.values[key] = value

    async def snapshot(self) -> None:
        await self.write()
        self.raft.request_snapshot()
        await eventually(lambda: self.raft.snapshot and self.raft.snapshot.index == self.raft.applied)
        await self.storage.membership.flush()

    async def fill(self) -> None:
        """Write a snapshot and entries after it, in at least two segments."""
        await self.snapshot()
        await self.write(2, SEGMENT // 2)
        await self.write()
        await self.storage.membership.flush()

    async def restore_without_snapshot(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """Restore a state, but fail the snapshot that follows, so that the next start needs the restore file."""
        self.values = {"restored": b"r" * 500}
        content = encode_entry("restored", self.values["restored"])
        upload = self.path / "upload"
        upload.write_bytes(content)
        machine = self.storage._life.need().machine
        with monkeypatch.context() as patch:
            patch.setattr(files, "write", failing(errno.EIO))
            sha256 = hashlib.sha256(content).hexdigest()
            await self.storage.snapshots.restore(upload, sha256, len(content), lambda *_: None)
            await eventually(lambda: machine.snapshot_error)

    def file(self, kind: str) -> Path:
        pattern, place = FILES[kind]
        return sorted(self.path.glob(pattern), key=lambda path: (len(path.name), path.name))[place]

    async def verify(self) -> Verification:
        verification = await self.storage.membership.verify(0, 30)
        assert verification.current
        return verification

    async def start(self) -> None:
        self.storage = self._open()
        await self.storage.start()

    async def restart_and_check(self) -> None:
        """Restart, and assert that the term, the vote and all values are still there."""
        before = (self.raft.current_term, self.raft.log.getVotedForNodeId(), self.raft.removed)
        await self.storage.stop()
        await self.start()
        assert (self.raft.current_term, self.raft.log.getVotedForNodeId(), self.raft.removed) == before
        state = self.storage._life.need().machine.state
        assert {key: value for key, (value, _) in state.freeze()} == self.values
        assert not self.group.fatal

    async def lead(self) -> None:
        self.storage.high_availability.set_eligible(True)
        self.storage._life.need().campaign()
        await eventually(self.storage.high_availability.is_leader)


@pytest.fixture
async def single(group: Group) -> Single:
    server = Single(group)
    await server.storage.membership.bootstrap(group.identity(server.node_id))
    await server.fill()
    return server


def failing(number: int) -> Callable[..., Any]:
    def fail(*_arguments: Any) -> None:
        raise OSError(number, os.strerror(number))

    return fail


def flip(path: Path) -> None:
    content = bytearray(path.read_bytes())
    for offset in (10, 4096 + 10) if path.name == "newest" else (12,):  # the marker has two slots
        content[offset] ^= 0x80
    path.write_bytes(content)


def replace_with_directory(path: Path) -> None:
    path.unlink()
    path.mkdir()
    (path / "not ours").write_text("kept")


# The pattern of each kind of file, and which of the matches to take.
FILES = {
    "snapshot": ("raft/snap-*", -1),
    "first segment": ("raft/wal-*", 0),
    "last segment": ("raft/wal-*", -1),
    "tail marker": ("raft/newest", 0),
    "identity": ("identity/identity.json", 0),
    "certificate": ("identity/node.crt", 0),
    "key": ("identity/node.key", 0),
    "node ID": (NODE_ID_FILE, 0),
    "restore": ("raft/restore-*", 0),
}
DAMAGE: dict[str, Callable[[Path], object]] = {
    "flipped bit": flip,
    "empty": lambda path: os.truncate(path, 0),
    "truncated": lambda path: os.truncate(path, 9),
    "garbage": lambda path: path.write_bytes(random.Random(1).randbytes(path.stat().st_size)),
    "deleted": Path.unlink,
    "directory": replace_with_directory,
}
QUICK = {("snapshot", "flipped bit"), ("last segment", "deleted"), ("key", "empty")}
CASES = [
    pytest.param(kind, damage, marks=() if (kind, damage) in QUICK else pytest.mark.slow)
    for kind in FILES
    for damage in DAMAGE
]


@pytest.mark.parametrize(("kind", "damage"), CASES)
async def test_damage_is_found_and_repaired(
    single: Single, monkeypatch: pytest.MonkeyPatch, kind: str, damage: str
) -> None:
    if kind == "restore":
        await single.restore_without_snapshot(monkeypatch)
    file = single.file(kind)
    DAMAGE[damage](file)
    if kind != "tail marker":  # a write might repair that one
        await single.write()
    verification = await single.verify()
    assert (verification.state, verification.repair_error, verification.repairs) == ("repaired", "", 1)
    assert [item.file for item in verification.damage] == [str(file.relative_to(single.path))]
    await single.write()
    assert (await single.verify()).state == "intact"
    await single.restart_and_check()
    assert len(list(single.path.rglob("not ours"))) == (damage == "directory")


@pytest.mark.slow
@pytest.mark.parametrize("kind", FILES)
async def test_a_start_reports_damage(single: Single, monkeypatch: pytest.MonkeyPatch, kind: str) -> None:
    if kind == "restore":
        await single.restore_without_snapshot(monkeypatch)
    await single.storage.stop()
    file, intact = single.file(kind), single.path.with_name("intact")
    single.path.rename(intact)
    for name, damage in DAMAGE.items():
        if (kind, name) == ("restore", "deleted"):  # the server starts, and asks the others for the file
            continue
        shutil.rmtree(single.path, ignore_errors=True)
        shutil.copytree(intact, single.path)
        damage(file)
        try:
            await single.start()
            message = single.group.fatal.pop()
        except StorageError as error:
            message = str(error)
        await single.storage.stop()
        assert message.startswith(CODE), (name, message)
        assert message.endswith(ADVICE), (name, message)
        assert file.name in message or (kind, name) == ("first segment", "deleted"), (name, message)


@pytest.mark.parametrize("number", [errno.EACCES, errno.EROFS, errno.EMFILE, errno.ENOMEM])
@pytest.mark.slow
async def test_permissions_and_resources_are_not_reported_as_damage(
    single: Single, monkeypatch: pytest.MonkeyPatch, number: int
) -> None:
    await single.storage.stop()
    for kind in FILES.keys() - {"restore"}:
        refused = single.file(kind)

        def refusing(real: Any, refused: Path = refused) -> Any:
            return lambda path, *more, **named: failing(number)() if path == refused else real(path, *more, **named)

        with monkeypatch.context() as patch:
            patch.setattr(os, "open", refusing(os.open))
            patch.setattr(Path, "open", refusing(Path.open))
            with pytest.raises(StorageError, match=f"{refused.name}.*{os.strerror(number)}") as caught:
                await single.start()
        assert "error_code" not in str(caught.value)
        assert "wipe" not in str(caught.value)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["snapshot", "last segment", "tail marker", "certificate", "node ID"])
async def test_a_valid_but_outdated_file_is_repaired(single: Single, kind: str) -> None:
    outdated = single.file(kind).read_bytes()
    if kind == "certificate":
        outdated = single.group.identity(single.node_id).cert_pem.encode()
    elif kind == "node ID":
        outdated = str(uuid.UUID(int=1)).encode()
    await (single.write() if kind == "last segment" else single.fill())
    single.file(kind).write_bytes(outdated)
    assert (await single.verify()).state == "repaired"
    await single.restart_and_check()


@pytest.mark.slow
async def test_a_start_refuses_an_outdated_snapshot(single: Single) -> None:
    outdated = single.file("snapshot").read_bytes()
    await single.fill()
    await single.storage.stop()
    single.file("snapshot").write_bytes(outdated)
    with pytest.raises(StorageError, match=f"^{CODE}.*is not the one that was written under this name"):
        await single.start()


@pytest.mark.slow
async def test_a_segment_that_was_replaced_by_its_copy_is_repaired(single: Single) -> None:
    """Its contents are right, but further writes would go to the file that has lost its name."""
    segment = single.file("last segment")
    Path(shutil.copy(segment, single.path / "copy")).rename(segment)
    assert (await single.verify()).state == "repaired"
    await single.write()
    await single.restart_and_check()


@pytest.mark.slow
async def test_a_file_that_would_stop_the_start_is_moved_aside(single: Single) -> None:
    (single.path / "raft/wal-backup").write_text("kept")
    assert (await single.verify()).state == "repaired"
    assert (single.path / "raft/stray-wal-backup").read_text() == "kept"
    await single.restart_and_check()


@pytest.mark.slow
async def test_a_sealed_and_fenced_server_repairs_everything_at_once(single: Single) -> None:
    await single.restart_and_check()
    single.raft._fence("other", 1 << 20)
    await single.storage.membership.flush()
    for file in [*single.path.glob("raft/*"), *single.path.glob("identity/*")]:
        file.unlink()
    assert (await single.verify()).state == "repaired"
    await single.restart_and_check()
    assert (single.raft.removed, single.raft.current_term) == (True, 1 << 20)


@pytest.mark.slow
async def test_a_compaction_survives_a_deleted_segment(single: Single) -> None:
    single.raft.timing.keep_bytes = 0
    single.file("first segment").unlink()
    await single.snapshot()
    assert (await single.verify()).state == "intact"
    await single.restart_and_check()


@pytest.mark.slow
@pytest.mark.parametrize("replaced", [False, True])
async def test_a_missing_or_replaced_directory_is_only_reported(single: Single, replaced: bool) -> None:
    folder = single.path / "identity"
    folder.rename(single.path / "elsewhere")
    if replaced:
        folder.mkdir()
    verification = await single.verify()
    assert (verification.state, verification.damaged_files, verification.repairs) == ("damaged", 3, 0)
    assert verification.repair_error == f"the directory {folder} is missing or was replaced: put it back"
    assert (folder.exists(), list(folder.glob("*"))) == (replaced, [])


@pytest.mark.slow
@pytest.mark.parametrize("number", [errno.ENOSPC, errno.EACCES])
@pytest.mark.parametrize("kind", ["snapshot", "first segment", "key"])
async def test_damage_remains_if_no_file_can_be_created(
    single: Single, monkeypatch: pytest.MonkeyPatch, kind: str, number: int
) -> None:
    flip(single.file(kind))
    names = set(single.path.rglob("*")) - {single.path / "raft/reserve"}
    attempts = []
    real_open = os.open

    def no_creation(path: Any, flags: int, *more: Any) -> int:
        if flags & os.O_CREAT:
            attempts.append(path)
            failing(number)()
        return real_open(path, flags, *more)

    with monkeypatch.context() as patch:
        patch.setattr(os, "open", no_creation)
        verification = await single.verify()
        await asyncio.sleep(0.1)  # ten steps of Raft, none of which may try again
        creations = [path for path in attempts if path.name.startswith(("new-", "tmp-"))]
        assert len(creations) in (1, 2)  # the second follows the deletion of the reserve
        assert (verification.state, verification.damaged_files, verification.running) == ("damaged", 1, False)
        assert os.strerror(number) in verification.repair_error
        assert names <= set(single.path.rglob("*"))
        source = await single.storage.snapshots.open()
        assert dict(source.entries()) == single.values
        source.close()
    assert (await single.verify()).state == "repaired"
    await single.restart_and_check()


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["first segment", "key"])
async def test_a_failed_sync_stops_the_server(single: Single, monkeypatch: pytest.MonkeyPatch, kind: str) -> None:
    file = single.file(kind)
    flip(file)
    real_sync = FileDisk.sync

    def sync(disk: FileDisk, name: str) -> None:
        (failing(errno.EIO) if name.startswith("new-") else real_sync)(disk, name)

    monkeypatch.setattr(FileDisk, "sync", sync)
    assert (await single.verify()).state == "damaged"
    assert os.strerror(errno.EIO) in single.group.fatal[0]
    assert file.exists()


@pytest.mark.slow
async def test_writes_and_compactions_raise_no_false_alarm(single: Single, monkeypatch: pytest.MonkeyPatch) -> None:
    """Between any two reads of a pass, the server writes, starts new segments and deletes its old files."""
    single.raft.timing.keep_bytes = 0
    loop, real_read = asyncio.get_running_loop(), uncached_disk.UncachedDisk.read
    reads = []

    def read(disk: Any, name: str, *more: Any) -> bytes:
        if name.startswith(("wal-", "snap-")):
            reads.append(name)
            work = single.fill() if len(reads) % 3 else single.write()
            asyncio.run_coroutine_threadsafe(work, loop).result(30)
        return real_read(disk, name, *more)

    monkeypatch.setattr(uncached_disk.UncachedDisk, "read", read)
    for _ in range(3):
        assert (await single.verify()).state == "intact"
    assert not all((single.path / "raft" / name).exists() for name in reads)


@pytest.mark.slow
async def test_the_background_pass_needs_no_request(single: Single, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(verifier, "INTERVAL_S", 0.01)
    await single.restart_and_check()
    flip(single.file("snapshot"))
    await eventually(lambda: single.storage.membership.verification().repairs)
    await single.restart_and_check()


async def test_requests_share_a_pass(single: Single, monkeypatch: pytest.MonkeyPatch) -> None:
    membership = single.storage.membership
    assert membership.verification() == Verification()
    may_read, real_read = threading.Event(), uncached_disk.UncachedDisk.read
    passes = []

    def read(disk: Any, name: str, *more: Any) -> bytes:
        if name == NODE_ID_FILE:
            passes.append(name)
        assert may_read.wait(30)
        return real_read(disk, name, *more)

    monkeypatch.setattr(uncached_disk.UncachedDisk, "read", read)
    assert await membership.verify(0, 0) == Verification(running=True)
    await eventually(lambda: passes)
    waiting = asyncio.gather(*(membership.verify(3600, 30) for _ in range(3)))
    may_read.set()
    assert {(result.state, result.current, result.running) for result in await waiting} == {("intact", True, False)}
    assert (await membership.verify(3600, 0)).bytes_read > 2 * SEGMENT
    assert len(passes) == 1
    outdated = await membership.verify(0, 0)
    assert (outdated.state, outdated.current, outdated.running) == ("intact", False, True)


@pytest.mark.slow
async def test_a_shortage_is_neither_damage_nor_a_result(single: Single, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(verifier, "_RETRY_DELAY_S", 0.01)
    with monkeypatch.context() as patch:
        patch.setattr(uncached_disk.UncachedDisk, "read", failing(errno.EMFILE))
        verification = await single.storage.membership.verify(0, 0.05)
    assert (verification.state, verification.current) == ("unchecked", False)
    assert (await single.verify()).state == "intact"


@pytest.mark.slow
@pytest.mark.parametrize("damage", ["truncated", "deleted", "unreadable", "flipped bit"])
async def test_a_leader_replaces_a_snapshot_that_it_cannot_send(
    group: Group, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, damage: str
) -> None:
    leader = await group.first()
    running = leader._life.need()
    running.raft.timing.keep_bytes = 0
    await leader.transaction({}, {f"key{number}": bytes(200_000) for number in range(4)})
    running.raft.request_snapshot()
    snapshot = await eventually(lambda: running.raft.snapshot)
    file, real_read = running.disk.path / snapshot.file, running.disk.read
    if damage == "truncated":
        os.truncate(file, snapshot.size // 2)
    elif damage == "unreadable":
        monkeypatch.setattr(
            running.disk,
            "read",
            lambda name, *more: (failing(errno.EIO) if name == file.name else real_read)(name, *more),
        )
    else:
        DAMAGE[damage](file)
    follower = await group.join("n2", leader, voter=False)
    await eventually(lambda: follower.membership.applied_index == leader.membership.applied_index)
    assert running.raft.snapshot.file != file.name
    assert not group.fatal
    if damage != "flipped bit":  # only the receiver notices that
        errors = [record for record in caplog.records if record.message == "state file not readable"]
        assert [record.__dict__["fields"]["file"] for record in errors] == [file.name]
        await eventually(lambda: leader.membership.verification().repairs == 1)
