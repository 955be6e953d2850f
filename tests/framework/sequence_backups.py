# SPDX-License-Identifier: GPL-3.0-or-later
"""A team's snapshots, and the key files that the runs told it to back up.

The servers judge the keys: a snapshot is opened in a separate server that has nothing but those files.
"""

from __future__ import annotations

import dataclasses
import hashlib
import itertools
import pathlib
import re
import shutil

from framework.oracle import Model
from framework.sequence_products import Product
from framework.sequence_servers import Servers, unseals
from framework.single_server import SingleServer, shares_in
from framework.waiting import until

LOAD_SECONDS = 30  # The time for a server that serves a snapshot's mounts to load the rest.


@dataclasses.dataclass(frozen=True)
class State:
    """The expected data of a cluster or a snapshot, and the keys that open it."""

    model: Model
    seal: str
    shares: frozenset[str]
    seal_key: str


class Backups:
    """The snapshots of one cluster, by the number of the step that left each. `seals` has each seal's settings."""

    def __init__(self, product: Product, servers: Servers, seals: dict[str, dict[str, str]]) -> None:
        self.product = product
        self.servers = servers
        self.controller = servers.controller
        self.seals = seals
        self.seal_key = self.controller.shares_file.with_name("seal.key")
        self.snapshots: dict[int, tuple[pathlib.Path, State]] = {}
        self._opened: dict[pathlib.Path, bytes] = {}
        self._backed_up: dict[pathlib.Path, bytes] = {}  # Each file's content when it was last backed up.
        self._read_outputs = 0
        self._numbers = itertools.count()

    def state(self, seal: str) -> State:
        """Return the state that the cluster should have now."""
        seal_key = self.seal_key.read_text() if seal == "static" else ""
        return State(self.servers.oracle.model, seal, frozenset(shares_in(self.controller.shares_file)), seal_key)

    def new_path(self) -> pathlib.Path:
        return self.controller.snapshot_dir / f"{next(self._numbers)}.snap"

    def download(self) -> pathlib.Path:
        """Save a snapshot without the collection."""
        response = self.servers.leader().request("GET", "sys/storage/raft/snapshot")
        response.raise_for_status()
        path = self.new_path()
        path.write_bytes(response.content)
        return path

    def saved_by_restores(self) -> set[pathlib.Path]:
        """Return the snapshots that restores have saved. Their names contain the time."""
        return set(self.controller.snapshot_dir.glob("*before-restore-*.snap"))

    def back_up(self, path: pathlib.Path) -> None:
        files = sorted(path.iterdir()) if path.is_dir() else [path]
        self._backed_up.update({file: file.read_bytes() for file in files if file.is_file()})

    def follow_reminders(self) -> None:
        """Back up the files that the runs since the last call have named."""
        for output in self.controller.outputs[self._read_outputs :]:
            for path in re.findall(r"back up (/[^\s:]+)", " ".join(output.split())):
                self.back_up(pathlib.Path(path))
        self._read_outputs = len(self.controller.outputs)

    def keys_of(self, state: State) -> tuple[pathlib.Path, str]:
        """Return the file of shares and the seal key for a state, from the files that are backed up."""
        files = sorted(self._unchanged_files(), key=lambda file: file.parent != self.seal_key.parent)
        shares = [file for file in files if file.suffix == ".json" and set(shares_in(file)) == state.shares]
        keys = [file.read_text() for file in files if file.read_text() == state.seal_key]
        assert shares, f"the shares of a snapshot are in none of {files}"
        assert keys or not state.seal_key, f"the seal key of a snapshot is in none of {files}"
        return shares[0], keys[0] if keys else ""

    def put_keys_in_place(self, state: State) -> None:
        """Move the current keys aside, and copy those of a snapshot in their place, as before a rebuild."""
        shares_file, seal_key = self.keys_of(state)
        contents = {self.controller.shares_file: shares_file.read_text()}
        if seal_key:
            contents[self.seal_key] = seal_key
        for path, content in contents.items():
            if path.read_text() != content:
                self.back_up(
                    pathlib.Path(shutil.copy(path, self.controller.state / f"{next(self._numbers)}-{path.name}"))
                )
                path.write_text(content)
                self.back_up(path)

    def check(self, seal: str) -> None:
        """Require that the current keys, and those of every snapshot, are backed up."""
        assert self.controller.shares_file in self._unchanged_files(), "no run said to back up the keys"
        assert seal != "static" or self.seal_key in self._unchanged_files(), "no run said to back up the seal key"
        for path, saved in self.snapshots.values():
            self.keys_of(saved)
            assert self._opened.get(path) in (None, path.read_bytes()), f"{path} has changed"

    def open(self, path: pathlib.Path, state: State) -> None:
        """Restore a snapshot into a new server, compare its data, and make a root token."""
        keys, seal_key = self.keys_of(state)
        seal = None
        if state.seal == "transit":
            seal = {"transit": self.seals["transit"]}
        elif state.seal == "static":
            key_id = hashlib.sha256(seal_key.encode()).hexdigest()[:8]
            seal = {"static": {"current_key": seal_key, "current_key_id": key_id}}
        home = self.controller.state / f"opened-{next(self._numbers)}"
        # OpenBao and Vault keep their own numbers of keys until they restart.
        status = self.servers.leader().call("sys/seal-status", "GET")
        numbers = (status["n"], status["t"])
        with SingleServer(self.product.program, home, seal, self._plugin_settings(), numbers) as server:
            server.request("POST", "sys/storage/raft/snapshot-force", path.read_bytes()).raise_for_status()
            server.token = self.servers.token
            until(
                lambda: unseals(server, shares_in(keys)) and server.request("GET", "sys/mounts").ok, server.end_of_log
            )
            oracle = self.servers.oracle.without_logins()
            oracle.compare({"the opened snapshot": server}, state.model, lag=LOAD_SECONDS)
            assert server.makes_a_root_token(shares_in(keys))
        shutil.rmtree(home)
        self._opened[path] = path.read_bytes()

    def _plugin_settings(self) -> dict[str, object]:
        """Return the leader's declaration of the LDAP plugin. OpenBao cannot lead without a file of its catalog."""
        files = self.controller.state.glob(f"cluster/etc/{self.servers.leader_host()}/*.hcl")
        configuration = "".join(path.read_text() for path in files)
        block = re.search(r'(?s)plugin "auth" "ldap" \{(.*?)\}', configuration)
        if not block:
            return {}
        return {
            "plugin_directory": re.search(r'plugin_directory = "(.*)"', configuration)[1],
            "plugin_auto_register": True,
            "plugin": {"auth": {"ldap": dict(re.findall(r'(\w+) = "(.*)"', block[1]))}},
        }

    def _unchanged_files(self) -> list[pathlib.Path]:
        return [file for file, content in self._backed_up.items() if file.is_file() and file.read_bytes() == content]
