# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Read-only inspection of a host."""

from __future__ import annotations

import dataclasses
import glob
import hashlib
import mmap
import os
import re
import time

from .._base import pem
from .configuration import config

LOST_AND_FOUND = "lost+found"  # exists at the root of many file systems, and is not node data


@dataclasses.dataclass(frozen=True)
class Installed:
    """The complete installations under a prefix, and the one that the link `current` points to, or ""."""

    complete: tuple[str, ...]
    current: str

    @classmethod
    def below(cls, prefix: str) -> Installed:
        marks = glob.glob(os.path.join(glob.escape(prefix), "*", ".complete"))
        homes = [os.path.dirname(mark) for mark in marks]
        complete = sorted(os.path.basename(home) for home in homes if not os.path.islink(home))
        link = os.path.join(prefix, "current")
        current = os.path.basename(os.readlink(link)) if os.path.islink(link) else ""
        return cls(tuple(complete), current)


def in_use(directory: str) -> bool:
    """Return whether a process or a systemd unit runs a program under `directory`."""
    for path in (*glob.glob("/proc/[0-9]*/cmdline"), *glob.glob(f"{config.SYSTEMD}/*.service")):
        text = text_of(path)
        if text.startswith(f"{directory}/") or f"={directory}/" in text:
            return True
    return False


def has_state(data: str) -> bool:
    """Return whether a data directory belongs to a cluster, that is, holds a Raft log or a cluster identity.

    The empty log that OpenBao and Vault create at their first start does not count.
    """
    raft_log = os.path.join(data, "raft", "raft.db")  # OpenBao and Vault
    if os.path.exists(raft_log):
        with open(raft_log, "rb") as stream:
            if os.path.getsize(raft_log) == 0:
                return False
            content = mmap.mmap(stream.fileno(), 0, access=mmap.ACCESS_READ)
            return content.find(b"CurrentTerm") >= 0
    for name in ("raft", "identity"):
        path = os.path.join(data, name)
        if os.path.isdir(path) and set(os.listdir(path)) - {LOST_AND_FOUND}:
            return True
    return False


def configuration_files_in(directory: str) -> list[str]:
    """Return the HCL and JSON files in a directory, sorted by name."""
    escaped = glob.escape(directory)
    return sorted(glob.glob(f"{escaped}/*.hcl") + glob.glob(f"{escaped}/*.json"))


def network_id() -> str:
    """Return an ID that all processes with this loopback interface share, or "" if it is unknown."""
    boot_id = text_of("/proc/sys/kernel/random/boot_id")
    try:
        namespace = os.readlink("/proc/self/ns/net")
    except OSError:
        return ""
    return hashlib.sha256(f"{boot_id}{namespace}".encode()).hexdigest()[:12]


def text_of(path: str | os.PathLike[str], newline: str | None = "") -> str:
    """Return a file's content, or "" if it cannot be read. Only `newline=None` normalises its line endings."""
    try:
        with open(path, encoding="utf-8", errors="replace", newline=newline) as stream:
            return stream.read()
    except OSError:
        return ""


def certificates(path: str) -> str:
    """Return only the certificates in a PEM file, without keys or other content."""
    return pem.read(path).strip()


def start_time(pid: int) -> float:
    """Return the Unix time at which a process started, or 0 if there is none."""
    fields = text_of(f"/proc/{pid}/stat").rpartition(")")[2].split()
    if not fields:
        return 0
    boot_time = time.time() - time.clock_gettime(time.CLOCK_BOOTTIME)
    return boot_time + int(fields[19]) / os.sysconf("SC_CLK_TCK")


def environment_of_process(pid: int) -> dict[str, str]:
    """Return the variables that a process was started with, or none if they cannot be read."""
    return dict(re.findall(r"([^\0=]+)=([^\0]*)", text_of(f"/proc/{pid}/environ")))


def hash_of_process(pid: int) -> str | None:
    """Return the configuration hash that a process was started with, or None if the process has exited.

    Raises PermissionError if its environment is unreadable. Only root can read it, and in many containers not even
    root.
    """
    try:
        with open(f"/proc/{pid}/environ", "rb") as stream:
            pairs = [pair.split(b"=", 1) for pair in stream.read().split(b"\0") if b"=" in pair]
        return dict(pairs).get(b"HOLDFAST_CONFIG_HASH", b"").decode()
    except PermissionError:
        raise
    except OSError:
        return None
