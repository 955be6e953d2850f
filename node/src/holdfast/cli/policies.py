# SPDX-License-Identifier: Apache-2.0
"""The `holdfast policy` commands, which manage ACL policies."""

from __future__ import annotations

from pathlib import Path

import click

from holdfast.cli import stdio, text_files
from holdfast.cli.client import Client
from holdfast.cli.flags import Group
from holdfast.cli.options import client_command, format_option
from holdfast.cli.output import show
from holdfast.cli.responses import NotFound, warn


@click.group(cls=Group, short_help="Manage ACL policies.")
def policy() -> None:
    """Read and write ACL policies."""


@policy.command("list", short_help="List the policies.")
@client_command
@format_option
def list_policies(client: Client, form: str) -> None:
    """List the policies."""
    names = (client.read("sys/policies/acl", {"list": "true"}) or {"data": {"keys": []}})["data"]["keys"]
    if form:
        show(names, form)
    else:
        click.echo("\n".join(names))


@policy.command("read", short_help="Print a policy.")
@click.argument("name")
@client_command
@format_option
def read(client: Client, name: str, form: str) -> None:
    """Print the policy NAME."""
    name = name.strip().lower()
    answer = client.read(f"sys/policies/acl/{name}")
    if answer is None:
        raise NotFound(f"No policy named: {name}")
    text = answer["data"]["policy"]
    if form:
        show({"policy": text}, form)
    else:
        click.echo(text.strip())


@policy.command("write", short_help="Write a policy.")
@click.argument("name")
@click.argument("file")
@client_command
def write(client: Client, name: str, file: str) -> None:
    """Write the policy NAME from a FILE; `-` is standard input."""
    text = stdio.read_all() if file == "-" else text_files.read(file)
    name = name.strip().lower()
    warn(client.send("PUT", f"sys/policies/acl/{name}", {"policy": text}))
    click.echo(f"Success! Uploaded policy: {name}")


@policy.command("fmt", short_help="Format the file of a policy.")
@click.argument("file", type=click.Path(dir_okay=False, path_type=Path))
def fmt(file: Path) -> None:
    """Format the policy in FILE, keeping its comments. A file that is not a valid policy is left unchanged."""
    from holdfast.core.paths import Paths
    from holdfast.core.policy.hcl import PolicySyntaxError
    from holdfast.core.policy.parser import parse_policy
    from holdfast.hcl.formatting import formatted

    text = text_files.read(file)
    if text.lstrip().startswith("{"):
        raise click.ClickException(f"{file} is JSON, which this command does not format: use jq")
    try:
        parse_policy(text, Paths())
    except PolicySyntaxError as error:
        raise click.ClickException(f"{file} is not a valid policy, and was left unchanged: {error}") from None
    try:
        file.write_text(formatted(text), encoding="utf-8")
    except OSError as error:
        raise click.ClickException(f"cannot write {file}: {error.strerror}") from None
    click.echo(f"Success! Formatted policy: {file}")


@policy.command("delete", short_help="Delete a policy.")
@click.argument("name")
@client_command
def delete(client: Client, name: str) -> None:
    """Delete the policy NAME."""
    name = name.strip().lower()
    client.send("DELETE", f"sys/policies/acl/{name}")
    click.echo(f"Success! Deleted policy: {name}")
