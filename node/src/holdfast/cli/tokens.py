# SPDX-License-Identifier: Apache-2.0
"""The commands `holdfast token`, `holdfast login` and `holdfast print token`."""

from __future__ import annotations

import os
from typing import Any

import click

from holdfast.cli import pairs, stdio
from holdfast.cli.client import Client, ClientError, token_file, variable
from holdfast.cli.flags import Command, Group, any_format
from holdfast.cli.options import client_command, format_option
from holdfast.cli.output import show
from holdfast.cli.responses import Printer, response_options, wrapped

_ACCESSOR = click.option("--accessor", is_flag=True, help="TOKEN is an accessor.")
_TOKEN = click.argument("token", required=False, default="")


@click.group("token", cls=Group, short_help="Create, look up, renew and revoke tokens.")
def token() -> None:
    """Create, look up, renew and revoke tokens.

    Without TOKEN, the current token is used. `-` reads it from standard input.
    """


def _given(text: str) -> str:
    return stdio.read_line() if text == "-" else text.strip()


@token.command("create", short_help="Create a token.")
@click.option("--id", help="The token's value. By default it is random.")
@click.option("--display-name", metavar="NAME", help="A name for lookups and audit logs.")
@click.option("--ttl", metavar="TIME", help="The token's lifetime, such as 30m.")
@click.option("--explicit-max-ttl", metavar="TIME", help="The maximum lifetime, including renewals.")
@click.option(
    "--period", metavar="TIME", help="Make a periodic token, which stays valid while it is renewed this often."
)
@click.option("--renewable/--no-renewable", default=True, help="Whether the token can be renewed. By default, it can.")
@click.option("--orphan", "no_parent", is_flag=True, help="Create the token without a parent.")
@click.option("--no-default-policy", is_flag=True, help="Do not add the policy `default`.")
@click.option(
    "--use-limit", "num_uses", type=click.IntRange(min=0), help="The number of requests that the token allows."
)
@click.option("--role", default="", metavar="NAME", help="The token role that sets its policies and limits.")
@click.option("--type", type=click.Choice(["service", "batch"]), help="The token's type; service by default.")
@click.option("--metadata", "meta", multiple=True, metavar="KEY=VALUE", help="A metadata entry; repeatable.")
@click.option("--policy", "policies", multiple=True, metavar="NAME", help="A policy for the token; repeatable.")
@client_command
@response_options
def create(client: Client, printer: Printer, role: str, meta: tuple[str, ...], **given: Any) -> None:
    """Create a token. Without -policy, it gets the policies of the current token."""
    body = {name: value for name, value in given.items() if value not in (None, False, ())}
    body |= {"renewable": given["renewable"] and given["type"] != "batch"} | (
        {"meta": pairs.parse(meta)} if meta else {}
    )
    printer.answer(client.send("POST", f"auth/token/create/{role}", body))


@token.command("lookup", short_help="Print the properties of a token.")
@_TOKEN
@_ACCESSOR
@client_command
@response_options
def lookup(client: Client, printer: Printer, token: str, accessor: bool) -> None:
    """Print the properties of a token."""
    if accessor:
        answer = client.put("auth/token/lookup-accessor", {"accessor": _needed(token)})
    elif token:
        answer = client.put("auth/token/lookup", {"token": _given(token)})
    else:
        answer = client.get("auth/token/lookup-self")
    printer.answer(answer)


@token.command("renew", short_help="Extend the lifetime of a token.")
@_TOKEN
@_ACCESSOR
@click.option("--increment", "-i", metavar="TIME", help="The new lifetime, counted from now.")
@client_command
@response_options
def renew(client: Client, printer: Printer, token: str, accessor: bool, increment: str | None) -> None:
    """Extend the lifetime of a token."""
    body = {"increment": increment} if increment else {}
    if accessor:
        answer = client.put("auth/token/renew-accessor", {"accessor": _needed(token), **body})
    elif token:
        answer = client.put("auth/token/renew", {"token": _given(token), **body})
    else:
        answer = client.put("auth/token/renew-self", body)
    printer.answer(answer)


