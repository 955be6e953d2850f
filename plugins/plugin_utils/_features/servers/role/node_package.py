# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The choice of a host's package. Nothing is downloaded or built for a version that the host has."""

from __future__ import annotations

import dataclasses
import fcntl
import functools
import os
import pathlib
import typing as t

from ansible import constants

from .....module_utils._base.errors import RaftError
from .....module_utils._base.products import HOLDFAST
from .....module_utils._host.installation.release import Release
from ...._actions.release import checksum, download, installations
from ...._actions.release.package import Package, Packages


@dataclasses.dataclass
class HostPackage:
    """The package that `source` names, for one host.

    - `listing`: a function that returns the output of `installations.command` on the host.
    - `is_repair`: whether the run may continue with the host's holdfast if the collection's own cannot be built.
    - `copies_program`: whether a version stands for the program of the server that is adopted. That package has no
      path and no digest.
    - `kept_installation`: the name of an installation that the host goes on running, whatever `source` names.
    """

    source: download.Source
    extras: list[str]
    cache: str
    listing: t.Callable[[], str]
    is_repair: bool
    warn: t.Callable[[str], None]
    copies_program: bool = False
    kept_installation: str = ""

    def described(self) -> Package:
        """Return the package that the host is to run. Its path is empty if it is described from an installation."""
        if self.kept_installation:
            return self._kept()
        release = self.source.release
        if release == "auto":
            return self._own_server()
        if copy := self._copy():
            return copy
        is_download = download.is_download(release)
        if is_download:
            download.validate(self.source)
        expected = checksum.parse(self.source.checksum) if self.source.checksum else ("", "")
        is_local = not is_download and os.path.exists(release)
        if is_local and "://" not in self.source.checksum:
            return self._packages.described()
        installation = self._installation()
        if not installation:
            return self._packages.described()
        if is_local:  # The module compares this file with the installation, so the list of checksums is not needed.
            return Packages(release, self.extras, self.cache).described()
        if not is_download:
            self.warn(f"there is no {release} on the controller. A host that lacks this version will need it")
        self._compare_checksum(installation, *expected)
        return installation.package

    def without_host(self) -> Package:
        """Describe the package for an empty host. A version is taken by its name, and only a URL is downloaded."""
        return dataclasses.replace(self, listing=lambda: "processor|x86_64", copies_program=True).described()

    def built(self, target: str) -> Package:
        """Return the verified package for a platform. Download or build it unless it is in the cache."""
        if self.kept_installation:  # The host asks for the file only if that installation is damaged.
            raise RaftError(f"{self.kept_installation} is damaged. First run build with that version")
        return self._copy() or self._packages.built(target)

    def is_pending(self) -> bool:
        """Return whether `source` names another version than the kept installation. Nothing is downloaded."""
        if not self.kept_installation:
            return False
        product, version = installations.identify(self.kept_installation)
        release = self.source.release
        if release == "auto" or (not download.is_download(release) and os.path.exists(release)):
            return Packages(release, self.extras, self.cache).described().version != version
        return not installations.is_named(release, product, version)

    def _kept(self) -> Package:
        for installation in installations.parse(self.listing()):
            if (installation.product, installation.package.version) == installations.identify(self.kept_installation):
                return installation.package
        raise RaftError(f"{self.kept_installation} is no longer installed. First run build with that version")

    def _copy(self) -> Package | None:
        version = download.version_in(self.source.release) if self.copies_program else None
        if not version:
            return None
        return Package("", version.number, [], Release(version.product.name, version.number, "", ""))

    def falls_back(self, target: str) -> bool:
        """Build the archive that a repair would install, and return whether that has failed in this run."""
        if not self.is_repair or self.source.release != "auto":
            return False
        with _build_error_file().open("a", encoding="utf-8") as stream:
            fcntl.flock(stream, fcntl.LOCK_EX)  # Only one host waits for an index that does not respond.
            if not _build_error():
                try:
                    self.built(target)
                except RaftError as exc:
                    stream.write(str(exc))
        return bool(_build_error())

    @functools.cached_property
    def _packages(self) -> Packages:
        path = self.source.release
        if download.is_download(path):
            path = download.fetch(self.source, installations.processor_in(self.listing()), self.cache)
        elif self.source.checksum:
            checksum.verify(path, self.source.checksum)
        return Packages(path, self.extras, self.cache)

    def _installation(self) -> installations.Installation | None:
        """Return the host's installation of the wanted version. A renamed file may fit those of two products."""
        matches = {}
        for installation in installations.parse(self.listing()):
            if installations.is_named(self.source.release, installation.product, installation.package.version):
                matches[installation.product.name] = installation
        return next(iter(matches.values())) if len(matches) == 1 else None

    def _compare_checksum(self, installation: installations.Installation, algorithm: str, value: str) -> None:
        if algorithm == "sha256" and "://" not in value and installation.checksum not in ("", value):
            version = installation.package.version
            raise RaftError(
                f"the installed {installation.product.name} {version} came from a file with the checksum "
                f"{installation.checksum}, which is not holdfast_release_checksum. Nothing was changed. Correct the "
                f"checksum. To install another build, add something to the version in its name, such as {version}+2"
            )

    def _own_server(self) -> Package:
        """Return the collection's holdfast, or the host's if a repair could not build the former."""
        if self.source.checksum:
            raise RaftError(
                "holdfast_release_checksum is set, but no holdfast_release names a file to verify. Nothing was changed"
            )
        wanted = self._packages.described()
        if not (self.is_repair and _build_error()):
            return wanted
        servers = [server for server in installations.parse(self.listing()) if server.product == HOLDFAST]
        current = next((server.package for server in servers if server.is_current), None)
        if not current or any(server.package.version == wanted.version for server in servers):
            return wanted
        self.warn(
            f"holdfast {current.version} stays installed, because {_build_error()}. Run the playbook upgrade later to "
            f"install {wanted.version}"
        )
        return current


def _build_error_file() -> pathlib.Path:
    """Return a path that all workers of this run share, and that Ansible removes at its end."""
    return pathlib.Path(constants.DEFAULT_LOCAL_TMP) / "holdfast-build-error"


def _build_error() -> str:
    path = _build_error_file()
    return path.read_text(encoding="utf-8") if path.exists() else ""
