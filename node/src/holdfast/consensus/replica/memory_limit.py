# SPDX-License-Identifier: Apache-2.0
"""The limit on the size of the in-memory state.

Without it, a server that was killed for running out of memory would be killed again while loading its state.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path, PurePosixPath

_ENTRY_OVERHEAD_BYTES = 400  # approximate bytes per entry in addition to its key and value
_HEADROOM_BYTES = 160 * 1024 * 1024  # bytes for the program, the log since the last snapshot, and requests
_GROUPS = Path("/proc/self/cgroup")
_TREE = Path("/sys/fs/cgroup")


def fits(size: int, entries: int) -> bool:
    """Return whether a state of `size` bytes and `entries` keys leaves enough memory for the rest of the process."""
    most = limit()
    return size + _ENTRY_OVERHEAD_BYTES * entries < max(most // 4, most * 4 // 5 - _HEADROOM_BYTES)


def limit() -> int:
    """Return this process's memory limit in bytes: physical memory or the lowest cgroup limit, if that is less."""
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
            ):  # the file is absent in the root cgroup and for another container's path; "max" means no limit
                continue
