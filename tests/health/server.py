# SPDX-License-Identifier: GPL-3.0-or-later
"""A server on one of the lab's machines, controlled without the collection."""

from __future__ import annotations

import pathlib
import subprocess

from hosts.machine import Machine, MachineFailed, call

AUDIT_DIRECTORY = "/var/log/requests"
AUDIT_LOG = f"{AUDIT_DIRECTORY}/audit.log"
OTHER_UNIT = "other-program"
SAVED_FILES = "/root/saved-files.tar"
SAVED_DATA = "/root/saved-data.tar"
FILLER = "filler"
DISK_MIB = 512


class Server:
    """The server of a machine. `unit` is also the name of its account and of its directories."""

    def __init__(self, machine: Machine) -> None:
        self.machine = machine
        self.name = machine.name
        self.address = machine.address
        self.unit = next(name for name in ("openbao", "vault", "holdfast") if self.file(f"/etc/{name}").exists())
        self.disk = f"/var/lib/{self.unit}"
        self.data = f"{self.disk}/default"
        self.configuration = f"/etc/{self.unit}/default/{self.unit}.hcl"
        self.certificate = f"/etc/{self.unit}/default/tls.pem"
        self.key = f"/etc/{self.unit}/default/tls.key"
        self.program = self.unit_property("ExecStart").partition("path=")[2].split()[0]

    def file(self, path: str) -> pathlib.Path:
        """Return the lab's path of a file on the machine's root file system."""
        return self.machine.root / path.lstrip("/")

    def command(self, script: str) -> list[str]:
        """Return the command that runs a script as root on the machine. This is much faster than SSH."""
        enter = ["nsenter", f"--target={self.machine.init_pid}", "--mount", "--uts", "--ipc", "--net", "--pid"]
        return [*enter, "env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root", "sh", "-ec", script]

    def run(self, script: str) -> str:
        """Run a script that must succeed, and return its output."""
        result = subprocess.run(
            self.command(script), stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )
        if result.returncode:
            raise MachineFailed(f"{self.name}: {script!r} ended with {result.returncode}: {result.stderr}")
        return result.stdout

    def systemctl(self, arguments: str) -> str:
        return self.run(f"systemctl {arguments} {self.unit}")

    def unit_property(self, name: str) -> str:
        return self.systemctl(f"show --value --property={name}").strip()

    def is_frozen(self) -> bool:
        return "T (stopped)" in self.run(f"cat /proc/{self.unit_property('MainPID')}/status || true")

    def log(self) -> str:
        return self.run(f"journalctl --no-pager --lines=300 --unit={self.unit}")

    def filter_input(self, rule: str) -> None:
        """Add an nftables rule for the packets that the machine receives."""
        self._nft("add table ip faults; add chain ip faults input { type filter hook input priority 0; }")
        self._nft(f"add rule ip faults input {rule}")

    def _nft(self, commands: str) -> None:
        call("nsenter", f"--net=/run/netns/{self.name}", "nft", commands)

    def fill(self, disk: str, share: float = 1) -> None:
        """Use up a share of the free space on one of the small file systems."""
        free_bytes = int(self.run(f"mountpoint -q {disk}; df --output=avail -B1 {disk}").split()[-1])
        # The server may take some of the space meanwhile.
        self.run(f"head -c {int(free_bytes * share)} /dev/zero >> {disk}/{FILLER} || test -s {disk}/{FILLER}")

    def kill(self) -> None:
        """End the server at once in any state, and keep systemd from starting it again."""
        self.systemctl("stop --no-block")
        self.run(f"systemctl kill --signal=KILL {self.unit} || true")
        self.systemctl("stop")

    def save(self) -> None:
        """Save the stopped server's files, and mount small empty file systems for its data and its audit log."""
        self.run(f"""
            mkdir -p {AUDIT_DIRECTORY}
            tar -cPf {SAVED_FILES} /etc/{self.unit} /etc/systemd/system/{self.unit}.service {AUDIT_DIRECTORY}
            tar -cPf {SAVED_DATA} {self.disk}
            mount -t tmpfs -o size={DISK_MIB}m tmpfs {self.disk}
            mount -t tmpfs -o size={DISK_MIB}m tmpfs {AUDIT_DIRECTORY}
        """)

    def restore_host(self) -> None:
        """Undo all changes of the stopped server's host, but keep the contents of its data."""
        self._nft("flush ruleset")
        self.run(f"""
            systemctl stop {OTHER_UNIT} || true
            find /etc/{self.unit} {AUDIT_DIRECTORY} -mindepth 1 -delete
            tar -xPf {SAVED_FILES}
            chmod 755 {self.program}
            rm -f {self.disk}/{FILLER}
            test ! -d {self.data} || chown -R {self.unit}: {self.data}
            systemctl daemon-reload
            systemctl reset-failed
        """)

    def restore_data(self) -> None:
        """Put the saved data back, and empty the system log, where `status` would find earlier faults."""
        self.run(f"""
            find {self.disk} -mindepth 1 -delete
            tar -xPf {SAVED_DATA}
            journalctl --sync
            journalctl --rotate --vacuum-size=1
        """)
