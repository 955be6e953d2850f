# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A copy of a snapshot that does not lead to its cluster's leader.

After a restore, a Vault standby contacts the holder of the snapshot's leader lock. If that server still leads another
cluster, it replies that the standby is no member. The standby then marks itself as removed, and can never be unsealed
again.
"""

from __future__ import annotations

import contextlib
import gzip
import hashlib
import tarfile
import typing as t
import zlib

from ..._base.errors import ArchiveError
from . import archive
from .metadata import LEADER_LOCK, records

# The start of the lock's record. The length of the holder's ID follows in one byte, and then the ID, which is not
# encrypted.
LOCK_RECORD = b"\x0a%c%b\x12" % (len(LEADER_LOCK), LEADER_LOCK)


@contextlib.contextmanager
def cleared(path: str) -> t.Iterator[str]:
    """Yield a temporary copy of a verified snapshot, in which no server holds the lock.

    Raise ArchiveError if it cannot be written.

    The copy's sealed checksums are outdated, so only the endpoint `snapshot-force` accepts it.
    """
    with contextlib.ExitStack() as stack:
        try:
            copy = stack.enter_context(archive.temporary_copy(path))
            with (
                tarfile.open(path, "r|gz") as source,
                gzip.GzipFile(fileobj=copy, mode="wb", compresslevel=1) as target,
            ):
                _copy(source, target)
            copy.flush()
        except (EOFError, OSError, tarfile.TarError, zlib.error) as exc:
            with contextlib.suppress(OSError):
                stack.close()  # Closing writes the rest of the buffer, which fails again on a full disk.
            raise ArchiveError(
                f"Vault needs a temporary copy of {path}, which could not be made ({exc}); nothing was changed. Free "
                "some space in that file's directory, and restore again"
            ) from exc
        yield copy.name


def _copy(source: tarfile.TarFile, target: gzip.GzipFile) -> None:
    """Write the members of `source` to `target` as a tar, with the lock cleared and with new checksums."""
    hashes = {}
    for member in source:
        stream = source.extractfile(member)
        if stream is not None and member.name != "SHA256SUMS":
            pieces = _cleared_state(stream) if member.name == "state.bin" else [stream.read()]
            hashes[member.name] = _add(target, member.name, member.size, pieces)
    sums = "".join(f"{hashes[name]}  {name}\n" for name in ("meta.json", "state.bin")).encode()
    _add(target, "SHA256SUMS", len(sums), [sums])
    target.write(bytes(2 * tarfile.BLOCKSIZE))


def _cleared_state(state: t.IO[bytes]) -> t.Iterator[bytes]:
    """Yield `state.bin` with zeros in place of the lock holder's ID. Its size stays the one that `meta.json` states."""
    start = len(LOCK_RECORD) + 1
    for length, record in records(state):
        if record.startswith(LOCK_RECORD):
            size = record[start - 1]
            record = record[:start] + b"0" * size + record[start + size :]
        yield length + record


def _add(target: gzip.GzipFile, name: str, size: int, pieces: t.Iterable[bytes]) -> str:
    """Write one member of a tar, and return its hash."""
    member = tarfile.TarInfo(name)
    digest = hashlib.sha256()
    member.size = size
    target.write(member.tobuf())
    for piece in pieces:
        digest.update(piece)
        target.write(piece)
    target.write(bytes(-size % tarfile.BLOCKSIZE))
    return digest.hexdigest()
