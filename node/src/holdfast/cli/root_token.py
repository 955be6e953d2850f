# SPDX-License-Identifier: Apache-2.0
"""The `holdfast operator generate-root` command, which creates a new root token from the unseal keys."""

from __future__ import annotations

import base64
import secrets
import string
import sys
from pathlib import Path
from typing import Any

import click

from holdfast import decoding
from holdfast.cli import stdio, text_files
from holdfast.cli.client import Client
from holdfast.cli.flags import Command
from holdfast.cli.options import client_command, format_option
from holdfast.cli.output import columns, show

_ATTEMPT, _UPDATE = "sys/generate-root-token/attempt", "sys/generate-root-token/update"
_ROWS = (
    ("Nonce", "nonce"),
    ("Started", "started"),
    ("Complete", "complete"),
    ("PGP Fingerprint", "pgp_fingerprint"),
    ("Encoded Token", "encoded_token"),
    ("OTP", "otp"),
    ("OTP Length", "otp_length"),
)


@click.command("generate-root", cls=Command, short_help="Generate a new root token with the unseal keys.")
@click.argument("key", required=False, default="")
@click.option("--init", is_flag=True, help="Start. Prints a nonce and, without -pgp-key, a one-time password (OTP).")
@click.option("--status", "only_status", is_flag=True, help="Only show the progress.")
@click.option("--cancel", is_flag=True, help="Cancel the attempt, and discard the submitted keys.")
@click.option("--nonce", default="", help="The nonce of the attempt.")
@click.option("--otp", default="", help="The one-time password.")
@click.option("--pgp-key", type=click.Path(path_type=Path), help="Encrypt the token for this public key instead.")
@click.option(
    "--decode", "encoded", default="", metavar="TOKEN|-", help="Decode the token that was returned for the last key."
)
@click.option("--generate-otp", is_flag=True, help="Print a one-time password for -init.")
@client_command
@format_option
def generate_root(
    client: Client,
    key: str,
    init: bool,
    only_status: bool,
    cancel: bool,
    nonce: str,
    otp: str,
    pgp_key: Path | None,
    encoded: str,
    generate_otp: bool,
    form: str,
) -> None:
    """Generate a new root token. Start with -init, submit each unseal KEY with -nonce, then use -decode.

    Without KEY, it is prompted for without echo. `-` reads it from standard input. The current token needs permission
    for this.
    """
    if generate_otp:
        letters = string.ascii_letters + string.digits
        made = "".join(secrets.choice(letters) for _ in range(client.get(_ATTEMPT)["data"]["otp_length"]))
        _one("otp", made, form)
    elif encoded:
        _one("token", _decode(stdio.read_all() if encoded == "-" else encoded, otp), form)
    elif cancel:
        client.send("DELETE", _ATTEMPT)
        click.echo("Success! Root token generation canceled (if it was started)")
    elif init:
        _progress(client.put(_ATTEMPT, {"otp": otp, "pgp_key": _armoured(pgp_key)}), form)
    else:
        status = client.get(_ATTEMPT)
        if not only_status:
            status = client.put(_UPDATE, _share(status["data"], key, nonce))
        _progress(status, form)


def _share(status: dict[str, Any], key: str, nonce: str) -> dict[str, str]:
    if not status["started"]:
        raise click.ClickException("no root token generation is in progress: begin with -init")
    if key and not nonce:
        raise click.ClickException("-nonce is missing: give the nonce that -init printed")
    if key == "-":
        key = stdio.read_line()
    elif not key:
        click.echo(f"Operation nonce: {status['nonce']}", err=True)
        key, nonce = click.prompt("Unseal Key (will be hidden)", hide_input=True, err=True), status["nonce"]
    return {"key": key.strip(), "nonce": nonce}


def _armoured(path: Path | None) -> str:
    """Read a PGP key from an armored or binary file, in the form that the API takes."""
    if path is None:
        return ""
    content = text_files.read_bytes(path)
    text = decoding.decode_among_notes(content)
    return text.strip() if text.isascii() or "-----BEGIN PGP" in text else base64.b64encode(content).decode()


def _decode(encoded: str, otp: str) -> str:
    try:
        data = base64.b64decode(encoded.strip() + "=" * (-len(encoded.strip()) % 4), validate=True)
        return bytes(a ^ b for a, b in zip(data, otp.encode(), strict=True)).decode()
    except ValueError:
        raise click.ClickException(
            "the root token cannot be decoded: it is damaged, or was not encoded with this -otp"
        ) from None


def _one(name: str, value: str, form: str) -> None:
    if form:
        show({name: value}, form)
    else:
        click.echo(value, nl=sys.stdout.isatty())


def _progress(answer: dict[str, Any], form: str) -> None:
    status = answer["data"]
    if form:
        show(status, form)
        return
    rows = [(title, status[name]) for title, name in _ROWS if status.get(name) not in (None, "")]
    rows.insert(2, ("Progress", f"{status['progress']}/{status['required']}"))
    click.echo(columns(rows))
