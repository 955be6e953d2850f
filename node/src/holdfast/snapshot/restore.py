# SPDX-License-Identifier: Apache-2.0
"""Restoring a snapshot: spool and verify, check the seal, then have the cluster replace its state.

The manual has the details (develop/architecture.md: restores).
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import threading
import time
import uuid
from collections.abc import AsyncIterator, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, BinaryIO

from holdfast.consensus.wal.resource_errors import is_disk_full
from holdfast.seals.types import WrongSealKey
from holdfast.snapshot.archive import ArchiveReader, SnapshotError, Verified, parse_sums
from holdfast.snapshot.sealer import Check, Sealer
from holdfast.state.records import EntryDecoder, RecordError
from holdfast.storage.types import NoSpace, Snapshots, StorageError

_BATCH = 1024 * 1024  # bytes of the body handed to the worker thread at once
_SYNC_EVERY = 4 * 1024 * 1024  # bytes; syncing gigabytes at once would delay the write-ahead log on the same disk
# Keys that only OpenBao and Vault write; key names are not encrypted. Such a state would load, but none of its tokens
# would work, so no further restore could be authorised.
_FOREIGN = ("core/versions/", "core/wrapping/jwtkey")
_FOREIGN_TABLES = frozenset(("core/mounts", "core/local-mounts", "core/auth", "core/local-auth"))
FOREIGN = (
    "the snapshot contains a state of OpenBao's or Vault's layout, which this server cannot serve; nothing was "
    "changed. Convert it with 'holdfast operator raft snapshot convert IN OUT -to=holdfast', and restore the result"
)
_GONE = "the upload was interrupted by the client or by the server that forwarded it; send the snapshot again"
MISMATCH = (
    "could not verify hash file, possibly the snapshot is using a different set of unseal keys; "
    "use the snapshot-force API to bypass this check"
)


@dataclass(slots=True)
class Status:
    """The status of the latest restore. Times are Unix seconds. `done` and `total` are bytes, or 0 if unknown."""

    stage: str = "idle"  # idle | receiving | verifying | (stages of Snapshots.restore) | done | failed
    done: int = 0
    total: int = 0
    started: float = 0.0
    finished: float = 0.0
    index: int = 0
    last_error: str = ""
    warnings: tuple[str, ...] = ()  # about unseal or recovery keys that the restore changed

    def body(self) -> dict[str, Any]:
        """Return the status of the latest snapshot restore as an API response body."""
        return {
            "stage": self.stage,
            "done": self.done,
            "total": self.total,
            "start_time": int(self.started),
            "end_time": int(self.finished),
            "index": self.index,
            "last_error": self.last_error,
        }


class Restorer:
    """The runner of snapshot restores, one at a time.

    `spool` is a dedicated directory on the same file system as the Raft data. `required` lists the storage keys that
    are needed to unseal. A snapshot that lacks one is rejected, even with force.
    """

    def __init__(
        self,
        snapshots: Snapshots,
        sealer: Sealer,
        spool: Path,
        required: frozenset[str],
        logger: logging.Logger | None = None,
    ) -> None:
        self.status = Status()
        self.snapshots = snapshots
        self.sealer = sealer
        self._spool = spool
        self._required = required
        self._logger = logger or logging.getLogger("holdfast.snapshot")
        self._running = False
        self._replacing: asyncio.Task[int] | None = None  # referenced so that it is not garbage collected

    def clean(self) -> None:
        """Delete the uploads that a previous process left in the spool directory."""
        if self._spool.is_dir():
            for entry in self._spool.glob("restore-*.bin"):
                entry.unlink(missing_ok=True)

    async def restore(self, chunks: AsyncIterator[bytes], force: bool) -> int:
        """Restore the snapshot archive that `chunks` yields.

        Return the Raft log index once this server has the new state.

        Without `force`, the archive must be sealed with this cluster's seal key (reference/api.md: Snapshots and
        restores). If this raises SnapshotError or NoSpace, nothing has changed.
        """
        if self._running:
            raise SnapshotError("a restore is running already; see sys/storage/raft/snapshot-status for its progress")
        self._running = True
        self.status = Status("receiving", started=time.time())
        path = self._spool / f"restore-{uuid.uuid4()}.bin"
        try:
            verified = await self._receive(chunks, path)
            self.status.stage = "verifying"
            if not force:
                await self._check_seal(verified)
            check = await self.sealer.watch_keys()
        except BaseException as error:
            await self._end(path, error)
            raise
        # From here on, the restore continues even if the client or the forwarding standby disconnects.
        self._replacing = asyncio.get_running_loop().create_task(self._replace(path, verified, check))
        return await asyncio.shield(self._replacing)

    async def _replace(self, path: Path, verified: Verified, check: Check) -> int:
        def progress(stage: str, done: int, total: int) -> None:
            self.status.stage, self.status.done, self.status.total = stage, done, total

        try:
            index = await self.snapshots.restore(path, verified.state_sha256, verified.state_size, progress)
            warnings = self.status.warnings = tuple(await check())
        except BaseException as error:
            await self._end(path, error)
            raise
        self.status.index = index
        await self._end(path)
        self._logger.info("snapshot restored", extra={"fields": {"index": index, "bytes": verified.state_size}})
        for warning in warnings:
            self._logger.warning("%s", warning)
        return index

    async def _receive(self, chunks: AsyncIterator[bytes], path: Path) -> Verified:
        """Verify the uploaded archive while writing its state.bin to `path`.

        A worker thread processes one batch while the next one arrives.
        """
        loop = asyncio.get_running_loop()
        creating = loop.run_in_executor(None, _Sink, path, self._required, self.snapshots)
        try:
            sink = await asyncio.shield(creating)
        except asyncio.CancelledError:  # The thread goes on, and its file can be deleted only once it exists.
            with contextlib.suppress(StorageError):
                (await creating).close()
            raise
        feeding = loop.run_in_executor(None, sink.feed, ())
        try:
            batch: list[bytes] = []
            size = 0
            async for chunk in chunks:
                batch.append(chunk)
                size += len(chunk)
                if size >= _BATCH:
                    await feeding
                    feeding = loop.run_in_executor(None, sink.feed, batch)
                    self.status.done += size
                    batch, size = [], 0
            await feeding
            await asyncio.to_thread(sink.feed, batch)
            self.status.done += size
            return await asyncio.to_thread(sink.finish)
        finally:
            feeding.cancel()
            sink.ended = True  # abort the current chunk, which may take long to decompress
            await asyncio.to_thread(sink.close)

    async def _check_seal(self, verified: Verified) -> None:
        try:
            sealed = parse_sums(await self.sealer.seal_open(verified.sealed))
        except WrongSealKey as error:
            raise SnapshotError(f"{MISMATCH} ({error})") from None
        except (ValueError, SnapshotError):
            raise SnapshotError(MISMATCH) from None
        if sealed != parse_sums(verified.sums):  # the order of the lines is irrelevant
            raise SnapshotError(MISMATCH)

    async def _end(self, path: Path, error: BaseException | None = None) -> None:
        try:
            await asyncio.to_thread(path.unlink, missing_ok=True)
        finally:
            self._running, status = False, self.status
            status.stage, status.finished = "done" if error is None else "failed", time.time()
            if error is not None:
                known = isinstance(error, SnapshotError | StorageError)
                gone = isinstance(error, asyncio.CancelledError)
                status.last_error = _GONE if gone else str(error) if known else type(error).__name__
                self._logger.warning("snapshot not restored", extra={"fields": {"error": status.last_error}})


class _Sink:
    """The worker thread's part of a restore, which reads the archive, checks its records and writes the spool file."""

    def __init__(self, path: Path, required: frozenset[str], snapshots: Snapshots) -> None:
        self._snapshots = snapshots
        self._size = self._entries = 0  # of the state
        self._missing = set(required)
        self._unsynced = 0
        self._lock = threading.Lock()  # `close` waits for `feed`
        self.ended = False
        self._decoder = EntryDecoder()
        self._reader = ArchiveReader(self._state)
        try:
            path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
        except OSError as error:
            raise _disk(error) from None
        self._file: BinaryIO = os.fdopen(descriptor, "wb")

    def feed(self, chunks: Iterable[bytes]) -> None:
        try:
            with self._lock:
                for chunk in chunks:
                    self._reader.feed(chunk)
        except RecordError as error:
            raise SnapshotError(str(error)) from None
        except OSError as error:
            raise _disk(error) from None

    def _state(self, piece: bytes) -> None:
        # This needs no `Pace`, because each piece is inflated, hashed and written without the GIL.
        if self.ended:
            raise SnapshotError(_GONE)
        self._file.write(piece)
        self._size += len(piece)
        self._unsynced += len(piece)
        if self._unsynced >= _SYNC_EVERY:
            self._unsynced = 0
            self._file.flush()
            os.fdatasync(self._file.fileno())
            if self._snapshots.spare() < 0:  # a small archive can expand to more than the disk holds
                raise NoSpace("there is not enough disk space to unpack the snapshot; nothing was changed")
            self._check_memory()
        for key, _ in self._decoder.feed(piece):
            if not key:
                raise SnapshotError("a record of the snapshot has no key; nothing was changed")
            self._missing.discard(key)
            self._entries += 1
            if key.startswith(_FOREIGN) or key in _FOREIGN_TABLES:
                raise SnapshotError(FOREIGN)

    def _check_memory(self) -> None:
        if not self._snapshots.fits(self._size, self._entries):
            raise NoSpace("the data in the snapshot needs more memory than this server may use; nothing was changed")

    def finish(self) -> Verified:
        verified = self._reader.finish()
        self._check_memory()
        try:
            self._decoder.finish()
            self._file.flush()
            os.fsync(self._file.fileno())
        except RecordError as error:
            raise SnapshotError(str(error)) from None
        except OSError as error:
            raise _disk(error) from None
        if self._missing:
            raise SnapshotError(
                f"the snapshot does not contain {min(self._missing)}, so no server could be unsealed after restoring it"
            )
        return verified

    def close(self) -> None:
        try:
            with self._lock:
                del self._reader  # break the reference cycle through `_state`, which would keep a MiB of output alive
                self._file.close()
        except OSError as error:  # buffered bytes that no longer fit
            if not is_disk_full(error):
                raise _disk(error) from None


def _disk(error: OSError) -> StorageError:
    if is_disk_full(error):
        return NoSpace("there is not enough disk space to receive the snapshot; nothing was changed")
    return StorageError(f"cannot write the snapshot to disk: {error.strerror}; nothing was changed")
