# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""One call of a token command, and the description of its failure without secrets."""

from __future__ import annotations

import json
import os
import re
import subprocess
import typing as t

from .._base import secret_files
from .._base.errors import KeyStoreError, LoginFailed
from .._base.reading import decode
from .seal import key_sources
from .seal.key_parser import describe_missing, token_in, word

# The variable that has holdfast_shares_command as JSON. That command gives the root token if the run has no other.
KEY_STORE = "_HOLDFAST_KEY_STORE"
MIN_MASKED_ARGUMENT = 6  # characters. Shorter ones, such as "login", are a part of many messages.
MAX_QUOTE = 400  # characters, from the end of the command's error output
SHELL_TRACE = re.compile(r"(?m)^\++ .*")  # The lines of `set -x` have the arguments of the login.
COLOUR = re.compile(r"\x1b\[[0-9;]*m")
SECRET_FIELD = re.compile(
    r"""(?ix)
    (
        (?:password|passwd|secret|secret_id|role_id|token|jwt|key) (?:=|["']:[ ]?)
        | (?:password|passwd|secret_id|role_id):[ ]*
        | (?<![\w-]) --?(?:password|passwd|secret|secret-id|role-id|token|jwt) (?:["'],)? [ ]
        | authorization:[ ]\w+[ ]
    )
    ("[^"]*"|'[^']*'|\S+)"""
)
URL_LOGIN = re.compile(r"(?<=://)[^/\s]+(?=@)")
RANDOM_WORD = re.compile(r"[\w+/-]{20,}", re.ASCII)
TOKEN_OR_HEX = re.compile(r"\b(?:hv)?[sb]\.[\w.-]{20,}|\b[0-9a-f-]{32,}", re.ASCII)
MASK = "********"


def read(command: t.Sequence[str]) -> str:
    """Run a token command, and return its token. Raise LoginFailed if it fails, or prints none.

    Return "" for a key store without a root token.
    """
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
    if not token and not _is_key_store(command):
        raise _failure(command, f"failed: its output {describe_missing(process.stdout, 'token')}", process.stderr)
    return token or ""


def describe(command: t.Sequence[str]) -> str:
    """Return the command's variable, and its program with the arguments that are files. Others may be passwords."""
    variable = "holdfast_shares_command" if _is_key_store(command) else "holdfast_token_command"
    program = SECRET_FIELD.sub(rf"\1{MASK}", command[0])
    return f"{variable} ({' '.join([program, *filter(_is_file, command[1:])])})"


def _is_key_store(command: t.Sequence[str]) -> bool:
    return os.environ.get(KEY_STORE) == json.dumps(list(command))


def _is_file(argument: str) -> bool:
    return os.path.isfile(os.path.join(os.environ.get(key_sources.COMMAND_DIRECTORY, ""), argument))


def _failure(command: t.Sequence[str], outcome: str, error_output: bytes | None = None) -> LoginFailed:
    reason = f"{describe(command)} {outcome}"
    if _is_key_store(command):  # Its errors may have parts of the keys.
        return LoginFailed(reason)
    if quote := _quote(error_output or b"", command[1:]):
        reason += f": {quote}"
    return LoginFailed(reason)


def _quote(error_output: bytes, arguments: t.Sequence[str]) -> str:
    """Return the end of a command's error output as one line, without anything that looks like a credential."""
    text = SHELL_TRACE.sub("", COLOUR.sub("", decode(error_output)))
    text = SECRET_FIELD.sub(rf"\1{MASK}", text)
    for argument in arguments:
        value = argument.partition("=")[2] or argument
        if len(value) >= MIN_MASKED_ARGUMENT and not _is_file(value):
            text = text.replace(value, MASK)
    text = URL_LOGIN.sub(MASK, text)
    text = TOKEN_OR_HEX.sub(MASK, text)
    text = RANDOM_WORD.sub(_mask_if_random, text)
    line = "".join(filter(str.isprintable, " ".join(text.split()))).rstrip(".")
    return line if len(line) <= MAX_QUOTE else f"...{line[-MAX_QUOTE:]}"


def _mask_if_random(match: re.Match[str]) -> str:
    """Mask a long word with capitals and digits, such as a key or a part of a JWT. Paths and class names lack one."""
    has_capital = any(map(str.isupper, match[0]))
    has_digit = any(map(str.isdigit, match[0]))
    return MASK if has_capital and has_digit else match[0]
