# SPDX-License-Identifier: Apache-2.0
"""The `holdfast operator raft` commands for members, snapshots and autopilot."""

from __future__ import annotations

from typing import Any

import click

from holdfast import decoding, pem
from holdfast.cli import stdio, text_files
from holdfast.cli.client import Client, ClientError
from holdfast.cli.convert import convert
from holdfast.cli.flags import Group, any_format
from holdfast.cli.options import client_command, format_option
from holdfast.cli.output import exported, key_value, show, table
from holdfast.cli.recover import recover
from holdfast.cli.snapshot import inspect_file, restore, save

_UPGRADE = "sys/storage/raft/upgrade"


@click.group(cls=Group, short_help="Manage the Raft cluster.")
def raft() -> None:
    """Commands for the Raft cluster of the storage."""


def _pem(value: str | None) -> str:
    """Return PEM text that is given directly or as `@file`."""
    if value and value.startswith("@"):
        value = decoding.decode_among_notes(text_files.read_bytes(value[1:])).replace("\r\n", "\n")
    return pem.only(value or "")


@raft.command("join", short_help="Join a server to a cluster.")
@click.argument("leader_address", required=False, default="")
@click.option("--retry", is_flag=True, help="Retry in the background until the join succeeds.")
@click.option("--non-voter", is_flag=True, help="Join without a vote.")
@click.option("--leader-ca-cert", metavar="PEM|@FILE", help="The CA certificate to verify the leader with.")
@click.option("--leader-client-cert", metavar="PEM|@FILE", help="The client certificate to present to the leader.")
@click.option("--leader-client-key", metavar="PEM|@FILE", help="The key of that client certificate.")
@click.option("--leader-tls-servername", metavar="NAME", help="The name to expect in the leader's certificate.")
@click.option("--auto-join-scheme", type=click.Choice(["http", "https"]), help="The scheme of discovered addresses.")
@click.option("--auto-join-port", type=click.IntRange(1, 65535), help="The port of discovered addresses.")
@client_command
@format_option
def join(client: Client, leader_address: str, form: str, **given: Any) -> None:
    """Join the addressed server to the cluster at LEADER_ADDRESS (a URL, or an auto-join expression provider=…)."""
    body: dict[str, Any] = {name: value for name, value in given.items() if value}
    for name in ("leader_ca_cert", "leader_client_cert", "leader_client_key"):
        if name in body:
            body[name] = _pem(body[name])
    body["auto_join" if "provider=" in leader_address else "leader_api_addr"] = leader_address
    answer = client.put("sys/storage/raft/join", body)
    if form:
        show(answer, form)
    else:
        click.echo(key_value([("Joined", answer.get("joined"))]))


@raft.command("list-peers", short_help="List the servers of the cluster.")
@client_command
@format_option
def list_peers(client: Client, form: str) -> None:
    """List the servers of the cluster."""
    answer = client.get("sys/storage/raft/configuration")
    if form:
        show(answer, form)
        return
    rows = [
        (server["node_id"], server["address"], "leader" if server["leader"] else "follower", server["voter"])
        for server in answer["data"]["config"]["servers"]
    ]
    click.echo(table(("Node", "Address", "State", "Voter"), rows))


def _server_command(name: str, path: str, done: str, help_text: str) -> None:
    @raft.command(name, short_help=help_text, help=help_text)
    @click.argument("server_id")
    @any_format
    @client_command
    def run(client: Client, server_id: str) -> None:
        client.put(f"sys/storage/raft/{path}", {"server_id": server_id})
        click.echo(done)


@raft.command("remove-peer", short_help="Remove a server from the cluster.")
@click.argument("server_id")
@click.option(
    "--dr-token",
    "given",
    metavar="TOKEN|-",
    help="A DR operation token; `-` reads it from standard input.",
)
@any_format
@client_command
def remove_peer(client: Client, server_id: str, given: str | None) -> None:
    """Remove a server from the cluster.

    holdfast has no DR secondaries, so it warns about --dr-token and uses the request's token. Every user of this
    machine can see a token on the command line; prefer standard input.
    """
    body = {"server_id": server_id}
    if given:
        body["dr_operation_token"] = stdio.read_line() if given == "-" else given
    answer = client.put("sys/storage/raft/remove-peer", body) or {}
    for warning in answer.get("warnings") or []:
        click.echo(f"WARNING! {warning}", err=True)
    click.echo("Peer removed successfully!")


_server_command("promote", "promote", "Peer promoted successfully!", "Let a non-voter become a voter.")
_server_command("demote", "demote", "Peer demoted successfully!", "Make a voter a permanent non-voter.")


@raft.command("finish-upgrade", short_help="Finish an upgrade of all servers.")
@click.option("--check", is_flag=True, help="Only report the formats, and the policies that gain a right.")
@client_command
@format_option
def finish_upgrade(client: Client, check: bool, form: str) -> None:
    """Let the servers write the newest data format that all of them can read.

    Until then, every server can be rolled back. Afterwards, versions that cannot read the new format refuse to start.
    If the version has no new format, nothing changes.

    Use -check first: it names the policies that gain a right, because new API paths fall under their wildcards.
    """
    widened = _widened_policies(client)
    if not check:
        client.put(_UPGRADE, {})
    data = client.get(_UPGRADE)["data"]
    if form:
        show(data | ({"policies": widened} if widened else {}), form)
        return
    click.echo(key_value([("Format", data["format"]), ("Next Format", data["next_format"])]))
    click.echo(table(("Node", "Reads Format"), list(data["servers"].items())))
    for policy in widened:
        risk = ", with which its holders can get other policies" if policy["can_grant_policies"] else ""
        click.echo(f"\nThe policy {policy['name']} {'gains' if check else 'has gained'} rights{risk}:")
        for rule in policy["rules"]:
            click.echo(f'  path "{rule["path"]}" allows {rule["summary"]}')


