# SPDX-License-Identifier: GPL-3.0-or-later
"""The checkout that the sequences test, and the releases, plugins and key services of a server product.

HOLDFAST_CHECKOUT names another checkout of the collection, in which `make venv` has run.
"""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys
import typing as t

from framework import ROOT
from framework.products import IS_VAULT, LIVE
from framework.sequence_teams import Team
from framework.single_server import transit_seal
from tools import live_server

CHECKOUT = pathlib.Path(os.environ.get("HOLDFAST_CHECKOUT") or ROOT).resolve()
ARCHIVE_CACHE = ROOT / ".state" / "cache"
LIVE_NAME = "vault" if IS_VAULT else "openbao"
PLUGINS = pathlib.Path(os.environ.get("BAO_PLUGINS", os.devnull))
OLD_PLUGIN, NEW_PLUGIN = "0.1.0", "0.2.0"


@dataclasses.dataclass(frozen=True)
class Product:
    """A server product. `home` gets its release files and its key service."""

    name: str
    program: str
    home: pathlib.Path

    @property
    def is_holdfast(self) -> bool:
        return self.name == "holdfast"

    def software(self, is_older: bool = False) -> dict[str, str]:
        """Return the variable that installs the product."""
        if self.is_holdfast:
            return {"holdfast_node_archive": _holdfast_archive()}
        program = _older_program() if is_older else self.program
        return {"holdfast_release": str(live_server.release(program, self.home))}

    @contextlib.contextmanager
    def key_service(self) -> t.Iterator[dict[str, str]]:
        """Run a key service, and give the settings of a transit seal."""
        try:
            with transit_seal(self.program, self.home / "transit") as settings:
                yield settings
        finally:
            shutil.rmtree(self.home / "transit")


def ldap_plugin(version: str) -> list[dict[str, str]]:
    """Return a value of holdfast_plugins."""
    path = PLUGINS / f"auth-ldap-{version}"
    checksum = hashlib.sha256(path.read_bytes()).hexdigest()
    return [{"name": "auth-ldap", "version": version, "src": str(path), "checksum": f"sha256:{checksum}"}]


def missing_for(team: Team) -> str:
    """Return the reason why this machine cannot provide what a team has, or ""."""
    if team.starts_older and not _older_program():
        return live_server.NONE_OLDER
    if "plugin" not in team.features:
        return ""
    if not all((PLUGINS / f"auth-ldap-{version}").is_file() for version in (OLD_PLUGIN, NEW_PLUGIN)):
        return f"no BAO_PLUGINS names a directory with auth-ldap-{OLD_PLUGIN} and auth-ldap-{NEW_PLUGIN}"
    return "" if shutil.which("slapd") else "slapd is not installed"


def _older_program() -> str:
    if program := os.environ.get("BAO_BIN_OLDER"):
        return program
    return live_server.vault(live_server.OLDER) if LIVE and IS_VAULT else ""


def _holdfast_archive() -> str:
    """Build the server of CHECKOUT, unless it is cached, and return the archive's path."""
    script = "import sys; from tools.local_cluster import build_archive; print(build_archive(sys.argv[1]))"
    return subprocess.check_output([sys.executable, "-c", script, ARCHIVE_CACHE], cwd=CHECKOUT, text=True).strip()
