# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Verification of snapshot files from Vault, OpenBao and holdfast.

A snapshot is a gzipped tar with exactly four members: `meta.json`, `state.bin`, `SHA256SUMS` and `SHA256SUMS.sealed`.
Only the cluster can decrypt the sealed checksums, but their presence proves that the writer finished.
"""

from __future__ import annotations

import contextlib
import dataclasses
import gzip
import hashlib
import json
import os
import tarfile
import tempfile
import typing as t
import zlib
from shlex import quote

from ..._base.errors import ArchiveError

MEMBERS = ("meta.json", "state.bin", "SHA256SUMS", "SHA256SUMS.sealed")
TEMPORARY_PREFIX = ".snapshot-"
SMALL = 8192
CHUNK = 1 << 18
GZIP = b"\x1f\x8b"
MAX_EXPANSION = 64  # maximum expansion from removing extra gzip layers; a snapshot is already compressed
MAX_GZIP_LAYERS = 4  # limit on nested gzip layers, because some files decompress to themselves
# The magic bytes of other formats, and the command that unpacks each.
UNPACK = {
    b"BZh": "bzip2 -dc",
    b"\xfd7zXZ": "xz -dc",
    b"\x28\xb5\x2f\xfd": "zstd -dc",
    b"\x04\x22\x4d\x18": "lz4 -dc",
    b"PK\x03\x04": "unzip -p",
    b"H4sI": "base64 -d",
}


@dataclasses.dataclass(frozen=True)
class Archive:
    """The metadata of a complete snapshot.

    `state_sha256` is the hash of `state.bin`, so equal states have equal hashes. `made` is the Unix time of creation,
    or 0 if unknown.
    """

    index: int
    term: int
    size: int
    state_sha256: str
    servers: tuple[str, ...]
    made: int = dataclasses.field(default=0, compare=False)


def check(path: str, on_state: t.Callable[[bytes], None] | None = None) -> Archive:
    """Verify a whole snapshot and return its metadata.

    Raises ArchiveError if a member is missing, unexpected or corrupt.

    `on_state` receives each chunk of `state.bin`, before the archive is known to be intact.
    """
    hashes: dict[str, str] = {}
    contents: dict[str, bytes] = {}
    size = made = 0
    try:
        with gzip.open(path, "rb") as stream:
            with tarfile.open(fileobj=stream, mode="r|") as tar:
                for member in tar:
                    if member.name not in MEMBERS or member.name in hashes or not member.isfile():
                        raise ArchiveError(
                            f"{path} is not a snapshot: unexpected member {member.name!r}. "
                            f"{_unpack_advice(path, member.name)}"
                        )
                    if member.name == "state.bin":
                        size = member.size
                        made = int(member.mtime)
                    hashes[member.name], contents[member.name] = _digest(tar, member, on_state)
            while stream.read(CHUNK):
                pass  # gzip verifies its length and checksum only at the end
    except (EOFError, OSError, tarfile.TarError, zlib.error) as exc:
        advice = "use another copy or snapshot"
        if not hashes and isinstance(exc, (gzip.BadGzipFile, tarfile.TarError)):  # Not even its start is readable.
            advice = f"if it is encrypted, decrypt it first. Otherwise {advice}"
        message = _repacked(path) or f"{path} is not a complete snapshot: {exc}; {advice}"
        raise ArchiveError(message) from exc
    present = [name for name, content in contents.items() if content or name == "state.bin"]
    missing = [name for name in MEMBERS if name not in present]
    if missing:
        raise ArchiveError(f"{path} is not a complete snapshot: {', '.join(missing)} missing")
    _compare(path, contents["SHA256SUMS"], hashes)
    return dataclasses.replace(_describe(path, contents["meta.json"], size, hashes["state.bin"]), made=made)


def _unpack_advice(path: str, member: str) -> str:
    """Return advice for an archive with the unexpected member `member`."""
    if member == "." or os.path.basename(member) in MEMBERS:
        return (
            "If you packed it yourself, run this in the directory with its four files: tar -czf NEW "
            f"{' '.join(MEMBERS)}"
        )
    return f"If that member is the snapshot, unpack it: tar -xf {quote(path)}"


def _unwrap_gzip(
    layer: t.BinaryIO, stack: contextlib.ExitStack, max_layers: int = MAX_GZIP_LAYERS
) -> tuple[t.BinaryIO, int, bytes]:
    """Open up to `max_layers` nested gzip layers.

    Return the rewound inner stream, the number of layers and the first block.
    """
    layers = 0
    head = layer.read(tarfile.BLOCKSIZE)
    while head.startswith(GZIP) and layers < max_layers:
        layer.seek(0)
        layer = t.cast(t.BinaryIO, stack.enter_context(gzip.GzipFile(fileobj=layer, mode="rb")))
        layers += 1
        head = layer.read(tarfile.BLOCKSIZE)
    layer.seek(0)
    return layer, layers, head


@contextlib.contextmanager
def as_saved(path: str) -> t.Iterator[str]:
    """Yield `path`, or a temporary copy in the servers' format if the snapshot was gzipped again or unpacked."""
    with contextlib.ExitStack() as stack:
        yield _copied(path, stack) or path


