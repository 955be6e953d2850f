# SPDX-License-Identifier: GPL-3.0-or-later
"""Archives of other versions of holdfast than the one in this checkout."""

from __future__ import annotations

import json
import pathlib
import platform
import shutil
import subprocess
import sys

from holdfast import __version__

from framework import ROOT


def faulty_archive(home: pathlib.Path, old: str, new: str) -> str:
    """Build an archive from this checkout's sources, with each `old` replaced by `new`."""
    return _changed_archive(home, {old: new})


def next_format_archive(home: pathlib.Path, version: str = __version__) -> str:
    """Build an archive of an invented next data format, for which the paths of token roles are new."""
    changes = {"\nFORMAT = 7 ": "\nFORMAT = 8 ", "create/:role_name=u": "", "roles/:role_name=rud": ""}
    return _changed_archive(home, {**changes, f'"{__version__}"': f'"{version}"'})


def _changed_archive(home: pathlib.Path, changes: dict[str, str]) -> str:
    for part in ("node", "roles"):
        shutil.copytree(ROOT / part, home / part, ignore=shutil.ignore_patterns("tests", ".*", "__pycache__"))
    sources = [home / "node" / "pyproject.toml", *(home / "node" / "src").rglob("*.py")]
    for old, new in changes.items():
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
