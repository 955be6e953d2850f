# SPDX-License-Identifier: Apache-2.0
"""The `holdfast operator` commands, such as `init`, `unseal`, `seal` and `step-down`."""

from __future__ import annotations

import sys
from typing import Any

import click
from click.core import ParameterSource

from holdfast.cli import stdio
from holdfast.cli.client import Client
from holdfast.cli.flags import Group
from holdfast.cli.keys import key_status, rekey, rotate, rotate_keys
from holdfast.cli.options import client_command, format_option
from holdfast.cli.output import data_text, exported, show, table
from holdfast.cli.raft import raft
from holdfast.cli.root_token import generate_root
from holdfast.cli.shares import public_key as _public_key
from holdfast.cli.shares import show_keys as _show_keys
from holdfast.cli.status import print_status, with_own_version


@click.group(cls=Group, short_help="Initialise, unseal and run a cluster.")
def operator() -> None:
    """Commands for the operators of a cluster."""


operator.add_command(raft)
for _command in (generate_root, key_status, rotate, rotate_keys, rekey):
    operator.add_command(_command)


def _is_default(context: click.Context, name: str) -> bool:
    return context.get_parameter_source(name) is ParameterSource.DEFAULT


@operator.command("init", short_help="Initialise a server.")
@click.option(
    "--key-shares", "-n", type=click.IntRange(1, 255), default=5, show_default=True, help="The number of unseal keys."
)
@click.option(
    "--key-threshold",
    "-t",
    type=click.IntRange(1, 255),
    default=3,
    show_default=True,
    help="The number of keys that are needed to unseal.",
)
@click.option("--pgp-keys", default="", metavar="FILE,…", help="A public PGP key to encrypt each unseal key with.")
@click.option(
    "--recovery-shares",
    type=click.IntRange(0, 255),
    default=5,
    show_default=True,
    help="The number of recovery keys, with auto-unseal.",
)
@click.option(
    "--recovery-threshold",
    type=click.IntRange(0, 255),
    default=3,
    show_default=True,
    help="The number of recovery keys that are needed together.",
)
@click.option(
    "--recovery-pgp-keys", default="", metavar="FILE,…", help="A public PGP key to encrypt each recovery key with."
)
@click.option(
    "--root-token-pgp-key", default="", metavar="FILE", help="A public PGP key to encrypt the root token with."
)
@click.option("--status", "only_status", is_flag=True, help="Only report the status: exit 0 if initialised, 2 if not.")
@client_command
@format_option
@click.pass_context
def init(
    context: click.Context,
    client: Client,
    key_shares: int,
    key_threshold: int,
    pgp_keys: str,
    recovery_shares: int,
    recovery_threshold: int,
    recovery_pgp_keys: str,
    root_token_pgp_key: str,
    only_status: bool,
    form: str,
) -> None:
    """Initialise the server and print the unseal keys and the root token. They are shown once and never again."""
    if only_status:
        done = bool(client.get("sys/init")["initialized"])
        if form:
            show({"Initialized": done}, form)
        else:
            click.echo("Vault is initialized" if done else "Vault is not initialized")
        context.exit(0 if done else 2)
    if sys.stdout is None:
        raise click.ClickException("standard output is closed, so the keys would be lost; nothing was initialised")
    auto = bool(client.get("sys/seal-status").get("recovery_seal"))
    body: dict[str, Any] = {
        "secret_shares": 0 if auto and _is_default(context, "key_shares") else key_shares,
        "secret_threshold": 0 if auto and _is_default(context, "key_threshold") else key_threshold,
        "recovery_shares": recovery_shares if auto else 0,
        "recovery_threshold": recovery_threshold if auto else 0,
    }
    for name, files in (("pgp_keys", pgp_keys), ("recovery_pgp_keys", recovery_pgp_keys)):
        if files:
            body[name] = [_public_key(file) for file in files.split(",")]
    if root_token_pgp_key:
        body["root_token_pgp_key"] = _public_key(root_token_pgp_key)
    answer = client.put("sys/init", body)
    recovery = answer.get("recovery_keys_base64") or []
    if form:
        _show_keys(
            data_text(
                {
                    "unseal_keys_b64": answer["keys_base64"],
                    "unseal_keys_hex": answer["keys"],
                    "unseal_shares": body["secret_shares"],
                    "unseal_threshold": body["secret_threshold"],
                    "recovery_keys_b64": recovery,
                    "recovery_keys_hex": answer.get("recovery_keys") or [],
                    "recovery_keys_shares": body["recovery_shares"],
                    "recovery_keys_threshold": body["recovery_threshold"],
                    "root_token": answer["root_token"],
                },
                form,
            )
        )
        return
    _show_keys(
        "".join(f"Unseal Key {number}: {key}\n" for number, key in enumerate(answer["keys_base64"], 1))
        + "".join(f"Recovery Key {number}: {key}\n" for number, key in enumerate(recovery, 1))
        + f"\nInitial Root Token: {answer['root_token']}\n\n"
        + (_WITH_AUTO_UNSEAL if auto else _what_to_keep(body["secret_shares"], body["secret_threshold"]))
    )


