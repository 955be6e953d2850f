# SPDX-License-Identifier: Apache-2.0
"""The `holdfast secrets` and `holdfast auth` commands, which manage secrets engines and auth methods."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any

import click

from holdfast.cli import pairs
from holdfast.cli.client import Client
from holdfast.cli.flags import Group
from holdfast.cli.options import client_command, format_option
from holdfast.cli.output import go_text, show, table
from holdfast.cli.responses import warn

_POLL_INTERVAL_S = 1.0
Column = tuple[str, Callable[[dict[str, Any]], Any]]
_DETAILS: tuple[Column, ...] = (
    ("Replication", lambda mount: "local" if mount.get("local") else "replicated"),
    ("Seal Wrap", lambda mount: mount.get("seal_wrap")),
    ("Options", lambda mount: go_text(mount.get("options") or {})),
    ("Description", lambda mount: mount.get("description")),
    ("UUID", lambda mount: mount.get("uuid")),
    ("Version", lambda mount: mount.get("plugin_version")),
    ("Running Version", lambda mount: mount.get("running_plugin_version")),
)
_METHOD_DETAILS: tuple[Column, ...] = (
    ("Default TTL", lambda mount: mount["config"].get("default_lease_ttl") or "system"),
    ("Max TTL", lambda mount: mount["config"].get("max_lease_ttl") or "system"),
    ("Token Type", lambda mount: mount["config"].get("token_type")),
    *_DETAILS[:2],
    ("External Entropy Access", lambda mount: bool(mount.get("external_entropy_access"))),
    *_DETAILS[2:],
    ("Running SHA256", lambda mount: mount.get("running_sha256")),
    ("Deprecation Status", lambda mount: mount.get("deprecation_status")),
)
_SETTINGS = (
    click.option("--description", help="A description."),
    click.option("--default-lease-ttl", metavar="TIME", help="The lifetime of what it issues, unless a role sets one."),
    click.option("--max-lease-ttl", metavar="TIME", help="The longest lifetime of what it issues."),
    click.option("--options", multiple=True, metavar="KEY=VALUE", help="An option of this mount type; repeatable."),
    click.option("--version", type=click.IntRange(min=1), help="The engine's version, such as 2 for versioned KV."),
    click.option("--listing-visibility", metavar="hidden|unauth", help="Whether it is listed without a token."),
    click.option(
        "--audit-non-hmac-request-keys",
        multiple=True,
        metavar="KEY",
        help="A request field that audit logs do not hash; repeatable.",
    ),
    click.option(
        "--audit-non-hmac-response-keys",
        multiple=True,
        metavar="KEY",
        help="A response field that audit logs do not hash; repeatable.",
    ),
)
_TOKEN_TYPE = click.option(
    "--token-type", metavar="TYPE", help="The type of its tokens: service, batch, default-service or default-batch."
)
_CASE_SENSITIVE_ALIAS = click.option(
    "--case-sensitive-alias/--case-insensitive-alias",
    default=None,
    help="Whether a login must spell its name as its alias does.",
)


@click.group(cls=Group, short_help="Manage secrets engines.")
def secrets() -> None:
    """Enable, tune, move, disable and list secrets engines."""


def _settings(command: Callable[..., Any]) -> Callable[..., Any]:
    for option in reversed(_SETTINGS):
        command = option(command)
    return command


def _body(settings: dict[str, Any]) -> dict[str, Any]:
    options = pairs.parse(settings.pop("options"))
    if version := settings.pop("version"):
        options["version"] = str(version)
    given = {name: value for name, value in settings.items() if value not in (None, ())}
    return given | ({"options": options} if options else {})


def _new(kind: str, local: bool, settings: dict[str, Any]) -> dict[str, Any]:
    """Return the request body that enables a secrets engine or auth method.

    Most settings go into its `config` object.
    """
    config = _body(settings)
    beside: dict[str, Any] = {name: config.pop(name) for name in ("description", "options") if name in config}
    return {"type": kind, "local": local, "config": config, **beside}


@secrets.command("enable", short_help="Enable an engine.")
@click.argument("engine", metavar="TYPE")
@click.option("--path", help="The mount path. The default is the type.")
@_settings
@click.option("--local", is_flag=True, help="Do not replicate it to other clusters.")
@client_command
def enable(client: Client, engine: str, path: str | None, local: bool, **settings: Any) -> None:
    """Enable an engine of a TYPE such as kv-v2."""
    path = f"{(path or engine).strip('/')}/"
    client.send("POST", f"sys/mounts/{path}", _new(engine, local, settings))
    click.echo(f"Success! Enabled the {engine} secrets engine at: {path}")


@secrets.command("tune", short_help="Change the settings of an engine.")
@click.argument("path")
@_settings
@client_command
def tune(client: Client, path: str, **settings: Any) -> None:
    """Change the settings of the engine at PATH."""
    path = f"{path.strip('/')}/"
    warn(client.send("POST", f"sys/mounts/{path}tune", _body(settings)))
    click.echo(f"Success! Tuned the secrets engine at: {path}")


@secrets.command("move", short_help="Move an engine to another path.")
@click.argument("source")
@click.argument("destination")
@client_command
def move(client: Client, source: str, destination: str) -> None:
    """Move the engine at SOURCE to DESTINATION, with its secrets. Policies are not changed."""
    _move(client, "secrets engine", f"{source.strip('/')}/", f"{destination.strip('/')}/")


def _move(client: Client, kind: str, source: str, destination: str) -> None:
    """Move a mount, and wait until the server reports the end. Raise ClickException if the move fails."""
    move_id = client.send("POST", "sys/remount", {"from": source, "to": destination})["data"]["migration_id"]
    what = f"{kind} {source} to {destination}, with migration ID {move_id}"
    click.echo(f"Started moving {what}")
    while (status := client.get(f"sys/remount/status/{move_id}")["data"]["migration_info"]["status"]) == "in-progress":
        time.sleep(_POLL_INTERVAL_S)
    if status != "success":
        raise click.ClickException(f"could not move {what}; the server's log has the reason")
    click.echo(f"Success! Finished moving {what}")


@secrets.command("disable", short_help="Disable an engine and delete its data.")
@click.argument("path")
@client_command
def disable(client: Client, path: str) -> None:
    """Disable the engine at PATH, and permanently delete all its secrets."""
    path = f"{path.strip('/')}/"
    client.send("DELETE", f"sys/mounts/{path}")
    click.echo(f"Success! Disabled the secrets engine (if it existed) at: {path}")


@secrets.command("list", short_help="List the engines.")
@click.option("--detailed", is_flag=True, help="Also show their settings.")
@client_command
@format_option
def list_engines(client: Client, detailed: bool, form: str) -> None:
    """List the engines."""
    _show(client.get("sys/mounts")["data"], detailed, form, _DETAILS if detailed else (_DETAILS[3],))


@click.group(cls=Group, short_help="Manage auth methods.")
def auth() -> None:
    """Enable, tune, move, disable and list auth methods."""


@auth.command("enable", short_help="Enable an auth method.")
@click.argument("method", metavar="TYPE")
@click.option("--path", help="The mount path below auth/. The default is the type.")
@_settings
@_TOKEN_TYPE
@_CASE_SENSITIVE_ALIAS
@click.option("--local", is_flag=True, help="Do not replicate it to other clusters.")
@client_command
def enable_method(client: Client, method: str, path: str | None, local: bool, **settings: Any) -> None:
    """Enable an auth method of a TYPE such as approle or userpass."""
    path = f"{(path or method).strip('/')}/"
    client.send("POST", f"sys/auth/{path}", _new(method, local, settings))
    click.echo(f"Success! Enabled {method} auth method at: {path}")


@auth.command("tune", short_help="Change the settings of an auth method.")
@click.argument("path")
@_settings
@_TOKEN_TYPE
@_CASE_SENSITIVE_ALIAS
@click.option(
    "--user-lockout-threshold", "lockout_threshold", metavar="N", help="The number of failed logins that locks a user."
)
@click.option("--user-lockout-duration", "lockout_duration", metavar="TIME", help="How long a user stays locked.")
@click.option(
    "--user-lockout-counter-reset-duration",
    "lockout_counter_reset_duration",
    metavar="TIME",
    help="The time after which failed logins are no longer counted.",
)
@click.option(
    "--user-lockout-disable/--user-lockout-enable", "lockout_disable", default=None, help="Turn user lockout off or on."
)
@client_command
def tune_method(client: Client, path: str, **settings: Any) -> None:
    """Change the settings of the auth method at PATH."""
    path = f"{path.strip('/')}/"
    body = _body(settings)
    if lockout := {name: body.pop(name) for name in list(body) if name.startswith("lockout_")}:
        body["user_lockout_config"] = lockout
    # Use the same path as bao. sys/auth/…/tune needs sudo, so policies are written for this one.
    warn(client.send("POST", f"sys/mounts/auth/{path}tune", body))
    click.echo(f"Success! Tuned the auth method at: {path}")


@auth.command("move", short_help="Move an auth method to another path.")
@click.argument("source")
@click.argument("destination")
@client_command
def move_method(client: Client, source: str, destination: str) -> None:
    """Move the auth method at SOURCE to DESTINATION, with its roles or users, and revoke its tokens.

    The paths may start with auth/.
    """
    source, destination = (f"auth/{path.strip('/').removeprefix('auth/')}/" for path in (source, destination))
    _move(client, "auth method", source, destination)


@auth.command("disable", short_help="Disable an auth method and revoke its tokens.")
@click.argument("path")
@client_command
def disable_method(client: Client, path: str) -> None:
    """Disable the auth method at PATH, permanently delete its roles or users, and revoke its tokens."""
    path = f"{path.strip('/')}/"
    client.send("DELETE", f"sys/auth/{path}")
    click.echo(f"Success! Disabled the auth method (if it existed) at: {path}")


@auth.command("list", short_help="List the auth methods.")
@click.option("--detailed", is_flag=True, help="Also show their settings.")
@client_command
@format_option
def list_methods(client: Client, detailed: bool, form: str) -> None:
    """List the auth methods."""
    _show(client.get("sys/auth")["data"], detailed, form, _METHOD_DETAILS if detailed else (_DETAILS[3], _DETAILS[5]))


def _show(mounts: dict[str, Any], detailed: bool, form: str, more: tuple[Column, ...]) -> None:
    if form:
        show(mounts, form)
        return
    rows = [
        (path, mounts[path]["type"], mounts[path]["accessor"], *(value(mounts[path]) for _, value in more))
        for path in sorted(mounts)
    ]
    click.echo(table(("Path", "Plugin" if detailed else "Type", "Accessor", *(title for title, _ in more)), rows))
