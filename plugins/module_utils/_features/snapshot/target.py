# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Access to the place where snapshots are stored, through rclone.

rclone reports success for some objects that do not exist, so every transfer is judged by its hash. It syncs
nothing, so files in a directory are synced here.
"""

from __future__ import annotations

import contextlib
import ctypes
import hashlib
import json
import os
import pathlib
import pwd
import re
import signal
import subprocess
import tempfile
import threading
import typing as t

from ..._base import durable
from ..._base.errors import ArchiveError, RaftError, os_error_as
from ..._cluster.backup.names import CHECKSUM
from ..._cluster.backup.schedule import Schedule
from ..._host.account import switch_to

ACCOUNT = "holdfast-snapshot"  # The snapshot job runs as this account.
PR_SET_PDEATHSIG = 1
CHUNK = 1 << 18
EMPTY_SHA256 = hashlib.sha256().hexdigest()
# rclone reports no error if S3 denies a read.
READ_ADVICE = "Check that the credentials may read files there, which on S3 needs s3:GetObject"
DIRECTORY_NOT_FOUND = 3  # An exit status of rclone.
REQUEST_TIMEOUT_S = 120.0
TRANSFER_TIMEOUT_S = 6 * 3600.0
SECRET_NAME = re.compile(r"KEY|SECRET|PASS|TOKEN|CREDENTIAL|SAS|URL|HEADER|PROXY|CONNECTION", re.IGNORECASE)
# By default rclone retries a dead endpoint for minutes, and tries to create the bucket, which a key for one bucket may
# not do.
DEFAULTS = {
    "RCLONE_CONFIG": os.devnull,
    "RCLONE_CONTIMEOUT": "10s",
    "RCLONE_TIMEOUT": "60s",
    "RCLONE_RETRIES": "1",
    "RCLONE_LOW_LEVEL_RETRIES": "3",
    "RCLONE_S3_NO_CHECK_BUCKET": "true",
    # The job reads each file back. rclone's own check fails at stores without versions, and at buckets that encrypt
    # with KMS.
    "RCLONE_S3_NO_HEAD": "true",
    "RCLONE_IGNORE_CHECKSUM": "true",
    # An upload in parts needs buffers, and leaves invisible parts behind if it is cut.
    "RCLONE_S3_UPLOAD_CUTOFF": "4G",
}


class RcloneError(RaftError):
    """rclone failed. `status` is its exit status."""

    def __init__(self, message: str, status: int) -> None:
        super().__init__(message)
        self.status = status


class Target:
    """A directory or remote that holds snapshots. Every method raises RaftError if rclone fails."""

    def __init__(self, schedule: Schedule) -> None:
        self.place = schedule.to
        self._environment = schedule.environment
        self._directory = schedule.host_directory

    def files(self) -> dict[str, int]:
        """Return the size of each file by its name. A directory that does not exist yet is empty.

        An empty checksum file, as a power cut can leave it, marks nothing as complete, and is left out.
        """
        output: list[bytes] = []
        # Without the final slash, rclone would ask whether the directory is an object, which a key for its files may
        # not do.
        try:
            command = ["lsjson", "--files-only", "--no-modtime", "--no-mimetype"]
            self._run("list", command, self._path(""), write=output.append)
        except RcloneError as exc:
            if exc.status == DIRECTORY_NOT_FOUND:
                return {}
            raise
        try:
            sizes = {item["Name"]: item["Size"] for item in json.loads(b"".join(output))}
        except (ValueError, KeyError, TypeError):
            raise RaftError(
                f"rclone's list of {self.place} cannot be read; check the RCLONE_ variables in environment"
            ) from None
        return without_empty_checksums(sizes)

    def upload(self, path: str, name: str, sha256: str) -> None:
        """Store the local file `path`, read it back, and raise ArchiveError unless it has the hash `sha256`."""
        self._run("write to", ["copyto", "--no-check-dest"], path, self._path(name), timeout=TRANSFER_TIMEOUT_S)
        stored_sha256 = self._read(name)
        if stored_sha256 != sha256:
            if stored_sha256 == EMPTY_SHA256:
                raise ArchiveError(f"{self._path(name)} was uploaded, but reading it returns nothing. {READ_ADVICE}")
            raise ArchiveError(f"{self._path(name)} differs from what was uploaded, when it is read back")
        self.sync(name)

    def sync(self, *names: str) -> None:
        """Make files durable if the target is a directory. rclone may have created that, and its parents."""
        if not self._directory:
            return
        directory = pathlib.Path(os.path.realpath(self._directory))
        with os_error_as(RaftError, f"the files in {self.place} cannot be synced to disk"):
            for name in names:
                durable.sync_existing(str(directory / name))
            for path in (directory, *directory.parents):
                durable.sync_directory(str(path))
                if os.path.ismount(path):
                    break

    def mark_complete(self, name: str, sha256: str) -> None:
        """Store a snapshot's checksum, in the format of sha256sum."""
        self.write(name + CHECKSUM, f"{sha256}  {name}\n")

    def write(self, name: str, text: str) -> None:
        """Store a small file."""
        with tempfile.NamedTemporaryFile() as stream:
            stream.write(text.encode())
            stream.flush()
            self.upload(stream.name, name, hashlib.sha256(text.encode()).hexdigest())

    def download(self, name: str, write: t.Callable[[bytes], t.Any]) -> str:
        """Pass a snapshot to `write` piece by piece, and return its hash.

        Raise ArchiveError if its stored checksum differs.
        """
        line: list[bytes] = []
        self._run("read from", ["cat", "--head", "1024"], self._path(name + CHECKSUM), write=line.append)
        expected = b"".join(line).decode("ascii", "replace")[:64]
        if not expected:
            raise ArchiveError(
                f"{self._path(name)} has no checksum file that can be read. {READ_ADVICE}. If they may, the snapshot "
                "is missing or its upload was never finished"
            )
        if self._read(name, write) != expected:
            raise ArchiveError(
                f"{self._path(name)} is damaged: it does not match its checksum in {name}{CHECKSUM}. Use another "
                "snapshot, and check the storage at the target"
            )
        return expected

    def delete(self, name: str) -> None:
        self._run("delete from", ["deletefile"], self._path(name))

    def _path(self, name: str) -> str:
        separator = "" if self.place.endswith((":", "/")) else "/"
        return f"{self.place}{separator}{name}"

    def _read(self, name: str, write: t.Callable[[bytes], t.Any] | None = None) -> str:
        """Read a file, passing it to `write` if that is given, and return its hash."""
        digest = hashlib.sha256()

        def take(piece: bytes) -> None:
            digest.update(piece)
            if write:
                write(piece)

        self._run("read from", ["cat"], self._path(name), write=take, timeout=TRANSFER_TIMEOUT_S)
        return digest.hexdigest()

    def _run(
        self,
        verb: str,
        command: t.Sequence[str],
        *paths: str,
        write: t.Callable[[bytes], t.Any] = len,
        timeout: float = REQUEST_TIMEOUT_S,
    ) -> None:
        """Run rclone and pass its output to `write`.

        The credentials are in its environment, which other accounts cannot read.
        """
        inherited = {name: os.environ[name] for name in ("PATH", "HOME", "TMPDIR") if name in os.environ}
        if account := _job_account():
            inherited["HOME"] = account.pw_dir
        with contextlib.ExitStack() as stack:
            errors = stack.enter_context(tempfile.TemporaryFile())
            try:
                process = subprocess.Popen(  # pylint: disable=consider-using-with,subprocess-popen-preexec-fn
                    ["rclone", *command, "--", *paths],
                    env={**inherited, **DEFAULTS, **self._environment},
                    stdin=subprocess.DEVNULL,
                    stdout=subprocess.PIPE,
                    stderr=errors,
                    preexec_fn=_preparation(account),
                    cwd="/" if account else None,
                )
            except FileNotFoundError:
                raise RaftError("rclone is not installed; install the package rclone") from None
            stack.enter_context(process)
            stack.callback(process.kill)
            limit = threading.Timer(timeout, process.kill)
            stack.callback(limit.cancel)
            limit.start()
            while piece := t.cast(t.BinaryIO, process.stdout).read(CHUNK):
                write(piece)
            if status := process.wait():
                errors.seek(0)
                if status < 0:
                    reason = f"it was killed, or took more than {timeout:g} s"
                else:
                    reason = self._reason(errors.read())
                raise RcloneError(f"rclone cannot {verb} {self.place}: {reason}", status)

    def _reason(self, log: bytes) -> str:
        """Return the last message in rclone's log on one line, without its timestamp and without secrets."""
        text = log.decode("utf-8", "replace")
        for name, value in self._environment.items():
            if value and SECRET_NAME.search(name):
                text = text.replace(value, "(hidden)")
        last = re.split(r"(?m)^\d{4}/\d\d/\d\d \d\d:\d\d:\d\d ", text)[-1]
        return " ".join(last.split())[:400] or "it gave no reason"


def without_empty_checksums(sizes: t.Mapping[str, int]) -> dict[str, int]:
    return {name: size for name, size in sizes.items() if size or not name.endswith(CHECKSUM)}


def _job_account() -> pwd.struct_passwd | None:
    """Return the snapshot job's account if this process can switch to it.

    A network file system may deny access to root.
    """
    if os.geteuid() != 0:
        return None
    try:
        return pwd.getpwnam(ACCOUNT)
    except KeyError:
        return None


def _preparation(account: pwd.struct_passwd | None) -> t.Callable[[], None]:
    """Return a function that makes a new process run under `account`, and be killed when this process ends."""
    prctl = getattr(ctypes.CDLL(None), "prctl", None)  # Only Linux has it.
    parent = os.getpid()
    switch = switch_to(account.pw_uid, account.pw_gid) if account else None

    def setup() -> None:
        if switch:
            switch()  # This comes first, because it clears the signal.
        if prctl:
            prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
        if os.getppid() != parent:
            os._exit(1)

    return setup
