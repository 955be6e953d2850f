# SPDX-License-Identifier: GPL-3.0-or-later
"""Archives of other versions of holdfast than the one in this checkout."""

from __future__ import annotations

import json
import pathlib
import platform
import shutil
import subprocess
import sys

import pytest
from released.versions import COMMITS

from framework import ROOT

RELEASE_0_2 = COMMITS["0.2.0"]


def unpack_release_0_2(home: pathlib.Path, *folders: str) -> None:
    """Unpack version 0.2.0 from this checkout's history, or skip the test."""
    sources = subprocess.run(["git", "archive", RELEASE_0_2, *folders], cwd=ROOT, capture_output=True, check=False)
    if sources.returncode:
        pytest.skip("this checkout lacks the history with the release 0.2.0")
    subprocess.run(["tar", "-x", "-C", home], input=sources.stdout, check=True)


def release_0_2_archive(home: pathlib.Path) -> str:
    """Build the archive of holdfast 0.2.0."""
    unpack_release_0_2(home, "node", "roles")
    return _build(home, home / "cache")


def faulty_archive(home: pathlib.Path, old: str, new: str) -> str:
    """Build an archive from this checkout's sources, with each `old` replaced by `new`."""
    for part in ("node", "roles"):
        shutil.copytree(ROOT / part, home / part, ignore=shutil.ignore_patterns("tests", ".*", "__pycache__"))
    sources = [home / "node" / "pyproject.toml", *(home / "node" / "src").rglob("*.py")]
    found = [path for path in sources if old in path.read_text()]
    assert found, f"the sources have no {old}"
    for path in found:
        path.write_text(path.read_text().replace(old, new))
    return _build(home, ROOT / ".state" / "cache")


def _build(home: pathlib.Path, cache: pathlib.Path) -> str:
    command = [
        sys.executable,
        str(home / "roles" / "holdfast_node" / "files" / "build_archive.py"),
        "--source",
        str(home / "node"),
    ]
    target = f"cp3{sys.version_info[1]}-{platform.machine()}-{''.join(platform.libc_ver())}"
    return str(json.loads(subprocess.check_output([*command, "--target", target, "--cache", str(cache)]))["path"])
