# SPDX-License-Identifier: Apache-2.0
"""Standard input, of which a command has one, and standard output, which may take nothing."""

from __future__ import annotations

import os
import sys
from typing import TextIO

import click

_READ = "holdfast.cli.stdio.read"  # in what click keeps of a command


def read_all() -> str:
    """The whole text on standard input. Raises ClickException when there is none to read, or no text."""
    return _text(line=False)


def read_line() -> str:
    """One line of it, without white space around. Raises ClickException."""
    return _text(line=True).strip()


def _text(line: bool) -> str:
    if sys.stdin is None:
        raise click.ClickException("standard input is closed, and `-` reads it; nothing was sent")
    context = click.get_current_context(silent=True)
    known = context.find_root().meta if context is not None else {}
    if known.setdefault(_READ, False):
        raise click.ClickException("standard input is already read: only one `-` can have it; nothing was sent")
    known[_READ] = True
    try:
        return (sys.stdin.buffer.readline() if line else sys.stdin.buffer.read()).decode()
    except OSError as error:
        raise click.ClickException(f"cannot read standard input: {error.strerror}") from None
    except UnicodeDecodeError:
        raise click.ClickException("standard input is not text: encode it first, with base64 for instance") from None


def as_bao() -> None:
    """Texts go out in UTF-8 whatever the locale says, and what a file name has besides as it is."""
    for stream in (sys.stdout, sys.stderr):
        if stream is not None:
            stream.reconfigure(encoding="utf-8", errors="surrogateescape")  # type: ignore[union-attr]


def give_up() -> None:
    """What standard output has not taken is not tried again at the end of the process."""
    if sys.stdout is not None:
        _discard(sys.stdout)


def flush_log() -> None:
    """Flush standard error, and drop lines that cannot be written. Python would otherwise exit with status 120."""
    if sys.stderr is not None:
        try:
            sys.stderr.flush()
        except OSError:
            _discard(sys.stderr)


def _discard(stream: TextIO) -> None:
    with open(os.devnull, "wb") as nowhere:
        os.dup2(nowhere.fileno(), stream.fileno())
