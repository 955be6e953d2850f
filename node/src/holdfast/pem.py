# SPDX-License-Identifier: Apache-2.0
"""The reader of the PEM files that settings and options name. Only the blocks that it finds go to OpenSSL.

OpenSSL silently skips a block that is indented, or that follows a byte order mark or the end of another block.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import re
import ssl
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import IO

from holdfast.decoding import decode_among_notes

_CLOSE_ON_EXEC = 1  # MFD_CLOEXEC
# The ends of the labels of each kind of block.
CERTIFICATE = ("CERTIFICATE",)
KEY = ("PRIVATE KEY",)
ANY = ("",)

_COMMENT = re.compile(r"(?m)^[ \t\ufeff]*#.*")
_BLOCK = re.compile(
    r"-----BEGIN (?P<label>[A-Z0-9 ]{1,40})-----"
    r"(?P<headers>\s*+Proc-Type: [\w,]++\s++DEK-Info: [\w,-]{1,80})?"  # Only a key with a passphrase has these.
    r"(?P<body>[A-Za-z0-9+/=\s]++)"
    r"-----END (?P=label)-----"
)


def blocks(text: str, kind: tuple[str, ...] = ANY) -> list[str]:
    """Return the blocks of one kind in their standard form. A line that begins with # is a comment."""
    matching = []
    for match in _BLOCK.finditer(_without_comments(text)):
        label = match["label"]
        if label.endswith(kind):
            headers = [*re.findall(r"\S+: \S+", match["headers"]), ""] if match["headers"] else []
            body = re.findall(".{1,64}", "".join(match["body"].split()))
            matching.append("\n".join([f"-----BEGIN {label}-----", *headers, *body, f"-----END {label}-----\n"]))
    return matching


def only(text: str, kind: tuple[str, ...] = ANY) -> str:
    """Return the blocks of one kind. Without any, or with a damaged one, return `text` so that its user reports it."""
    if _is_damaged(text):
        return text
    return "".join(blocks(text, kind)) or text


def _is_damaged(text: str) -> bool:
    return _without_comments(text).count("-----BEGIN ") > len(blocks(text))


def _without_comments(text: str) -> str:
    return _COMMENT.sub("", text.replace("\r", "\n"))


def read(path: str | Path, kind: tuple[str, ...] = ANY) -> str:
    """Return `only` for a file. Raises OSError."""
    return only(decode_among_notes(Path(path).read_bytes()), kind)


def certificates_below(top: Path) -> list[str]:
    """Return the distinct certificates in a file or a directory tree, which may have keys and other files too."""
    certificates = []
    for path in [top, *sorted(top.rglob("*"))]:
        with contextlib.suppress(OSError):
            if path.is_file():
                certificates += blocks(read(path), CERTIFICATE)
    return list(dict.fromkeys(certificates))


def load_cas(context: ssl.SSLContext, path: str) -> None:
    """Make `context` trust the certificates in a file. Raises OSError, which includes ssl.SSLError."""
    text = read(path, CERTIFICATE)
    if "-----BEGIN CERTIFICATE" in text and "TRUSTED CERTIFICATE" not in text and not _is_damaged(text):
        context.load_verify_locations(cadata=text)
    else:  # OpenSSL reads its own trust settings only from a file, and reports any other content.
        context.load_verify_locations(cafile=path)


def load_pair(context: ssl.SSLContext, certificate: str, key: str) -> None:
    """Load a certificate file and its key file. Raises OSError, which includes ssl.SSLError."""
    with _blocks_of(certificate, CERTIFICATE) as certificate_path, _blocks_of(key, KEY) as key_path:
        # Without a password function, OpenSSL would ask on the terminal for the password of an encrypted key.
        context.load_cert_chain(certificate_path, key_path, password=bytes)


def _memory_file() -> IO[bytes]:
    """Return a file without a name. This calls the C library, as portable builds of Python lack `os.memfd_create`."""
    if sys.platform != "linux":
        return tempfile.TemporaryFile()
    descriptor = ctypes.CDLL(None, use_errno=True).memfd_create(b"pem", _CLOSE_ON_EXEC)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return open(descriptor, "w+b")


@contextlib.contextmanager
def _blocks_of(path: str, kind: tuple[str, ...]) -> Iterator[str]:
    """Yield a path from which OpenSSL reads only a file's blocks of one kind. On Linux, no copy reaches a disk."""
    content = read(path, kind).encode()
    if content == Path(path).read_bytes():
        yield path
        return
    with _memory_file() as stream:
        stream.write(content)
        stream.seek(0)
        yield f"/dev/fd/{stream.fileno()}"
