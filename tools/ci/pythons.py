# SPDX-License-Identifier: GPL-3.0-or-later
"""`python -m tools.ci.pythons [VERSION…]` runs the README's two commands on other Pythons, by default on the oldest.

They run in a copy without .git, in a path with a space. A missing Python is installed from conda-forge.
"""

from __future__ import annotations

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from tools import checkout, live_server
from tools.local_cluster import free_base

VERSIONS = ("3.11", "3.12", "3.13", "3.14", "3.15")
TARGETS = ("test", "cluster", "clean")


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


def installed(version: str) -> str:
    """Return the path of an interpreter of this version. Install it if necessary, or raise OSError."""
    place = live_server.PLACE.with_name(f"python-{version}")
    return interpreter(version) or live_server.from_conda_forge(place, f"python{version}", f"python={version}")


def passes(python: str) -> bool:
    """Return whether the make targets succeed with this interpreter."""
    own_settings = ("MAKE", "MFLAGS", "HOLDFAST_", "PYTHONPATH")
    environment = {name: value for name, value in os.environ.items() if not name.startswith(own_settings)}
    environment["HOLDFAST_BASE_PORT"] = str(free_base())
    with tempfile.TemporaryDirectory(prefix="holdfast source ") as directory:
        checkout.copy(checkout.files(), pathlib.Path(directory))
        statuses = [
            subprocess.run(["make", target, f"PYTHON={python}"], cwd=directory, env=environment, check=False).returncode
            for target in TARGETS
        ]
    return not any(statuses)


def main(versions: list[str]) -> int:
    """Return 0 if the commands passed on each version that is available."""
    if unknown := [version for version in versions if version not in VERSIONS]:
        sys.exit(f"Python {unknown[0]} is not supported. Name some of {', '.join(VERSIONS)}")
    failed = []
    for version in versions or VERSIONS[:1]:
        try:
            python = installed(version)
        except OSError as error:
            print(f"python{version}: skipped, {error}", flush=True)
            continue
        if not passes(python):
            failed.append(version)
    if failed:
        print(f"The README's commands failed on Python {', '.join(failed)}", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
