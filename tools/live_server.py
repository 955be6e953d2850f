# SPDX-License-Identifier: GPL-3.0-or-later
"""`python tools/live_server.py` prints the program of an OpenBao or a Vault for tests: that of BAO_BIN, else a Vault of conda-forge.

With C(older) it prints that of an earlier release, to upgrade from: that of BAO_BIN_OLDER, else a Vault, where BAO_BIN names none.
A Vault is installed once, where there is micromamba or conda. Where there is neither, it prints nothing, and says why.
"""

from __future__ import annotations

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
PLACE = pathlib.Path(__file__).resolve().parents[1] / ".state" / "gates" / "vault"
NONE = "no BAO_BIN names the program of an OpenBao or a Vault, and there is no micromamba or conda to install one"
NONE_OLDER = "no BAO_BIN_OLDER names the program of an earlier release than that of BAO_BIN"


def program(older: bool = False) -> str:
    """Its path; empty where there is none."""
    given = os.environ.get("BAO_BIN_OLDER" if older else "BAO_BIN", "")
    if given or (older and os.environ.get("BAO_BIN")):
        return given
    return vault(OLDER if older else VERSION)


def vault(version: str = VERSION) -> str:
    """The program of a Vault of conda-forge; empty where it is not to be had."""
    if not (_conda() or PLACE.exists()):
        return ""
    try:
        return installed(version)
    except OSError as exc:
        print(exc, file=sys.stderr)
        return ""


def installed(version: str) -> str:
    """The program of a Vault of conda-forge. Raises OSError."""
    place = PLACE if version == VERSION else PLACE.with_name(f"vault-{version}")
    if not (place / "bin" / "vault").exists():
        command = [_conda(), "create", "--yes", "--quiet", "--override-channels", "-c", "conda-forge", "-p", str(place), f"vault={version}"]
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        if done.returncode:
            raise OSError(f"Vault cannot be installed from conda-forge: {done.stdout.strip()[-500:]}")
    return str(place / "bin" / "vault")


def _conda() -> str:
    return shutil.which("micromamba") or shutil.which("conda") or ""


def release(program: str, place: pathlib.Path) -> pathlib.Path:
    """The program in a file of the form and name in which its makers publish it."""
    said = subprocess.run([program, "version"], capture_output=True, text=True, check=True).stdout
    version = re.search(r"v(\d+\.\d+\.\d+[0-9A-Za-z.+~-]*)", said)
    if version is None:
        raise ValueError(f"{program} does not say its version: {said}")
    path = place / f"{pathlib.Path(program).name}_{version.group(1)}_linux_{platform.machine()}.zip"
    if not path.exists():
        with zipfile.ZipFile(path, "w") as packed:  # not made smaller, which would take long
            packed.write(program, pathlib.Path(program).name)
    return path


if __name__ == "__main__":
    older = "older" in sys.argv[1:]
    path = program(older)
    none = NONE_OLDER if older and os.environ.get("BAO_BIN") else NONE
    print(path or none, file=sys.stdout if path else sys.stderr)
