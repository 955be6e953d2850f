# SPDX-License-Identifier: GPL-3.0-or-later
"""A runner for the server's unit tests on every other supported Python version that is installed.

Run it with `python -m tools.ci.pythons`. Each version gets a venv in .state/pythons/, which is recreated when node/pyproject.toml
changes. Missing versions are reported and skipped.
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
    """Return the path of a working interpreter of this version outside the current venv, or "" if there is none."""
    own = pathlib.Path(sys.prefix) / "bin"
    search = os.pathsep.join(part for part in os.environ["PATH"].split(os.pathsep) if pathlib.Path(part) != own)
    found = shutil.which(f"python{version}", path=search)
    if found is None:
        return ""
    # A version manager puts shims on PATH even for versions that are not active.
    runs = subprocess.run([found, "-c", "import ensurepip, venv"], capture_output=True, check=False).returncode == 0
    return found if runs else ""


def venv(version: str, python: str) -> pathlib.Path:
    """Return the interpreter of a venv with the server and its test dependencies. Create the venv if necessary."""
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
    """Return 0 if the tests passed on every installed Python version."""
    failed = []
    for version in VERSIONS:
        if version == f"{sys.version_info.major}.{sys.version_info.minor}":
            continue  # The main test run already covers this version.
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
