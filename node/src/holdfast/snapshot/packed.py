# SPDX-License-Identifier: Apache-2.0
"""Handling of snapshot files that were compressed again or decompressed after they were saved."""

from __future__ import annotations

import gzip
import io
import os
import tarfile
import zlib
from shlex import quote
from typing import Any, BinaryIO, cast

from holdfast.snapshot.archive import META, SEALED, STATE, SUMS, SnapshotError

_GZIP = b"\x1f\x8b"
_MAX_GZIP_LAYERS = 4  # limit on nested gzip layers, because a file can decompress to itself
_PIECE = 64 * 1024
_MEMBERS = (META, STATE, SUMS, SEALED)
# The magic bytes of formats that are not decoded here, and the command that decodes each.
_COMMANDS = {
    b"BZh": "bzip2 -dc",
    b"\xfd7zXZ": "xz -dc",
    b"\x28\xb5\x2f\xfd": "zstd -dc",
    b"\x04\x22\x4d\x18": "lz4 -dc",
    b"PK\x03\x04": "unzip -p",
    b"H4sI": "base64 -d",
}


def as_saved(path: str, file: BinaryIO) -> BinaryIO:
    """Return `file` in the form that a server saves: a tar archive with exactly one gzip layer.

    If that cannot be done automatically, raise SnapshotError with instructions. A file that is no snapshot at all is
    returned unchanged, for the archive reader to reject.
    """
    layers, head = 0, b""
    try:
        while True:
            head = _unpacked(file, layers).read(tarfile.BLOCKSIZE)
            if not head.startswith(_GZIP) or layers == _MAX_GZIP_LAYERS:
                break
            layers += 1
    except (EOFError, zlib.error, gzip.BadGzipFile):
        head = b""
    file.seek(0)
    for magic, command in _COMMANDS.items():
        if head.startswith(magic):
            steps = [*["gzip -dc"] * layers, command]
            steps[0] += f" {quote(path)}"
            way = f"{' | '.join(steps)} > {quote(f'{path}.snap')}"
            raise SnapshotError(f"the snapshot was compressed or encoded again after it was saved; unpack it: {way}")
    if head[257:262] != b"ustar":
        return file
    name = head.partition(b"\0")[0].decode("utf-8", "replace")
    if name in _MEMBERS:
        return file if layers == 1 else cast(BinaryIO, _Packed(file, layers))
    if name == "./" or os.path.basename(name) in _MEMBERS:
        raise SnapshotError(
            "the snapshot was extracted and archived again with other paths; in the directory with its four files, "
            f"run: tar -czf NEW {' '.join(_MEMBERS)}"
        )
    raise SnapshotError(
        f"the file is a tar archive of {name!r}; if that is the snapshot, unpack it: tar -xf {quote(path)}"
    )


def _unpacked(file: BinaryIO, layers: int) -> BinaryIO:
    file.seek(0)
    for _ in range(layers):
        file = cast(BinaryIO, gzip.GzipFile(fileobj=file, mode="rb"))
    return file


class _Packed(io.RawIOBase):
    """A stream that removes `layers` of gzip from `file` and adds one, holding only one chunk in memory."""

    def __init__(self, file: BinaryIO, layers: int) -> None:
        self._file, self._layers = file, layers
        self._position = 0
        self.seek(0)

    def close(self) -> None:
        self._file.close()
        super().close()

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, position: int, whence: int = os.SEEK_SET) -> int:
        """Seek to the start of the recompressed snapshot, or to its end to learn the length.

        Other positions are not supported.
        """
        if position or whence == os.SEEK_CUR:
            raise io.UnsupportedOperation("seek")
        if whence == os.SEEK_END:
            while self.read(_PIECE):
                pass
            return self._position
        self._tar = _unpacked(self._file, self._layers)
        self._gzip = zlib.compressobj(0, wbits=31)  # ciphertext does not get smaller
        self._ready, self._ended, self._position = b"", False, 0
        return 0

    def tell(self) -> int:
        return self._position

    def readinto(self, buffer: Any) -> int:
        """Read the next bytes into `buffer`. Raises SnapshotError if the file is damaged or truncated."""
        while not self._ready and not self._ended:
            try:
                piece = self._tar.read(_PIECE)
            except (EOFError, zlib.error, gzip.BadGzipFile):
                raise SnapshotError(
                    "the snapshot was compressed again after it was saved, and is damaged or truncated"
                ) from None
            self._ended = not piece
            self._ready = self._gzip.compress(piece) if piece else self._gzip.flush()
        part, self._ready = self._ready[: len(buffer)], self._ready[len(buffer) :]
        buffer[: len(part)] = part
        self._position += len(part)
        return len(part)
