# SPDX-License-Identifier: Apache-2.0
"""Printing of API responses as bao does it: as a table, as JSON or YAML, or as a single field."""

from __future__ import annotations

import functools
import re
import sys
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

import click

from holdfast.cli.options import format_option
from holdfast.cli.output import go_text, key_value, show, table
from holdfast.cli.yaml import yaml_text
from holdfast.logical import fields, numbers

_DURATIONS = ("period", "ttl", "duration")
_TIME = re.compile(r"(.+)T(.+?)(?:Z|([+-]\d\d):(\d\d))")


@dataclass(frozen=True, slots=True)
class Printer:
    """A printer of API responses, in the format from `-format` and limited to the field from `-field`."""

    form: str = ""
    field: str = ""

    def done(self, text: str) -> None:
        """Print a success message, unless the output is JSON or YAML."""
        if not self.form:
            click.echo(text)

    def answer(self, answer: Mapping[str, Any], done: str = "") -> None:
        """Print an API response, or only its field that `-field` names.

        If the response is empty, print the message `done`. Raise ClickException if the field is missing.
        """
        if self.field and answer:
            self.value(_fields(answer))
        elif self.form and answer:
            shown = {name: value for name, value in answer.items() if value or name not in ("auth", "wrap_info")}
            if auth := answer.get("auth"):
                shown["auth"] = {"identity_policies": None, **auth}
            show(shown, self.form)
        elif answer:
            warn(answer)
            if rows := _rows(answer):
                click.echo(key_value(rows))
        elif done:
            self.done(done)

    def value(self, values: Mapping[str, Any]) -> None:
        """Print the value that `-field` names, with a final newline only on a terminal.

        Raise ClickException if it is missing.
        """
        if values.get(self.field) is None:
            raise click.ClickException(f"the response has no field {self.field}")
        value = values[self.field]
        text = (
            numbers.encode(value).decode() if self.form == "json" else yaml_text(value) if self.form else go_text(value)
        )
        click.echo(text, nl=sys.stdout.isatty())

    def mapping(self, values: Mapping[str, Any]) -> None:
        """Print a table of names and values, sorted by name."""
        click.echo(key_value(_data_rows(values)))

    def keys(self, answer: Mapping[str, Any] | None, path: str, *, detailed: bool = False) -> None:
        """Print the keys of a list response, with their details if asked. Raise NotFound if there are none."""
        if answer and wrapped(answer):
            self.answer(answer)
            return
        data = (answer or {}).get("data") or {}
        found = data.get("keys")
        if not found:
            if self.form:
                click.echo("{}")
            raise NotFound(f"No value found at {path}")
        if self.form and detailed:
            self.answer(answer or {})
        elif self.form:
            show(found, self.form)
        else:
            warn(answer or {})
            info = (data.get("key_info") or {}) if detailed else {}
            rows = [(key, dict(_data_rows(info.get(key) or {}))) for key in sorted(found)]
            names = sorted({name for _, cells in rows for name in cells})
            click.echo(table(("Keys", *names), [(key, *map(cells.get, names)) for key, cells in rows]))


class NotFound(click.ClickException):
    """The requested path does not exist."""

    exit_code = 2


def response_options(command: Callable[..., Any], *, raw: bool = False) -> Callable[..., Any]:
    """Add `-format` and `-field` to a command, and pass it a `printer`."""

    @functools.wraps(command)
    def run(form: str, field: str, **arguments: Any) -> Any:
        return command(printer=Printer(form, field), **arguments)

    return click.option("--field", default="", metavar="NAME", help="Print only this field, and no newline.")(
        format_option(run, raw=raw)
    )


def warn(answer: Mapping[str, Any]) -> None:
    """Print a response's warnings on standard error."""
    if answer.get("warnings"):
        click.echo("WARNING! The following warnings were returned from Vault:\n", err=True)
        for warning in answer["warnings"]:
            click.echo(f"  * {warning}\n", err=True)


def wrapped(answer: Mapping[str, Any]) -> dict[str, Any]:
    """Return the details of a response's wrapping token, or {} if it has none.

    The keys are the names that `-field` accepts.
    """
    info = answer.get("wrap_info")
    if not info:
        return {}
    return {
        "wrapping_token": info["token"],
        "wrapping_accessor": info["accessor"],
        "wrapping_token_ttl": info["ttl"],
        "wrapping_token_creation_time": info["creation_time"],
        "wrapping_token_creation_path": info["creation_path"],
    } | ({"wrapped_accessor": info["wrapped_accessor"]} if info.get("wrapped_accessor") else {})


def _go_time(text: str) -> str:
    """Format an RFC 3339 time as Go prints it."""
    found = _TIME.fullmatch(text)
    if not found:
        return text
    offset = f"{found[3]}{found[4]}" if found[3] else ""
    return f"{found[1]} {found[2]} {offset or '+0000'} {offset or 'UTC'}"


def _auth(answer: Mapping[str, Any]) -> dict[str, Any]:
    auth = answer.get("auth")
    if not auth:
        return {}
    return {
        "token": auth["client_token"],
        "token_accessor": auth["accessor"],
        "token_duration": auth["lease_duration"],
        "token_renewable": auth["renewable"],
        "token_policies": auth.get("token_policies"),
        "identity_policies": auth.get("identity_policies"),
        "policies": auth.get("policies"),
    }


def _fields(answer: Mapping[str, Any]) -> dict[str, Any]:
    """Return all values of an API response that the `-field` option can select, by name."""
    if wrapping := wrapped(answer):
        return wrapping
    data = answer.get("data") or {}
    lease = {name: answer.get(name) for name in ("lease_duration", "lease_id", "request_id", "renewable")}
    return {**lease, "refresh_interval": answer.get("lease_duration"), "data": data, **data, **_auth(answer)}


def _rows(answer: Mapping[str, Any]) -> list[tuple[str, Any]]:
    rows: list[tuple[str, Any]] = []
    if answer.get("lease_duration"):
        period = fields.brief_duration(answer["lease_duration"])
        if answer.get("lease_id"):
            rows += [
                ("lease_id", answer["lease_id"]),
                ("lease_duration", period),
                ("lease_renewable", answer["renewable"]),
            ]
        else:
            rows.append(("refresh_interval", period))
    for name, value in _auth(answer).items():
        if name == "token_duration":
            rows.append((name, fields.brief_duration(value) if value else "∞"))
        elif name.endswith("policies"):
            rows.append((name, "[" + " ".join(f'"{policy}"' for policy in value or []) + "]"))
        else:
            rows.append((name, value))
    rows += [
        (f"token_meta_{name}", value) for name, value in ((answer.get("auth") or {}).get("metadata") or {}).items()
    ]
    rows += [
        (f"{name}:", _go_time(value) if name.endswith("_time") else _cell(name, value))
        for name, value in wrapped(answer).items()
    ]
    return rows + _data_rows(answer.get("data") or {})


def _data_rows(data: Mapping[str, Any]) -> list[tuple[str, str]]:
    return [(name, _cell(name, data[name])) for name in sorted(data)]


def _cell(name: str, value: Any) -> str:
    if (
        isinstance(value, int)
        and not isinstance(value, bool)
        and (name in ("lease_max", "ttl_max") or name.rpartition("_")[2] in _DURATIONS)
    ):
        return fields.brief_duration(value)
    return go_text(value)