def temporary_copy(path: str) -> t.IO[bytes]:
    """Open an empty temporary file for a copy of `path`, in the same directory if that is writable."""
    directory = os.path.dirname(os.path.abspath(path))
    is_writable = os.access(directory, os.W_OK)
    return tempfile.NamedTemporaryFile(prefix=TEMPORARY_PREFIX, dir=directory if is_writable else None)


def _copied(path: str, stack: contextlib.ExitStack) -> str:
    """Convert a snapshot that was gzipped again, or decompressed, back to the format that servers write.

    Return the temporary copy's path. Return "" if no copy is needed or possible. The copy is deleted when `stack`
    closes.
    """
    try:
        with open(path, "rb") as packed, contextlib.ExitStack() as reading:
            _layer, layers, head = _unwrap_gzip(packed, reading)
            if layers == 1 or head[257:262] != b"ustar":
                return ""
            packed.seek(0)
            source = _unwrap_gzip(packed, reading, max(0, layers - 1))[0]
            copy = stack.enter_context(temporary_copy(path))
            limit = MAX_EXPANSION * (os.path.getsize(path) + CHUNK)
            if layers:
                _copy_up_to(source, copy.write, limit)
            else:
                with gzip.GzipFile(fileobj=copy, mode="wb", compresslevel=1) as compressed:
                    _copy_up_to(source, compressed.write, limit)
            copy.flush()
            return copy.name
    except (EOFError, OSError, zlib.error):
        return ""  # the later verification reports the error


def _copy_up_to(source: t.BinaryIO, write: t.Callable[[bytes], int], limit: int) -> None:
    """Pass the chunks of `source` to `write`, until it ends or `limit` bytes are reached."""
    while block := source.read(CHUNK):
        if limit <= 0:
            return
        write(block)
        limit -= len(block)


def _repacked(path: str) -> str:
    """Return advice for a snapshot that was compressed again or unpacked after it was saved, or else ""."""
    try:
        with open(path, "rb") as packed, contextlib.ExitStack() as stack:
            _layer, layers, head = _unwrap_gzip(packed, stack)
    except (EOFError, OSError, zlib.error):
        return ""
    source = quote(path)
    target = quote(f"{path}.snap")
    is_tar = head[257:262] == b"ustar"
    if is_tar and not layers:
        return (
            f"{path} is a snapshot that was unpacked after it was saved. Pack it again: gzip -c {source} > {target}, "
            "and give that file"
        )
    other_commands = [command for magic, command in UNPACK.items() if head.startswith(magic)]
    if not is_tar and not other_commands:
        return ""
    extra_layers = layers - 1 if is_tar else layers
    steps = ["gzip -dc"] * extra_layers + other_commands
    if not steps:
        return ""
    steps[0] += f" {source}"
    return f"{path} was packed again after it was saved. Unpack it: {' | '.join(steps)} > {target}, and give that file"