@token.command("revoke", short_help="Revoke a token and its children.")
@_TOKEN
@_ACCESSOR
@click.option("--self", "own", is_flag=True, help="Revoke the current token.")
@click.option(
    "--mode",
    type=click.Choice(["orphan", "path"]),
    help=(
        "With orphan, the token's children stay valid. With path, TOKEN is a path, and all tokens issued there are "
        "revoked."
    ),
)
@client_command
def revoke(client: Client, token: str, accessor: bool, own: bool, mode: str | None) -> None:
    """Revoke a token and its children."""
    if own:
        if token or accessor or mode:
            raise click.UsageError("-self cannot be combined with a TOKEN, -accessor or -mode")
        client.put("auth/token/revoke-self")
    elif mode == "path":
        if accessor:
            raise click.UsageError("-mode=path cannot be combined with -accessor")
        client.put(f"sys/leases/revoke-prefix/{_needed(token).strip('/')}")
    elif accessor:
        client.put("auth/token/revoke-accessor", {"accessor": _needed(token)})
    else:
        client.put(f"auth/token/revoke{'-orphan' if mode else ''}", {"token": _given(_needed(token))})
    click.echo("Success! Revoked token (if it existed)")


@token.command("capabilities", short_help="Print a token's capabilities on a path.")
@click.argument("words", nargs=-1, metavar="[TOKEN] PATH")
@client_command
@format_option
def capabilities(client: Client, words: tuple[str, ...], form: str) -> None:
    """Print a token's capabilities on PATH."""
    if len(words) not in (1, 2):
        raise click.UsageError("give a PATH, or a TOKEN and a PATH")
    body: dict[str, Any] = {"paths": [words[-1]]}
    if len(words) == 2:
        answer = client.put("sys/capabilities", {**body, "token": _given(words[0])})
    else:
        answer = client.put("sys/capabilities-self", body)
    found = answer["data"][words[-1]]
    if form:
        show(found, form)
    else:
        click.echo(", ".join(sorted(found)))


def _needed(text: str) -> str:
    if not text:
        raise click.UsageError("a TOKEN is needed")
    return text


@click.command(cls=Command, short_help="Log in, and store the token for later commands.")
@click.argument("words", nargs=-1, metavar="[TOKEN | username=NAME [password=-] | role=NAME | name=ROLE]")
@click.option(
    "--method",
    type=click.Choice(["token", "userpass", "oidc", "cert"]),
    default="token",
    help="For AppRole, JWT or Kubernetes: write auth/METHOD/login.",
)
@click.option("--path", default="", help="The method's mount path below auth/. The default is its name.")
@click.option("--no-store", is_flag=True, help="Do not store the token.")
@click.option("--no-print", is_flag=True, help="Do not print the token.")
@click.option("--token-only", is_flag=True, help="Print only the token, and do not store it.")
@client_command
@response_options
def login(
    client: Client,
    printer: Printer,
    words: tuple[str, ...],
    method: str,
    path: str,
    no_store: bool,
    no_print: bool,
    token_only: bool,
) -> None:
    """Verify a TOKEN or get one, and store it in ~/.vault-token (BAO_TOKEN_PATH) for later commands.

    A missing token or password is prompted for without echo. `-` reads it from standard input.

    With -method=oidc, a browser opens, and the command waits for the provider's redirect to
    `http://localhost:8250/oidc/callback`. It takes role=NAME, port=NUMBER and skip_browser=true.

    With -method=cert, the certificate in -client-cert logs in. It takes name=ROLE.
    """
    if no_store and no_print:
        raise click.UsageError("-no-store and -no-print together do nothing")
    keep = not (no_store or token_only)
    if method == "token":
        answer = _by_token(client.with_settings(wrap_ttl=""), words)
    else:  # A token that is stored must not be wrapped.
        log_in = {"userpass": _by_password, "oidc": _by_browser, "cert": _by_certificate}[method]
        answer = log_in(
            client.with_settings(token="", wrap_ttl="" if keep else client.settings.wrap_ttl), path or method, words
        )
    if keep:
        _store_token(answer["auth"]["client_token"])
        if variable("TOKEN"):
            click.echo("WARNING! BAO_TOKEN is set and overrides the stored token: unset it.", err=True)
    if no_print:
        return
    if token_only:
        printer = Printer(field="wrapping_token" if wrapped(answer) else "token")
    elif keep and not printer.field:
        printer.done(
            "Success! You are now authenticated. The next commands use this token; there is no need to log in again.\n"
        )
    printer.answer(answer)


