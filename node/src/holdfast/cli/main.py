# SPDX-License-Identifier: Apache-2.0
"""The `holdfast` command, with its error handling and exit statuses. Subcommands are imported only when they run."""

from __future__ import annotations

import importlib
import os
from collections.abc import Sequence

import click

from holdfast import __version__
from holdfast.cli import stdio
from holdfast.cli.flags import any_format, normalise

_COMMANDS = {
    "audit": "holdfast.cli.audit:audit",
    "auth": "holdfast.cli.mounts:auth",
    "delete": "holdfast.cli.data:delete",
    "kv": "holdfast.cli.kv:kv",
    "list": "holdfast.cli.data:list_keys",
    "login": "holdfast.cli.tokens:login",
    "operator": "holdfast.cli.operator:operator",
    "patch": "holdfast.cli.data:patch",
    "path-help": "holdfast.cli.data:path_help",
    "policy": "holdfast.cli.policies:policy",
    "print": "holdfast.cli.tokens:print_group",
    "read": "holdfast.cli.data:read",
    "secrets": "holdfast.cli.mounts:secrets",
    "server": "holdfast.cli.server:server",
    "snapshot": "holdfast.cli.snapshot:snapshot",
    "status": "holdfast.cli.status:status",
    "token": "holdfast.cli.tokens:token",
    "unwrap": "holdfast.cli.data:unwrap",
    "write": "holdfast.cli.data:write",
}


class _Commands(click.Group):
    """The top-level command group, which imports a subcommand's module only when that subcommand is used."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return sorted([*super().list_commands(ctx), *_COMMANDS])

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Resolve a command.

        For an unknown one, raise UsageError with suggestions that include commands not yet imported.
        """
        try:
            return super().resolve_command(ctx, args)
        except click.NoSuchCommand as error:
            raise click.NoSuchCommand(error.command_name, possibilities=self.list_commands(ctx), ctx=ctx) from None

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name in _COMMANDS:
            module, _, name = _COMMANDS[cmd_name].partition(":")
            command = getattr(importlib.import_module(module), name)
            assert isinstance(command, click.Command)
            return command
        return super().get_command(ctx, cmd_name)


@click.group(cls=_Commands, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(__version__, "-v", "--version", message="holdfast v%(version)s", help="Print the version.")
def cli() -> None:
    """A Raft-backed, sealed, encrypted secret store with the Vault/OpenBao HTTP API."""


@cli.command("version", short_help="Print the version.")
@any_format
def version() -> None:
    """Print the version."""
    click.echo(f"holdfast v{__version__}")


def run(arguments: Sequence[str]) -> int:
    """Run one command and return its exit status. Errors go to standard error.

    - 0: success
    - 1: wrong usage, invalid configuration or a local failure
    - 2: refused, not found or unreachable; for `status`, sealed
    - 127: a usage error at the top level, such as an unknown command
    """
    try:
        result = cli.main(args=normalise(arguments), prog_name="holdfast", standalone_mode=False)
    except click.exceptions.Exit as leave:
        return leave.exit_code
    except (click.Abort, KeyboardInterrupt):
        click.echo("Aborted.", err=True)
        return 1
    except click.UsageError as error:
        error.show()
        return 127 if error.ctx is not None and error.ctx.parent is None else 1
    except click.ClickException as error:
        click.echo(f"Error: {error.format_message()}", err=True)
        return error.exit_code
    except UnicodeEncodeError:
        click.echo("Error: an argument of this command is not UTF-8, so it cannot be sent", err=True)
        return 1
    except OSError as error:
        if error.filename is None:
            stdio.discard_output()
            where = "cannot write to standard output"
        else:
            where = f"cannot use {os.fsdecode(error.filename)}"
        click.echo(f"Error: {where}: {error.strerror or error}", err=True)
        return 1
    return result if isinstance(result, int) else 0
