# SPDX-License-Identifier: Apache-2.0
"""The commands `read`, `write`, `patch`, `delete` and `list` for any API path, and `unwrap` for wrapped responses."""

from __future__ import annotations

from functools import partial
from typing import Any

import click

from holdfast.cli import pairs, stdio
from holdfast.cli.client import Client, ClientError
from holdfast.cli.flags import Command, any_format
from holdfast.cli.options import client_command, format_option
from holdfast.cli.responses import NotFound, Printer, response_options

_PAIRS = click.argument("data", nargs=-1, metavar="[KEY=VALUE]...")
_WRAP, _WRAP_TTL = "sys/wrapping/wrap", "5m"  # This path needs a wrap TTL.


def _wrapping_client(client: Client, path: str) -> Client:
    """Return a client that applies `-wrap-ttl` to every API path, including those below sys/.

    If `path` is sys/wrapping/wrap, which needs a wrap TTL, the TTL defaults to five minutes.
    """
    return client.with_settings(
        wrap_sys=True, wrap_ttl=client.settings.wrap_ttl or (_WRAP_TTL if path.strip("/") == _WRAP else "")
    )


@click.command(cls=Command, short_help="Read data.")
@click.argument("path")
@_PAIRS
@client_command
@partial(response_options, raw=True)
def read(client: Client, printer: Printer, path: str, data: tuple[str, ...]) -> None:
    """Read the data at PATH. KEY=VALUE pairs are sent as request parameters.

    `-format=raw` prints the response as it is, such as a certificate or a CRL.
    """
    if printer.form == "raw":
        if printer.field:
            raise click.UsageError("-field cannot be used with -format=raw")
        body = _wrapping_client(client, path).raw("GET", path.strip("/"), parameters=pairs.parse(data))
        click.echo(body, nl=body.isascii())  # A line break would damage DER.
        return
    answer = _wrapping_client(client, path).read(path, pairs.parse(data))
    if answer is None:
        raise NotFound(f"No value found at {path.strip('/')}")
    printer.answer(answer)


def _update(method: str) -> Any:
    def run(client: Client, printer: Printer, path: str, data: tuple[str, ...], force: bool) -> None:
        if not data and not force:
            raise click.ClickException("no data was given: give KEY=VALUE, or -force to write without any")
        answer = _wrapping_client(client, path).send(method, path, pairs.parse(data))
        printer.answer(answer, f"Success! Data written to: {path.strip('/')}")

    return run


def _update_command(name: str, method: str, help_text: str) -> click.Command:
    run = response_options(client_command(_update(method)))
    run = click.option("--force", "-f", is_flag=True, help="Write without data.")(run)
    run = click.argument("path")(_PAIRS(run))
    return click.command(name, cls=Command, short_help=help_text.partition(".")[0] + ".", help=help_text)(run)


_FORMS = """

KEY=@FILE takes the content of a file, KEY=- that of standard input, and @FILE or - alone a JSON object. A value on the
command line can be seen by every user of this machine.

Files may be UTF-8, or UTF-16 with a byte order mark. A value in UTF-8 is sent unchanged, even with such a mark."""

write = _update_command("write", "PUT", "Write data. PATH is any path of the API." + _FORMS)
patch = _update_command("patch", "PATCH", "Change some fields of data. PATH is any path that supports PATCH." + _FORMS)


@click.command(cls=Command, short_help="Delete data.")
@click.argument("path")
@_PAIRS
@client_command
@response_options
def delete(client: Client, printer: Printer, path: str, data: tuple[str, ...]) -> None:
    """Delete the data at PATH. KEY=VALUE pairs are sent as request parameters."""
    answer = _wrapping_client(client, path).send("DELETE", path, parameters=pairs.parse(data))
    printer.answer(answer, f"Success! Data deleted (if it existed) at: {path.strip('/')}")


@click.command("path-help", cls=Command, short_help="Show help for an API path.")
@click.argument("path")
@any_format
@client_command
def path_help(client: Client, path: str) -> None:
    """Show what PATH does and which parameters it takes."""
    answer = client.with_settings(wrap_ttl="").read(path, {"help": "1"})
    click.echo((answer or {"data": {"help": ""}})["data"]["help"].rstrip())


@click.command("list", cls=Command, short_help="List keys.")
@click.argument("path")
@click.option("--after", default="", metavar="KEY", help="List only the keys after this one.")
@click.option("--limit", type=click.IntRange(min=1), help="The maximum number of keys.")
@click.option("--detailed", is_flag=True, help="Also show their details, if the path has any.")
@client_command
@format_option
def list_keys(client: Client, path: str, after: str, limit: int | None, detailed: bool, form: str) -> None:
    """List the keys below PATH."""
    answer = _wrapping_client(client, path).read(path, {"list": "true", "after": after, "limit": limit})
    Printer(form).keys(answer, path.strip("/"), detailed=detailed)


@click.command(cls=Command, short_help="Unwrap a wrapped response.")
@click.argument("token", required=False)
@client_command
@response_options
def unwrap(client: Client, printer: Printer, token: str | None) -> None:
    """Print the response that a wrapping TOKEN holds. This works only once.

    Without TOKEN, the current token is used. `-` reads it from standard input.
    """
    own = client.settings.token
    token = own if token is None else stdio.read_line() if token == "-" else token.strip()  # noqa: S105
    if not token:
        raise click.UsageError("a wrapping TOKEN is needed")
    body = {"token": token} if own not in ("", token) else {}
    try:
        answer = client.with_settings(token=own or token).send("PUT", "sys/wrapping/unwrap", body)
    except ClientError as error:
        if error.status != 404 or error.errors or not error.answer.get("data"):
            raise
        answer = error.answer  # the response for a deleted version
    if not printer.field and isinstance((answer.get("data") or {}).get("keys"), list) and answer["data"]["keys"]:
        printer.keys(answer, "")
    else:
        printer.answer(answer, "Successfully unwrapped. There was no data in the wrapped secret.")
