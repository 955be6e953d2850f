# SPDX-License-Identifier: GPL-3.0-or-later
"""A test that missing Python versions are reported and do not fail the run."""

from __future__ import annotations

import pathlib
import subprocess
import sys

PROGRAM = pathlib.Path(__file__).resolve().parents[3] / "tools" / "ci" / "pythons.py"


def test_each_missing_python_is_named(tmp_path: pathlib.Path) -> None:
    """One version is on PATH only as a broken shim, as with a version manager."""
    own = f"{sys.version_info.major}.{sys.version_info.minor}"
    others = [version for version in ("3.11", "3.12", "3.13", "3.14") if version != own]
    name = tmp_path / f"python{others[0]}"
    name.write_text("#!/bin/sh\nexit 127\n")
    name.chmod(0o700)
    done = subprocess.run([sys.executable, str(PROGRAM)], env={"PATH": str(tmp_path)}, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert done.stdout.splitlines() == [f"python{version}: skipped, it is not on this machine" for version in others]
