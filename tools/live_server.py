# SPDX-License-Identifier: GPL-3.0-or-later
"""A script that prints the path of an OpenBao or Vault binary for tests.

It uses BAO_BIN if that is set. Otherwise it installs Vault from conda-forge once, with micromamba or conda. With the
argument `older`, it prints an earlier release for upgrade tests: BAO_BIN_OLDER, or an older Vault if BAO_BIN is also
unset.
With `vault`, it prints Vault in any case.

If no binary is available, it prints only the reason, on standard error.
"""

from __future__ import annotations

import fcntl
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import zipfile

VERSION = "2.0.1"
OLDER = "1.21.4"
SEAWEEDFS = "4.18"
PLACE = pathlib.Path(__file__).resolve().parents[1] / ".state" / "gates" / "vault"
NONE = "no BAO_BIN names the program of an OpenBao or a Vault, and there is no micromamba or conda to install one"
NONE_OLDER = "no BAO_BIN_OLDER names the program of an earlier release than that of BAO_BIN"


def program(older: bool = False) -> str:
    """Return the path of the binary, or "" if none is available."""
    given = os.environ.get("BAO_BIN_OLDER" if older else "BAO_BIN", "")
    if given or (older and os.environ.get("BAO_BIN")):
        return given
    return vault(OLDER if older else VERSION)


def vault(version: str = VERSION) -> str:
    """Return the path of a Vault binary from conda-forge, or "" if it cannot be installed."""
    if not (_conda() or PLACE.exists()):
        return ""
    try:
        return installed(version)
    except OSError as exc:
        print(exc, file=sys.stderr)
        return ""


def installed(version: str) -> str:
    """Install Vault from conda-forge if necessary, and return the binary's path. Raise OSError on failure."""
    place = PLACE if version == VERSION else PLACE.with_name(f"vault-{version}")
    return from_conda_forge(place, "vault", f"vault={version}")


def from_conda_forge(place: pathlib.Path, program: str, *packages: str) -> str:
    """Install packages in `place` unless it already has `program`, and return that program's path.

    Raise OSError on failure.
    """
    place.parent.mkdir(parents=True, exist_ok=True)
    with place.with_name(f"{place.name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Tests run in parallel.
        if not (place / "bin" / program).exists():
            if not _conda():
                raise OSError(f"there is no micromamba or conda to install {program}")
            command = [
                _conda(),
                "create",
                "--yes",
                "--quiet",
                "--override-channels",
                "-c",
                "conda-forge",
                "-p",
                str(place),
                *packages,
            ]
            done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
            if done.returncode:
                raise OSError(f"{program} cannot be installed from conda-forge: {done.stdout.strip()[-500:]}")
    return str(place / "bin" / program)


def seaweedfs() -> str:
    """Return the path of SeaweedFS, an S3 server, or "" if there is no micromamba or conda to install it."""
    return from_conda_forge(PLACE.with_name("seaweedfs"), "weed", f"seaweedfs={SEAWEEDFS}") if _conda() else ""


def oldest_python() -> str:
    """Return the path of Python 3.9, the oldest that hosts may have.

    Return "" if there is no micromamba or conda to install it.
    """
    return from_conda_forge(PLACE.with_name("python-3.9"), "python3.9", "python=3.9") if _conda() else ""


def _conda() -> str:
    return shutil.which("micromamba") or shutil.which("conda") or ""


def release(program: str, place: pathlib.Path) -> pathlib.Path:
    """Pack the binary into a zip file in `place`, named like an official release, and return the file's path."""
    said = subprocess.run([program, "version"], capture_output=True, text=True, check=True).stdout
    version = re.search(r"v(\d+\.\d+\.\d+[0-9A-Za-z.+~-]*)", said)
    if version is None:
        raise ValueError(f"{program} does not say its version: {said}")
    name = "bao" if said.startswith("OpenBao") else "vault"
    path = place / f"{name}_{version.group(1)}_linux_{platform.machine()}.zip"
    if not path.exists():
        with zipfile.ZipFile(path, "w") as packed:  # Compression would be slow.
            packed.write(program, name)
    return path


if __name__ == "__main__":
    older = "older" in sys.argv[1:]
    path = vault() if "vault" in sys.argv[1:] else program(older)
    none = NONE_OLDER if older and os.environ.get("BAO_BIN") else NONE
    print(path or none, file=sys.stdout if path else sys.stderr)
