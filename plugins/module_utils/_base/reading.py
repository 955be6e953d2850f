# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Hashing of files, and parsing of text that may not be JSON."""

from __future__ import annotations

import hashlib
import json
import os
import typing as t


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
