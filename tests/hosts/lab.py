# SPDX-License-Identifier: GPL-3.0-or-later
"""An isolated network with its machines, and the controllers that run the collection's playbooks against them."""

from __future__ import annotations

import concurrent.futures
import dataclasses
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
import typing as t

import requests
import urllib3.util.connection
import yaml
from framework import layouts
from framework.processes import FAST

from . import jobs
from .bastion import Bastion
from .example import Example, write_readme_inventory
from .images import ADMIN
from .language import compile_locale
from .machine import BRIDGE, Machine, call
from .names import Names, name_of
from .packages import ROOT, THEIRS, THIS, Packages
from .traits import Traits

FILES = pathlib.Path(__file__).resolve().parent / "playbooks"
PROGRAMS = pathlib.Path(sys.executable).parent
NETWORK = "192.0.2."
IPV6_NETWORK = "2001:db8::"
CLUSTER = "production"
OURS = "holdfast"
RECAP = re.compile(r"^(\S+)\s+: ok=\d+\s+changed=(\d+)\s+unreachable=\d+\s+failed=\d+", re.MULTILINE)


class PlayFailed(Exception):
    """An unexpected playbook result. The message contains the playbook's output."""


class Play(t.NamedTuple):
    """The result of a playbook run: its start and end (time.monotonic), its number of changes and its output."""

    began: float
    ended: float
    changed: int
    output: str
    events: str = ""  # Those of a job, as AWX would store them.


