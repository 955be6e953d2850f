# SPDX-License-Identifier: GPL-3.0-or-later
"""Sets of files that the playbooks of a released version have left on hosts and on the controller."""

from __future__ import annotations

import contextlib
import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from faults import Fault
from servers import Server, environment, make

FOLDER = "@FOLDER@"  # In an archive, this stands for the folder in which the set was made.
SECRET_PATH = "app/password"
RELEASE_FILE = "bao_2.6.2_linux_x86_64.zip"


def declared_users(**passwords: str) -> list[dict[str, Any]]:
    """Return the entries of `holdfast_config` for users with these passwords."""
    entries: list[dict[str, Any]] = [{"path": "sys/auth/userpass", "data": {"type": "userpass"}}]
    for name, password in passwords.items():
        path = f"auth/userpass/users/{name}"
        entries.append({"path": path, "data": {"token_ttl": "1h"}, "write_only": {"password": password}})
    return entries


def edit_texts(folder: Path, edit: Callable[[str], str]) -> None:
    """Apply `edit` to each text file below `folder`."""
    for path in folder.rglob("*"):
        if path.is_symlink() or not path.is_file():
            continue
        with contextlib.suppress(UnicodeDecodeError):
            text = path.read_bytes().decode()
            if "\0" not in text and (edited := edit(text)) != text:
                path.write_bytes(edited.encode())


class Controller:
    """The controller of the local clusters that inventory.yml in `folder` describes, each with one server.

    It runs the playbooks in `collections`, by default those of `checkout`. They keep their downloads in `cache`.
    """

    def __init__(
        self, checkout: Path, folder: Path, collections: Path | None = None, cache: Path | None = None
    ) -> None:
        self.checkout, self.folder = checkout, folder
        self.collections = collections or checkout / "build"
        self.cache = cache or checkout / ".state" / "cache"

    def start(self, playbook: str, *flags: str, **variables: Any) -> subprocess.Popen[str]:
        """Start a playbook, whose output goes to a pipe."""
        variables |= {
            "ansible_connection": "local",
            "ansible_python_interpreter": sys.executable,
            "holdfast_node_archive_cache": str(self.cache),
        }
        command = [self.checkout / ".venv/bin/ansible-playbook", "-i", self.folder / "inventory.yml", playbook]
        settings = environment(
            ANSIBLE_CONFIG=str(self.checkout / "ansible.cfg"),
            ANSIBLE_COLLECTIONS_PATH=str(self.collections),
            ANSIBLE_HOME=str(self.folder / "ansible"),
            ANSIBLE_STDOUT_CALLBACK="default",
            ANSIBLE_NOCOLOR="1",
        )
        return subprocess.Popen(
            [*command, *flags, "-e", json.dumps(variables)],
            env=settings,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def play(self, name: str, *flags: str, **variables: Any) -> str:
        """Run a playbook of the collection, or a file, and return its output. Raise Fault if it fails."""
        process = self.start(name if name.endswith(".yml") else f"holdfast.raft.{name}", *flags, **variables)
        output = process.communicate()[0]
        if process.returncode:
            raise Fault(f"{name} fails: {output.partition('fatal:')[2][:700] or output[-700:]}")
        return output

    def client(self, group: str = "holdfast") -> Server:
        """Return a client of a group's server, with the stored root token. It can also start a stopped holdfast."""
        (host,) = json.loads((self.folder / "inventory.yml").read_text())[group]["hosts"].values()
        port = int(host["holdfast_node_api_addr"].rpartition(":")[2])
        home = self.folder / group
        config = home / "etc" / f"{group}1" / "holdfast.hcl"
        server = Server(self.checkout / ".venv/bin/holdfast", config, port, home / "pki/ca.pem")
        server.token = json.loads((home / "secrets/init.json").read_text())["root_token"]
        return server

    def stop_servers(self) -> None:
        for state in self.folder.glob("*/run/*/state.json"):
            make(self.checkout, state.parents[2], 0, "stop", f"NODE={state.parent.name}")

    @contextlib.contextmanager
    def stopping_servers(self) -> Iterator[Controller]:
        """Stop all servers when the block ends."""
        try:
            yield self
        finally:
            self.stop_servers()
