# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Decoding and hashing of files, and parsing of text that may not be JSON."""

from __future__ import annotations

import codecs
import hashlib
import json
import os
import typing as t


def decode(content: bytes, errors: str = "replace") -> str:
    """Return the text of a user's file in UTF-8 or UTF-16, without its byte order mark.

    What counts in these files is ASCII, so a note in another encoding is no error.
    """
    return without_mark(content.decode(json.detect_encoding(content), errors))


def without_mark(text: str) -> str:
    """Drop the byte order mark from the start of a text, which Ansible's lookups keep."""
    return text.lstrip("\ufeff")


def encode_like(text: str, model: bytes) -> bytes:
    """Return `text` in the encoding of `model`. This reverses `decode(model, "surrogateescape")`."""
    if model.startswith(codecs.BOM_UTF16_BE):  # The codec utf-16 writes this machine's byte order.
        return codecs.BOM_UTF16_BE + text.encode("utf-16-be", "surrogateescape")
    return text.encode(json.detect_encoding(model), "surrogateescape")


def file_digest(path: str | os.PathLike[str], algorithm: str = "sha256") -> str:
    """Return a file's hash in hexadecimal, without holding the file in memory. Raises OSError."""
    digest = hashlib.new(algorithm)
    with open(path, "rb") as stream:
        while piece := stream.read(1 << 20):
            digest.update(piece)
    return digest.hexdigest()


def json_or_none(text: str | bytes) -> t.Any:
    """Return the value of a JSON text, or None if it is invalid."""
    try:
        return json.loads(text)
    except ValueError:
        return None
