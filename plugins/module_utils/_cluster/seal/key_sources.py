# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of unseal keys and tokens from files and commands."""

from __future__ import annotations

import glob
import os
import subprocess
import typing as t

from ..._base import secret_files
from ..._base.errors import KeyStoreError, os_error_as
from .key_parser import seal_key_in

COMMAND_TIMEOUT = 60  # seconds
# The variable that names the working directory of commands, where that is not the one of this process.
COMMAND_DIRECTORY = "_HOLDFAST_COMMAND_DIRECTORY"


def from_file(path: str) -> bytes:
    """Return the content of a key file or token file. Raises KeyStoreError if it cannot be read."""
    with os_error_as(KeyStoreError, f"{path} cannot be read"):
        return secret_files.read(path)


def saved_key_files(directories: t.Iterable[str], ending: str = "keys.json") -> list[str]:
    """Return the key files that the playbooks have saved for old snapshots in these directories, the oldest first."""
    paths: set[str] = set()
    for directory in directories:
        matches = glob.glob(f"{glob.escape(directory)}/*.{ending}")
        paths.update(path for path in matches if os.path.isfile(path))
    return sorted(paths, key=os.path.getmtime)


def from_command(argv: t.Sequence[str]) -> bytes | None:
    """Run `ARGV read` and return its output, or None if that is empty. Raises KeyStoreError if the command fails."""
    output = call(argv, "read")
    secret_files.check_plain(output, f"the output of {argv[0]} read")
    return output.strip() or None


def run(argv: t.Sequence[str], verb: str, data: bytes = b"") -> subprocess.CompletedProcess[bytes]:
    """Run `ARGV VERB` with `data` on standard input. Raises OSError or subprocess.TimeoutExpired."""
    return subprocess.run(
        [*argv, verb],
        input=data,
        cwd=os.environ.get(COMMAND_DIRECTORY),
        capture_output=True,
        timeout=COMMAND_TIMEOUT,
        check=False,
    )


def call(argv: t.Sequence[str], verb: str, data: bytes = b"") -> bytes:
    """Run `ARGV VERB` with `data` on standard input, and return its output.

    Raises KeyStoreError if the command fails.
    """
    try:
        process = run(argv, verb, data)
    except OSError as exc:
        raise KeyStoreError(f"{argv[0]} {verb} failed: {exc.strerror}") from exc
    except subprocess.TimeoutExpired:
        raise KeyStoreError(f"{argv[0]} {verb} timed out after {COMMAND_TIMEOUT} s") from None
    if process.returncode != 0:
        if verb == "read":
            hint = "; if nothing is stored yet, it must print nothing and exit with status 0"
        else:
            hint = ""
        raise KeyStoreError(f"{argv[0]} {verb} failed with status {process.returncode}{hint}")
    return process.stdout


def seal_key_from_file(path: str) -> bytes:
    """Return the static seal key in a file, or b"" if `path` is empty.

    Raises KeyStoreError if the file has no valid key.
    """
    if not path:
        return b""
    key = seal_key_in(from_file(path))
    if not key:
        raise KeyStoreError(f"{path} has no seal key: expected 32 bytes, as they are, in hexadecimal or in base64")
    return key
