# SPDX-License-Identifier: GPL-3.0-or-later
"""The files of this checkout, which may be a clone or an unpacked source archive."""

from __future__ import annotations

import contextlib
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[1]


def collections_path() -> pathlib.Path:
    """Return the directory to use as ANSIBLE_COLLECTIONS_PATH. Create the symlink in it if necessary."""
    if ROOT.parts[-3:] == ("ansible_collections", "holdfast", "raft"):
        return ROOT.parents[2]
    link = ROOT / "build" / "ansible_collections" / "holdfast" / "raft"
    link.parent.mkdir(parents=True, exist_ok=True)
    with contextlib.suppress(FileExistsError):
        link.symlink_to("../../..")
    return ROOT / "build"
