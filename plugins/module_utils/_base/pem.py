# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The reader of PEM files. Only the blocks that it finds go to a server or to OpenSSL.

Go, OpenSSL and cryptography each overlook other blocks: those after a byte order mark, those that are indented, or
those of a file that was appended without a line end.
"""

from __future__ import annotations

import os
import re
import typing as t

from . import secret_files
from .errors import KeyStoreError
from .reading import decode

# The ends of the labels of each kind of block.
CERTIFICATE = ("CERTIFICATE",)
KEY = ("PRIVATE KEY", "EC PARAMETERS")
ANY = ("",)
JOIN_FIELDS = {"leader_ca_cert": CERTIFICATE, "leader_client_cert": CERTIFICATE, "leader_client_key": KEY}

MISREAD = "has a byte order mark or other characters before a BEGIN line, so that the server would not read that block"
PLAIN_FORM = "as UTF-8 without a byte order mark, with each BEGIN at the start of a line"

BEGIN = "-----BEGIN "
COMMENT = re.compile(r"(?m)^[ \t\ufeff]*#.*")
BLOCK = re.compile(
    r"-----BEGIN (?!TRUSTED )(?P<label>[A-Z0-9 ]+)-----"
    r"(?P<headers>\s*Proc-Type: \S+\s+DEK-Info: \S+)?"  # Only a key with a passphrase has these.
    r"(?P<body>[A-Za-z0-9+/=\s]+)"
    r"-----END (?P=label)-----"
)
CLEAN = re.compile(r"(?:\n*-----BEGIN [A-Z0-9 ]+-----\n(?:[A-Za-z0-9+/=]{1,76}\n)+-----END [A-Z0-9 ]+-----$)+\n*", re.M)


class Block(t.NamedTuple):
    """One PEM block. `body` is its base64 without white space."""

    label: str
    headers: tuple[str, ...]
    body: str

    def __str__(self) -> str:
        headers = [*self.headers, ""] if self.headers else []
        body = re.findall(".{1,64}", self.body)
        lines = [f"{BEGIN}{self.label}-----", *headers, *body, f"-----END {self.label}-----"]
        return "\n".join(lines) + "\n"


def blocks(text: str, kind: tuple[str, ...] = CERTIFICATE) -> list[Block]:
    """Return the blocks of one kind, whatever surrounds them. A line that begins with # is a comment."""
    matching = []
    for match in BLOCK.finditer(_without_comments(text)):
        if match["label"].endswith(kind):
            headers = re.findall(r"\S+: \S+", match["headers"] or "")
            matching.append(Block(match["label"], tuple(headers), "".join(match["body"].split())))
    return matching


def only(text: str, kind: tuple[str, ...] = CERTIFICATE) -> str:
    """Return the blocks of one kind in the form that every program reads. A text with nothing else stays as it is."""
    wanted = blocks(text, kind)
    if len(wanted) == text.count(BEGIN) and CLEAN.fullmatch(text):
        return text
    return "".join(map(str, wanted))


def read(path: str | os.PathLike[str]) -> str:
    """Return the certificates in a file, or "" if it cannot be read."""
    try:
        return only(decode(secret_files.read(os.fspath(path))))
    except (OSError, KeyStoreError):
        return ""


def is_damaged(text: str) -> bool:
    """Return whether a block begins that cannot be read, such as one that was cut off."""
    return _without_comments(text).count(BEGIN) > len(blocks(text, ANY))


def is_misread_by_go(path: str) -> bool:
    """Return whether OpenBao and Vault would overlook a block in a file that they read themselves."""
    if not os.path.isfile(path) or not os.access(path, os.R_OK):
        return False
    with open(path, "rb") as stream:
        content = stream.read()
    begins = re.findall(rb"(?m)^-----BEGIN [A-Z0-9 ]+-----[ \t\r]*$", content)
    return len(begins) < len(blocks(decode(content), ANY))


def _without_comments(text: str) -> str:
    return COMMENT.sub("", text.replace("\r", "\n"))
