# SPDX-License-Identifier: GPL-3.0-or-later
"""Builders for files in the format of OpenBao and Vault releases, with a fake binary."""

from __future__ import annotations

import functools
import io
import pathlib
import random
import tarfile
import zipfile

X86_64, AARCH64 = 62, 183


def program(source: str = "github.com/openbao/openbao", version: str = "2.6.2", processor: int = X86_64) -> bytes:
    """Return a fake binary with a real header and the strings that identify the product."""
    head = b"\x7fELF\x02\x01\x01" + bytes(9) + b"\x02\x00" + processor.to_bytes(2, "little")
    return head + random.Random(1).randbytes(1_048_550) + f"\0{source}\0{version}\0".encode()  # Larger than one read.


def packed(path: pathlib.Path, files: dict[str, bytes]) -> pathlib.Path:
    """Pack `files` into a .tar.gz, .zip or .deb, depending on the suffix of `path`."""
    if path.suffix == ".zip":
        with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as target:
            for name, content in files.items():
                target.writestr(name, content)
        return path
    archive = _tar("xz" if path.suffix == ".deb" else "gz", tuple(files.items()))
    if path.suffix != ".deb":
        path.write_bytes(archive)
        return path
    parts = {"debian-binary": b"2.0\n", "control.tar.gz": b"odd", "data.tar.xz": archive}
    text = b"!<arch>\n"
    for name, content in parts.items():
        text += (
            f"{name:<16}{0:<12}{0:<6}{0:<6}{'100644':<8}{len(content):<10}`\n".encode()
            + content
            + b"\n" * (len(content) % 2)
        )
    path.write_bytes(text)
    return path


@functools.lru_cache(maxsize=8)
def _tar(compression: str, files: tuple[tuple[str, bytes], ...]) -> bytes:
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode=f"w:{compression}") as tar:
        for name, content in files:
            about = tarfile.TarInfo(name)
            about.size = len(content)
            tar.addfile(about, io.BytesIO(content))
    return stream.getvalue()
