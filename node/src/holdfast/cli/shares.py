# SPDX-License-Identifier: Apache-2.0
"""Helpers for commands that print new key shares."""

from __future__ import annotations

import base64
import re
from pathlib import Path

import click

from holdfast import decoding
from holdfast.cli import stdio

# The body of an armored public key, between its headers and its checksum.
_ARMOUR = re.compile(
    r"-----BEGIN PGP PUBLIC KEY BLOCK-----.*?\n\s*\n([A-Za-z0-9+/\s]+=?=?)\s*(?:=[\w+/]{4}\s*)?-----END", re.DOTALL
)
_BASE64 = re.compile(r"[A-Za-z0-9+/\s]+=?=?\s*")


def public_key(file: str) -> str:
    """Read a binary, armored or base64 PGP key from a file, and return it as base64 for the API."""
    try:
        content = Path(file.strip().removeprefix("@")).read_bytes()
    except OSError as error:
        raise click.ClickException(f"cannot read {file}: {error.strerror}; nothing was changed") from None
    text = decoding.decode_among_notes(content)
    if armour := _ARMOUR.search(text):
        text = armour[1]
    elif not _BASE64.fullmatch(text):
        return base64.b64encode(content).decode()
    return "".join(text.split())


def show_keys(text: str) -> None:
    """Print new keys. If standard output fails, print them on standard error, because there is no other copy."""
    try:
        click.echo(text)
    except OSError as error:
        stdio.discard_output()
        click.echo(text, err=True)
        raise click.ClickException(
            f"cannot write the keys to standard output ({error.strerror}): save them from above, as there is no other "
            "copy"
        ) from None
