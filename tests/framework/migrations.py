# SPDX-License-Identifier: GPL-3.0-or-later
"""Two local clusters in one inventory, with the groups and names of docs/operate/migrate.md."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import typing as t

import requests

from framework import ROOT
from framework.processes import FAST
from tools import live_server
from tools.local_cluster import LocalCluster

NAMES = {"old": "legacy", "holdfast": "production"}
COMMANDS = [
    shlex.split(line)
    for block in re.findall(r"(?ms)^```console\n(.*?)^```", (ROOT / "docs/operate/migrate.md").read_text())
    for line in block.splitlines()
]
BUILD, CHECK, MOVE, BACK = (command[3:] for command in COMMANDS)
VALUE = "a-value-that-no-output-shows"


class Side:
    """One of the two clusters. `program` is the binary of OpenBao or Vault, or "" for holdfast."""

    def __init__(
        self, place: pathlib.Path, group: str, program: str, servers: int, archive: str, **variables: t.Any
    ) -> None:
        self.local = LocalCluster(place / group)
        self.home = place / group / "cluster"
        self.hosts = {f"{group}{n}": {"holdfast_node_api_addr": self.local.url(f"n{n}")} for n in range(1, servers + 1)}
        package: dict[str, t.Any] = {"holdfast_node_archive": archive}
        if program:
            release = live_server.release(program, place.parent)
            package = {"holdfast_release": str(release), "holdfast_node_storage_settings": FAST}
        self.variables = {
            "holdfast_cluster_name": NAMES[group],
            "holdfast_local_dir": str(self.home),
            **package,
            **variables,
        }

    def call(self, method: str, path: str, **body: t.Any) -> t.Any:
        """Send a request with the stored root token, and return the response's JSON."""
        response = self.local.session().request(
            method, f"{self.local.url('n1')}/v1/{path}", json=body or None, timeout=60
        )
        assert response.ok, response.text
        return response.json() if response.content else {}

    def serves(self) -> bool:
        """Return whether any server is unsealed and has the old cluster's secrets engine."""
        for host in self.hosts.values():
            with contextlib.suppress(requests.ConnectionError):
                health = (
                    self.local.session().get(f"{host['holdfast_node_api_addr']}/v1/sys/seal-status", timeout=60).json()
                )
                if not health["sealed"]:
                    mounts = self.local.session().get(f"{host['holdfast_node_api_addr']}/v1/sys/mounts", timeout=60)
                    # After a restore, its own token is gone.
                    if mounts.status_code == 403 or "app/" in mounts.json().get("data", ()):
                        return True
        return False

    def stop(self) -> None:
        for host in self.hosts:
            if (self.home / "run" / host / "state.json").exists():
                self.local.stop(host)


class Pair:
    """An old and a new cluster, and the controller that runs the playbooks."""

    def __init__(self, place: pathlib.Path, old: Side, new: Side) -> None:
        self.place, self.old, self.new = place, old, new
        self.environment = {"ANSIBLE_STDOUT_CALLBACK": "default", "PYTHONUNBUFFERED": "1"}

    def start(self, *arguments: str) -> subprocess.Popen[str]:
        shared = {
            "ansible_connection": "local",
            "ansible_python_interpreter": sys.executable,
            "holdfast_node_archive_cache": str(ROOT / ".state" / "cache"),
        }
        groups = {
            group: {"hosts": side.hosts, "vars": {**shared, **side.variables}}
            for group, side in zip(NAMES, (self.old, self.new))
        }
        if not (self.place / "hosts.yml").exists():
            (self.place / "hosts.yml").write_text(json.dumps(groups))
        return subprocess.Popen(
            [str(self.new.local.programs / COMMANDS[0][0]), *COMMANDS[0][1:3], *arguments],
            cwd=self.place,
            env={**self.new.local.environment, **self.environment},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        )

    def run(self, *arguments: str, fails: bool = False) -> str:
        """Run a playbook, and return its output as one line. The output must contain no secret."""
        process = self.start(*arguments)
        output = process.communicate()[0]
        assert bool(process.returncode) == fails, output
        keys = json.loads(self.old.local.shares_file.read_text())
        secrets = [VALUE, keys["root_token"], *(keys.get("keys_base64") or keys["recovery_keys_base64"])]
        assert [secret for secret in secrets if secret in output] == []
        assert "Traceback" not in output
        return " ".join(output.split())

    def kill(self, at: str, *arguments: str) -> None:
        """Run a playbook, and kill it when it announces the play or task `at`."""
        with self.start(*arguments) as process:
            seen = []
            for line in process.stdout or ():
                seen.append(line)
                if f"[{at}]" in line:
                    os.killpg(process.pid, signal.SIGKILL)
                    break
        assert f"[{at}]" in seen[-1], "".join(seen)
        assert not (self.old.serves() and self.new.serves())

    def build(self) -> None:
        """Build both clusters, and give the old one a secret with two versions, a policy and a user."""
        for process in [self.start(*BUILD, "-e", "holdfast_group=old"), self.start(*BUILD)]:
            output = process.communicate()[0]
            assert process.returncode == 0, output
        self.old.call("POST", "sys/mounts/app", type="kv", options={"version": "2"})
        self.old.call("POST", "sys/auth/userpass", type="userpass")
        self.old.call("POST", "sys/policies/acl/app", policy='path "app/*" { capabilities = ["read"] }')
        self.old.call("POST", "auth/userpass/users/ann", password=VALUE, token_policies="app")
        for value in ("first", VALUE):
            self.old.call("POST", "app/data/a", data={"v": value})

    def assert_serving(self, side: Side) -> None:
        """Assert that only `side` serves, with the secret and the user, and without canaries."""
        assert [other.serves() for other in (self.old, self.new)] == [side is self.old, side is self.new]
        assert side.call("GET", "app/data/a")["data"]["data"] == {"v": VALUE}
        assert "app" in side.call("POST", "auth/userpass/login/ann", password=VALUE)["auth"]["policies"]
        assert set(side.call("GET", "sys/auth")["data"]) == {"token/", "userpass/"}
