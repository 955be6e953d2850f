# SPDX-License-Identifier: GPL-3.0-or-later
"""Helpers for running the playbook drill with a single real server.

The playbook treats it as a systemd service that others installed.
"""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import typing as t

import pytest

from framework import ROOT
from framework.single_server import PROGRAMS, SingleServer
from framework.waiting import until
from tools.checkout import collections_path

needs_bwrap = pytest.mark.skipif(not shutil.which("bwrap"), reason="bubblewrap is not installed")
SECRETS = 4  # The number that `fill` leaves readable.
VALUE = "planted-5c1e-value"


def fill(server: SingleServer) -> None:
    """Write secrets to both versions of the KV engine, with awkward names, and with deleted and destroyed versions."""
    server.request("POST", "sys/mounts/one", {"type": "kv"}).raise_for_status()
    server.request("POST", "sys/mounts/team/two", {"type": "kv", "options": {"version": "2"}}).raise_for_status()
    for path in ("a", "deep/er/b%20%3F%23%25%C3%A4"):
        server.request("POST", f"one/{path}", {"v": VALUE}).raise_for_status()
    until(lambda: server.request("POST", "team/two/data/kept", {"data": {"v": VALUE}}).ok)
    for path in ("kept", "kept/below", "deleted", "destroyed"):
        server.request("POST", f"team/two/data/{path}", {"data": {"v": path}}).raise_for_status()
    server.request("DELETE", "team/two/data/deleted").raise_for_status()
    server.request("POST", "team/two/destroy/destroyed", {"versions": [1]}).raise_for_status()


def save(server: SingleServer, path: pathlib.Path) -> pathlib.Path:
    response = server.request("GET", "sys/storage/raft/snapshot")
    response.raise_for_status()
    path.write_bytes(response.content)
    return path


def descendants(pid: int) -> dict[int, str]:
    """Return the command line of each descendant of a process, with parents before their children."""
    children: dict[int, dict[int, str]] = {}
    for directory in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            parent = int((directory / "stat").read_text().rpartition(")")[2].split()[1])
            children.setdefault(parent, {})[int(directory.name)] = (
                (directory / "cmdline").read_text(errors="replace").replace("\0", " ")
            )
    found, pending = {}, [pid]
    while pending:
        own = children.get(pending.pop(), {})
        found.update(own)
        pending += own
    return found


def is_running(pid: int) -> bool:
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


class Drill:
    """A run of the playbook. Its temporary files, and those of the host, are below `scratch`."""

    playbook = "drill"
    collections = ""  # Another version of the collection.

    def __init__(self, server: SingleServer, home: pathlib.Path, *arguments: str, **variables: object) -> None:
        self.scratch, tools = home / "scratch", home / "bin"
        for directory in (self.scratch, tools):
            directory.mkdir(exist_ok=True)
        # ansible-core 2.22 puts a socket into TMPDIR, and a socket's path must be short.
        short_path = pathlib.Path(tempfile.mkdtemp(dir=home.parent)) / "tmp"
        short_path.symlink_to(self.scratch)
        (tools / "systemctl").write_text(
            "#!/bin/sh\n"
            f"echo 'ExecStart={{ path={server.program} ; argv[]=server -config={server.home}/server.json ; }}'\n"
        )
        (tools / "systemctl").chmod(0o755)
        given = {
            "ansible_connection": "local",
            "ansible_python_interpreter": sys.executable,
            "ansible_remote_tmp": self.scratch,
            "holdfast_home": server.home,
            "holdfast_service": "server",
            "holdfast_seal": server.seal,
            "holdfast_node_become": False,
            "holdfast_node_archive_cache": ROOT / ".state" / "cache",
        }
        inventory = {
            "holdfast": {"vars": {**given, **variables}, "hosts": {"n1": {"holdfast_node_api_addr": server.url}}}
        }
        (home / "hosts.json").write_text(json.dumps(inventory, default=str))
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("BAO_", "VAULT_"))} | {
            "ANSIBLE_COLLECTIONS_PATH": self.collections or str(collections_path()),
            "ANSIBLE_HOME": str(home),
            "ANSIBLE_NOCOLOR": "1",
            "ANSIBLE_SHOW_CUSTOM_STATS": "1",
            "ANSIBLE_CALLBACK_RESULT_FORMAT": "json",
            "ANSIBLE_PIPELINING": "0",
            "PATH": f"{tools}:{os.environ['PATH']}",
            "TMPDIR": str(short_path),
        }
        command = [
            PROGRAMS / "ansible-playbook",
            "-i",
            home / "hosts.json",
            f"holdfast.raft.{self.playbook}",
            *arguments,
        ]
        self._log = home / "output"
        with self._log.open("wb") as log:
            self.process = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    @property
    def output(self) -> str:
        return self._log.read_text()

    def report(self, verdict: str = "passed") -> dict[str, t.Any]:
        """Wait for the run, check its verdict and exit status, and return holdfast_result_drill."""
        status = self.process.wait()
        assert "RUN: " in self.output, self.output
        report = json.JSONDecoder().raw_decode(self.output.split("RUN: ")[-1])[0]["holdfast_result_drill"]
        assert (report["verdict"], bool(status)) == (verdict, verdict in ("failed", "refused")), self.output
        self._check_end()
        return dict(report)

    def _check_end(self) -> None:
        """Check that the run has left no temporary file, and that this version uses nothing deprecated."""
        assert not list(self.scratch.iterdir())
        assert self.collections or "DEPRECATION WARNING" not in self.output, self.output


class RecoverSecrets(Drill):
    playbook = "recover_secrets"

    def finish(self, fails: bool = False) -> str:
        """Wait for the run, and return its output on one line."""
        assert bool(self.process.wait()) == fails, self.output
        self._check_end()
        return " ".join(self.output.split())
