# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks of a server's unit and program."""

from __future__ import annotations

import errno
import glob
import os
import re
import shlex
import shutil
import typing as t

from ..._base.results import Obstacle
from ..facts import text_of
from ..installation import integrity
from . import permissions
from .configuration import run_program
from .launch import Launch, obstacle


def check_unit(launch: Launch) -> t.Iterator[Obstacle]:
    """Find out why the service manager would not start the server."""
    for path, is_required in launch.environment_files.items():
        is_generated = path.startswith("/run/")
        if is_required and not is_generated and permissions.is_missing(path) and not glob.glob(path):
            yield obstacle(launch.repair_of(path), f"its environment file {path} is missing", f"Restore {path}")
    if not launch.server.unit:
        return
    unit = launch.unit
    name = shlex.quote(launch.server.unit)
    kind = "installed" if launch.server.paths else "host"
    file = unit.get("FragmentPath", "")
    state = unit.get("UnitFileState", "")
    if unit.get("LoadState") == "masked" or state.startswith("masked") or os.path.realpath(file) == os.devnull:
        command = f"systemctl unmask {'--runtime ' if state == 'masked-runtime' else ''}{name}"
        yield obstacle(kind, f"its unit {name} is masked", "Unmask it", command)
    elif unit.get("LoadState") == "not-found" or (file and permissions.is_missing(file)):
        yield obstacle(kind, f"the file of its unit {name} is missing", "Restore it, and run systemctl daemon-reload")
    elif unit.get("LoadState") != "loaded":
        remedy = f"Correct the error that systemctl status {name} shows"
        yield obstacle(kind, f"systemd rejects its unit {name}", remedy, "systemctl daemon-reload")
    elif state in ("disabled", "enabled-runtime"):
        cause = f"its unit {name} is disabled, so it does not start with the host"
        yield obstacle("warning", cause, "Enable it", f"systemctl enable {name}")
    elif unit.get("NeedDaemonReload") == "yes" and launch.has_changed(*launch.unit_files):
        cause = f"its unit {name} has changed on disk, and only the loaded version was checked"
        yield obstacle("warning", cause, "Load it, and run status again", "systemctl daemon-reload")


def check_directories(launch: Launch) -> t.Iterator[Obstacle]:
    """Find missing directories that the unit names. The data directory has its own check."""
    data = launch.absolute(launch.settings.raft("path"))
    for path in (launch.unit.get("WorkingDirectory", ""), *launch.unit.get("ReadWritePaths", "").split()):
        if not path.startswith("/") or path.startswith("/run/") or f"{data}/".startswith(f"{path.rstrip('/')}/"):
            continue
        if permissions.is_missing(path):
            command = permissions.create_directory(launch.identity, path)
            yield obstacle("host", f"the directory {path}, which its unit needs, is missing", "Create it", command)


def check_program(launch: Launch) -> t.Iterator[Obstacle]:
    """Find out why the server's program would not run."""
    program = launch.settings.program
    if not os.path.isabs(program):
        program = shutil.which(program) or f"/usr/bin/{program}"
    home = os.path.dirname(os.path.dirname(program))
    faults = list(permissions.check_parents(launch, program))
    yield from faults
    if permissions.is_missing(program):
        yield _reinstall(launch, f"its program {program} is missing")
    elif os.statvfs(program).f_flag & os.ST_NOEXEC:
        yield obstacle("host", f"its program {program} is on a file system with noexec", "Change the mount options")
    elif not launch.identity.may(program, os.X_OK | (os.R_OK if launch.is_holdfast else 0)):
        cause = f"the account {launch.identity.user} may not run its program {program}"
        yield obstacle("host", cause, "Make it executable", f"chmod a+rx {shlex.quote(program)}")
    elif not faults:
        yield from _check_content(launch, program, home)


def _check_content(launch: Launch, program: str, home: str) -> t.Iterator[Obstacle]:
    """Test the files as the playbook build does, if it has installed them. Then run a program that has changed."""
    is_ours = bool(launch.server.paths) and os.path.exists(f"{home}/{integrity.MARK}")
    if is_ours and (damage := integrity.damage(home, os.path.basename(program), launch.pid)):
        yield _reinstall(launch, f"its program {program} is damaged ({damage})")
    elif launch.has_changed(program, *_python_files(launch, program, home)) and (error := _run_error(launch)):
        cause = f"its program {program} does not run ({error})"
        if is_ours:
            remedy = f"Its files are intact, so run it as {launch.identity.user}, and correct the cause that it names"
            yield obstacle("host", cause, remedy)
        else:
            yield _reinstall(launch, cause)


def _python_files(launch: Launch, program: str, home: str) -> list[str]:
    """Return the interpreter and the package directory of holdfast."""
    if not launch.is_holdfast:
        return []
    packages = glob.glob(f"{glob.escape(home)}/lib/python*/site-packages") or [f"{home}/lib"]
    return [*re.findall(r"\A#!(\S+)", text_of(program)), *packages]


def _run_error(launch: Launch) -> str:
    try:
        status, _output = run_program(launch, "server", "--help")
    except OSError as exc:
        if exc.errno not in (errno.ENOENT, errno.ENOEXEC, errno.EACCES):
            raise
        return str(exc.strerror)
    return f"status {status}" if status else ""


def _reinstall(launch: Launch, cause: str) -> Obstacle:
    if not launch.server.paths:
        return obstacle("host", cause, "Install the same version again")
    return obstacle("installed", cause, "Install it again")
