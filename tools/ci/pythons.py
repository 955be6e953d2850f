# SPDX-License-Identifier: GPL-3.0-or-later
"""`python -m tools.ci.pythons`: the node's unit tests on every other Python of this machine that the node supports.

Each gets a venv in .state/pythons/, made again when node/pyproject.toml changes. One that is not there is named and left out.
"""

from __future__ import annotations

import hashlib
import os
import pathlib
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
NODE = ROOT / "node"
VERSIONS = ("3.11", "3.12", "3.13", "3.14")


def interpreter(version: str) -> str:
    """The path of pythonVERSION outside the venv that runs this; empty where there is none that runs."""
    own = pathlib.Path(sys.prefix) / "bin"
    search = os.pathsep.join(part for part in os.environ["PATH"].split(os.pathsep) if pathlib.Path(part) != own)
    found = shutil.which(f"python{version}", path=search)
    if found is None:
        return ""
    # A version manager leaves names on PATH that only say which versions it has.
    runs = subprocess.run([found, "-c", "import ensurepip, venv"], capture_output=True, check=False).returncode == 0
    return found if runs else ""


def venv(version: str, python: str) -> pathlib.Path:
    """The interpreter of a venv with the node and what its tests need."""
    place = ROOT / ".state" / "pythons" / version
    mark, inside = place / "made-of", place / "bin" / "python"
    made_of = hashlib.sha256((NODE / "pyproject.toml").read_bytes()).hexdigest()
    if not mark.exists() or mark.read_text() != made_of:
        shutil.rmtree(place, ignore_errors=True)
        subprocess.run([python, "-m", "venv", str(place)], check=True)
        command = [str(inside), "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "-e", f"{NODE}[dev]"]
        subprocess.run(command, check=True)
        mark.write_text(made_of)
    return inside


def main() -> int:
    """0 when all tests passed on every Python that there is."""
    failed = []
    for version in VERSIONS:
        if version == f"{sys.version_info.major}.{sys.version_info.minor}":
            continue  # the tests before these ran on it
        python = interpreter(version)
        if not python:
            print(f"python{version}: skipped, it is not on this machine", flush=True)
            continue
        print(f"python{version}: unit tests of the node", flush=True)
        try:
            command = [str(venv(version, python)), "-m", "pytest", "-q", *(sys.argv[1:] or ["tests/unit"])]
        except subprocess.CalledProcessError as exc:
            print(f"python{version}: its venv could not be made: {' '.join(map(str, exc.cmd))} ended with {exc.returncode}", flush=True)
            failed.append(version)
            continue
        if subprocess.run(command, cwd=NODE, check=False).returncode:
            failed.append(version)
    if failed:
        print(f"the node's unit tests failed on Python {', '.join(failed)}", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
