# SPDX-License-Identifier: Apache-2.0
"""The `holdfast audit` commands, which manage audit devices."""

from __future__ import annotations

from typing import Any

import click

from holdfast.cli import pairs
from holdfast.cli.client import Client
from holdfast.cli.flags import Group
from holdfast.cli.options import client_command, format_option
from holdfast.cli.output import show, table


@click.group(cls=Group, short_help="Manage audit devices.")
def audit() -> None:
    """List, enable and disable audit devices. Usually they are declared in the configuration of the servers."""


@audit.command("list", short_help="List the audit devices.")
@click.option("--detailed", is_flag=True, help="Also show their options.")
@client_command
@format_option
def list_devices(client: Client, detailed: bool, form: str) -> None:
    """List the audit devices. The exit status is 2 when a table would be empty."""
    devices = client.get("sys/audit")["data"]
    if form:
        show(devices, form)
        return
    if not devices:
        click.echo("No audit devices are enabled.")
        raise click.exceptions.Exit(2)
    titles = ("Path", "Type", "Description", "Replication", "Options")[: 5 if detailed else 3]
    click.echo(table(titles, [_row(devices[path])[: len(titles)] for path in sorted(devices)]))


def _row(device: dict[str, Any]) -> tuple[str, ...]:
    options = " ".join(f"{name}={value}" for name, value in sorted((device["options"] or {}).items()))
    return device["path"], device["type"], device["description"], "local" if device["local"] else "replicated", options


@audit.command("enable", short_help="Enable an audit device.")
@click.argument("kind", metavar="TYPE")
@click.argument("options", nargs=-1, metavar="[KEY=VALUE]...")
@click.option("--path", help="The name of the device. The default is its type.")
@click.option("--description", default="", help="A description.")
@click.option("--local", is_flag=True, help="Do not replicate it to other clusters.")
@client_command
def enable(
    client: Client, kind: str, options: tuple[str, ...], path: str | None, description: str, local: bool
) -> None:
    """Enable a device, such as: file file_path=/var/log/holdfast/audit.log.

    The servers must have unsafe_allow_api_audit_creation in their configuration.
    """
    path = f"{(path or kind).strip('/')}/"
    body = {"type": kind, "description": description, "options": pairs.parse(options), "local": local}
    client.send("PUT", f"sys/audit/{path.rstrip('/')}", body)
    click.echo(f"Success! Enabled the {kind} audit device at: {path}")


@audit.command("disable", short_help="Disable an audit device.")
@click.argument("path")
@client_command
def disable(client: Client, path: str) -> None:
    """Disable the device at PATH. Its log stays, but its hashes can no longer be reproduced."""
    client.send("DELETE", f"sys/audit/{path.strip('/')}")
    click.echo(f"Success! Disabled audit device (if it was enabled) at: {path.strip('/')}/")
