# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Detection of paths whose files are lost when an AWX job ends.

AWX runs each job in a container, and discards the container afterwards.
"""

from __future__ import annotations

import os
import re
import tempfile
import typing as t

from . import installed
from .errors import KeyStoreError

EPHEMERAL_SIGNS = ("AWX_PRIVATE_DATA_DIR", "AWX_ISOLATED_DATA_DIR")
ENTRYPOINT = "/opt/builder/bin/entrypoint"
PERSISTENT = "HOLDFAST_PERSISTENT_PATHS"  # The action plugins set this from holdfast_persistent_paths.
JOB = "/runner"  # AWX's private directory for one job
# non-persistent file systems; overlay is the container's own, or a mount with option O
IN_MEMORY = ("tmpfs", "ramfs", "overlay", "squashfs")


def in_execution_environment() -> bool:
    """Return whether this process runs in an Ansible execution environment, the temporary container of an AWX job."""
    return any(os.environ.get(sign) for sign in EPHEMERAL_SIGNS) or os.path.exists(ENTRYPOINT)


def is_mounted(path: str, table: str) -> bool:
    """Return whether `path` is on a persistent mount in the container.

    `table` is the content of `/proc/self/mountinfo`.
    """
    real_path = os.path.realpath(os.path.expanduser(path))
    if _below_any(real_path, [JOB, *map(os.environ.get, EPHEMERAL_SIGNS)]):
        return False
    if _below_any(real_path, os.environ.get(PERSISTENT, "").split(os.pathsep)):
        return True
    if _below_any(real_path, ["/tmp", "/var/tmp", tempfile.gettempdir()]):
        return False

    mount_point = "/"
    source = file_system = ""
    for line in table.splitlines():
        before, _dash, after = line.partition(" - ")
        fields = before.split()
        if len(fields) < 5 or not after:
            continue
        point = re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), fields[4])
        if _below(real_path, point) and len(point) >= len(mount_point):  # the later of two mounts on one path wins
            mount_point = point
            source = fields[3]
            file_system = after.split()[0]
    return mount_point != "/" and file_system not in IN_MEMORY and "kubernetes.io~empty-dir" not in source


def is_ephemeral(path: str) -> bool:
    """Return whether `path` is on no persistent mount, and so would be lost with the container of an AWX job."""
    try:
        with open("/proc/self/mountinfo", encoding="utf-8", errors="surrogateescape") as stream:
            return not is_mounted(path, stream.read())
    except OSError:
        return not is_mounted(path, "")


def loss_error(path: str, alternative: str = "") -> str:
    """Return an error message if this runs in the container of an AWX job and `path` would be lost with it, or "".

    `alternative` is advice for the message: an alternative to mounting the path.
    """
    if not in_execution_environment() or not is_ephemeral(path):
        return ""
    advice = f"{alternative}, or " if alternative else ""
    return (
        f"{path} would be written inside an execution environment, which is thrown away after the job: {advice}name a "
        "path that is mounted into it (in the playbooks: holdfast_home, or the variable for this path). If this path "
        "is persistent anyway, set allow_ephemeral (in the playbooks: holdfast_persistent_paths, or "
        "holdfast_allow_ephemeral for a throw-away cluster)"
    )


def write_error(path: str, allow_ephemeral: bool, alternative: str = "") -> str:
    """Return an error message if `path` would be lost with an AWX job or with the update of a collection, or "".

    `allow_ephemeral` accepts only the loss with the job.
    """
    if job_error := loss_error(path, alternative):
        return "" if allow_ephemeral else job_error
    return installed.write_error(path)


def check(path: str, allow_ephemeral: bool, alternative: str = "") -> None:
    """Raise KeyStoreError if an irreplaceable file must not be written to `path`. See `write_error`."""
    if error := write_error(path, allow_ephemeral, alternative):
        raise KeyStoreError(error)


def _below_any(path: str, directories: t.Iterable[str | None]) -> bool:
    return any(_below(path, os.path.realpath(directory)) for directory in directories if directory)


def _below(path: str, directory: str) -> bool:
    return path == directory or path.startswith(directory.rstrip("/") + "/")
