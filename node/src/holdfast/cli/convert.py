# SPDX-License-Identifier: Apache-2.0
"""The `holdfast operator raft snapshot convert` command, which works on files and needs no server."""

from __future__ import annotations

import asyncio
import functools
import os
import re
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from holdfast.cli.flags import Command
from holdfast.cli.options import format_option
from holdfast.cli.output import show
from holdfast.cli.snapshot import open_snapshot, replacing

if TYPE_CHECKING:
    from holdfast.convert.credentials import Credentials
    from holdfast.convert.products import Product
    from holdfast.seals.types import SealConfig

_PROGRESS_INTERVAL_S = 2.0


class _Progress:
    """A callback that prints a line on standard error every few seconds, and when it begins to write."""

    def __init__(self) -> None:
        self._due = time.monotonic() + _PROGRESS_INTERVAL_S

    def __call__(self, stage: str, done: int, total: int) -> None:
        if time.monotonic() >= self._due or (stage, done) == ("Writing", 0):
            self._due = time.monotonic() + _PROGRESS_INTERVAL_S
            click.echo(f"{stage}: {done}{f' of {total}' if total else ''} records", err=True)


def _credentials(source: Product, config: SealConfig) -> Credentials:
    """Read the unseal keys and tokens from standard input. On a terminal, ask for them without showing them."""
    from holdfast.convert import credentials, products
    from holdfast.seals.registry import SHAMIR

    if sys.stdin is None or not sys.stdin.isatty():
        return credentials.parse(sys.stdin.buffer.read() if sys.stdin else b"")
    ask = functools.partial(click.prompt, hide_input=True, err=True)
    count = config.threshold if config.type == SHAMIR else 0
    given = credentials.parse("\n".join(ask(f"Unseal key {at + 1} of {count}") for at in range(count)).encode())
    while source is products.HOLDFAST and (token := ask("Token to keep (empty to go on)", "", show_default=False)):
        given.tokens.append(token.strip())
    return given


@click.command("convert", cls=Command, short_help="Convert a snapshot between holdfast, OpenBao and Vault.")
@click.argument("file", metavar="IN", type=click.Path(dir_okay=False, path_type=Path))
@click.argument("out", required=False, type=click.Path(dir_okay=False, path_type=Path))
@click.option(
    "--to",
    required=True,
    type=click.Choice(("holdfast", "openbao", "vault"), case_sensitive=False),
    help="The product that will restore OUT.",
)
@click.option(
    "--to-version",
    default="",
    envvar="HOLDFAST_TO_VERSION",
    metavar="VERSION",
    help="The version of that product. Without it, OpenBao 2.6 or any Vault from 1.19 to 2.0.1 is assumed.",
)
@click.option("--dry-run", is_flag=True, help="Print the report, and write nothing.")
@click.option(
    "--leave-behind",
    multiple=True,
    metavar="NAME",
    help="Accept a loss or a change that the report names, such as transit/ or jwt-issuer; repeatable.",
)
@click.option(
    "--config",
    "configs",
    multiple=True,
    metavar="FILE",
    type=click.Path(path_type=Path),
    help="A server configuration with the snapshot's seal block, for auto-unseal; repeatable.",
)
@format_option
def convert(
    file: Path,
    out: Path | None,
    to: str,
    to_version: str,
    dry_run: bool,
    leave_behind: tuple[str, ...],
    configs: tuple[Path, ...],
    form: str,
) -> None:
    """Convert the snapshot IN into a snapshot OUT for another product, which the same seal or unseal keys open.

    It converts from OpenBao or Vault to holdfast, from holdfast to either, and from OpenBao to Vault. The report says
    what moves, what stays behind or behaves differently, and who must log in again. Nothing is written until each loss
    and change is accepted with --leave-behind. Tokens, users and roles that would gain a permission do not move.

    Standard input has the unseal keys, one per line or as `operator init` printed them. A terminal asks for them. With
    auto-unseal, use --config, or give JSON such as `{"seal": {"transit": {…}}}` with the settings of the seal block.

    Out of holdfast, only the tokens on standard input move: the root token in the output of `operator init`, or
    `root_token` and the list `tokens` in JSON.

    Temporary files need twice the size of IN, in the directory of OUT. They hold only encrypted data.
    """
    # Imported here, so that the other `operator` commands start quickly.
    from holdfast.config.load import load_seals
    from holdfast.convert import products, run
    from holdfast.convert.report import ConversionError
    from holdfast.hcl.errors import ConfigError

    if out is None and not dry_run:
        raise click.UsageError("name the file OUT, or use --dry-run")
    if to_version and not re.match(r"v?[0-9]{1,9}\.[0-9]", to_version):
        raise click.UsageError("--to-version must be a version such as 2.7.4")
    place = None if out is None or dry_run else Path(os.path.realpath(out))
    with open_snapshot(file) as archive:
        if place is not None and place.exists() and (not place.is_file() or place.samefile(file)):
            raise click.ClickException(f"{out} is the snapshot itself or is not a regular file; name another file")
        try:
            options = run.Options(
                target=products.PRODUCTS[to],
                credentials=_credentials,
                output=None if place is None else functools.partial(replacing, place),
                leave_behind=leave_behind,
                seals=load_seals(configs) if configs else (),
                folder=None if place is None else place.parent,
                progress=_Progress(),
                target_version=to_version,
            )
            report = asyncio.run(run.convert(archive, options))
        except ConfigError as error:
            raise click.ClickException(str(error)) from None
        except ConversionError as error:
            raise click.ClickException(f"{file}: {error}") from None
        except OSError as error:
            raise click.ClickException(f"cannot write {place or 'a temporary file'}: {error.strerror}") from None
    if form:
        show(report.as_dict(), form)
    else:
        click.echo(_text(report.as_dict()))
    if report.refusals:
        more = len(report.refusals) - 1
        raise click.ClickException(report.refusals[0] + (f" (and {more} more in the report)" if more else ""))
    if place is not None and not form:
        click.echo(f"\nSuccess! Restore {out} with -force, and unseal with the keys of the old cluster.")


def _text(report: dict[str, Any]) -> str:
    """Return the report for people to read."""
    from holdfast.convert.behaviour.rows import NAMES

    consents = {}
    for item in report["left_behind"]:
        state = "accepted" if item["accepted"] else "not accepted"
        consents[item["name"]] = f"{item['name']} ({state}): {item['what']}"
    sections = {
        "Moves": [f"{name.replace('_', ' ')}: {count}" for name, count in report["moves"].items()],
        "Left behind": [line for name, line in consents.items() if name not in NAMES],
        "Moves, but behaves differently": [line for name, line in consents.items() if name in NAMES],
        "Dropped tokens and logins": [
            f"{one['kind']} {one['name']}: {one['reason']}" for one in report["log_in_again"]
        ],
        "Replaced policies": report["replaced_policies"],
        "Audit files that the new servers must be able to write": report["audit_files"],
        "Notes": report["notes"],
        "Refused": report["refusals"],
    }
    source = " ".join(report["from"].values()).strip()
    lines = [f"From {source} to {report['to']}, with the seal {report['seal']}."]
    for title, items in sections.items():
        lines += ["", f"{title}:", *(f"  {item}" for item in items)] if items else []
    return "\n".join(lines)
