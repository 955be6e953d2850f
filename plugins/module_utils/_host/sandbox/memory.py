# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The memory that a drill needs, and the memory that the host has for it."""

from __future__ import annotations

import contextlib
import pathlib
import re
import typing as t

from ..._base.errors import Refused
from ..facts import text_of

MIB = 1 << 20
BASE = 384 * MIB  # For a server with little data.
STATE_FACTOR = 8  # The server's memory and its files, which are in memory too, as a multiple of the snapshot's state.
UNPACKED = 512 * MIB  # For a new version. Vault's executable is the largest.
RESERVE = 64 * MIB  # A running drill is stopped when less than this is left.
# The files with the limits and the usage of a control group, by the controller's name in /proc/self/cgroup. It is empty
# in version 2.
GROUP_FILES = {
    "": (("memory.max", "memory.high"), "memory.current"),
    "memory": (("memory.limit_in_bytes",), "memory.usage_in_bytes"),
}


def needed(state: int, package: int) -> int:
    """Return the bytes that a drill needs.

    The arguments are the sizes of the snapshot's state and of the new version's file, if there is one.
    """
    total = BASE + STATE_FACTOR * state
    if package:
        total += package + UNPACKED
    return total


def available(root: pathlib.Path = pathlib.Path("/")) -> int:
    """Return the bytes that this process can still use without swap.

    The limits of its control group and of those above it apply.
    """
    free = _numbers(root / "proc/meminfo")["MemAvailable"] * 1024
    return max(0, min([free, *_free_in_groups(root)]))


def check(state: int, package: int, taken: int = 0) -> None:
    """Raise Refused unless there is enough memory for the drill, which already has `taken` bytes."""
    wanted = needed(state, package)
    free = available() + taken
    if wanted > free:
        raise Refused(
            f"the drill needs about {wanted // MIB} MiB of memory, and only {free // MIB} MiB are available on this "
            "host and in the login's control group. Add memory, or name another host in holdfast_drill_host"
        )


def _free_in_groups(root: pathlib.Path) -> t.Iterator[int]:
    for line in text_of(root / "proc/self/cgroup").splitlines():
        _number, controller, group = line.split(":", 2)
        if controller not in GROUP_FILES:
            continue
        limits, usage = GROUP_FILES[controller]
        own_group = pathlib.PurePosixPath(group.lstrip("/"))
        for group_path in (own_group, *own_group.parents):
            directory = root / "sys/fs/cgroup" / controller / group_path
            counts = _numbers(directory / "memory.stat")
            cache = sum(counts.get(f"total_{name}", counts.get(name, 0)) for name in ("active_file", "inactive_file"))
            for limit in limits:
                with contextlib.suppress(ValueError):  # The file is missing, or says `max`.
                    yield int(text_of(directory / limit)) - int(text_of(directory / usage)) + cache


def _numbers(path: pathlib.Path) -> dict[str, int]:
    return {name: int(value) for name, value in re.findall(r"(?m)^(\w+):? +(\d+)", text_of(path))}
