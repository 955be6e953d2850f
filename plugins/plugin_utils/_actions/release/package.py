# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The package for the hosts: an OpenBao or Vault release file, or a holdfast archive built on the controller."""

from __future__ import annotations

import contextlib
import fcntl
import functools
import hashlib
import importlib.util
import json
import os
import pathlib
import re
import types
import typing as t

from ....module_utils._base import durable
from ....module_utils._base.errors import RaftError, describe_os_error
from ....module_utils._base.lists import UNKNOWN_HOME
from ....module_utils._host.installation.release import Release, is_release, read

COLLECTION = pathlib.Path(__file__).resolve().parents[4]
# Needed for release files. The holdfast archive includes it.
SUPERVISOR = str(COLLECTION / "roles" / "holdfast_node" / "files" / "supervise.py")
INSTALLER = str(COLLECTION / "roles" / "holdfast_node" / "files" / "install.py")


class Package(t.NamedTuple):
    """An archive on the controller, with its version and extras. `release` is set for OpenBao and Vault."""

    path: str
    version: str
    extras: list[str]
    release: Release | None = None


class Packages:
    """A provider of the file to install on the hosts.

    `archive` is the path of that file, or `auto` to build a holdfast archive with `extras` and store it in the
    directory `cache`.
    """

    def __init__(self, archive: str, extras: t.Sequence[str], cache: str) -> None:
        self._archive = archive
        self._extras = sorted(set(extras))
        self._cache = pathlib.Path(cache)

    def described(self) -> Package:
        """Return the package that would be installed, without building it. Raise RaftError if it is unusable."""
        if self._archive != "auto" and is_release(self._archive):
            try:
                release = self._read()
            except RaftError as exc:
                raise RaftError(f"holdfast_release: {exc}. Nothing was changed") from exc
            return Package(self._archive, release.version, [], release)
        if self._archive != "auto":
            return _package(lambda: _builder().describe(pathlib.Path(self._archive)))
        return self._build([], check=True)

    def built(self, target: str) -> Package:
        """Return the package for the platform `target` (see build_archive.py), building it if necessary.

        Raise RaftError on failure.
        """
        return self.described() if self._archive != "auto" else self._build([target], check=False)

    def _read(self) -> Release:
        """Inspect the release file.

        That takes seconds and is needed several times for each host, so the result is cached on disk.
        """
        self._check_cache()
        try:
            status = os.stat(self._archive)
            key = hashlib.sha256(f"{self._archive} {status.st_size} {status.st_mtime_ns}".encode()).hexdigest()[:16]
            durable.make_directories(str(self._cache), 0o700)
            with open(self._cache / f"release-{key}.json", "a+", encoding="utf-8") as cache_file:
                fcntl.flock(cache_file, fcntl.LOCK_EX)
                cache_file.seek(0)
                with contextlib.suppress(ValueError, TypeError):  # The cache file is new or damaged.
                    *fields, checksum = json.load(cache_file)
                    if checksum == _checksum_of(fields):
                        return Release(*fields)
                release = read(self._archive)
                cache_file.truncate(0)
                json.dump([*release, _checksum_of(release)], cache_file)
                return release
        except OSError as exc:
            raise RaftError(describe_os_error(exc, str(self._cache))) from None

    def _check_cache(self) -> None:
        if str(self._cache).startswith("~"):
            raise RaftError(
                f"archive_cache: {UNKNOWN_HOME.format(self._cache)}; set holdfast_node_archive_cache to an absolute "
                "path"
            )

    def _build(self, targets: list[str], check: bool) -> Package:
        self._check_cache()
        return _package(lambda: _builder().build(targets, self._cache, _builder().SOURCE, check, self._extras))


def _checksum_of(fields: t.Sequence[str]) -> str:
    return hashlib.sha256(" ".join(fields).encode()).hexdigest()


def extras_among(files: t.Iterable[str]) -> list[str]:
    """Return the extras whose packages all have their .dist-info directory among these names."""
    installed = {name.partition("-")[0].lower() for name in files}
    extras = []
    for lock in sorted(pathlib.Path(SUPERVISOR).parent.glob("extras/*.lock")):
        names = re.findall(r"(?m)^([\w-]+)==", lock.read_text(encoding="utf-8"))
        if all(name.replace("-", "_") in installed for name in names):
            extras.append(lock.stem)
    return extras


def _package(describe: t.Callable[[], dict[str, t.Any]]) -> Package:
    try:
        description = describe()
    except (_builder().Failed, OSError) as exc:
        raise RaftError(f"the holdfast archive cannot be built or read: {exc}") from exc
    return Package(description["path"], description["version"], description["extras"])


@functools.cache
def _builder() -> types.ModuleType:
    """Load build_archive.py. It is also a standalone program for `make dist`, so it lives in the role."""
    path = COLLECTION / "roles" / "holdfast_node" / "files" / "build_archive.py"
    spec = importlib.util.spec_from_file_location("holdfast_build_archive", path)
    if spec is None or spec.loader is None:
        raise RaftError(f"{path} is missing")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
