# SPDX-License-Identifier: GPL-3.0-or-later
"""A local cluster that is managed with the collection's playbooks, for the demo and the playbook tests."""

from __future__ import annotations

import importlib
import json
import os
import pathlib
import random
import re
import socket
import subprocess
import sys
import time
import typing as t

import requests
import yaml

from tools.checkout import ROOT, collections_path

SUPERVISOR = ROOT / "roles" / "holdfast_node" / "files" / "supervise.py"
RELEASED_PORTS = 26000  # The stored clusters of `make test-released` listen in this range.
RESERVATIONS: list[socket.socket] = []  # Held until this process ends; see free_base.
RECAP = re.compile(r"^(\S+)\s+: ok=(\d+)\s+changed=(\d+)\s+unreachable=(\d+)\s+failed=(\d+)", re.MULTILINE)


class PlayFailed(Exception):
    """A playbook failure. The message contains the playbook's output."""


class Recap(t.NamedTuple):
    """The result of a playbook run."""

    changed: int
    failed: int
    output: str
    seconds: float


class LocalCluster:
    """A cluster of up to five servers from inventories/local-grow.yml.

    It uses the directory `state` and ports from `base` up.
    """

    def __init__(self, state: pathlib.Path, archive: str = "", base: int = 0) -> None:
        self.state = state
        self.base = base or free_base()
        self.archive = archive
        self.programs = pathlib.Path(sys.executable).parent  # The directory that contains ansible-playbook.
        self.nodes = 3
        self.inventory: pathlib.Path | None = None
        self.variables: dict[str, t.Any] = {}  # Passed to every playbook in a file, because they may be secret.

    @property
    def environment(self) -> dict[str, str]:
        """Return the environment variables for playbook runs."""
        return {
            **controller_environment(self.state / "ansible"),
            "HOLDFAST_STATE_DIR": str(self.state / "cluster"),
            "HOLDFAST_BASE_PORT": str(self.base),
            "HOLDFAST_NODE_ARCHIVE": self.archive,
        }

    def use_hosts(self, *hosts: str) -> None:
        """Use an inventory with only these hosts for later playbook runs."""
        inventory = yaml.safe_load((ROOT / "inventories" / "local-grow.yml").read_text())
        inventory["all"]["vars"]["holdfast_node_archive_cache"] = str(ROOT / ".state" / "cache")
        group = inventory["all"]["children"]["holdfast"]
        group["hosts"] = {host: group["hosts"][host] for host in hosts}
        self.inventory = self.state / "hosts.json"
        self.inventory.write_text(json.dumps(inventory))

    def command(self, playbook: str, *arguments: str, nodes: int = 0) -> list[str]:
        inventory = self.inventory or ROOT / "inventories" / (
            "local.yml" if (nodes or self.nodes) == 3 else "local-grow.yml"
        )
        program = str(self.programs / "ansible-playbook")
        if self.variables:
            path = self.state / "variables.json"
            self.state.mkdir(parents=True, exist_ok=True)
            path.touch(0o600)
            path.write_text(json.dumps(self.variables))
            arguments = ("-e", f"@{path}", *arguments)
        return [program, "-i", str(inventory), str(ROOT / "playbooks" / f"{playbook}.yml"), *arguments]

    def play(self, playbook: str, *arguments: str, nodes: int = 0, fails: bool = False) -> Recap:
        """Run a playbook and wait for it. Raise PlayFailed if it fails, or if it succeeds although `fails` is set."""
        began = time.monotonic()
        command = self.command(playbook, *arguments, nodes=nodes)
        done = subprocess.run(
            command, env=self.environment, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False
        )
        hosts = RECAP.findall(done.stdout)
        recap = Recap(
            changed=sum(int(host[2]) for host in hosts),
            failed=sum(int(host[3]) + int(host[4]) for host in hosts),
            output=done.stdout + done.stderr,
            seconds=time.monotonic() - began,
        )
        if (done.returncode != 0) != fails:
            raise PlayFailed(f"exit status {done.returncode} of {' '.join(command)}\n{recap.output}")
        return recap

    def url(self, name: str) -> str:
        """Return the API address of a server (`n1` to `n5`)."""
        return f"https://127.0.0.1:{self.base + 10 * (int(name[1:]) - 1)}"

    @property
    def shares_file(self) -> pathlib.Path:
        return self.state / "cluster" / "secrets" / "init.json"

    @property
    def ca_cert(self) -> pathlib.Path:
        return self.state / "cluster" / "pki" / "ca.pem"

    def session(self) -> requests.Session:
        """Return an HTTP session that uses the root token."""
        session = requests.Session()
        session.trust_env = False
        session.verify = str(self.ca_cert)
        session.headers["X-Vault-Token"] = json.loads(self.shares_file.read_text())["root_token"]
        return session

    def get(self, path: str, name: str = "n1") -> dict[str, t.Any]:
        answer = self.session().get(f"{self.url(name)}/v1/{path}", timeout=20)
        answer.raise_for_status()
        return t.cast("dict[str, t.Any]", answer.json())

    def leader(self, name: str = "n1") -> str:
        """Return the leader's node ID."""
        servers = self.get("sys/storage/raft/configuration", name)["data"]["config"]["servers"]
        return next(str(server["node_id"]) for server in servers if server["leader"])

    def members(self, name: str = "n1") -> dict[str, bool]:
        """Return a mapping from each member's node ID to whether it is a voter."""
        servers = self.get("sys/storage/raft/configuration", name)["data"]["config"]["servers"]
        return {str(server["node_id"]): bool(server["voter"]) for server in servers}

    def pid(self, name: str) -> int:
        """Return the ID of a server's process."""
        return int(json.loads((self.state / "cluster" / "run" / name / "state.json").read_text())["pid"])

    def stop(self, name: str) -> None:
        """Stop a server and its supervisor, or raise PlayFailed."""
        stop(self.state / "cluster", name)

    def stop_all(self) -> None:
        """Stop all servers and leave their files. This is much faster than `clean`."""
        command = [sys.executable, "-I", str(SUPERVISOR), "stop", "--run"]
        directories = [lock.parent for lock in self.state.glob("cluster/run/**/supervisor.lock")]
        stops = [subprocess.Popen([*command, str(directory)], stdout=subprocess.DEVNULL) for directory in directories]
        statuses = [process.wait() for process in stops]
        if any(statuses):
            raise PlayFailed(f"a server below {self.state} does not stop")

    def clean(self) -> Recap:
        """Stop all servers and remove their files."""
        return self.play("clean", nodes=5)