class StopReading(Exception):
    """A signal that the rest of the archive is not needed."""


class StateScanner:
    """A streaming reader that passes `state.bin` to `on_state` while an archive is downloaded.

    `feed` raises StopReading after the state, and `on_state` may raise it earlier.
    """

    def __init__(self, on_state: t.Callable[[bytes], None]) -> None:
        self._on_state = on_state
        self._unpacker = zlib.decompressobj(wbits=31)
        self._rest = b""
        self._member = tarfile.TarInfo()
        self._left = 0  # remaining bytes of the member, including its padding

    @property
    def is_complete(self) -> bool:
        """Return whether the whole state has been passed on."""
        return self._member.name == "SHA256SUMS"

    def feed(self, piece: bytes) -> None:
        """Process the next chunk of the compressed snapshot, which may have any size."""
        try:
            self._rest += self._unpacker.decompress(piece)
            while self._rest:
                if self._left:
                    self._pass_on()
                elif len(self._rest) >= tarfile.BLOCKSIZE:
                    self._open()
                else:
                    break
        except (tarfile.TarError, zlib.error):
            raise StopReading from None

    def _open(self) -> None:
        self._member = tarfile.TarInfo.frombuf(self._rest[: tarfile.BLOCKSIZE], "utf-8", "surrogateescape")
        self._rest = self._rest[tarfile.BLOCKSIZE :]
        padding = -self._member.size % tarfile.BLOCKSIZE
        self._left = self._member.size + padding
        if self.is_complete:
            raise StopReading

    def _pass_on(self) -> None:
        part = self._rest[: self._left]
        self._rest = self._rest[self._left :]
        self._left -= len(part)
        if self._member.name == "state.bin":
            self._on_state(part[: self._member.size])
            self._member.size = max(0, self._member.size - len(part))


def _digest(
    tar: tarfile.TarFile, member: tarfile.TarInfo, on_state: t.Callable[[bytes], None] | None
) -> tuple[str, bytes]:
    """Return a member's hash and its content. The content of `state.bin` goes to `on_state` instead."""
    if member.name != "state.bin" and member.size > SMALL:
        raise ArchiveError(
            f"the snapshot's {member.name} is larger than {SMALL} bytes, which it never is in a valid snapshot"
        )
    source = tar.extractfile(member)
    digest = hashlib.sha256()
    content = b""
    while source is not None:
        block = source.read(CHUNK)
        if not block:
            break
        digest.update(block)
        if member.name != "state.bin":
            content += block
        elif on_state is not None:
            on_state(block)
    return digest.hexdigest(), content


def _compare(path: str, sums: bytes, hashes: t.Mapping[str, str]) -> None:
    """Raise ArchiveError unless the hashes match SHA256SUMS, whose lines may be in any order."""
    listed = {}
    for line in sums.decode("utf-8", "replace").splitlines():
        digest, _space, name = line.partition("  ")
        listed[name] = digest
    for name in ("meta.json", "state.bin"):
        if listed.get(name) != hashes[name]:
            raise ArchiveError(f"{path} is damaged: the hash of {name} does not match SHA256SUMS")


def _describe(path: str, meta: bytes, size: int, state_sha256: str) -> Archive:
    try:
        values = json.loads(meta)
        servers = (values.get("Configuration") or {}).get("Servers") or []
        if values["Size"] != size:
            raise ArchiveError(f"{path} is damaged: state.bin has {size} bytes, meta.json says {values['Size']}")
        return Archive(values["Index"], values["Term"], size, state_sha256, tuple(server["ID"] for server in servers))
    except (ValueError, KeyError, TypeError, AttributeError) as exc:
        raise ArchiveError(f"{path} is not a snapshot: meta.json cannot be read ({exc})") from exc
