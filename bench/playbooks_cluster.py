# SPDX-License-Identifier: Apache-2.0
"""A cluster of the playbook benchmark: its inventory, its playbook runs, and the checks that they did their work."""

from __future__ import annotations

import contextlib
import dataclasses
import http.client
import json
import os
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from tools.local_cluster import free_base

from bench.delay import Address
from bench.playbooks_processes import wait
from bench.playbooks_report import STEPS

LOCAL_SERVERS = 3
FIRST_PORT = 11000
API, RAFT, DELAYED_API, DELAYED_SSH, SSHD = range(5)  # Offsets in a server's ten ports.
DIRECTORIES = {"prefix": "opt", "config_dir": "etc", "data_dir": "lib", "run_dir": "run", "log_dir": "log"}
# As in the Makefile, PYTHONDONTWRITEBYTECODE does not turn off the cache of compiled code.
IGNORED_ENVIRONMENT = ("ANSIBLE_", "HOLDFAST_", "VAULT_", "BAO_", "PYTHON")
ANSIBLE_PLAYBOOK = Path(sys.executable).with_name("ansible-playbook")


class StepError(Exception):
    """A playbook that failed or did not do its work."""


def port(number: int, offset: int) -> int:
    """Return one of the ports of the server `number`."""
    return FIRST_PORT + 10 * number + offset


