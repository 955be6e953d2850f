# SPDX-License-Identifier: Apache-2.0
"""What commands have in common that print new shares."""

from __future__ import annotations

import base64
import re
from pathlib import Path

import click

from holdfast.cli import stdio

# A public key between its headers and its checksum.
_ARMOUR = re.compile(
    rb"-----BEGIN PGP PUBLIC KEY BLOCK-----.*?\n\s*\n([A-Za-z0-9+/\s]+=?=?)\s*(?:=[\w+/]{4}\s*)?-----END", re.DOTALL
)
_BASE64 = re.compile(rb"[A-Za-z0-9+/\s]+=?=?\s*")


def public_key(file: str) -> str:
    """The PGP key in a file, which is binary, armoured or base64, as the API takes it."""
    try:
        content = Path(file.strip().removeprefix("@")).read_bytes()
    except OSError as error:
        raise click.ClickException(f"cannot read {file}: {error.strerror}; nothing was changed") from None
    if armour := _ARMOUR.search(content):
        content = armour[1]
    elif not _BASE64.fullmatch(content):
        return base64.b64encode(content).decode()
    return b"".join(content.split()).decode()


def show_keys(text: str) -> None:
    """On standard error when standard output does not take them: they are nowhere else."""
    try:
        click.echo(text)
    except OSError as error:
        stdio.give_up()
        click.echo(text, err=True)
        raise click.ClickException(
            f"standard output did not take the keys ({error.strerror}): they are above, and nowhere else. Keep them"
        ) from None
