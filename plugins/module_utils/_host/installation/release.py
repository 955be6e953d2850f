# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Inspection of official OpenBao and Vault release files, without executing anything in them."""

from __future__ import annotations

import bz2
import gzip
import hashlib
import lzma
import os
import tarfile
import typing as t
import zipfile
import zlib

from ..._base import versions
from ..._base.errors import RaftError
from ..._base.products import OPENBAO, VAULT, Product, version_numbers

EXAMPLE = "openbao_2.6.2_linux_amd64.tar.gz"
# ELF machine numbers, and the kernel's names for them.
PROCESSORS = {3: "i686", 21: "ppc64le", 22: "s390x", 40: "armv7l", 62: "x86_64", 183: "aarch64", 243: "riscv64"}
LINUX = (0, 3)
# The Go module path that is embedded in each product's binary.
SOURCES = {OPENBAO: b"github.com/openbao/openbao", VAULT: b"github.com/hashicorp/vault"}
PACKED: dict[bytes, t.Callable[[t.Any], t.Any]] = {b"\x1f\x8b": gzip.open, b"\xfd7": lzma.open, b"BZ": bz2.open}
RPM = b"\xed\xab\xee\xdb"
ZSTD = b"\x28\xb5"
DAMAGED = (
    OSError,
    EOFError,
    ValueError,
    RuntimeError,
    tarfile.TarError,
    zipfile.BadZipFile,
    zlib.error,
    lzma.LZMAError,
)
PIECE = 1 << 20


class Release(t.NamedTuple):
    """The contents of a release file. `digest` is the SHA-256 of the binary, regardless of its packaging."""

    server: str
    version: str
    processor: str
    digest: str


def is_release(path: str) -> bool:
    """Return whether to treat `path` as a release file, that is, whether it is not a holdfast archive.

    A holdfast archive is a tar file whose first member is its installer.
    """
    try:
        with tarfile.open(path) as tar:
            return getattr(tar.next(), "name", "") != "install.py"
    except DAMAGED:
        return True


def read(path: str, target: str = "") -> Release:
    """Identify a release file, and extract its binary to `target` if that is given.

    Raises RaftError for an unusable file.
    """
    release = None
    products = {product.program: product for product in SOURCES}
    try:
        with open(path, "rb") as stream, open(target or os.devnull, "wb") as copy:
            for name, content in contents(stream):
                kind = products.get(os.path.basename(name))
                if release or not kind:
                    continue  # Read to the end, where the checksum is verified.
                head = content.read(PIECE)
                if is_executable(head):
                    release = _read(path, kind, head, content, copy)
    except DAMAGED as exc:
        if isinstance(exc, OSError) and exc.errno:
            raise RaftError(f"{path} cannot be read: {exc.strerror}") from None
        raise RaftError(f"{path} is damaged, or is not a release file ({exc}): fetch it again") from None
    if release is None:
        raise RaftError(
            f"{path} holds no server for Linux: give a .tar.gz, .zip or .deb of OpenBao or Vault, or an archive of "
            "holdfast"
        )
    return release


def _read(path: str, kind: Product, head: bytes, content: t.IO[bytes], copy: t.IO[bytes]) -> Release:
    """Hash, copy and identify the binary whose first bytes are `head` and whose remainder is in `content`."""
    version = versions.in_file_name(os.path.basename(path))
    if not version:
        raise RaftError(
            f"the name of {path} does not say the version: rename the file to its original name, such as {EXAMPLE}"
        )
    digest = hashlib.sha256()
    plain_version = ".".join(map(str, version_numbers(version)))
    missing = {SOURCES[kind], plain_version.encode()}
    overlap = b""
    piece = head
    while piece:
        digest.update(piece)
        copy.write(piece)
        missing = {word for word in missing if word not in overlap + piece}
        overlap = piece[-64:]
        piece = content.read(PIECE)
    if missing:
        raise RaftError(
            f"{path} holds a program {kind.program} that is not {kind.name} {plain_version}: give a release file "
            f"under the name that it was published with, such as {EXAMPLE}"
        )
    return Release(kind.name, version, processor_of(head), digest.hexdigest())


def is_executable(head: bytes) -> bool:
    """Return whether a file that begins with `head` is an executable for Linux."""
    return head[:4] == b"\x7fELF" and len(head) > 7 and head[7] in LINUX


def processor_of(head: bytes) -> str:
    """Return the kernel's name for the processor of the executable that begins with `head`."""
    number = int.from_bytes(head[18:20], "little" if head[5] == 1 else "big")
    return PROCESSORS.get(number, f"number {number}")


class _Part:
    """A reader for the next `size` bytes of a file."""

    def __init__(self, stream: t.IO[bytes], size: int) -> None:
        self._stream = stream
        self._left = size

    def read(self, size: int = -1) -> bytes:
        data = self._stream.read(self._left if size < 0 else min(size, self._left))
        self._left -= len(data)
        return data


def contents(stream: t.IO[bytes]) -> t.Iterator[tuple[str, t.IO[bytes]]]:
    """Yield the name and content of each file in a .tar.gz, .zip or .deb. The contents must be read in order."""
    if stream.read(len(RPM)) == RPM:
        raise RaftError(
            f"{stream.name} is an rpm package, which cannot be unpacked here: fetch the .tar.gz or .zip of the same "
            "release"
        )
    if zipfile.is_zipfile(stream):
        with zipfile.ZipFile(stream) as packed:
            for entry in packed.infolist():
                with packed.open(entry) as content:
                    yield entry.filename, content
        return
    size = stream.seek(0, os.SEEK_END)
    stream.seek(0)
    if stream.read(8) != b"!<arch>\n":
        stream.seek(0)
        yield from _unpacked(stream, size)
        return
    while header := stream.read(60):  # a .deb, whose files are in data.tar
        size = int(header[48:58])
        if header.startswith(b"data.tar"):
            yield from _unpacked(stream, size)
            return
        stream.seek(size + size % 2, os.SEEK_CUR)


def _unpacked(stream: t.IO[bytes], size: int) -> t.Iterator[tuple[str, t.IO[bytes]]]:
    """Yield the files of a tar archive, then read it to the end so that its checksum is verified."""
    start = stream.read(2)
    stream.seek(-len(start), os.SEEK_CUR)
    if start == ZSTD:
        raise RaftError(
            f"{stream.name} is packed with zstd, which Python cannot read: fetch the .zip or .tar.gz of the same "
            "release"
        )
    part: t.Any = _Part(stream, size)
    plain = PACKED[start](part) if start in PACKED else part
    with tarfile.open(fileobj=plain, mode="r|") as tar:
        for member in tar:
            content = tar.extractfile(member)
            if content is not None:
                yield member.name, content
    while plain.read(PIECE):
        pass