def _widened_policies(client: Client) -> list[dict[str, Any]]:
    try:
        return list((client.read(_UPGRADE, {"policies": "true"}) or {"data": {}})["data"].get("policies", ()))
    except ClientError as error:
        if error.status != 403:
            raise
        click.echo(f"The policies were not checked: that needs read and update on {_UPGRADE}.", err=True)
        return []


@raft.command("rotate-tls", short_help="Give the cluster port a new certificate authority.")
@click.option("--check", is_flag=True, help="Only report the authorities and whether they are being rotated.")
@client_command
@format_option
def rotate_tls(client: Client, check: bool, form: str) -> None:
    """Create a new CA for the cluster port, and issue certificates from it to all servers.

    The rotation runs in the background and needs no restart. Both CAs are trusted until every server has its new
    certificate, so an unreachable server delays the end.
    """
    if not check:
        client.put("sys/storage/raft/tls", {})
    data = client.get("sys/storage/raft/tls")["data"]
    if form:
        show(data, form)
        return
    click.echo(key_value([("Rotating", data["rotating"]), ("Waiting For", ", ".join(data["waiting_for"]) or "nobody")]))
    click.echo(table(("Authority (SHA-256)", "Expires"), [(a["sha256"], a["not_after"]) for a in data["authorities"]]))


raft.add_command(recover)


@raft.group("snapshot", short_help="Save and restore snapshots.")
def snapshot() -> None:
    """Save, restore, inspect and convert snapshots."""


snapshot.add_command(save)
snapshot.add_command(restore)
snapshot.add_command(inspect_file)
snapshot.add_command(convert)


@raft.group("autopilot", short_help="Show cluster health and configure autopilot.")
def autopilot() -> None:
    """Show the cluster's health and configure autopilot."""


@autopilot.command("state", short_help="Print the health of every server.")
@client_command
@format_option
def autopilot_state(client: Client, form: str) -> None:
    """Print the health of the cluster and of every server, as the leader sees it."""
    answer = client.get("sys/storage/raft/autopilot/state")
    data = answer["data"]
    if form:
        servers = {node_id: exported(server) for node_id, server in data["servers"].items()}
        show(exported({"non_voters": None, **data, "servers": servers}), form)
        return
    click.echo(f"Healthy:               {str(data['healthy']).lower()}")
    click.echo(f"Failure Tolerance:     {data['failure_tolerance']}")
    click.echo(f"Leader:                {data['leader']}")
    for title, name in (("Voters", "voters"), ("Non Voters", "non_voters")):
        if data.get(name):
            click.echo(f"{title}:")
            for node_id in data[name]:
                click.echo(f"   {node_id}")
    click.echo("Servers:")
    shown = (
        ("Name", "name"),
        ("Address", "address"),
        ("Status", "status"),
        ("Node Status", "node_status"),
        ("Healthy", "healthy"),
        ("Last Contact", "last_contact"),
        ("Last Term", "last_term"),
        ("Last Index", "last_index"),
        ("Version", "version"),
        ("Node Type", "node_type"),
    )
    for node_id, server in sorted(data["servers"].items()):
        click.echo(f"   {node_id}")
        for title, name in shown:
            value = server.get(name)
            click.echo(f"      {title + ':':<15} {str(value).lower() if isinstance(value, bool) else value}")


_AUTOPILOT_ROWS = (
    ("Cleanup Dead Servers", "cleanup_dead_servers"),
    ("Last Contact Threshold", "last_contact_threshold"),
    ("Dead Server Last Contact Threshold", "dead_server_last_contact_threshold"),
    ("Server Stabilization Time", "server_stabilization_time"),
    ("Min Quorum", "min_quorum"),
    ("Max Trailing Logs", "max_trailing_logs"),
)


@autopilot.command("get-config", short_help="Print the autopilot configuration.")
@client_command
@format_option
def autopilot_get(client: Client, form: str) -> None:
    """Print the autopilot configuration."""
    data = client.get("sys/storage/raft/autopilot/configuration")["data"]
    if form:
        show(data, form)
    else:
        click.echo(key_value([(title, data.get(name)) for title, name in _AUTOPILOT_ROWS]))


@autopilot.command("set-config", short_help="Change the autopilot configuration.")
@click.option("--cleanup-dead-servers", type=bool, help="Remove dead servers. This needs -min-quorum.")
@click.option(
    "--last-contact-threshold", metavar="DURATION", help="A server is unhealthy after this long without contact."
)
@click.option(
    "--dead-server-last-contact-threshold", metavar="DURATION", help="A server is dead after this long without contact."
)
@click.option("--server-stabilization-time", metavar="DURATION", help="A new server must be healthy this long to vote.")
@click.option("--min-quorum", type=click.IntRange(0), help="Removing dead servers leaves at least this many voters.")
@click.option("--max-trailing-logs", type=click.IntRange(0), help="How many entries a healthy server may lag behind.")
@any_format
@client_command
def autopilot_set(client: Client, **given: Any) -> None:
    """Change the given settings; the others are left unchanged."""
    body = {name: value for name, value in given.items() if value is not None}
    if not body:
        raise click.UsageError("give at least one autopilot setting to change")
    client.put("sys/storage/raft/autopilot/configuration", body)
    click.echo("Success! Autopilot configuration updated.")
