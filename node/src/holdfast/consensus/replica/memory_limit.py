# SPDX-License-Identifier: Apache-2.0
"""How large the state may grow: it is in memory. A server that was killed for want of memory would be killed again while it loads."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path, PurePosixPath

_ENTRY = 400  # bytes of an entry beside its key and value, about
_REST = 160 * 1024 * 1024  # bytes for the program, the log since the last snapshot, and requests
_GROUPS = Path("/proc/self/cgroup")
_TREE = Path("/sys/fs/cgroup")


def fits(size: int, entries: int) -> bool:
    """Whether a state of so many bytes and entries leaves this process the memory that it needs besides."""
    most = limit()
    return size + _ENTRY * entries < max(most // 4, most * 4 // 5 - _REST)


def limit() -> int:
    """Bytes that this process may have: those of the machine, or the least that a control group around it allows."""
    return min((os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE"), *_allowed()))


def _allowed() -> Iterator[int]:
    try:
        groups = [line.split(":", 2) for line in _GROUPS.read_text().splitlines()]
    except OSError:  # not Linux
        return
    for _, controllers, path in groups:
        if controllers and "memory" not in controllers.split(","):
            continue
        tree, name = (_TREE / "memory", "memory.limit_in_bytes") if controllers else (_TREE, "memory.max")
        group = PurePosixPath(path.lstrip("/"))
        for folder in (group, *group.parents):
            try:
                yield int((tree / folder / name).read_text())
            except (
                OSError,
                ValueError,
            ):  # no such file in the root, nor for another container's path; "max" is no limit
                continue