def _by_token(client: Client, words: tuple[str, ...]) -> dict[str, Any]:
    """Look up a token, and return its properties as a login response. Raise ClickException on failure."""
    if words and words[0].startswith(("username=", "password=")):  # Do not send a password as a token.
        raise click.UsageError("logging in with a username and a password needs -method=userpass")
    given = _given(words[0].removeprefix("token=")) if words else ""
    given = given or click.prompt("Token (will be hidden)", hide_input=True, err=True).strip()
    found = client.with_settings(token=given).get("auth/token/lookup-self")["data"]
    auth = {
        "client_token": given,
        "accessor": found["accessor"],
        "lease_duration": found["ttl"],
        "renewable": found.get("renewable", False),
        "token_policies": found["policies"],
        "policies": found["policies"],
        "metadata": found.get("meta"),
    }
    lease = {"request_id": "", "lease_id": "", "lease_duration": 0, "renewable": False}
    return {**lease, "data": None, "warnings": None, "auth": auth}


def _by_browser(client: Client, path: str, words: tuple[str, ...]) -> dict[str, Any]:
    """Log in with OIDC and return the response."""
    from holdfast.cli import oidc  # Its imports would slow down every other command.

    given = {name: value for name, _, value in (word.partition("=") for word in words)}
    if not set(given) <= set(oidc.KEYS):
        raise click.UsageError(f"oidc takes only {', '.join(f'{name}=' for name in oidc.KEYS)}")
    return oidc.log_in(client, given.get("mount", path).strip("/"), given)


def _by_certificate(client: Client, path: str, words: tuple[str, ...]) -> dict[str, Any]:
    """Log in with the client certificate and return the response."""
    if not all(word.startswith(("name=", "mount=")) for word in words):
        raise click.UsageError("cert takes only name=ROLE and mount=PATH")
    if not client.settings.client_cert:
        raise click.UsageError("-method=cert needs -client-cert and -client-key, or BAO_CLIENT_CERT and BAO_CLIENT_KEY")
    arguments = dict(word.split("=", 1) for word in words)
    mount = arguments.pop("mount", path).strip("/")
    return _send_login(client, "cert", f"auth/{mount}/login", arguments)


def _by_password(client: Client, path: str, words: tuple[str, ...]) -> dict[str, Any]:
    """Log in with userpass and return the response.

    No error quotes an argument, because any of them may be the password.
    """
    known = all(word == "-" or word.startswith(("username=", "password=", "mount=", "@")) for word in words)
    given = pairs.parse(words) if known else {}
    if not given.get("username") or not all(isinstance(value, str) for value in given.values()):
        raise click.UsageError("userpass takes username=NAME and optionally password=-, each only once")
    password = given.get("password") or click.prompt("Password (will be hidden)", hide_input=True, err=True)
    place = f"auth/{given.get('mount', path).strip('/')}/login/{given['username']}"
    try:
        return _send_login(client, "userpass", place, {"password": password})
    except ClientError as error:
        if error.status == 400 and password.endswith("\n"):
            raise ClientError(
                f"{error.message}; the password ends with a line break, which counts as part of it: use printf %s"
            ) from None
        raise


def _send_login(client: Client, method: str, path: str, body: dict[str, str]) -> dict[str, Any]:
    """Send a login and return the response. Raise ClientError if it has no token."""
    answer: dict[str, Any] = client.send("PUT", path, body)
    if not (answer.get("auth") or (client.settings.wrap_ttl and wrapped(answer))):
        raise ClientError(f"the response of {path} has no token: -path must name a {method} auth method")
    return answer


def _store_token(text: str) -> None:
    try:
        path = token_file()
        fresh = path.with_name(f"{path.name}.tmp")
        fresh.unlink(missing_ok=True)
        with os.fdopen(os.open(fresh, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as file:
            file.write(text)
        fresh.replace(path)
    except (OSError, RuntimeError) as error:
        reason = getattr(error, "strerror", None) or "there is no home directory"
        raise click.ClickException(
            f"the token is valid, but it cannot be stored: {reason} (BAO_TOKEN_PATH names the file)"
        ) from None


@click.group("print", cls=Group, short_help="Print the current token.")
def print_group() -> None:
    """Print values that the commands use."""


@print_group.command("token", short_help="Print the current token.")
@any_format
@client_command
def print_token(client: Client) -> None:
    """Print the current token."""
    click.echo(client.settings.token)
