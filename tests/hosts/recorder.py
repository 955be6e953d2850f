# SPDX-License-Identifier: GPL-3.0-or-later
"""A recorder of everything that may contain a secret: command lines, files and journals of the controller and hosts."""

from __future__ import annotations

import concurrent.futures
import contextlib
import os
import re
import stat
import subprocess
import threading
import typing as t

from . import cgroups
from .lab import Lab
from .machine import Machine

CONTROLLER, HOST = "controller", "host"
OUTPUT, EVENTS, PROCESSES, JOURNAL = "output", "events", "process list", "journal"
SUDO_LOGGING = "Defaults log_input, log_output\n"
IN_MEMORY = ("/dev/shm", "/run", "/tmp")  # A host's directories that are not on its disk.
TEMPORARY = (*IN_MEMORY, "/home", "/root", "/var/tmp")
PROGRAM = re.compile(rb"\x7fELF.{12}[\x02\x03]\x00", re.DOTALL)  # An executable or a library, but no core dump.
HEAD_SIZE = 1024
PROCESS_PAUSE = 0.05
FILE_PAUSE = 0.25


class Place(t.NamedTuple):
    """The controller or a host, and a file's path there or another source, such as JOURNAL."""

    machine: str
    path: str

    @property
    def side(self) -> str:
        return CONTROLLER if self.machine == CONTROLLER else HOST

    def __str__(self) -> str:
        return f"{self.machine}:{self.path}"


Records = dict[tuple[Place, bytes], str]  # The run in which each content of a place was first seen.


class Recorder:
    """The contents that each place has had. It reads the hosts from outside, and so adds nothing to their logs."""

    def __init__(self, lab: Lab) -> None:
        self.records: Records = {}
        self._lab = lab
        self._run = "the setup"
        self._versions: set[tuple[Place, int, int, int]] = set()
        self._release_heads = set[bytes]()
        for archive in lab.packages.archives.values():
            with archive.open("rb") as stream:
                self._release_heads.add(stream.read(HEAD_SIZE))
        lab.temporary = lab.place / "tmp"
        lab.temporary.mkdir()
        self._controller_directories = {"~": lab.home, "~/.holdfast": lab.volume(".holdfast"), "/tmp": lab.temporary}

    def add(self, place: Place, content: bytes) -> None:
        self.records.setdefault((place, content), self._run)

    @contextlib.contextmanager
    def recording(self, run: str) -> t.Iterator[None]:
        """Make sudo log everything. Sample command lines and temporary files during a run, and read all files after."""
        self._run = run
        for machine in self._machines():
            rule = machine.root / "etc/sudoers.d/logging"
            rule.write_text(SUDO_LOGGING)
            rule.chmod(0o440)
        ended = threading.Event()

        def repeat(sample: t.Callable[[], None], pause: float) -> None:
            while not ended.wait(pause):
                sample()

        with concurrent.futures.ThreadPoolExecutor() as pool:
            samplers = [
                pool.submit(repeat, self._read_processes, PROCESS_PAUSE),
                pool.submit(repeat, self._read_temporary_files, FILE_PAUSE),
            ]
            try:
                yield
            finally:
                ended.set()
                for sampler in samplers:
                    sampler.result()
                self._read_all_files()

    def read_journals(self) -> None:
        """Record the journals as text, because their files compress long entries."""
        self._run = "one of the runs"
        for machine in self._machines():
            command = ["nsenter", f"--target={machine.init_pid}", "--mount", "--pid", "journalctl", "--output=export"]
            self.add(Place(machine.name, JOURNAL), subprocess.run(command, capture_output=True, check=True).stdout)

    def _machines(self) -> list[Machine]:
        return [machine for machine in self._lab.machines.values() if machine.running]

    def _read_processes(self) -> None:
        """Record all command lines. The lab's /proc also has the processes of its machines."""
        groups = {f"/{cgroups.name(machine.root.parent)}/": machine.name for machine in self._machines()}
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                with open(f"/proc/{pid}/cmdline", "rb") as stream:
                    command_line = stream.read()
                with open(f"/proc/{pid}/cgroup") as stream:
                    membership = stream.read()
                machine = next((name for group, name in groups.items() if group in membership), CONTROLLER)
                self.add(Place(machine, PROCESSES), command_line)

    def _read_temporary_files(self) -> None:
        for path, directory in self._controller_directories.items():
            self._read_directory(Place(CONTROLLER, path), str(directory))
        for machine in self._machines():
            for path in TEMPORARY:
                self._read_directory(Place(machine.name, path), f"/proc/{machine.init_pid}/root{path}")

    def _read_all_files(self) -> None:
        self._read_temporary_files()
        for machine in self._machines():
            self._read_directory(Place(machine.name, ""), str(machine.changes))

    def _read_directory(self, top: Place, directory: str) -> None:
        for parent, _directories, names in os.walk(directory):
            for name in names:
                file = os.path.join(parent, name)
                with contextlib.suppress(FileNotFoundError):
                    self._read_file(Place(top.machine, top.path + file.removeprefix(directory)), file)

    def _read_file(self, place: Place, file: str) -> None:
        """Record a regular file that is new or has changed, unless it is a compiled program or a release's copy."""
        status = os.lstat(file)
        version = (place, status.st_ino, status.st_size, status.st_mtime_ns)
        if not stat.S_ISREG(status.st_mode) or not status.st_size or version in self._versions:
            return
        self._versions.add(version)
        with open(file, "rb") as stream:
            head = stream.read(HEAD_SIZE)
            if not PROGRAM.match(head) and head not in self._release_heads:
                self.add(place, head + stream.read())
