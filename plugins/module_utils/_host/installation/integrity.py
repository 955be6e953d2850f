# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The test of an installed program. `status` reports what it finds, and `build` repairs it.

The size of each file is always compared. Reading the files takes up to seconds, so that is left out while a server
runs from them and none has changed.
"""

from __future__ import annotations

import base64
import csv
import os
import re
import subprocess
import typing as t

from ..._base.products import HOLDFAST
from ..._base.reading import file_digest
from ..facts import start_time, text_of

MARK = ".complete"
# The installed files, in the format of a wheel's RECORD. Versions up to 0.5.0 did not write it.
RECORD = ".record"
SUPERVISOR = "libexec/supervise.py"
PROBE_TIMEOUT_S = 120
# This runs on the installation's interpreter. Python replaces bytecode that has no valid header, but no other.
PROBE_SCRIPT = """
import sys, holdfast
if sys.argv[1:]:
    import importlib.util, marshal, pathlib
    for path in pathlib.Path(sys.argv[1]).rglob("*.pyc"):
        content = path.read_bytes()
        if len(content) >= 16 and content.startswith(importlib.util.MAGIC_NUMBER):
            try:
                marshal.loads(content[16:])
            except Exception:
                sys.exit(f"{path} is damaged")
"""


class Damaged(Exception):
    """A fault of an installation."""


class Expected(t.NamedTuple):
    """An installed file as it should be. `size` is None if it was not recorded."""

    path: str
    sha256: str
    size: int | None


def damage(home: str, program: str, pid: int = 0) -> str:
    """Return what is wrong with the complete installation in `home`, or "".

    `program` is the name of its executable, and `pid` the process of a server that may run from it.
    """
    try:
        is_thorough = not _is_proven_by(pid, home)
        if program == HOLDFAST.program:
            _check_environment(home, is_thorough)
        else:
            _check_binary(home, program, is_thorough)
    except Damaged as exc:
        return str(exc)
    except (FileNotFoundError, NotADirectoryError) as exc:
        return f"{exc.filename} is missing"
    except OSError as exc:
        return f"{exc.filename or home} cannot be used: {exc.strerror}"
    return ""


def record_line(home: str, name: str, sha256: str) -> str:
    """Return the line of RECORD for the file `name` in `home`."""
    digest = base64.urlsafe_b64encode(bytes.fromhex(sha256)).decode().rstrip("=")
    return f"{name},sha256={digest},{os.path.getsize(f'{home}/{name}')}\n"


def _is_proven_by(pid: int, home: str) -> bool:
    """Return whether the process runs from `home`, where nothing was written or replaced since the installation."""
    if not pid or f"{home}/bin/" not in text_of(f"/proc/{pid}/cmdline"):
        return False
    installed_at = os.stat(f"{home}/{MARK}").st_mtime
    started_at = max(start_time(pid), installed_at)
    for directory, _subdirectories, names in os.walk(home):
        for name in names:
            status = os.lstat(f"{directory}/{name}")
            if name != MARK and (status.st_mtime > installed_at or status.st_ctime > started_at):
                return False
    return True


def _check_binary(home: str, program: str, is_thorough: bool) -> None:
    path = f"{home}/bin/{program}"
    digest = text_of(f"{home}/{MARK}")
    if not re.fullmatch("[0-9a-f]{64}", digest):
        raise Damaged(f"{home}/{MARK} is damaged")
    files = {path: Expected(path, digest, None)}
    if os.path.exists(f"{home}/{RECORD}"):
        files.update({file.path: file for file in _recorded(f"{home}/{RECORD}", home)})
    else:
        _check_script(f"{home}/{SUPERVISOR}")
    if files[path].sha256 != digest:
        raise Damaged(f"{home}/{MARK} is damaged")
    for file in files.values():
        _compare(file, is_thorough)
    _check_executable(path)


def _check_environment(home: str, is_thorough: bool) -> None:
    if os.path.exists(f"{home}/{RECORD}"):
        for file in _recorded(f"{home}/{RECORD}", home):
            _compare(file, is_thorough)
    else:
        _check_script(f"{home}/bin/holdfast")
        _check_script(f"{home}/{SUPERVISOR}")
    _check_executable(f"{home}/bin/holdfast")
    _probe(home, is_thorough)


def _recorded(record: str, directory: str) -> list[Expected]:
    """Return the files in a RECORD that have a hash. Their names are relative to `directory`."""
    files = []
    try:
        with open(record, encoding="utf-8", newline="") as stream:
            for name, digest, size in filter(None, csv.reader(stream)):
                algorithm, _equals, value = digest.partition("=")
                if algorithm == "sha256":
                    sha256 = base64.urlsafe_b64decode(f"{value}==").hex()
                    files.append(Expected(f"{directory}/{name}", sha256, int(size)))
    except (ValueError, csv.Error):
        files = []
    if not files or any("\0" in file.path for file in files):
        raise Damaged(f"{record} is damaged")
    return files


def _compare(file: Expected, is_thorough: bool) -> None:
    size = os.path.getsize(file.path)
    if file.size not in (None, size):
        raise Damaged(f"{file.path} has {size} bytes instead of {file.size}")
    if is_thorough and file_digest(file.path) != file.sha256:
        raise Damaged(f"{file.path} differs from the file that was installed")


def _check_script(path: str) -> None:
    """Check a script that has no recorded hash. Those of all released versions end by calling their main function."""
    with open(path, "rb") as stream:
        content = stream.read()
    if b"\0" in content or not content.endswith((b" main()\n", b" sys.exit(main())\n")):
        raise Damaged(f"{path} is incomplete")


def _check_executable(path: str) -> None:
    if not os.stat(path).st_mode & 0o111:
        raise Damaged(f"{path} is not executable")


def _probe(home: str, is_thorough: bool) -> None:
    """Import holdfast, because a system upgrade may have removed or replaced the interpreter."""
    command = [f"{home}/bin/python", "-I", "-B", "-c", PROBE_SCRIPT]
    if is_thorough:
        command.append(f"{home}/lib")
    try:
        process = subprocess.run(  # pylint: disable=ansible-bad-function
            command, stdin=subprocess.DEVNULL, capture_output=True, timeout=PROBE_TIMEOUT_S, check=False
        )
    except subprocess.TimeoutExpired:
        raise Damaged(f"{command[0]} did not end within {PROBE_TIMEOUT_S} s") from None
    if process.returncode:
        lines = process.stderr.decode(errors="replace").strip().splitlines()
        raise Damaged(lines[-1] if lines else f"{command[0]} ends with status {process.returncode}")
