# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Installation of OpenBao and Vault, each a single binary from an official release file."""

from __future__ import annotations

import os
import platform
import shutil
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..._base import durable
from ..._base.errors import RaftError, Refused
from ..._base.products import KINDS
from ..facts import Installed, in_use, text_of
from .installer import locked, make_current
from .release import Release, read

MARK = ".complete"
CHECKSUM = ".checksum"


class Program:
    """The installer for OpenBao and Vault, which extracts the binary from a release file.

    It implements `installer.Server`.

    An installation's marker file, `.complete`, contains the hash of its binary. `.checksum` contains that of the
    release file.
    """

    target = ""
    needs: t.Sequence[str] = ()

    def __init__(self, module: AnsibleModule, prefix: str) -> None:
        package = module.params["_given"]
        self._release = Release(*package["release"])
        self._kind = KINDS[self._release.server]
        self._module = module
        self._prefix = prefix
        self._supervisor = package.get("supervisor", "")

    @property
    def name(self) -> str:
        wanted = self._release
        processor = platform.machine()
        title = f"{wanted.server} {wanted.version}"
        if wanted.processor != processor:
            raise Refused(
                f"holdfast_release is {title} for the processor {wanted.processor}, and this host has {processor}: set "
                "it to the file for this host's processor, as a host variable. Nothing was changed"
            )
        name = f"{self._kind.word}-{wanted.version}"
        if text_of(f"{self._prefix}/{name}/{MARK}") not in ("", wanted.digest):
            raise Refused(
                f"holdfast_release is another build of {title} than the one in {self._prefix}/{name}: add something to "
                f"the version in the name of the file, such as {wanted.version}+2. Nothing was changed"
            )
        return name

    def works(self, home: str) -> bool:
        return os.access(f"{home}/bin/{self._kind.program}", os.X_OK)

    def install(self, archive: str, home: str) -> None:
        prefix = os.path.dirname(home)
        with locked(prefix):
            if not os.path.exists(f"{home}/{MARK}"):
                self._fill(archive, home)
            before = Installed.below(prefix)
            if before.current != os.path.basename(home):
                make_current(home)
                for name in before.complete:
                    if name not in (os.path.basename(home), before.current) and not in_use(f"{prefix}/{name}"):
                        shutil.rmtree(f"{prefix}/{name}")

    def _fill(self, archive: str, home: str) -> None:
        shutil.rmtree(home, ignore_errors=True)  # left over from an interrupted run
        for directory in ("bin", "libexec"):
            os.makedirs(f"{home}/{directory}")
        program = f"{home}/bin/{self._kind.program}"
        digest = self._extract(archive, program)
        os.chmod(program, 0o755)
        durable.sync(program)
        shutil.copyfile(self._supervisor, f"{home}/libexec/supervise.py")
        durable.write(f"{home}/{MARK}", digest.encode(), 0o644)

    def _extract(self, archive: str, program: str) -> str:
        """Write the executable `program`, and return its hash."""
        if read(archive, program).digest != self._release.digest:
            raise RaftError(f"{archive} has changed since the controller inspected this release file: run again")
        home = os.path.dirname(os.path.dirname(program))
        with open(f"{home}/{CHECKSUM}", "w", encoding="utf-8") as record:
            record.write(self._module.sha256(archive))
        return self._release.digest


class CopiedProgram(Program):
    """The installer that takes an executable of this host as its archive."""

    @property
    def name(self) -> str:
        return f"{self._kind.word}-{self._release.version}"

    def _extract(self, archive: str, program: str) -> str:
        shutil.copyfile(archive, program)
        return str(self._module.sha256(program))
