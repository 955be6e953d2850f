# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A temporary copy of a snapshot in which some records are replaced. The snapshot's own file never changes."""

from __future__ import annotations

import contextlib
import gzip
import hashlib
import json
import tarfile
import typing as t
import zlib

from ..._base import protobuf
from ..._base.errors import ArchiveError
from ..seal.blob import decrypt_blob, replace_in_blob
from . import archive
from .metadata import KEY, VALUE, records

Rewriter = t.Callable[[t.IO[bytes]], t.Iterator[bytes]]  # It reads `state.bin`, and yields the new one.


class Edit(t.NamedTuple):
    """The stored value of a record, and the one that replaces it. An empty `new` value deletes the record."""

    old: bytes
    new: bytes


def edited(
    path: str, needed_by: str, edits: t.Mapping[bytes, Edit], seal_keys: t.Sequence[bytes]
) -> t.ContextManager[str]:
    """Return `rewritten` for a copy with `edits`, by the names of the records."""
    replacements = {_record(name, edit.old): _record(name, edit.new) for name, edit in edits.items()}
    growth = sum(len(new) - len(old) for old, new in replacements.items())
    return rewritten(path, needed_by, lambda state: _edited_state(state, replacements), growth, seal_keys)


@contextlib.contextmanager
def rewritten(
    path: str, needed_by: str, rewrite: Rewriter, growth: int = 0, seal_keys: t.Sequence[bytes] = ()
) -> t.Iterator[str]:
    """Yield a copy of a verified snapshot whose state is `growth` bytes longer. Raise ArchiveError if that fails.

    If one of `seal_keys` has sealed the checksums, it seals those of the copy. Otherwise only the endpoint
    `snapshot-force` accepts the copy.
    """
    with contextlib.ExitStack() as stack:
        try:
            copy = stack.enter_context(archive.temporary_copy(path))
            with (
                tarfile.open(path, "r|gz") as source,
                gzip.GzipFile(fileobj=copy, mode="wb", compresslevel=1) as target,
            ):
                _copy(source, target, rewrite, growth, seal_keys)
            copy.flush()
        except (EOFError, OSError, tarfile.TarError, zlib.error) as exc:
            with contextlib.suppress(OSError):
                stack.close()  # Closing writes the rest of the buffer, which fails again on a full disk.
            raise ArchiveError(
                f"{needed_by} needs a temporary copy of {path}, which could not be made ({exc}); nothing was changed. "
                "Free some space in that file's directory, and restore again"
            ) from exc
        yield copy.name


def _copy(
    source: tarfile.TarFile, target: gzip.GzipFile, rewrite: Rewriter, growth: int, seal_keys: t.Sequence[bytes]
) -> None:
    """Write the members of `source` to `target` as a tar, with the new state and its checksums."""
    hashes = {}
    checksums = {}
    for member in source:
        stream = source.extractfile(member)
        if stream is None:
            continue
        if member.name == "state.bin":
            hashes[member.name] = _add(target, member.name, member.size + growth, rewrite(stream))
        elif member.name == "meta.json":
            meta = json.load(stream)
            content = json.dumps({**meta, "Size": meta["Size"] + growth}).encode()
            hashes[member.name] = _add(target, member.name, len(content), [content])
        else:
            checksums[member.name] = stream.read()
    sums = "".join(f"{hashes[name]}  {name}\n" for name in ("meta.json", "state.bin")).encode()
    sealed = checksums["SHA256SUMS.sealed"]
    for key in seal_keys:
        # The server must still reject a snapshot that someone without the key has altered.
        vouched = decrypt_blob(key, sealed) or b""
        if sorted(vouched.splitlines()) == sorted(checksums["SHA256SUMS"].splitlines()):  # Each has a random order.
            sealed = replace_in_blob(key, sealed, sums)
            break
    _add(target, "SHA256SUMS", len(sums), [sums])
    _add(target, "SHA256SUMS.sealed", len(sealed), [sealed])
    target.write(bytes(2 * tarfile.BLOCKSIZE))


def _record(name: bytes, value: bytes) -> bytes:
    """Return a record as `state.bin` has it, or b"" for one without a value."""
    return protobuf.with_length(protobuf.encode({KEY: name, VALUE: value})) if value else b""


def _edited_state(state: t.IO[bytes], replacements: t.Mapping[bytes, bytes]) -> t.Iterator[bytes]:
    remaining = dict(replacements)
    for length, record in records(state):
        stored = length + record
        yield remaining.pop(stored, stored)
    if remaining:
        raise ArchiveError("the snapshot has changed since it was read; nothing was sent. Restore again")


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