_WITH_AUTO_UNSEAL = (
    "The server is initialised, and its seal unseals it. Keep the key of the seal in a second place: without it\n"
    "the data are lost. Recovery keys authorise what an operator may do, and unseal nothing; they are never shown\n"
    "again."
)


def _what_to_keep(shares: int, threshold: int) -> str:
    if shares == 1:
        return (
            "The server is initialised with one key. Keep it: after every restart it is needed to unseal, and it is\n"
            "never shown again."
        )
    return (
        f"The server is initialised with {shares} key shares and a threshold of {threshold}. Keep the shares\n"
        f"in different hands: after every restart {threshold} of them are needed to unseal, and they are never\n"
        "shown again."
    )


@operator.command("unseal", short_help="Submit one unseal key to a server.")
@click.argument("key", required=False)
@click.option("--reset", is_flag=True, help="Discard the keys given so far.")
@click.option("--migrate", is_flag=True, help="Migrate to the seal in the server's configuration.")
@client_command
@format_option
def unseal(client: Client, key: str | None, reset: bool, migrate: bool, form: str) -> None:
    """Submit one unseal KEY. Without KEY it is prompted for without echo; `-` reads it from standard input.

    A key on the command line can be seen by every user of this machine; prefer the prompt or standard input.
    """
    if reset:
        body: dict[str, Any] = {"reset": True}
    elif key == "-":
        body = {"key": stdio.read_line()}
    else:
        body = {"key": key or click.prompt("Unseal Key (will be hidden)", hide_input=True, err=True)}
    seal = client.put("sys/unseal", {**body, **({"migrate": True} if migrate else {})})
    if form:
        show(with_own_version(seal), form)
    else:
        print_status(client, seal, "")


@operator.command("seal", short_help="Seal a server.")
@client_command
def seal(client: Client) -> None:
    """Seal the server: its keys are dropped from memory."""
    client.put("sys/seal")
    click.echo("Success! Vault is sealed.")


@operator.command("step-down", short_help="Make the leader hand over leadership.")
@client_command
def step_down(client: Client) -> None:
    """Ask the leader to hand over leadership to another server."""
    client.put("sys/step-down")
    click.echo("Success! Stepped down.")


@operator.command("members", short_help="List the nodes and when each was last heard from.")
@client_command
@format_option
def members(client: Client, form: str) -> None:
    """List the nodes of the cluster (sys/ha-status)."""
    answer = client.get("sys/ha-status")
    if form:
        show(exported({"nodes": answer["data"]["nodes"]}), form)
        return
    rows = [
        (
            node.get("hostname"),
            node.get("api_address"),
            node.get("cluster_address"),
            node.get("active_node"),
            node.get("version"),
            node.get("last_echo"),
        )
        for node in answer["data"]["nodes"]
    ]
    click.echo(table(("Host Name", "API Address", "Cluster Address", "Active Node", "Version", "Last Echo"), rows))
