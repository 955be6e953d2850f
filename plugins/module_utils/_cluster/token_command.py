# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""One call of a token command, and the description of its failure without secrets."""

from __future__ import annotations

import os
import re
import subprocess
import typing as t

from .._base import secret_files
from .._base.errors import KeyStoreError, LoginFailed
from .._base.reading import decode
from .seal import key_sources
from .seal.key_parser import describe_missing, token_in, word

MAX_QUOTE = 400  # characters, from the end of the command's error output
SHELL_TRACE = re.compile(r"(?m)^\++ .*")  # The lines of `set -x` have the arguments of the login.
COLOUR = re.compile(r"\x1b\[[0-9;]*m")
SECRET_FIELD = re.compile(
    r"""(?i)((?:password|passwd|secret|secret_id|role_id|token|jwt|key)(?:=|["']: ?))("[^"]*"|'[^']*'|\S+)"""
)
RANDOM_WORD = re.compile(r"[\w+/-]{20,}", re.ASCII)
TOKEN_OR_HEX = re.compile(r"\b(?:hv)?[sb]\.[\w.-]{20,}|\b[0-9a-f-]{32,}", re.ASCII)
MASK = "********"


def read(command: t.Sequence[str]) -> str:
    """Run a token command, and return its token. Raise LoginFailed if it fails, or prints none."""
    try:
        process = key_sources.run(command, "read")
    except OSError as exc:
        raise _failure(command, f"cannot be started: {exc.strerror}") from None
    except subprocess.TimeoutExpired as exc:
        raise _failure(command, f"timed out after {exc.timeout:g} s", exc.stderr) from None
    if process.returncode != 0:
        raise _failure(command, f"failed with status {process.returncode}", process.stderr)
    try:
        secret_files.check_plain(process.stdout, "its output")
        token = word(token_in(process.stdout), "token")
    except KeyStoreError as exc:
        raise _failure(command, f"failed: {exc}") from None
    if not token:
        raise _failure(command, f"failed: its output {describe_missing(process.stdout, 'token')}", process.stderr)
    return token


def _failure(command: t.Sequence[str], outcome: str, error_output: bytes | None = None) -> LoginFailed:
    reason = f"holdfast_token_command ({_name_of(command)}) {outcome}"
    if quote := _quote(error_output or b""):
        reason += f": {quote}"
    return LoginFailed(reason)


def _name_of(command: t.Sequence[str]) -> str:
    """Return the program with the arguments that are files, such as its script. Any other may hold a password."""
    directory = os.environ.get(key_sources.COMMAND_DIRECTORY, "")
    files = [argument for argument in command[1:] if os.path.isfile(os.path.join(directory, argument))]
    return " ".join([command[0], *files])


def _quote(error_output: bytes) -> str:
    """Return the end of a command's error output as one line, without anything that looks like a credential."""
    text = SHELL_TRACE.sub("", COLOUR.sub("", decode(error_output)))
    text = SECRET_FIELD.sub(rf"\1{MASK}", text)
    text = TOKEN_OR_HEX.sub(MASK, text)
    text = RANDOM_WORD.sub(_mask_if_random, text)
    line = "".join(filter(str.isprintable, " ".join(text.split()))).rstrip(".")
    return line if len(line) <= MAX_QUOTE else f"...{line[-MAX_QUOTE:]}"


def _mask_if_random(match: re.Match[str]) -> str:
    """Mask a long word with capitals and digits, such as a key or a part of a JWT. Paths and class names lack one."""
    has_capital = any(map(str.isupper, match[0]))
    has_digit = any(map(str.isdigit, match[0]))
    return MASK if has_capital and has_digit else match[0]
