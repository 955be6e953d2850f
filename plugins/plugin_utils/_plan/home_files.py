# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The files that a run changes in a cluster's home, if that is in a git repository."""

from __future__ import annotations

import contextlib
import fnmatch
import hashlib
import os
import pathlib
import subprocess
import typing as t

from ...module_utils._base import secret_files
from .inventory import local

# docs/operate/keys-in-git.md says what to commit.
SKIPPED_DIRECTORIES = ("snapshots", "migration", ".git", *local.SUBDIRECTORIES.values())
IGNORED = (".lock", "backup-reminders", "*.pending", ".new-*")
PUBLIC = ("*.pem", "*.lock", "env", "cluster.json", "out-of-service")
UNTRACKED_STATUS = 1  # of git ls-files --error-unmatch
LARGEST_HASHED = 1 << 20  # bytes; a larger file is compared by its time


class Home:
    """A cluster's home, as it was before the run that has begun at the Unix time `begun_at`.

    A lookup of the inventory can write a file before the home is known, so a file that is younger counts as new.
    """

    def __init__(self, directory: str, begun_at: float) -> None:
        self._directory = directory
        self._before = {}
        for path, fingerprint in self._fingerprints().items():
            with contextlib.suppress(OSError):
                if os.path.getctime(path) < begun_at:
                    self._before[path] = fingerprint

    def changed_files(self) -> list[str]:
        """Return the files that were created, changed or deleted, except those with nothing to commit."""
        now = self._fingerprints()
        changed = {path for path, _fingerprint in now.items() ^ self._before.items()}
        deleted = changed - set(now)
        untracked = deleted - self._tracked_by_git(deleted)
        return sorted(changed - untracked - self._ignored_by_git(changed))

    def _fingerprints(self) -> dict[str, str]:
        fingerprints = {}
        for directory, subdirectories, names in os.walk(self._directory):
            subdirectories[:] = [name for name in subdirectories if not _matches(name, SKIPPED_DIRECTORIES)]
            for name in names:
                path = pathlib.Path(directory, name)
                with contextlib.suppress(OSError):
                    if path.is_file() and not path.is_symlink() and not _matches(name, IGNORED):
                        fingerprints[str(path)] = _fingerprint(path)
        return fingerprints

    def _tracked_by_git(self, paths: t.Collection[str]) -> set[str]:
        """Return those of the paths that git tracks. If git cannot tell, that may be all of them."""
        tracked = set()
        for path in paths:
            command = ["git", "-C", str(self._existing_directory()), "ls-files", "--error-unmatch", "--", path]
            try:
                status = subprocess.run(command, capture_output=True, check=False).returncode
            except OSError:
                return set(paths)
            if status != UNTRACKED_STATUS:
                tracked.add(path)
        return tracked

    def _existing_directory(self) -> pathlib.Path:
        return next(parent for parent in pathlib.Path(self._directory, "file").parents if parent.is_dir())

    def _ignored_by_git(self, paths: t.Collection[str]) -> set[str]:
        """Return those of the paths that git ignores. A controller without git ignores none."""
        if not paths:
            return set()
        command = ["git", "-C", str(self._existing_directory()), "check-ignore", "-z", "--stdin"]
        names = b"\0".join(map(os.fsencode, paths))
        try:
            output = subprocess.run(command, input=names, capture_output=True, check=False).stdout
        except OSError:
            return set()
        return set(map(os.fsdecode, output.split(b"\0")))


def describe(files: t.Sequence[str]) -> list[str]:
    """Return the lines that name these changed files, and those that may have a secret in plain text."""
    plain = [path for path in files if _may_be_plain_secret(path)]
    others = [path for path in files if path not in plain]
    lines = []
    if others:
        lines.append(f"changed in the repository, to be committed: {', '.join(map(os.path.relpath, others))}")
    if plain:
        lines.append(f"changed in the repository, to be encrypted first: {', '.join(map(os.path.relpath, plain))}")
    return lines


def _may_be_plain_secret(path: str) -> bool:
    if not os.path.exists(path) or _matches(os.path.basename(path), PUBLIC):
        return False
    return not secret_files.is_encrypted(path)


def _matches(name: str, patterns: t.Iterable[str]) -> bool:
    return any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)


def _fingerprint(path: pathlib.Path) -> str:
    status = path.stat()
    if status.st_size > LARGEST_HASHED:
        return str(status.st_mtime_ns)
    return hashlib.sha256(path.read_bytes()).hexdigest()