@dataclasses.dataclass
class Cluster:
    """A cluster in `folder` that listens on the loopback `address` and is managed with the playbooks of `checkout`.

    Each server has its own directories and SSH connection. `login` has the inventory variables for that.
    """

    checkout: Path
    folder: Path
    address: str
    login: dict[str, str] = dataclasses.field(default_factory=dict)
    variables: dict[str, Any] = dataclasses.field(default_factory=dict)  # These are added to the inventory.
    pids: list[int] = dataclasses.field(default_factory=list)  # The servers' processes after the last step.
    collections: str = "collections"  # The directory in `folder` that leads Ansible to `checkout`.

    @property
    def state(self) -> Path:
        return self.folder / "state"

    def root(self, number: int) -> Path:
        """Return the parent of a server's directories."""
        return self.folder / f"host{number}"

    def port(self, number: int, offset: int) -> int:
        """Return one of the ports of the server `number`."""
        return port(number, offset)

    def inventory(self, servers: int) -> dict[str, Any]:
        """Return the inventory. A base commit gets the same one, so avoid new variables."""
        shared = {
            "ansible_python_interpreter": sys.executable,
            "holdfast_cluster_name": "bench",
            "holdfast_clean": "bench",
            "holdfast_state_dir": str(self.state),
            "holdfast_home": str(self.state),
            "holdfast_snapshot_dir": str(self.folder / "snapshots"),
            "holdfast_node_archive_cache": str(self.folder / "cache"),
            "holdfast_node_python": sys.executable,
            "holdfast_node_become": False,
            "holdfast_node_create_user": False,
            "holdfast_node_service_manager": "process",
            "ansible_connection": "ssh",
            **self.login,
            **self.variables,
        }
        hosts = {f"n{number}": self._host(number) for number in range(1, servers + 1)}
        return {"all": {"vars": shared, "children": {"holdfast": {"hosts": hosts}}}}

    def _host(self, number: int) -> dict[str, Any]:
        return {
            "ansible_host": self.address,
            "ansible_port": port(number, DELAYED_SSH),
            "holdfast_node_instance": f"n{number}",
            "holdfast_node_api_addr": f"https://{self.address}:{port(number, DELAYED_API)}",
            "holdfast_node_cluster_addr": f"https://{self.address}:{port(number, RAFT)}",
            "holdfast_node_listen_address": f"{self.address}:{port(number, API)}",
            "holdfast_node_cluster_listen_address": f"{self.address}:{port(number, RAFT)}",
            **{f"holdfast_node_{name}": str(self.root(number) / place) for name, place in DIRECTORIES.items()},
        }

    def routes(self, servers: int, sshd: Address) -> dict[Address, Address]:
        """Return the routes to delay: SSH, and also the API, which the playbooks call from the controller."""
        found = {}
        for number in range(1, servers + 1):
            found[self.address, port(number, DELAYED_SSH)] = sshd
            found[self.address, port(number, DELAYED_API)] = (self.address, port(number, API))
        return found

    def prepare(self, servers: int) -> None:
        """Check that the ports are free, and put the collection and the timing callback where Ansible finds them."""
        if taken := self._taken_ports(servers):
            raise StepError(f"another program listens on the ports {taken} of {self.address}; stop it and try again")
        self._link_collection()
        (self.folder / "callbacks").mkdir()
        shutil.copy(Path(__file__).with_name("playbooks_callback.py"), self.folder / "callbacks" / "task_times.py")

    def managed_by(self, checkout: Path) -> Cluster:
        """Return the same prepared cluster with the playbooks of another checkout."""
        other = dataclasses.replace(self, checkout=checkout, collections="other_collections")
        other._link_collection()
        return other

    def _link_collection(self) -> None:
        link = self.folder / self.collections / "ansible_collections" / "holdfast" / "raft"
        link.parent.mkdir(parents=True)
        link.symlink_to(self.checkout)

    def inventory_options(self, servers: int) -> list[str]:
        """Return the options of ansible-playbook that select `servers` servers."""
        inventory = self.folder / "inventory.json"
        inventory.write_text(json.dumps(self.inventory(servers)))
        return ["-i", str(inventory)]

    def play(self, arguments: Sequence[str], servers: int, log: Path) -> dict[str, Any]:
        """Run ansible-playbook, and return the timing callback's report with `seconds` and `lines` of output."""
        report = self.folder / "report.json"
        command = [str(ANSIBLE_PLAYBOOK), *self.inventory_options(servers), *arguments]
        environment = self._environment(report)
        with log.open("wb") as output:
            began = time.monotonic()
            process = subprocess.Popen(
                command,
                cwd=self.checkout,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
            status = wait(process)
            seconds = time.monotonic() - began
        lines = log.read_text(errors="replace").splitlines()
        if status:
            raise StepError("\n".join([f"ansible-playbook ended with status {status}:", *lines[-15:]]))
        return {**json.loads(report.read_text()), "seconds": round(seconds, 3), "lines": len(lines)}

    def run(self, step: str, servers: int, log: Path) -> dict[str, Any]:
        """Run the playbook of `step` for `servers` servers, check its work, and return the measurements."""
        found = self.play([STEPS[step].playbook], servers, log)
        if step == "clean":
            self._check_removed(servers)
        else:
            self._check_serving(servers)
            before, self.pids = self.pids, [self._pid(number) for number in range(1, servers + 1)]
            check_changes(step, found["changed"], before, self.pids)
        return {name: found[name] for name in ("seconds", "lines", "tasks")}

    def _environment(self, report: Path) -> dict[str, str]:
        return {
            **{name: value for name, value in os.environ.items() if not name.startswith(IGNORED_ENVIRONMENT)},
            "PATH": f"{ANSIBLE_PLAYBOOK.parent}{os.pathsep}{os.environ.get('PATH', os.defpath)}",
            "ANSIBLE_CONFIG": str(self.checkout / "ansible.cfg"),
            "ANSIBLE_COLLECTIONS_PATH": str(self.folder / self.collections),
            "ANSIBLE_HOME": str(self.folder / "ansible"),
            "ANSIBLE_REMOTE_TMP": str(self.folder / "remote"),
            "ANSIBLE_STDOUT_CALLBACK": "holdfast.raft.brief",
            "ANSIBLE_CALLBACK_PLUGINS": str(self.folder / "callbacks"),
            # No run may reuse the SSH connections of an earlier one.
            "ANSIBLE_SSH_CONTROL_PATH_DIR": tempfile.mkdtemp(prefix="", dir=self.folder),
            "BENCH_TASKS_FILE": str(report),
        }

    def _check_serving(self, servers: int) -> None:
        """Raise StepError unless all servers are unsealed voters. Do not wait, because that is the playbook's work."""
        numbers = range(1, servers + 1)
        if sealed := [f"n{number}" for number in numbers if self._get(number, "sys/seal-status")["sealed"]]:
            raise StepError(f"still sealed: {', '.join(sealed)}")
        members = self._get(self.leader(servers), "sys/storage/raft/configuration")["data"]["config"]["servers"]
        if (voters := sum(member["voter"] for member in members)) != servers:
            raise StepError(f"the cluster has {voters} voters instead of {servers}")

    def leader(self, servers: int) -> int:
        """Return the leader's number, or raise StepError."""
        for number in range(1, servers + 1):
            if self._get(number, "sys/leader").get("is_self"):
                return number
        raise StepError("the cluster has no leader")

    def _check_removed(self, servers: int) -> None:
        """Raise StepError if a server still listens, or if its data or the controller's keys remain."""
        if taken := self._taken_ports(servers):
            raise StepError(f"servers still listen on the ports {taken}")
        places = [self.root(number) / "lib" / f"n{number}" for number in range(1, servers + 1)]
        if left := [str(place) for place in (*places, self.state / "secrets") if place.exists()]:
            raise StepError(f"not removed: {', '.join(left)}")

    def _taken_ports(self, servers: int) -> list[int]:
        found = []
        for number in (self.port(server, offset) for server in range(1, servers + 1) for offset in (API, RAFT)):
            try:
                socket.create_server((self.address, number)).close()
            except OSError:
                found.append(number)
        return found

    def _pid(self, number: int) -> int:
        return int(json.loads((self.root(number) / "run" / f"n{number}" / "state.json").read_text())["pid"])

    @property
    def token(self) -> str:
        return str(json.loads((self.state / "secrets" / "init.json").read_text())["root_token"])

    def connect(self, port_number: int) -> http.client.HTTPSConnection:
        """Return a connection to one of the cluster's ports, which opens at its first request."""
        context = ssl.create_default_context(cafile=self.state / "pki" / "ca.pem")
        return http.client.HTTPSConnection(self.address, port_number, timeout=60, context=context)

    def _get(self, number: int, path: str) -> Any:
        try:
            with contextlib.closing(self.connect(self.port(number, API))) as connection:
                connection.request("GET", f"/v1/{path}", headers={"X-Vault-Token": self.token})
                response = connection.getresponse()
                if response.status != 200:
                    raise StepError(f"n{number} responds to {path} with status {response.status}")
                return json.load(response)
        except (OSError, http.client.HTTPException) as error:
            raise StepError(f"{path} cannot be read from n{number}: {error}") from None


@dataclasses.dataclass
class LocalCluster(Cluster):
    """The cluster of `make cluster`, with its inventories. Those have templates, which each task evaluates again."""

    base_port: int = dataclasses.field(default_factory=free_base)

    def root(self, number: int) -> Path:
        return self.state

    def port(self, number: int, offset: int) -> int:
        return self.base_port + 10 * (number - 1) + offset

    def inventory_options(self, servers: int) -> list[str]:
        inventory = "inventories/local.yml" if servers == LOCAL_SERVERS else "inventories/local-grow.yml"
        variables = {"holdfast_node_archive_cache": str(self.folder / "cache"), **self.variables}
        return ["-i", inventory, "-e", json.dumps(variables)]

    def _environment(self, report: Path) -> dict[str, str]:
        place = {"HOLDFAST_STATE_DIR": str(self.state), "HOLDFAST_BASE_PORT": str(self.base_port)}
        return {**super()._environment(report), **place}


def check_changes(step: str, changed: int, before: list[int], after: list[int]) -> None:
    """Raise StepError if `step` changed too much or too little. `before` and `after` are the servers' process IDs."""
    if step == "unchanged" and (changed or before != after):
        raise StepError("the second build changed something")
    if step == "restart" and (kept := set(before) & set(after)):
        raise StepError(f"{len(kept)} of {len(after)} servers were not restarted")