class Lab:
    """A test network that lives in this process's namespaces and stores its files in `place`."""

    def __init__(self, place: pathlib.Path, packages: Packages, service: str = OURS, layout: str = "") -> None:
        """Set up the network. `service` is the servers' systemd unit.

        For a product other than holdfast, it is also the name of the inventory group and of a program on every host.
        With a `layout` of tests/framework/layouts.py, the group is named after its product, and the hosts are bare.
        """
        self.place, self.packages, self.service = place, packages, service
        self.layout, self._scheme = layout, "https"
        if layout:
            description = layouts.describe(layout)
            self.service, self._scheme = description.product, description.scheme
        self.inventories: list[str] = []  # Files that plays use instead of the lab's own inventory.
        self.follows_readme = False  # Plays use the README's inventory, until an example is copied.
        self.machines: dict[str, Machine] = {}
        self.members: list[str] = []  # The hosts in the inventory group.
        self.retired: list[str] = []
        self.variables: dict[str, t.Any] = {}  # Inventory variables.
        self.zones: dict[str, list[str]] = {}  # The hosts of each zone.
        self.cluster = CLUSTER
        self.former: dict[str, t.Any] = {}  # The inventory group of the cluster that a migration leaves.
        self.controller = "first"
        self.release = THIS  # The server release that plays install.
        self.offline = False  # Plays get neither the server's archive nor a package index.
        self.bastion: Bastion | None = None
        self.direct = False  # Plays run in the servers' network, although there is a bastion.
        self.verbosity = 0
        self.has_default_timers = False  # OpenBao and Vault keep their slow elections and autopilot.
        self.cluster_addresses: dict[str, str] = {}  # Only for the hosts whose API has another address.
        self.own_keys: pathlib.Path | None = None  # The tests' key file, once the administrator's has no valid token.
        self.temporary: pathlib.Path | None = None  # The controller's TMPDIR, instead of this machine's.
        self._example: Example | None = None
        self.umask = -1  # The umask of plays, instead of this process's.
        self.exported: dict[str, str] = {}  # Environment variables that the administrator has set.
        self._locale: dict[str, str] = {}  # The environment variables that select the controller's language.
        self._names: Names | None = None
        self._network = NETWORK
        self._traits = Traits(f"{NETWORK}1")
        self._built = 0
        self._key = place / "id_ed25519"
        call("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(self._key))
        call("ip", "link", "set", "lo", "up")
        call("ip", "link", "add", BRIDGE, "type", "bridge")
        call("ip", "address", "add", f"{NETWORK}1/24", "dev", BRIDGE)
        call("ip", "link", "set", BRIDGE, "up")

    def use_language(self, locale: str) -> None:
        """Run later plays in this locale. Raise Failed if its translations are missing."""
        self._locale = compile_locale(locale, self.place / "locales")

    def use_names(self, dual_stack: bool) -> None:
        """Address the machines by name. Call this before the first machine is built."""
        self._names = Names(self.place, dual_stack)

    def add_bastion(self, suite: str) -> None:
        """Let plays reach the machines only through a bastion. Call this after `use_names`."""
        machine = Machine("bastion", f"{NETWORK}2", [self.packages.images[suite]], self.place / "bastion", self._key)
        self.bastion = Bastion(machine, self.place)

    def use_ipv6(self) -> None:
        """Give later machines an IPv6 address instead of an IPv4 address."""
        call("ip", "address", "replace", f"{IPV6_NETWORK}1/64", "nodad", "dev", BRIDGE)
        self._network = IPV6_NETWORK
        # urllib3 tested ::1 when it was imported, and the loopback interface was still down then.
        urllib3.util.connection.HAS_IPV6 = True

    def build(self, name: str, suite: str, traits: t.Sequence[str] = ()) -> Machine:
        """Create a bare machine. If it replaces a lost machine of the same name, it gets that machine's address."""
        address = self.machines[name].address if name in self.machines else f"{self._network}{11 + len(self.machines)}"
        self._built += 1
        layers = [self.packages.images[suite]]
        if self.service != OURS and not self.layout:
            layers.insert(0, self.packages.live)
        machine = Machine(name, address, layers, self.place / f"machine-{self._built}", self._key)
        self.machines[name] = machine
        for trait in traits:
            self._traits.give(machine, trait)
        if self._names:
            bastions = [self.bastion.machine] if self.bastion else []
            self._names.publish([*bastions, *self.machines.values()])
        if self.bastion:
            self.bastion.check_isolation(machine)
        machine.start()
        return machine

    def harden_controller(self) -> None:
        """Give later plays umask 077, and a TMPDIR that forbids execution."""
        self.umask = 0o077
        self.temporary = pathlib.Path("/run/noexec")
        self.temporary.mkdir()
        call("mount", "-t", "tmpfs", "-o", "noexec", "tmpfs", str(self.temporary))

    def succeed(self, cluster: str) -> None:
        """Put the members and their variables into the group `old`, and begin another cluster without hosts."""
        inventory = self._hosts()["all"]
        self.former = {**inventory["children"][self.service], "vars": inventory["vars"]}
        self.cluster, self.members = cluster, []

    def start_over(self, cluster: str) -> None:
        """Begin a cluster without hosts, variables or a layout. The old machines keep running."""
        self.cluster, self.service, self.layout, self._scheme = cluster, OURS, "", "https"
        self.members, self.inventories, self.variables = [], [], {}

    def copy_example(self, name: str) -> None:
        """Copy an example from the installed collection into the administrator's home, and use it from now on."""
        collection = self.packages.collections / "ansible_collections" / "holdfast" / "raft"
        self._example = Example(collection / "examples" / name, self.home)

    def reboot(self, names: list[str]) -> None:
        """Reboot the machines simultaneously, and wait until all accept SSH logins."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda name: self.machines[name].reboot(), names))
        for name in names:
            self.machines[name].wait()

    @property
    def home(self) -> pathlib.Path:
        """Return the administrator's home directory on the current controller.

        The collection stores keys and certificates there.
        """
        path = self.place / "controllers" / self.controller
        path.mkdir(parents=True, exist_ok=True)
        return path

    @property
    def holdfast_home(self) -> pathlib.Path:
        return self._example.holdfast_home if self._example else self.home / ".holdfast" / self.cluster

    @property
    def keys(self) -> pathlib.Path:
        """Return the path of this controller's file for the unseal keys and root token, which may not exist."""
        return self.home / "init.json" if self.service != OURS else self.holdfast_home / "secrets" / "init.json"

    @property
    def client_keys(self) -> pathlib.Path:
        """Return the key file whose root token the tests' own requests use."""
        return self.own_keys or self.keys

    @property
    def ca(self) -> pathlib.Path:
        return self.home / "ca.pem" if self.service != OURS else self.holdfast_home / "pki" / "ca.pem"

    def url(self, name: str) -> str:
        address = self._address(name)
        host = f"[{address}]" if ":" in address else address
        port = self.variables.get("holdfast_node_api_addr", "8200").rpartition(":")[2]
        return f"{self._scheme}://{host}:{port}"

    def request(self, method: str, name: str, path: str, body: t.Any = None) -> requests.Response:
        """Send a request to a server's API, with the root token if there is one yet."""
        with self.session() as session:
            return session.request(method, f"{self.url(name)}/v1/{path}", json=body, timeout=60)

    def session(self) -> requests.Session:
        """Return a session with the cluster's CA, and with the root token if there is one yet."""
        session = requests.Session()
        session.trust_env, session.verify = False, str(self.ca)
        if self.client_keys.exists():
            session.headers["X-Vault-Token"] = json.loads(self.client_keys.read_text())["root_token"]
        return session

    def _address(self, name: str) -> str:
        machine = self.machines[name]
        return name_of(machine) if self._names else machine.address

    @property
    def _ssh_sockets(self) -> pathlib.Path:
        """Return the directory for Ansible's shared SSH connections, which differs for each route.

        A socket below the home can exceed the limit for its path. Each scenario has its own /run.
        """
        suffix = "-direct" if self.direct else ""
        return pathlib.Path(f"/run/ansible-{self.controller}{suffix}")

    def disconnect(self) -> None:
        """Close the SSH connections that Ansible keeps open. They may also expire meanwhile."""
        for path in self._ssh_sockets.glob("*"):
            subprocess.run(["ssh", "-S", str(path), "-O", "exit", "localhost"], capture_output=True, check=False)

    def play(
        self,
        playbook: str,
        variables: dict[str, t.Any],
        fails: bool = False,
        check: bool = False,
        kill_when: t.Callable[[], object] | None = None,
    ) -> Play:
        """Run a playbook of the installed collection, or a file, as an administrator would, and wait for it.

        With `kill_when`, the run must last until that function returns a true value. Its process group is then killed.
        """
        command = [
            str(PROGRAMS / "ansible-playbook"),
            *self.arguments(playbook),
            "-e",
            json.dumps(variables),
            *["--check"] * check,
        ]
        if self.bastion and not self.direct:
            command = self.bastion.command_outside(command)
        began = time.monotonic()
        status, output = self._run(command, kill_when)
        as_expected = status == -signal.SIGKILL if kill_when else (status != 0) == fails
        if not as_expected:
            raise PlayFailed(f"{playbook} ended with {status}:\n{output[-12000:]}")
        changed = sum(int(count) for _host, count in RECAP.findall(output))
        return Play(began, time.monotonic(), changed, output)

    def paste(self, command: str) -> str:
        """Run a printed command in the administrator's shell, with the current inventory, and return its output."""
        self._write_sources()
        shell = ["bash", "-c", command]
        if self.bastion and not self.direct:
            shell = self.bastion.command_outside(shell)
        status, output = self._run(shell, None)
        if status:
            raise PlayFailed(f"{command} ended with {status}:\n{output[-12000:]}")
        return output

    def _run(self, command: list[str], kill_when: t.Callable[[], object] | None) -> tuple[int, str]:
        """Return the exit status and the output of a command in the administrator's shell."""
        # Ansible's workers have their own sessions. They outlive a kill, and would keep a pipe open.
        with tempfile.NamedTemporaryFile("a", dir=self.place) as log:
            process = subprocess.Popen(
                command,
                env=self.environment(),
                cwd=self.home,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
                start_new_session=kill_when is not None,
                umask=self.umask,
            )
            while kill_when and process.poll() is None:
                if kill_when():
                    os.killpg(process.pid, signal.SIGKILL)
                    break
                time.sleep(1)
            return process.wait(), pathlib.Path(log.name).read_text()

    def arguments(self, playbook: str) -> list[str]:
        """Write the current inventory, and return the arguments that select it and the playbook."""
        directory = self.home if self._example else FILES
        name = str(directory / playbook) if playbook.endswith(".yml") else f"holdfast.raft.{playbook}"
        return [*self._write_sources(), name]

    def _write_sources(self) -> list[str]:
        """Write the current inventory, and return the arguments that select it."""
        if self.inventories:
            arguments = [word for path in self.inventories for word in ("-i", path)]
            if self.release in THEIRS:
                arguments += ["-e", json.dumps({"holdfast_release": str(self.packages.archives[self.release])})]
            return arguments
        inventory = self._hosts()["all"]
        if self._example:
            self._example.update_inventory(inventory["children"], inventory["vars"])
            return []  # The example's ansible.cfg names its inventory.
        if self.follows_readme:
            return write_readme_inventory(ROOT / "README.md", self.home, inventory["children"], inventory["vars"])
        return ["-i", self._inventory()]

    def job(self, job: jobs.Job, answers: dict[str, t.Any], fails: bool = False) -> Play:
        """Run a job template as AWX would, and wait for it."""
        began = time.monotonic()
        inventory = str(self.home / self.inventories[0]) if self.inventories else self._inventory()
        packages = dataclasses.replace(self.packages, collections=self.packages.collections_of(self.release))
        status, output, events = jobs.run(job, answers, inventory, self._key, packages, self.verbosity)
        if (status != 0) != fails or not events:
            raise PlayFailed(f"{job.template['name']} ended with {status}:\n{output[-12000:]}")
        changed = sum(int(count) for _host, count in RECAP.findall(output))
        return Play(began, time.monotonic(), changed, output, events)

    def volume(self, name: str) -> pathlib.Path:
        """Return a directory for jobs to mount, which is linked into the administrator's home.

        That home itself is in memory.
        """
        path = self.packages.collections.with_name(f"volume-{self.place.name}-{name}")
        if not path.exists():
            path.mkdir()
            (self.home / name).symlink_to(path)
        return path

    def molecule(self, scenario: str) -> None:
        """Run one of the checkout's Molecule scenarios with the roles of the installed collection."""
        own = {
            "PATH": f"{PROGRAMS}{os.pathsep}{os.environ['PATH']}",
            "HOLDFAST_MOLECULE_COLLECTIONS": str(self.packages.collections_of(self.release)),
            "HOLDFAST_MOLECULE_HOSTS": self._inventory(),
            "MOLECULE_EPHEMERAL_DIRECTORY": str(self.home / "molecule" / scenario),
        }
        done = subprocess.run(
            [str(PROGRAMS / "molecule"), "test", "-s", scenario],
            env={**self.environment(), **own},
            cwd=ROOT,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        if done.returncode:
            raise PlayFailed(f"the scenario {scenario} ended with {done.returncode}:\n{done.stdout[-12000:]}")

    def _inventory(self) -> str:
        """Write the current inventory and return its path."""
        path = self.home / "inventory.yml"
        path.write_text(yaml.safe_dump(self._hosts()))
        return str(path)

    def _hosts(self) -> dict[str, t.Any]:
        def group(names: list[str]) -> dict[str, t.Any]:
            hosts = {name: {"ansible_host": self._address(name)} for name in names}
            for name in self.cluster_addresses.keys() & hosts.keys():
                hosts[name]["holdfast_node_cluster_addr"] = self.cluster_addresses[name]
            return {"hosts": hosts}

        common: dict[str, t.Any] = {
            "ansible_user": ADMIN,
            "ansible_become": True,
            "ansible_ssh_private_key_file": str(self._key),
            # Ansible's default without compression, which takes half a minute for each copy of Vault.
            "ansible_ssh_args": "-o ControlMaster=auto -o ControlPersist=60s",
            "ansible_ssh_common_args": "-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null",
            "holdfast_cluster_name": self.cluster,
            "server_archive": str(self.packages.archives[THIS]),
        }
        children = {self.service: group(self.members), **({"old": self.former} if self.former else {})}
        if self.service == OURS:
            common["holdfast_release" if self.release in THEIRS else "holdfast_node_archive"] = str(
                self.packages.archives[self.release]
            )
            if self.release in THEIRS and not self.has_default_timers:
                common["holdfast_node_storage_settings"] = FAST
            children["holdfast_retired"] = group(self.retired)
        for zone, names in self.zones.items():
            children[zone] = {**group(names), "vars": {"holdfast_zone": zone}}
        variables = {**common, **self.variables}
        if self.offline:
            variables.pop("holdfast_node_archive", None)
        if self.direct:
            variables.pop("holdfast_proxy", None)
        elif self.bastion:
            variables["ansible_ssh_common_args"] += f" {self.bastion.ssh_arguments}"
        return {"all": {"vars": variables, "children": children}}

    def environment(self) -> dict[str, str]:
        """Return the environment of the administrator's shell on the current controller."""
        kept = {
            name: value
            for name, value in os.environ.items()
            if name != "CI" and not name.startswith(("ANSIBLE_", "VAULT_", "BAO_", "HOLDFAST_"))
        }
        if self.offline:
            kept.pop("PIP_FIND_LINKS", None)
            kept.update(PIP_NO_INDEX="1", PIP_CONFIG_FILE=os.devnull)
        if self._locale:
            kept = {name: value for name, value in kept.items() if not name.startswith(("LC_", "LANGUAGE"))}
            kept.update(self._locale)
        if self.temporary:
            kept["TMPDIR"] = str(self.temporary)
        return {
            **kept,
            **self.exported,
            "HOME": str(self.home),
            "ANSIBLE_HOME": str(self.home / ".ansible"),
            "ANSIBLE_COLLECTIONS_PATH": str(self.packages.collections_of(self.release)),
            # Only examples have it. Naming it hides this machine's configuration.
            "ANSIBLE_CONFIG": str(self.home / "ansible.cfg"),
            "ANSIBLE_SSH_CONTROL_PATH_DIR": str(self._ssh_sockets),
            "ANSIBLE_PIPELINING": "true",
            "ANSIBLE_NOCOLOR": "1",
            "ANSIBLE_DIFF_ALWAYS": "true",
            "ANSIBLE_VERBOSITY": str(self.verbosity),
        }
