# SPDX-License-Identifier: GPL-3.0-or-later
"""A Python that is missing is named, and costs nothing."""

from __future__ import annotations

import pathlib
import subprocess
import sys

PROGRAM = pathlib.Path(__file__).resolve().parents[2] / "tools" / "ci" / "pythons.py"


def test_each_missing_python_is_named(tmp_path: pathlib.Path) -> None:
    """One is on PATH in name only, as those of a version manager are."""
    own = f"{sys.version_info.major}.{sys.version_info.minor}"
    others = [version for version in ("3.11", "3.12", "3.13", "3.14") if version != own]
    name = tmp_path / f"python{others[0]}"
    name.write_text("#!/bin/sh\nexit 127\n")
    name.chmod(0o700)
    done = subprocess.run([sys.executable, str(PROGRAM)], env={"PATH": str(tmp_path)}, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert done.stdout.splitlines() == [f"python{version}: skipped, it is not on this machine" for version in others]
