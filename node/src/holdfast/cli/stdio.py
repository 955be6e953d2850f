# SPDX-License-Identifier: Apache-2.0
"""Handling of standard input, which can be read only once, and of output streams that fail."""

from __future__ import annotations

import os
import sys
from typing import TextIO

import click

from holdfast.cli import text_files

NAME = "standard input"
_READ = "holdfast.cli.stdio.read"  # a key in click's context


def read_all() -> str:
    """Return all of standard input. Raise ClickException if it is closed, already read or not text."""
    return text_files.decode(read_bytes(), NAME)


def read_line() -> str:
    """Return one line of standard input, stripped of whitespace.

    Raise ClickException if standard input is closed, unreadable or not text, or if this command has already read from
    it.
    """
    line = read_bytes(line=True)
    if len(line) % 2:  # In UTF-16, this is only the first byte of the line end.
        line = line.removesuffix(b"\n")
    return text_files.decode(line, NAME).strip()


def read_bytes(*, line: bool = False) -> bytes:
    """Return all of standard input, or one line. Raise ClickException if it is closed or already read."""
    if sys.stdin is None:
        raise click.ClickException("standard input is closed, and `-` reads it; nothing was sent")
    context = click.get_current_context(silent=True)
    known = context.find_root().meta if context is not None else {}
    if known.setdefault(_READ, False):
        raise click.ClickException("standard input is already read: only one argument can be `-`; nothing was sent")
    known[_READ] = True
    try:
        return sys.stdin.buffer.readline() if line else sys.stdin.buffer.read()
    except OSError as error:
        raise click.ClickException(f"cannot read standard input: {error.strerror}") from None


def use_utf8() -> None:
    """Write output as UTF-8 regardless of the locale. Undecodable bytes in file names are passed through."""
    for stream in (sys.stdout, sys.stderr):
        if stream is not None:
            stream.reconfigure(encoding="utf-8", errors="surrogateescape")  # type: ignore[union-attr]


def discard_output() -> None:
    """Discard pending standard output, so that writing it is not tried again at exit."""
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
