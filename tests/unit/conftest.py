# SPDX-License-Identifier: GPL-3.0-or-later
"""Test setup that makes ansible_collections.holdfast.raft importable from any checkout location."""

from __future__ import annotations

import importlib.util
import pathlib
import sys
import typing as t

ROOT = pathlib.Path(__file__).resolve().parents[2]

# The parent directory of ansible_collections.
COLLECTIONS = ROOT.parents[2] if ROOT.parts[-3:] == ("ansible_collections", "holdfast", "raft") else ROOT / "build"

if importlib.util.find_spec("ansible_collections") is None:
    link = COLLECTIONS / "ansible_collections" / "holdfast" / "raft"
    if COLLECTIONS == ROOT / "build" and not link.is_symlink():
        link.parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to("../../..")
    sys.path.insert(0, str(COLLECTIONS))


def program(*place: str) -> t.Any:
    """Import a standalone script from the checkout and return it as a module."""
    spec = importlib.util.spec_from_file_location(pathlib.Path(place[-1]).stem, ROOT.joinpath(*place))
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
