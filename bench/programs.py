# SPDX-License-Identifier: Apache-2.0
"""The programs to benchmark: this checkout, installed as in production, or any compatible server."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from pathlib import Path

from bench.bench import ROOT, Server, ServerGroup

_PLACE = ROOT / ".state" / "bench" / f"installed-{sys.implementation.cache_tag}"


def installed() -> Path:
    """Install this checkout's wheel for this Python with pip, which compiles it. Return the program's path."""
    pip = [str(_PLACE / "venv" / "bin" / "python"), "-m", "pip", "--quiet", "--disable-pip-version-check"]
    shutil.rmtree(_PLACE / "wheel", ignore_errors=True)
    build = [
        sys.executable,
        "-m",
        "pip",
        "--quiet",
        "wheel",
        "--no-deps",
        "-w",
        str(_PLACE / "wheel"),
        str(ROOT / "node"),
    ]
    subprocess.run(build, check=True)
    (wheel,) = (_PLACE / "wheel").glob("*.whl")
    if not (_PLACE / "ready").exists():
        shutil.rmtree(_PLACE / "venv", ignore_errors=True)
        subprocess.run([sys.executable, "-m", "venv", str(_PLACE / "venv")], check=True)
    subprocess.run([*pip, "install", str(wheel)], check=True)
    subprocess.run([*pip, "install", "--force-reinstall", "--no-deps", str(wheel)], check=True)
    (_PLACE / "ready").touch()
    return _PLACE / "venv" / "bin" / "holdfast"


class ProgramCluster(ServerGroup):
    """A cluster whose servers run `program`."""

    def __init__(self, program: Path, folder: Path, tls: tuple[Path, Path] | None) -> None:
        super().__init__(folder, tls)
        self.program = program
        self.raft_settings: dict[str, str] = {}

    def configured(self, node_id: str, data: Path | None = None) -> Server:
        """Return a server that is not started yet.

        OpenBao and Vault need an existing data directory, and Vault needs `disable_mlock`.
        """
        server = self.servers[node_id] = Server(self.folder / node_id, node_id, data, self.tls)
        server.data.mkdir(mode=0o700, parents=True, exist_ok=True)
        settings = {"disable_mlock": True, "unsafe_allow_api_audit_creation": True}
        configuration = {**json.loads(server.config.read_text()), **settings}
        configuration["storage"]["raft"].update(self.raft_settings)
        configuration["listener"]["tcp"].update(self.listener)
        server.config.write_text(json.dumps(configuration))
        server.program = [str(self.program)]
        server.environment = dict.fromkeys(("PYTHONPATH", "PYTHONDONTWRITEBYTECODE"), "")  # Only tests set these.
        server.token = self.token
        return server

    def add(self, node_id: str, data: Path | None = None) -> Server:
        """Start and return a server."""
        server = self.configured(node_id, data)
        server.start()
        return server
