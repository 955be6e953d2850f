# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Whether a file outlives the job that writes it. Private to holdfast.raft.

AWX runs a job in a container, which it throws away afterwards.
"""

from __future__ import annotations

import os
import re
import tempfile

from ansible_collections.holdfast.raft.plugins.module_utils._errors import KeyStoreError

EPHEMERAL_SIGNS = ("AWX_PRIVATE_DATA_DIR", "AWX_ISOLATED_DATA_DIR")
ENTRYPOINT = "/opt/builder/bin/entrypoint"
JOB = "/runner"  # where a job's container has what AWX gives to that job, and to no later one
IN_MEMORY = ("tmpfs", "ramfs", "overlay", "squashfs")  # kinds of file systems; overlay is a container's own, or a mount with the option O


def in_execution_environment() -> bool:
    """Whether this process runs in a job's container: AWX says so by variables, ansible-builder's images by their entry point."""
    return any(os.environ.get(sign) for sign in EPHEMERAL_SIGNS) or os.path.exists(ENTRYPOINT)


def is_mounted(path: str, table: str) -> bool:
    """Whether C(path) is on something that is mounted into a container and stays when that goes. C(table): the content of
    C(/proc/self/mountinfo)."""
    place = os.path.realpath(os.path.expanduser(path))
    given = [os.environ.get(sign) for sign in EPHEMERAL_SIGNS]
    if any(_below(place, os.path.realpath(own)) for own in (JOB, "/tmp", "/var/tmp", tempfile.gettempdir(), *given) if own):
        return False
    found, mount = ("", "", ""), "/"
    for line in table.splitlines():
        before, _dash, after = line.partition(" - ")
        fields = before.split()
        if len(fields) < 5 or not after:
            continue
        point = re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), fields[4])
        if _below(place, point) and len(point) >= len(mount):  # of two on one place, the later one is seen
            found, mount = (point, fields[3], after.split()[0]), point
    point, source, kind = found
    return point not in ("", "/") and kind not in IN_MEMORY and "kubernetes.io~empty-dir" not in source


def is_fleeting(path: str) -> bool:
    """Whether C(path), in a job's container, would be gone with it."""
    try:
        with open("/proc/self/mountinfo", encoding="utf-8", errors="surrogateescape") as stream:
            return not is_mounted(path, stream.read())
    except OSError:
        return True


def fault(path: str, way_out: str = "") -> str:
    """What is wrong with C(path) as a place for what must last; empty when nothing is. C(way_out): another one than a mount."""
    if not in_execution_environment() or not is_fleeting(path):
        return ""
    other = f"{way_out}, or " if way_out else ""
    return (
        f"{path} would be written inside an execution environment, which is thrown away after the job: {other}name a path that is "
        "mounted into it (in the playbooks: holdfast_home, or the variable for this path); allow_ephemeral (in the playbooks: "
        "holdfast_allow_ephemeral) says that this one lasts all the same"
    )


def check(path: str, allow_ephemeral: bool, way_out: str = "") -> None:
    """Raises CustodyError with C(fault), unless that is allowed."""
    found = "" if allow_ephemeral else fault(path, way_out)
    if found:
        raise KeyStoreError(found)


def _below(path: str, directory: str) -> bool:
    return path == directory or path.startswith(directory.rstrip("/") + "/")