def stop(state: pathlib.Path, name: str) -> None:
    """Stop a server in `state` and its supervisor. It stays stopped until a playbook starts it.

    Raise PlayFailed if the server is not running or does not stop.
    """
    command = [sys.executable, "-I", str(SUPERVISOR), "stop", "--run", str(state / "run" / name)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise PlayFailed(f"{name} does not stop: {done.stderr.strip()}")
    if not json.loads(done.stdout)["changed"]:
        raise PlayFailed(f"No node '{name}' runs below {state}. make status shows those that do")


def controller_environment(ansible_home: pathlib.Path) -> dict[str, str]:
    """Return the environment in which Ansible uses this checkout."""
    return {
        **os.environ,
        "ANSIBLE_CONFIG": str(ROOT / "ansible.cfg"),
        "ANSIBLE_COLLECTIONS_PATH": str(collections_path()),
        "ANSIBLE_HOME": str(ansible_home),
        "ANSIBLE_NOCOLOR": "1",
    }


def free_base() -> int:
    """Return the first port of a range for five servers, which is reserved until this process ends."""
    bases = [base for base in range(20000, 31000, 50) if base != RELEASED_PORTS]
    base, reservation = reserve_ports(bases, [10 * node + offset for node in range(5) for offset in (0, 1)])
    RESERVATIONS.append(reservation)
    return base


def reserve_ports(bases: t.Sequence[int], offsets: t.Sequence[int]) -> tuple[int, socket.socket]:
    """Return one of `bases` whose ports are free, and a socket that reserves it while it is open."""
    for base in random.sample(bases, len(bases)):
        reservation = socket.socket(socket.AF_UNIX)
        try:
            reservation.bind(f"\0holdfast-test-ports-{base}")
            for offset in offsets:
                with socket.socket() as probe:
                    probe.bind(("127.0.0.1", base + offset))
        except OSError:
            reservation.close()
            continue
        return base, reservation
    raise PlayFailed("no free ports found on 127.0.0.1")


def build_archive(cache: pathlib.Path, *extras: str) -> str:
    """Build the server archive for this machine from the checkout, unless it is cached, and return its path."""
    files = ROOT / "roles" / "holdfast_node" / "files"
    if str(collections_path()) not in sys.path:
        sys.path.insert(0, str(collections_path()))
    about = importlib.import_module(
        "ansible_collections.holdfast.raft.plugins.module_utils._host.installation.install_holdfast"
    ).PROBE_SCRIPT
    probed = json.loads(subprocess.check_output([sys.executable, "-I", "-c", about]))
    command = [sys.executable, str(files / "build_archive.py"), "--target", probed["target"], "--cache", str(cache)]
    return str(
        json.loads(
            subprocess.check_output(
                [*command, "--source", str(ROOT / "node"), *(f"--extra={extra}" for extra in extras)]
            )
        )["path"]
    )


if __name__ == "__main__":  # Used by `make stop`.
    try:
        stop(pathlib.Path(sys.argv[1]), sys.argv[2])
    except PlayFailed as exc:
        sys.exit(str(exc))
