# SPDX-License-Identifier: Apache-2.0
"""The production `Machine`: an in-memory state whose files are written and read in worker threads.

Two states are never in memory at once. When a replacement file is verified and durable, the old state is released and
then the file is loaded. A load failure at that point would be fatal in any case. During the load, reads fail with
ReplacingError.
"""

from __future__ import annotations

import asyncio
import contextlib
import ctypes
import gc
import hashlib
import logging
import os
import secrets
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from holdfast.consensus.types import Configuration, RestoreFile, Snapshot
from holdfast.consensus.wal.disk import FileDisk
from holdfast.consensus.wal.repair_hints import damage_message, is_damage
from holdfast.consensus.wal.resource_errors import is_disk_full, is_shortage
from holdfast.state import files
from holdfast.state.leaves import DiscardedError, Frozen, Value
from holdfast.state.machine import ReplacingError, State
from holdfast.state.pace import Pace
from holdfast.state.records import RecordError, decode_entries

log = logging.getLogger("holdfast.raft")

_REPLACE_WAIT_S = 1.0  # how long a request waits while the state is replaced; a small state loads within this time
# How long a load is retried during a resource shortage, since the old state is already gone.
_LOAD_RETRY_TIMEOUT_S = 60.0
_M_ARENA_MAX = -8
_Load = Callable[[Callable[[], None]], Iterator[tuple[str, Value]]]


def _one_arena() -> None:
    """Make glibc use one heap for all threads, so that memory freed by one thread can be reused by another."""
    mallopt = getattr(ctypes.CDLL(None), "mallopt", None)  # absent in other C libraries, which have no such arenas
    if mallopt is not None:
        mallopt(_M_ARENA_MAX, 1)


_one_arena()  # at import time, because a thread keeps its first arena


