# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Detection of paths whose files are lost when a job of AWX, ansible-runner or a CI service ends.

AWX runs each job in a container, and discards the container afterwards. ansible-runner and ansible-navigator can also
run directly on a machine, where they discard only their own temporary directories.

Nothing shows which files a CI job keeps, so its keys and its rollback snapshot go only to holdfast_persistent_paths.
Its other files may go anywhere, because it can commit them.
"""

from __future__ import annotations

import os
import pathlib
import re
import sys
import tempfile
import typing as t

from . import installed
from .errors import KeyStoreError

AWX_DIRECTORY = "AWX_PRIVATE_DATA_DIR"  # Only AWX sets this.
ARTIFACTS = "AWX_ISOLATED_DATA_DIR"  # ansible-runner always sets this, by default to PRIVATE_DIRECTORY/artifacts/JOB.
EPHEMERAL_SIGNS = (AWX_DIRECTORY, ARTIFACTS)
ENTRYPOINT = "/opt/builder/bin/entrypoint"
PERSISTENT = "HOLDFAST_PERSISTENT_PATHS"  # The action plugins set this from holdfast_persistent_paths.
TEST_CLUSTER = "HOLDFAST_TEST_CLUSTER"  # The action plugins set this for a local cluster.
MOLECULE = "MOLECULE_EPHEMERAL_DIRECTORY"
CI_ADVICE = (
    "run this on a machine that keeps its files, or choose a directory that outlasts the job, and list it in the "
    "variable holdfast_persistent_paths"
)
JOB = "/runner"  # AWX's private directory for one job
# non-persistent file systems; overlay is the container's own, or a mount with option O
IN_MEMORY = ("tmpfs", "ramfs", "overlay", "squashfs")
MOUNT_TABLE = "/proc/self/mountinfo"
PID_NAMESPACE = "/proc/self/ns/pid"
MACHINE_PID_NAMESPACE = "pid:[4026531836]"  # The kernel's first namespace has a fixed number.
CONTAINER_VARIABLES = ("container", "KUBERNETES_SERVICE_HOST")
CONTAINER_MOUNTS = ("/etc/hosts", "/etc/hostname", "/run/.containerenv")
ON_DISK = ("ext2", "ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "bcachefs")
# ansible-runner's names for a private directory that the user did not choose
TEMPORARY_PRIVATE_DIRECTORY = re.compile(r"(.*/(?:tmp|\.ansible-runner-)\w{8})/artifacts/[^/]+")


class _Mount(t.NamedTuple):
    point: str
    source: str
    file_system: str


def under_runner() -> bool:
    """Return whether ansible-runner may have started this process, with or without a container."""
    return any(os.environ.get(sign) for sign in EPHEMERAL_SIGNS) or os.path.exists(ENTRYPOINT)


def in_execution_environment() -> bool:
    """Return whether this process runs in a job's temporary container. Under ansible-runner, assume so if in doubt."""
    if os.environ.get(AWX_DIRECTORY) or os.path.exists(ENTRYPOINT):
        return True
    artifacts = os.environ.get(ARTIFACTS)
    if not artifacts:
        return False
    return _below(artifacts, JOB) or not _is_plain_machine()


def in_ci() -> bool:
    """Return whether this is a CI job whose cluster is meant to outlast it."""
    if os.environ.get(TEST_CLUSTER) or os.environ.get(MOLECULE):
        return False
    return os.environ.get("CI", "").lower() not in ("", "0", "false")


def is_in_repository(path: str) -> bool:
    """Return whether a path, which need not exist, is in a working copy of git."""
    real_path = pathlib.Path(os.path.realpath(path))
    return any(os.path.exists(directory / ".git") for directory in (real_path, *real_path.parents))


def is_mounted(path: str, table: str) -> bool:
    """Return whether `path` is on a persistent mount in the container.

    `table` is the content of `/proc/self/mountinfo`.
    """
    real_path = os.path.realpath(os.path.expanduser(path))
    if _below_any(real_path, [JOB, *map(os.environ.get, EPHEMERAL_SIGNS)]):
        return False
    if _is_declared_persistent(real_path):
        return True
    if _below_any(real_path, ["/tmp", "/var/tmp", tempfile.gettempdir()]):
        return False

    mount = _mount_of(real_path, _parse_mounts(table))
    return mount.point != "/" and mount.file_system not in IN_MEMORY and "kubernetes.io~empty-dir" not in mount.source


def loss_reason(path: str, is_key: bool = False) -> str:
    """Return why `path` would be lost at the end of this job, or "". `is_key` means the only copy of a key."""
    place = ""
    if in_execution_environment():
        if not is_mounted(path, _read_mount_table()):
            place = "an execution environment"
    elif _is_discarded_by_runner(path):
        place = "a temporary directory of ansible-runner"
    if place:
        return f"{path} would be written inside {place}, which is thrown away after the job"
    return ci_loss_reason(path) if is_key else ""


