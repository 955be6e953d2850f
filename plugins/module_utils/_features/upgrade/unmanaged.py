# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The check of the types for a server whose program somebody else has replaced."""

from __future__ import annotations

import dataclasses
import os
import typing as t

from ..._base.errors import RaftError
from ..._base.products import OPENBAO, VAULT
from ..._host.configuration.plugins import PluginSetup
from ..._host.installation.identification import ask_version
from ..._host.location import Installation
from ..servers.mounts import Mount
from . import types

PROGRAMS = (OPENBAO.program, VAULT.program)


def replacement(pid: int | None, unit_program: str) -> str:
    """Return the executable that a restart would start, if the process `pid` runs another one. Otherwise return ""."""
    running = f"/proc/{pid}/exe"
    if not os.path.islink(running):
        return ""
    original_path = os.readlink(running).partition(" (deleted)")[0]
    for path in (unit_program, original_path):  # The unit may start the server through another program.
        if os.path.basename(path) in PROGRAMS and _is_binary(path):
            return "" if os.path.samefile(path, running) else path
    return ""


def _is_binary(path: str) -> bool:
    if not os.path.isfile(path):
        return False
    with open(path, "rb") as stream:
        return stream.read(4) == b"\x7fELF"


def version_of(server: Installation, program: str) -> str:
    """Return the version of the server's new program, or "" if it does not tell one."""
    owner = os.stat(server.data_dir or f"/proc/{server.service.pid}")
    try:
        return ask_version(program, owner.st_uid, owner.st_gid)[1]
    except RaftError:
        return ""


def check_types(server: Installation, program: str, mounts: t.Sequence[t.Mapping[str, str]]) -> None:
    """Raise Refused if `program` lacks a type of the mounts or the seal."""
    types.check(
        dataclasses.replace(server.settings, program=program),
        PluginSetup.of(server.settings.items),
        [Mount(**mount) for mount in mounts],
        server.data_dir or f"/proc/{server.service.pid}",
        f"The new {program}",
    )