class StateMachine:
    """The owner of the in-memory `state`.

    `replaced()` is called after a snapshot or a restore replaces the state. Keys with a prefix in `kept` stay readable
    during a replacement, because the server needs them to operate.
    """

    def __init__(
        self, disk: FileDisk, fatal: Callable[[str], None], replaced: Callable[[], None], kept: tuple[str, ...] = ()
    ) -> None:
        self.state = State(watched=kept)
        self.raft: Any = None
        self.outgrown = False  # the last snapshot did not fit on disk; only deletions can make the next one fit
        self.snapshot_error = ""  # why the last snapshot failed, or ""
        self.post: Callable[[], None] = lambda: None
        self._disk = disk
        self._files_at_start = set(disk.list())  # files that arrive later are verified as they arrive
        self._fatal = fatal
        self._replaced = replaced
        self._kept = kept
        self._loop = asyncio.get_running_loop()
        self._tasks: set[asyncio.Task[None]] = set()
        self._views: weakref.WeakSet[Frozen] = weakref.WeakSet()
        self._whole = asyncio.Event()
        self._whole.set()

    def load(self, snapshot: Snapshot) -> None:
        """Load the state from a snapshot at startup. Raises StateFileError or OSError."""
        self.state = State.load(files.read(self._disk.path / snapshot.file), self._kept)
        if self._disk.size(snapshot.file) != snapshot.size:  # comparing the SHA-256 would double the time of a start
            raise files.StateFileError(f"{snapshot.file} is not the one that was written under this name")

    def apply(self, index: int, term: int, payload: bytes) -> object:
        """Apply one committed log entry to the key-value state, and return the result of each write in it."""
        return self.state.apply(index, payload)

    def freeze(self) -> Frozen:
        """Return a point-in-time view of the state. Pass it to `release` afterwards. Raises ReplacingError."""
        frozen = self.state.freeze()
        self._views.add(frozen)
        return frozen

    @property
    def replacing(self) -> bool:
        """Return whether a snapshot is being loaded in place of the key-value state.

        The state cannot be read until then.
        """
        return not self._whole.is_set()

    async def whole(self) -> None:
        """Wait up to a second for a snapshot or restore file to finish loading. Raises ReplacingError on timeout."""
        try:
            async with asyncio.timeout(_REPLACE_WAIT_S):
                await self._whole.wait()
        except TimeoutError:
            raise ReplacingError from None

    def _run(self, work: Any) -> None:
        task = self._loop.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def stop(self) -> None:
        """Abort the snapshots being written, keeping the log, and wait for the other background work."""
        for view in list(self._views):
            _discard(view, lambda: None)  # this frees nothing, because the state still holds the data
        await asyncio.gather(*self._tasks, return_exceptions=True)

    # --- snapshots ---

    def begin_snapshot(self, index: int, term: int, configuration: Configuration, configuration_index: int) -> None:
        """Start writing the current state to a snapshot file."""
        frozen = self.freeze()
        name = f"snap-{index}-{term}-{secrets.token_hex(4)}.state"
        path = self._disk.path / name

        def write() -> tuple[int, str]:
            temporary = path.with_name("tmp-" + name)
            pace = Pace()
            try:
                size, sha256 = files.write(temporary, frozen, pace)
                os.rename(temporary, path)
                self._disk.sync_dir()
            except BaseException:
                with contextlib.suppress(OSError):
                    temporary.unlink(missing_ok=True)
                raise
            finally:
                _discard(frozen, pace)
            return size, sha256

        async def save() -> None:
            started = time.monotonic()
            try:
                size, sha256 = await asyncio.to_thread(write)
            except Exception as error:  # report every failure, or Raft would never start another snapshot
                level = logging.INFO if isinstance(error, DiscardedError) else logging.ERROR
                text = str(error) or type(error).__name__
                log.log(level, "snapshot not written, the log is kept", extra={"fields": {"error": text}})
                self.snapshot_error = text
                if isinstance(error, OSError) and is_disk_full(error):
                    self.outgrown = True
                    self.raft.request_snapshot()
                self.raft.snapshot_saved(None)
                return
            self.outgrown, self.snapshot_error = False, ""
            took = round(time.monotonic() - started, 3)
            log.info("snapshot written", extra={"fields": {"index": index, "bytes": size, "seconds": took}})
            self.raft.snapshot_saved(Snapshot(index, term, name, size, sha256, configuration, configuration_index))
            self.post()

        self._run(save())

    def begin_install(self, snapshot: Snapshot) -> None:
        """Load a snapshot that the leader sent."""
        path = self._disk.path / snapshot.file
        self._run(
            self._replace(lambda pause: files.read(path, pause), lambda: self.raft.installed(snapshot), path.name)
        )

    def begin_restore(self, index: int, term: int, restore: RestoreFile) -> None:
        """Start replacing the state with a restore file.

        Every key gets `index`, the RESTORE entry's, as its revision.
        """
        path = self._disk.path / restore.file

        def load(pause: Callable[[], None]) -> Iterator[tuple[str, Value]]:
            if restore.file in self._files_at_start:
                _check_sha256(path, restore.sha256)
            return _read_records(path, index, pause)

        self._run(self._replace(load, lambda: self.raft.restored(index), restore.file))

    async def _replace(self, load: _Load, done: Callable[[], None], name: str) -> None:
        self._whole.clear()
        self._loop.call_later(_REPLACE_WAIT_S, self._refuse_reads)
        self.state, old = self.state.end(self._kept)
        views = [old, *self._views]  # a running snapshot or download would keep the old state in memory
        started = time.monotonic()

        def exchange() -> State:
            pace = Pace()
            while views:
                _discard(views.pop(), pace)
            while True:
                try:
                    return State.load(load(pace), self._kept)
                except OSError as error:
                    if not is_shortage(error) or time.monotonic() - started > _LOAD_RETRY_TIMEOUT_S:
                        raise
                time.sleep(0.1)

        try:
            state = await asyncio.to_thread(exchange)
        except Exception as error:  # any failure is fatal, because the old state is gone
            reason = f"the state file {name} cannot be loaded: {str(error) or type(error).__name__}"
            self._fatal(damage_message(reason) if _shows_damage(error) else reason)
            return
        gc.freeze()  # the state has no cycles, and scanning it would block the event loop
        self.state, self.outgrown = state, False
        self._whole.set()
        fields = {"file": name, "keys": len(state), "seconds": round(time.monotonic() - started, 3)}
        log.info("state replaced", extra={"fields": fields})
        done()
        self._replaced()
        self.post()

    def _refuse_reads(self) -> None:
        leading = self.raft.leadership
        if self.replacing and leading is not None:
            leading.reads.fail()


def release(frozen: Frozen) -> None:
    """Free a point-in-time view of the state in a separate thread, because freeing a large one is slow."""
    threading.Thread(target=_discard, args=(frozen, Pace()), name="release", daemon=True).start()


def _discard(frozen: Frozen, pause: Callable[[], None]) -> None:
    for _ in frozen.discard():
        pause()


def _shows_damage(error: Exception) -> bool:
    if isinstance(error, OSError):
        return is_damage(error)
    return isinstance(error, files.StateFileError | RecordError)


def _check_sha256(path: Path, sha256: str) -> None:
    """Raise StateFileError if a restore file is damaged. Its records have no checksums of their own."""
    with path.open("rb") as file:
        if hashlib.file_digest(file, "sha256").hexdigest() != sha256:
            raise files.StateFileError("its SHA-256 differs from the one in the write-ahead log")


def _read_records(path: Path, revision: int, pause: Callable[[], None]) -> Iterator[tuple[str, Value]]:
    with path.open("rb") as file:
        for number, (key, value) in enumerate(decode_entries(file)):
            if number % 128 == 0:
                pause()
            yield key, (value, revision)
