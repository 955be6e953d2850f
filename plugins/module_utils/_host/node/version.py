# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The installation of the wanted version of a server."""

from __future__ import annotations

import contextlib
import functools
import os
import re
import tempfile
import typing as t

from ..._base import durable
from .. import facts
from ..checks import hardening
from ..installation import integrity
from ..installation.installer import Server
from .instance import Instance


class ArchiveNeeded(Exception):
    """A signal that the version is not installed and its archive is not on this host yet.

    `target` is the platform to build it for.
    """

    def __init__(self, target: str) -> None:
        super().__init__(target)
        self.target = target


def last_installation(instance: Instance) -> str:
    """Return the installation that the service runs, or has last run. A newer one may be waiting for a restart."""
    service_text = facts.text_of(instance.service.files[0])
    program = re.search(rf"/([^/]+)/bin/{instance.kind.program}\b", service_text)
    if program:
        return program.group(1)
    return facts.Installed.below(instance.prefix).current


def intact_installation(instance: Instance) -> str:
    """Return `last_installation`, or "" if it is gone or damaged."""
    name = last_installation(instance)
    if name not in facts.Installed.below(instance.prefix).complete:
        return ""
    return "" if integrity.damage(f"{instance.prefix}/{name}", instance.kind.program, instance.service.pid) else name


class Version:
    """The version that `installer` provides. `home` is its directory.

    An `archive` is the file on this host to install from, or "" if the controller has not sent it yet.
    """

    def __init__(self, instance: Instance, installer: Server) -> None:
        self._instance = instance
        self.installer = installer
        self.name = installer.name
        self.home = f"{instance.prefix}/{self.name}"

    def is_current(self) -> bool:
        """Return whether it is installed, and the link `current` points to it."""
        return facts.Installed.below(self._instance.prefix).current == self.name and self.is_installed()

    def is_installed(self) -> bool:
        """Return whether it is complete and works. It may be the one before the current one."""
        return self.name in facts.Installed.below(self._instance.prefix).complete and self._works

    @functools.cached_property
    def _works(self) -> bool:
        """Return whether its files are intact, and accessible to the server."""
        instance = self._instance
        if integrity.damage(self.home, instance.kind.program, instance.service.pid):
            return False
        return not instance.access_error(self.home, [f"{self.home}/bin/python"])

    def install(self, archive: str) -> None:
        """Make it the current version. May raise ArchiveNeeded."""
        instance = self._instance
        if not instance.only_inspects:
            hardening.check_fapolicyd(instance.module, instance.kind, instance.prefix)
        if not archive and not instance.changes.dry and not self.is_installed():
            raise ArchiveNeeded(self.installer.target)
        instance.changes.do(f"version {self.name}", lambda: self._run_installer(archive))

    def _run_installer(self, archive: str) -> None:
        """Install or repair the server. Another instance of this host may have done that already."""
        durable.make_directories(self._instance.prefix, 0o755)
        self.installer.install("" if self.is_installed() else archive, self.home)
        self._works = True

    @property
    def trial_parent(self) -> str:
        """Return a directory for temporary executables. /tmp may forbid execution."""
        parent = self._instance.prefix
        while not os.path.isdir(parent):
            parent = os.path.dirname(os.path.abspath(parent))
        return str(parent)

    @contextlib.contextmanager
    def program(self, archive: str) -> t.Iterator[str]:
        """Provide the executable, from a temporary installation if needed. May raise ArchiveNeeded."""
        executable = f"bin/{self._instance.kind.program}"
        if self.is_installed():
            yield f"{self.home}/{executable}"
            return
        if not archive:
            raise ArchiveNeeded(self.installer.target)
        with tempfile.TemporaryDirectory(dir=self.trial_parent, prefix=".trial-") as prefix:
            os.chmod(prefix, 0o755)
            home = f"{prefix}/{self.name}"
            self.installer.install(archive, home)
            yield f"{home}/{executable}"
