# SPDX-License-Identifier: Apache-2.0
"""Transfer of state files between servers, for snapshots and restores. Fixes fault B9.

Each chunk carries its offset and a CRC. The receiver acknowledges its offset, so a transfer resumes after a broken
connection, and only a limited window of chunks is in flight. A file is complete only when its SHA-256 matches and it is
durable. Both sides work chunk by chunk and never hold the whole file in memory.
"""

from __future__ import annotations

import hashlib
import zlib

from holdfast.consensus.interfaces import Disk
from holdfast.consensus.types import Chunk, ChunkAck, Timing
from holdfast.consensus.wal.resource_errors import is_shortage

_REHASH_BYTES = 4 * 1024 * 1024  # bytes of an existing partial file to hash per step


class Sender:
    """The sending side of one file transfer to one server."""

    def __init__(self, file: str, size: int, sha256: str) -> None:
        self.file = file
        self.size = size
        self.sha256 = sha256
        self.acked = -1  # -1 until the receiver reports its offset
        self.sent = 0
        self.complete = False
        self.begun = False  # the receiver has part of the file
        self.full = False  # the receiver reports a full disk
        self.problem = ""  # why the file could not be read the last time that a read failed, or ""
        self.rejected = False  # the receiver has discarded the whole file
        self._retry_at = float("-inf")
        self._sent_at = float("-inf")
        self._lower_ack: int | None = None  # a lower offset than before: the receiver restarted, or the ack is stale

    def due(self, disk: Disk, now: float, timing: Timing) -> list[Chunk]:
        """Return the chunks of the file that should be sent to the receiver now."""
        if self.complete or now < self._retry_at:
            return []
        stalled = now - self._sent_at >= timing.resend * 2
        if stalled and self._lower_ack is not None:
            self.acked, self._lower_ack = self._lower_ack, None
        if self.acked < 0 or self.acked >= self.size:
            # Ask for the receiver's offset, or whether it has verified the whole file by now.
            if not stalled:
                return []
            self._sent_at = now
            return [Chunk(self.file, self.size, self.sha256, self.size if self.acked > 0 else 0, b"", 0)]
        if stalled:
            self.sent = self.acked
        chunks = []
        while self.sent < self.size and self.sent - self.acked < timing.chunk * timing.chunk_window:
            data = self._read(disk, min(timing.chunk, self.size - self.sent))
            if not data:
                self._retry_at = now + timing.resend
                break
            chunks.append(Chunk(self.file, self.size, self.sha256, self.sent, data, zlib.crc32(data)))
            self.sent += len(data)
        if chunks:
            self._sent_at = now
        return chunks

    def _read(self, disk: Disk, size: int) -> bytes:
        """Return the next `size` bytes of the file, or b"" if they cannot be read now."""
        try:
            data = disk.read(self.file, self.sent, size)
        except OSError as error:
            if not is_shortage(error):
                self.problem = f"it cannot be read: {error.strerror or error}"
            return b""
        if len(data) < size:
            self.problem = f"it has fewer than its {self.size} bytes"
            return b""
        return data

    def on_ack(self, ack: ChunkAck, now: float) -> None:
        """Update the progress of sending a snapshot or restore file, from the receiver's byte offset."""
        self.full = ack.full
        if ack.full:  # keep asking, because space may become free
            return
        if ack.complete:
            self.complete = True
        self.begun = self.begun or ack.offset > 0
        if 0 <= ack.offset < self.acked:
            # Rewind only if the transfer then stalls. Rewinding at once would turn reordered acknowledgements into a
            # flood of retransmissions.
            self._lower_ack = ack.offset
            return
        self._lower_ack = None
        if ack.offset != self.acked:
            if self.acked < 0 or ack.offset > self.sent:
                self.sent = ack.offset  # the receiver already has more than was sent
            self.acked = ack.offset
            self._sent_at = now

    def lost(self) -> None:
        """Forget how much of the snapshot or restore file the receiver has.

        It is then asked again after a broken connection.
        """
        self.acked, self._lower_ack = -1, None
        self._sent_at = float("-inf")


class Receiver:
    """The receiving side of one file transfer. The partial file is renamed only once it is verified and durable.

    A partial file left by a previous process is reused: `resume` hashes it again, piece by piece. Data after its last
    sync is not trusted, and the hash of the whole file detects any damage in the rest.
    """

    def __init__(self, file: str, size: int, sha256: str, sync_bytes: int) -> None:
        self.file = file
        self.size = size
        self.sha256 = sha256
        self.offset = 0
        self._sync_bytes = sync_bytes
        self._hash = hashlib.sha256()
        self._created = False
        self._synced = 0
        self._left = 0  # bytes of an existing partial file that still have to be hashed

    @property
    def part(self) -> str:
        """Return the temporary name of the snapshot or restore file while it is being received."""
        return f"part-{self.file}"

    @property
    def resuming(self) -> bool:
        """Return whether the partial file of an interrupted snapshot transfer is still being hashed.

        The transfer resumes after that.
        """
        return self._left > 0

    def find(self, disk: Disk) -> None:
        """Look for a partial file from an interrupted transfer, and prepare to resume from it.

        Only whole blocks of `sync_bytes` are kept, and never the last one, which may not have been synced.
        """
        held = disk.size(self.part) if disk.exists(self.part) else 0
        if 0 < held <= self.size:
            self._left = (held - 1) // self._sync_bytes * self._sync_bytes
            self._created = self._left > 0

    def resume(self, disk: Disk) -> None:
        """Hash the next piece of the partial file that an interrupted transfer left, in order to resume it."""
        data = disk.read(self.part, self.offset, min(self._left, _REHASH_BYTES))
        if not data:  # the file is shorter than expected
            self._left = 0
            return
        self._hash.update(data)
        self.offset += len(data)
        self._left -= len(data)
        self._synced = self.offset

    def take(self, disk: Disk, chunk: Chunk) -> bool:
        """Append a received chunk to the partial snapshot or restore file. Ignore it if it is damaged or out of order.

        Return whether the whole file has arrived. It is not verified yet.
        """
        if not self._created:
            disk.create(self.part, 0)
            disk.sync_dir()  # otherwise a power loss could lose the name, and with it the synced data
            self._created = True
        fits = chunk.offset == self.offset and self.offset + len(chunk.data) <= self.size
        if chunk.data and fits and zlib.crc32(chunk.data) == chunk.crc:
            disk.write(self.part, self.offset, chunk.data)
            self._hash.update(chunk.data)
            self.offset += len(chunk.data)
            if self.offset - self._synced >= self._sync_bytes:
                disk.sync(self.part)
                self._synced = self.offset
        return self.offset == self.size

    def finish(self, disk: Disk) -> bool:
        """Verify a completely received snapshot or restore file, sync it and give it its final name.

        If its hash is wrong, delete it, restart the transfer at offset 0 and return False.
        """
        if self._hash.hexdigest() != self.sha256:
            disk.remove(self.part)
            self.offset, self._synced, self._hash, self._created = 0, 0, hashlib.sha256(), False
            return False
        disk.sync(self.part)
        disk.rename(self.part, self.file)
        disk.sync_dir()
        return True
