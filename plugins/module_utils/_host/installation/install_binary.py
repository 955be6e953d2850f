# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Installation of OpenBao and Vault, each a single binary from an official release file."""

from __future__ import annotations

import contextlib
import glob
import os
import platform
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..._base import durable
from ..._base.errors import RaftError, Refused
from ..._base.products import KINDS
from ..._base.reading import file_digest
from ..facts import Installed, in_use, text_of
from .installer import locked, make_current
from .integrity import MARK, RECORD, SUPERVISOR, record_line
from .release import Release, read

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
        if self._holds_another_build(f"{self._prefix}/{name}"):
            raise Refused(
                f"holdfast_release is another build of {title} than the one in {self._prefix}/{name}: add something to "
                f"the version in the name of the file, such as {wanted.version}+2. Nothing was changed"
            )
        return name

    def _holds_another_build(self, home: str) -> bool:
        """Return whether `home` has an undamaged binary that differs from the wanted one."""
        digest = text_of(f"{home}/{MARK}")
        if digest not in ("", self._release.digest):
            with contextlib.suppress(OSError):
                return file_digest(f"{home}/bin/{self._kind.program}") == digest
        return False

    def install(self, archive: str, home: str) -> None:
        prefix = os.path.dirname(home)
        repairs = bool(archive) and os.path.exists(f"{home}/{MARK}")
        with locked(prefix):
            if repairs or not os.path.exists(f"{home}/{MARK}"):
                self._fill(archive, home)
            before = Installed.below(prefix)
            if before.current != os.path.basename(home):
                make_current(home)
                for name in before.complete:
                    if name not in (os.path.basename(home), before.current) and not in_use(f"{prefix}/{name}"):
                        durable.remove(f"{prefix}/{name}")

    def _fill(self, archive: str, home: str) -> None:
        for directory in (home, f"{home}/bin", f"{home}/libexec"):
            durable.make_directories(directory, 0o755)
            os.chmod(directory, 0o755)
            for leftover in glob.glob(f"{glob.escape(directory)}/{durable.PARTIAL_PREFIX}*"):
                os.unlink(leftover)
        name = f"bin/{self._kind.program}"
        digest = self._extract(archive, home, name)
        durable.copy(self._supervisor, f"{home}/{SUPERVISOR}", 0o644)
        record = record_line(home, name, digest) + record_line(home, SUPERVISOR, file_digest(self._supervisor))
        durable.write(f"{home}/{RECORD}", record.encode(), 0o644)
        durable.write(f"{home}/{MARK}", digest.encode(), 0o644)

    def _extract(self, archive: str, home: str, name: str) -> str:
        """Write the executable `name`, and return its hash."""
        with durable.temporary_file_for(f"{home}/{name}") as partial:
            partial.close()  # A file that is open for writing cannot be executed.
            if read(archive, partial.name).digest != self._release.digest:
                raise RaftError(f"{archive} has changed since the controller inspected this release file: run again")
            os.chmod(partial.name, 0o755)
            durable.publish(partial.name, f"{home}/{name}")
        durable.write(f"{home}/{CHECKSUM}", file_digest(archive).encode(), 0o644)
        return self._release.digest


class CopiedProgram(Program):
    """The installer that takes an executable of this host as its archive."""

    @property
    def name(self) -> str:
        return f"{self._kind.word}-{self._release.version}"

    def _extract(self, archive: str, home: str, name: str) -> str:
        durable.copy(archive, f"{home}/{name}", 0o755)
        return file_digest(f"{home}/{name}")