def ci_loss_reason(path: str) -> str:
    """Return why a CI job must not keep the only copy of something at `path`, or ""."""
    if not in_ci() or _is_declared_persistent(os.path.realpath(os.path.expanduser(path))):
        return ""
    return f"{path} would be written by a CI job outside holdfast_persistent_paths, so it may end with the job"


def loss_error(path: str, alternative: str = "", is_key: bool = False) -> str:
    """Return an error message if `path` would be lost at the end of this job, or "".

    `alternative` is advice for the message: an alternative to choosing another path.
    """
    reason = loss_reason(path, is_key)
    if not reason:
        return ""
    advice = f"{alternative}, or " if alternative else ""
    if is_key and in_ci():
        return (
            f"{reason}: {advice}{CI_ADVICE}. For a throw-away cluster, set allow_ephemeral (in the playbooks: "
            "holdfast_allow_ephemeral)"
        )
    safe_place = "mounted into it" if in_execution_environment() else "outside it"
    return (
        f"{reason}: {advice}name a path that is {safe_place} "
        "(in the playbooks: holdfast_home, or the variable for this path). If this path "
        "is persistent anyway, set allow_ephemeral (in the playbooks: holdfast_persistent_paths, or "
        "holdfast_allow_ephemeral for a throw-away cluster)"
    )


def write_error(path: str, allow_ephemeral: bool, alternative: str = "", is_key: bool = False) -> str:
    """Return an error message if `path` would be lost with a job or with the update of a collection, or "".

    `allow_ephemeral` accepts only the loss with the job.
    """
    if job_error := loss_error(path, alternative, is_key):
        return "" if allow_ephemeral else job_error
    return installed.write_error(path)


def check(path: str, allow_ephemeral: bool, alternative: str = "", is_key: bool = False) -> None:
    """Raise KeyStoreError if an irreplaceable file must not be written to `path`. See `write_error`."""
    if error := write_error(path, allow_ephemeral, alternative, is_key):
        raise KeyStoreError(error)


def _is_plain_machine() -> bool:
    """Return whether this process is known to run outside any container or sandbox.

    Files such as /.dockerenv prove nothing: a pod has none, and a machine made from a container's image has one.
    """
    if any(os.environ.get(name) for name in CONTAINER_VARIABLES):
        return False
    if sys.platform == "darwin":  # Its containers run Linux.
        return True
    try:
        if os.readlink(PID_NAMESPACE) != MACHINE_PID_NAMESPACE:
            return False
    except OSError:
        return False

    mounts = _parse_mounts(_read_mount_table())  # A container can share the machine's processes.
    if any(mount.point in CONTAINER_MOUNTS for mount in mounts):
        return False
    return _mount_of("/", mounts).file_system in ON_DISK


def _is_discarded_by_runner(path: str) -> bool:
    """Return whether `path` is in a directory that ansible-runner deletes or rotates even without a container."""
    artifacts = os.environ.get(ARTIFACTS)
    if not artifacts:
        return False
    real_path = os.path.realpath(os.path.expanduser(path))
    if _below_any(real_path, [artifacts]):
        return True
    if _is_declared_persistent(real_path):
        return False
    private_directory = TEMPORARY_PRIVATE_DIRECTORY.fullmatch(artifacts)
    return private_directory is not None and _below_any(real_path, [private_directory[1]])


def _is_declared_persistent(real_path: str) -> bool:
    return _below_any(real_path, os.environ.get(PERSISTENT, "").split(os.pathsep))


def file_system_of(path: str) -> str:
    """Return the type of the file system that holds `path`, or "" if that is unknown."""
    return _mount_of(os.path.realpath(path), _parse_mounts(_read_mount_table())).file_system


def _read_mount_table() -> str:
    try:
        with open(MOUNT_TABLE, encoding="utf-8", errors="surrogateescape") as stream:
            return stream.read()
    except OSError:
        return ""


def _parse_mounts(table: str) -> list[_Mount]:
    mounts = []
    for line in table.splitlines():
        before, _dash, after = line.partition(" - ")
        fields = before.split()
        if len(fields) < 5 or not after:
            continue
        point = re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), fields[4])
        mounts.append(_Mount(point, source=fields[3], file_system=after.split()[0]))
    return mounts


def _mount_of(real_path: str, mounts: list[_Mount]) -> _Mount:
    """Return the mount that holds a path. The later of two mounts on one point wins."""
    nearest = _Mount("/", source="", file_system="")
    for mount in mounts:
        if _below(real_path, mount.point) and len(mount.point) >= len(nearest.point):
            nearest = mount
    return nearest


def _below_any(path: str, directories: t.Iterable[str | None]) -> bool:
    return any(_below(path, os.path.realpath(directory)) for directory in directories if directory)


def _below(path: str, directory: str) -> bool:
    return path == directory or path.startswith(directory.rstrip("/") + "/")
