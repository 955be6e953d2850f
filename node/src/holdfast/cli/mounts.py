# SPDX-License-Identifier: Apache-2.0
"""`holdfast secrets …` and `holdfast auth …`: the engines and the auth methods of a server."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import click

from holdfast.cli import pairs
from holdfast.cli.client import Client
from holdfast.cli.flags import Group
from holdfast.cli.options import client_command, format_option
from holdfast.cli.output import go_text, show, table
from holdfast.cli.responses import warn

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
    click.option("--description", help="What it is for."),
    click.option("--default-lease-ttl", metavar="TIME"),
    click.option("--max-lease-ttl", metavar="TIME"),
    click.option("--options", multiple=True, metavar="KEY=VALUE", help="Of its type; may be given several times."),
    click.option("--version", type=click.IntRange(min=1), help="Of its type: 2 for kv with versions."),
    click.option("--listing-visibility", metavar="hidden|unauth", help="Whether it is listed without a token."),
    click.option(
        "--audit-non-hmac-request-keys", multiple=True, metavar="KEY", help="In clear in audit logs; repeatable."
    ),
    click.option("--audit-non-hmac-response-keys", multiple=True, metavar="KEY", help="The same for answers."),
)
_TOKEN_TYPE = click.option("--token-type", metavar="TYPE", help="Of its tokens, such as service.")


@click.group(cls=Group, short_help="The secrets engines.")
def secrets() -> None:
    """Enable, disable and list secrets engines."""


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
    """The body for a new mount, which has most of the settings in `config`."""
    config = _body(settings)
    beside: dict[str, Any] = {name: config.pop(name) for name in ("description", "options") if name in config}
    return {"type": kind, "local": local, "config": config, **beside}


@secrets.command("enable", short_help="Enable an engine.")
@click.argument("engine", metavar="TYPE")
@click.option("--path", help="Where it is to be; as its type when it is not given.")
@_settings
@click.option("--local", is_flag=True)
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
    client.send("POST", f"sys/mounts/{path}tune", _body(settings))
    click.echo(f"Success! Tuned the secrets engine at: {path}")


@secrets.command("disable", short_help="Remove an engine with all that is in it.")
@click.argument("path")
@client_command
def disable(client: Client, path: str) -> None:
    """Remove the engine at PATH, and all its secrets for good."""
    path = f"{path.strip('/')}/"
    client.send("DELETE", f"sys/mounts/{path}")
    click.echo(f"Success! Disabled the secrets engine (if it existed) at: {path}")


@secrets.command("list", short_help="List the engines.")
@click.option("--detailed", is_flag=True, help="With their settings.")
@client_command
@format_option
def list_engines(client: Client, detailed: bool, form: str) -> None:
    """List the engines."""
    _show(client.get("sys/mounts")["data"], detailed, form, _DETAILS if detailed else (_DETAILS[3],))


@click.group(cls=Group, short_help="The auth methods.")
def auth() -> None:
    """Enable, tune, disable and list auth methods."""


@auth.command("enable", short_help="Enable an auth method.")
@click.argument("method", metavar="TYPE")
@click.option("--path", help="Where it is to be below auth/; as its type when it is not given.")
@_settings
@_TOKEN_TYPE
@click.option("--local", is_flag=True)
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
@click.option("--user-lockout-threshold", "lockout_threshold", metavar="N", help="So many failed logins lock a user.")
@click.option("--user-lockout-duration", "lockout_duration", metavar="TIME", help="For how long.")
@click.option(
    "--user-lockout-counter-reset-duration",
    "lockout_counter_reset_duration",
    metavar="TIME",
    help="When failed logins are forgotten.",
)
@click.option("--user-lockout-disable/--user-lockout-enable", "lockout_disable", default=None, help="Lock nobody.")
@client_command
def tune_method(client: Client, path: str, **settings: Any) -> None:
    """Change the settings of the auth method at PATH."""
    path = f"{path.strip('/')}/"
    body = _body(settings)
    if lockout := {name: body.pop(name) for name in list(body) if name.startswith("lockout_")}:
        body["user_lockout_config"] = lockout
    # As bao does: sys/auth/…/tune needs sudo, and policies are written for this path.
    warn(client.send("POST", f"sys/mounts/auth/{path}tune", body))
    click.echo(f"Success! Tuned the auth method at: {path}")


@auth.command("disable", short_help="Remove an auth method, and end its tokens.")
@click.argument("path")
@client_command
def disable_method(client: Client, path: str) -> None:
    """Remove the auth method at PATH with its roles or users for good, and end the tokens that it has made."""
    path = f"{path.strip('/')}/"
    client.send("DELETE", f"sys/auth/{path}")
    click.echo(f"Success! Disabled the auth method (if it existed) at: {path}")


@auth.command("list", short_help="List the auth methods.")
@click.option("--detailed", is_flag=True, help="With their settings.")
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
