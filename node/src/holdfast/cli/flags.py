# SPDX-License-Identifier: Apache-2.0
"""Command line options in Go's syntax, as bao and vault have them: `-format=json` and `-force=true`."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

import click

any_format = click.option(
    "--format",
    expose_value=False,
    metavar="NAME",
    help="Accepted for compatibility with bao. This command has only one format.",
)
_TRUE, _FALSE = ("1", "t", "true"), ("0", "f", "false")


class Command(click.Command):
    """A command that also accepts `-flag=true` and `-flag=false`."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse the arguments after rewriting flags with values. Raise UsageError for an invalid value."""
        flags = {
            name: (parameter.secondary_opts or [""])[0]
            for parameter in self.params
            if isinstance(parameter, click.Option) and parameter.is_flag
            for name in parameter.opts
        }
        return super().parse_args(ctx, list(_without_values(flags, args)))


class Group(click.Group):
    """A command group whose subcommands also accept `-flag=true` and `-flag=false`."""

    command_class = Command


def _without_values(flags: dict[str, str], arguments: Sequence[str]) -> Iterator[str]:
    """Replace `--flag=true` with `--flag`, and `--flag=false` with its negative form or else nothing."""
    for position, argument in enumerate(arguments):
        if argument == "--":
            yield from arguments[position:]
            return
        name, separator, value = argument.partition("=")
        if name not in flags or not separator:
            yield argument
        elif value.lower() in _TRUE:
            yield name
        elif value.lower() not in _FALSE:
            raise click.UsageError(f"the option {name} must be true or false, not {value}")
        elif flags[name]:
            yield flags[name]


_SHORT = re.compile(r"(-[A-Za-z])=(?!(?:true|false)\Z)(.*)", re.DOTALL | re.IGNORECASE)
_SINGLE_DASH = re.compile(r"-[A-Za-z][A-Za-z0-9-]+(=.*)?", re.DOTALL)


def normalise(arguments: Sequence[str]) -> list[str]:
    """Rewrite `-name` and `-name=value` with two dashes, and `-n=value` as `-n value`.

    Arguments after `--` are unchanged.

    `-f=true` is also unchanged, because only the command knows whether it is a flag.
    """
    out: list[str] = []
    for position, argument in enumerate(arguments):
        if argument == "--":
            return out + list(arguments[position:])
        if short := _SHORT.fullmatch(argument):
            out += short.groups()
            continue
        out.append("-" + argument if _SINGLE_DASH.fullmatch(argument) else argument)
    return out
