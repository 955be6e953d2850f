# SPDX-License-Identifier: GPL-3.0-or-later
"""Separate control groups for each machine's systemd.

In a shared group, stopping a unit would stop it on every machine.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import time

TOP = "holdfast-hosts"
ABANDONED_S = 86400  # A younger group may belong to a scenario that runs beside this one.
JOIN = 'for group in $GROUPS_OF_MACHINE; do echo $$ > "$group/cgroup.procs"; done; exec "$@"'


def trees() -> list[pathlib.Path]:
    """Return the roots of systemd's cgroup hierarchies: one for cgroup v2, or two for v1."""
    base = pathlib.Path("/sys/fs/cgroup")
    return [tree / TOP for tree in (base, base / "systemd", base / "unified") if (tree / "cgroup.procs").exists()]


def joined(place: pathlib.Path, command: list[str]) -> tuple[list[str], dict[str, str]]:
    """Return a command that runs `command` in the cgroups of the machine in `place`, and its environment."""
    groups = [tree / name(place) for tree in trees()]
    for group in groups:
        group.mkdir(parents=True, exist_ok=True)
    return ["sh", "-c", JOIN, "sh", *command], {**os.environ, "GROUPS_OF_MACHINE": " ".join(map(str, groups))}


def name(place: pathlib.Path) -> str:
    """Return the cgroup name for the machine whose disk is in `place`."""
    return str(place).strip("/").replace("/", "-")


def remove(place: pathlib.Path) -> None:
    """Remove the cgroups of all machines in `place`, and empty ones left by a killed run.

    Their processes may still be exiting.
    """
    deadline = time.monotonic() + 10
    while True:
        for tree in trees():
            for machine in tree.glob("*"):
                with contextlib.suppress(OSError):
                    if (
                        machine.name.startswith(f"{name(place)}-")
                        or machine.stat().st_mtime < time.time() - ABANDONED_S
                    ):
                        for group, _groups, _files in os.walk(machine, topdown=False):
                            os.rmdir(group)
            with contextlib.suppress(OSError):
                tree.rmdir()
        if not any(list(tree.glob(f"{name(place)}-*")) for tree in trees()) or time.monotonic() > deadline:
            return
        time.sleep(0.1)
