# SPDX-License-Identifier: GPL-3.0-or-later
"""A test host: a systemd-nspawn machine with its own network namespace and its own disk on top of a shared image."""

from __future__ import annotations

import pathlib
import subprocess
import threading
import time

from .cgroups import joined
from .images import ADMIN

# The exit status of systemd-nspawn on reboot. With --keep-unit, the caller must start the machine again.
REBOOTED = 133
BRIDGE = "lab"


class MachineFailed(Exception):
    """An error for a machine that failed to do what a scenario requested."""


class Machine:
    """A machine whose disk in `place` overlays `layers`, topmost first. Use it only inside the lab's namespaces."""

    def __init__(
        self, name: str, address: str, layers: list[pathlib.Path], place: pathlib.Path, key: pathlib.Path
    ) -> None:
        self.name, self.address, self.key = name, address, key
        self.root = place / "root"
        self.changes = place / "upper"  # The files of its disk that differ from the layers.
        self._console = place / "console"
        self._process: subprocess.Popen[bytes] | None = None
        self.nspawn_options: list[str] = []  # Set them before `start`.
        self.running = True  # Cleared by `lose`.
        for directory in ("upper", "work", "root"):
            (place / directory).mkdir(parents=True)
        options = f"lowerdir={':'.join(map(str, layers))},upperdir={self.changes},workdir={place}/work"
        call("mount", "-t", "overlay", "overlay", "-o", options, str(self.root))
        (self.root / "etc/hostname").write_text(f"{name}\n")
        (self.root / "etc/hosts").write_text(f"127.0.0.1 localhost\n127.0.1.1 {name}\n")
        (self.root / f"home/{ADMIN}/.ssh/authorized_keys").write_text(key.with_suffix(".pub").read_text())
        self._connect()

    def _connect(self) -> None:
        """Link the lab's bridge to the machine's host0 interface. The link survives reboots."""
        call("ip", "netns", "add", self.name)
        call("ip", "link", "add", self.name, "type", "veth", "peer", "name", "host0", "netns", self.name)
        call("ip", "link", "set", self.name, "master", BRIDGE, "up")
        network = f"{self.address}/64 nodad" if ":" in self.address else f"{self.address}/24"
        for command in ("link set lo up", f"address add {network} dev host0", "link set host0 up"):
            call("ip", "-n", self.name, *command.split())

    def move(self, keeps_old: bool) -> None:
        """Give the machine an IPv4 address that is 100 higher. Its other addresses go, unless it `keeps_old`."""
        network, _dot, number = self.address.rpartition(".")
        self.address = f"{network}.{int(number) + 100}"
        if not keeps_old:
            call("ip", "-n", self.name, "-4", "address", "flush", "dev", "host0")
        call("ip", "-n", self.name, "address", "add", f"{self.address}/24", "dev", "host0")

    def start(self) -> None:
        """Start the machine, and start it again after each reboot."""
        threading.Thread(target=self._keep, daemon=True).start()

    def _keep(self) -> None:
        command = [
            "systemd-nspawn",
            "--quiet",
            "--boot",
            "--register=no",
            "--keep-unit",
            "--resolv-conf=off",
            "--console=pipe",
        ]
        command += ["--capability=CAP_IPC_LOCK,CAP_NET_ADMIN"]  # Root has these on a real host.
        command += [
            "--directory",
            str(self.root),
            "--machine",
            self.name,
            f"--network-namespace-path=/run/netns/{self.name}",
        ]
        command, environment = joined(self.root.parent, [*command, *self.nspawn_options])
        code = REBOOTED
        while code == REBOOTED:
            with open(self._console, "ab") as console:
                self._process = subprocess.Popen(
                    command,
                    env=environment,
                    stdin=subprocess.DEVNULL,
                    stdout=console,
                    stderr=subprocess.STDOUT,
                    start_new_session=True,
                )
            code = self._process.wait()

    @property
    def init_pid(self) -> int:
        """Return the lab's process ID of the machine's PID 1."""
        assert self._process is not None
        children = pathlib.Path(f"/proc/{self._process.pid}/task/{self._process.pid}/children")
        return int(children.read_text())

    def wait(self, timeout: float = 60) -> None:
        """Wait until the machine accepts SSH logins."""
        deadline = time.monotonic() + timeout
        while self.shell("true", check=False).returncode:
            if time.monotonic() > deadline:
                raise MachineFailed(
                    f"{self.name} does not answer over SSH; its console says: {self._console.read_text()[-2000:]}"
                )
            time.sleep(0.2)

    def shell(self, command: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        """Run a command as root over SSH."""
        options = [
            "-o",
            "StrictHostKeyChecking=no",
            "-o",
            "UserKnownHostsFile=/dev/null",
            "-o",
            "LogLevel=ERROR",
            "-o",
            "ConnectTimeout=2",
        ]
        ssh = ["ssh", "-i", str(self.key), *options, f"{ADMIN}@{self.address}", "sudo", "sh"]
        done = subprocess.run(ssh, input=command, capture_output=True, text=True, check=False)
        if check and done.returncode:
            raise MachineFailed(f"{self.name}: {command!r} ended with {done.returncode}: {done.stdout}{done.stderr}")
        return done

    def reboot(self) -> None:
        """Reboot the machine cleanly. Return as soon as it begins to boot again."""
        before = self._process
        self.shell("systemctl reboot", check=False)
        while self._process is before:
            time.sleep(0.05)

    def lose(self) -> None:
        """Destroy the machine and its disk without shutting it down."""
        assert self._process is not None
        self.running = False
        call("kill", "-KILL", str(self.init_pid))  # Killing only systemd-nspawn would leave the machine running.
        self._process.wait()
        call("ip", "link", "delete", self.name)
        call("ip", "netns", "delete", self.name)
        call("umount", "--lazy", str(self.root))


def call(*command: str) -> None:
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode:
        raise MachineFailed(f"{' '.join(command)}: {done.stderr.strip()}")
