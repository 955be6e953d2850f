# SPDX-License-Identifier: Apache-2.0
"""The `holdfast status` command, which shows the seal state and the leader with bao's exit statuses."""

from __future__ import annotations

from typing import Any

import click

from holdfast import api_level
from holdfast.cli.client import Client, ClientError
from holdfast.cli.flags import Command
from holdfast.cli.options import client_command, format_option
from holdfast.cli.output import key_value, show

SEALED_EXIT = 2


def with_own_version(seal: dict[str, Any]) -> dict[str, Any]:
    """Return a seal status with the server's own version in place of the API level."""
    return {**seal, "version": api_level.own_version(seal.get("version") or "")}


def seal_rows(seal: dict[str, Any]) -> list[tuple[str, Any]]:
    """Return the table rows for sys/seal-status, as bao prints them."""
    recovery = bool(seal.get("recovery_seal"))
    rows: list[tuple[str, Any]] = [
        ("Seal Type", seal.get("type")),
        *([("Recovery Seal Type", seal.get("recovery_seal_type"))] if recovery else []),
        ("Initialized", seal.get("initialized")),
        ("Sealed", seal.get("sealed")),
        ("Total Recovery Shares" if recovery else "Total Shares", seal.get("n")),
        ("Threshold", seal.get("t")),
    ]
    if seal.get("sealed"):
        rows.append(("Unseal Progress", f"{seal.get('progress')}/{seal.get('t')}"))
        rows.append(("Unseal Nonce", seal.get("nonce") or ""))
    if seal.get("leader_api_addr"):
        rows.append(("Joins By Way Of", seal["leader_api_addr"]))
    if seal.get("migration"):
        rows.append(("Seal Migration in Progress", True))
    rows += [("Warning", text) for text in seal.get("warnings") or []]
    rows += [("Version", seal.get("version")), ("Storage Type", seal.get("storage_type"))]
    if seal.get("removed_from_cluster"):
        rows.append(("Removed From Cluster", True))
    if seal.get("cluster_name"):
        rows += [("Cluster Name", seal.get("cluster_name")), ("Cluster ID", seal.get("cluster_id"))]
    return rows


def leader_rows(leader: dict[str, Any], sealed: bool) -> list[tuple[str, Any]]:
    """Return the table rows for sys/leader."""
    rows: list[tuple[str, Any]] = [("HA Enabled", bool(leader.get("ha_enabled")))]
    if not leader.get("ha_enabled") or sealed:
        return rows
    rows.append(("HA Cluster", leader.get("leader_cluster_address")))
    rows.append(("HA Mode", "active" if leader.get("is_self") else "standby"))
    if leader.get("is_self"):
        rows.append(("Active Since", leader.get("active_time")))
    else:
        rows.append(("Active Node Address", leader.get("leader_address")))
    for title, name in (("Raft Committed Index", "raft_committed_index"), ("Raft Applied Index", "raft_applied_index")):
        if leader.get(name):
            rows.append((title, leader[name]))
    return rows


def read_leader(client: Client) -> dict[str, Any]:
    """Read sys/leader. A sealed server refuses it with "Vault is sealed", and bao then assumes that HA is enabled."""
    try:
        return dict(client.get("sys/leader") or {})
    except ClientError as error:
        if any("Vault is sealed" in text for text in error.errors):
            return {"ha_enabled": True}
        raise


def print_status(client: Client, seal: dict[str, Any], form: str) -> None:
    """Print the seal status and the leader together, as a table or as one object."""
    seal = with_own_version(seal)
    leader = read_leader(client)
    if form:
        show({**seal, **leader}, form)
    else:
        click.echo(key_value(seal_rows(seal) + leader_rows(leader, bool(seal.get("sealed")))))


@click.command(cls=Command, short_help="Print seal and leader status; exit 2 when sealed.")
@client_command
@format_option
@click.pass_context
def status(context: click.Context, client: Client, form: str) -> None:
    """Print seal and leader status. Exits with 0 when unsealed, 2 when sealed, 1 on an error."""
    try:
        seal = client.get("sys/seal-status")
        print_status(client, seal, form)
    except ClientError as error:
        click.echo(f"Error: {error}", err=True)
        context.exit(1)
    context.exit(SEALED_EXIT if seal.get("sealed") else 0)
