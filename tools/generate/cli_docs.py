#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-3.0-or-later
"""Generate docs/generated/cli.md from the click commands of the `holdfast` program.

    python3 -m tools.generate.cli_docs [--check]

With --check, write nothing and exit with status 1 if the page is out of date.
"""

from __future__ import annotations

import collections
import inspect
import pathlib
import re
import sys
import typing as t

import click

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "node" / "src"))

from holdfast.cli.main import cli

PAGE = ROOT / "docs/generated/cli.md"
INTRODUCTION = """<!-- SPDX-License-Identifier: GPL-3.0-or-later -->
<!-- Written by tools/generate/cli_docs.py. -->
# Command line

The `holdfast` program runs the server and is also a client for its API. Its commands follow those of `bao` and `vault`.
Options take one dash or two, so `-format=json` and `--format json` are equivalent.
Add `-help` to any command for its usage.

The client reads the server's address from `BAO_ADDR`, the CA from `BAO_CACERT` and the token from `BAO_TOKEN`.
Without that variable, it uses the token that `holdfast login` saved.
Each `BAO_` variable can also be spelled with `VAULT_`.

| Exit status | Meaning |
|---|---|
| 0 | Success |
| 1 | Wrong usage, an invalid configuration or a local failure |
| 2 | The server rejected the request or was unreachable, or the item does not exist. \
For `status`: the server is sealed |
| 127 | Unknown command |
"""


def walk(context: click.Context) -> t.Iterator[click.Context]:
    """Yield a context for every visible command below this one, in alphabetical order."""
    group = context.command
    if not isinstance(group, click.Group):
        return
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        if command is not None and not command.hidden:
            child = click.Context(command, info_name=name, parent=context)
            yield child
            yield from walk(child)


def escape(text: str) -> str:
    """Join help text into one line, and escape Markdown syntax outside its code spans."""
    parts = " ".join(text.split()).split("`")
    return "`".join(part if index % 2 else re.sub(r"([*<\[\\])", r"\\\1", part) for index, part in enumerate(parts))


def option_rows(context: click.Context) -> list[str]:
    """Return one table row for each visible option of a command."""
    rows = []
    for parameter in context.command.params:
        if isinstance(parameter, click.Option) and (record := parameter.get_help_record(context)):
            signature = record[0].replace("--", "-").replace("INTEGER RANGE", "INTEGER")
            cells = [f"`{signature}`", escape(record[1])]
            rows.append("| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |")
    return rows


def table(rows: list[str]) -> str:
    """Render option rows as a table."""
    return "\n".join(["| Option | Meaning |", "|---|---|", *rows])


def link(command_path: str) -> str:
    """Return a link to the section of a command."""
    return f"[`{command_path.removeprefix('holdfast ')}`](#{command_path.replace(' ', '-')})"


def ignores_format(row: str) -> bool:
    """Tell whether a row is the `-format` of a command that has only one format."""
    return row.startswith("| `-format NAME` |")


class Sections:
    """The sections of the commands. Each links to an earlier one instead of repeating its notes or its options."""

    def __init__(self, shared: list[str], common: list[str]) -> None:
        """Take the rows of the connection options and the common options, which have their own tables."""
        self.shared = shared
        self.common = common
        self.command_by_notes: dict[tuple[str, ...], str] = {}
        self.rows_by_command: dict[str, list[str]] = {}

    def render(self, context: click.Context) -> list[str]:
        """Return the paragraphs that describe one command."""
        command = context.command
        path = context.command_path
        level = "##" if context.parent is context.find_root() else "###"
        help_text = inspect.cleandoc(command.help or "").replace("\b", "")
        summary, *notes = [escape(text) for text in help_text.split("\n\n") if text]
        paragraphs = [f"{level} {path}", summary, *self.notes(path, notes)]
        if isinstance(command, click.Group):
            return paragraphs
        rows = option_rows(context)
        is_client = set(self.shared) <= set(rows)
        names = [f"[{option_name(row)}]" for row in rows if row in self.common]
        explained = self.common + self.shared if is_client else self.common
        own_rows = [row for row in rows if row not in explained and not ignores_format(row)]
        pieces = [piece for piece in command.collect_usage_pieces(context) if own_rows or piece != "[OPTIONS]"]
        paragraphs.append(f"`{' '.join([path, *names, *pieces])}`")
        if own_rows:
            paragraphs.append(self.options(path, own_rows))
        if not is_client:
            paragraphs.append("It takes no connection options.")
        return paragraphs

    def notes(self, path: str, notes: list[str]) -> list[str]:
        """Return the paragraphs after a command's summary, or a link if an earlier command has the same ones."""
        first_path = self.command_by_notes.setdefault(tuple(notes), path)
        if len(notes) < 2 or first_path == path:
            return notes
        return [f"The notes on {link(first_path)} apply."]

    def options(self, path: str, rows: list[str]) -> str:
        """Return the table of a command's own options, or a link if an earlier table has all of them."""
        for earlier_path, earlier_rows in self.rows_by_command.items():
            if len(rows) > 2 and set(rows) <= set(earlier_rows):
                lacking = ", ".join(f"`{option_name(row)}`" for row in earlier_rows if row not in rows)
                exception = f", except {lacking}" if lacking else ""
                return f"It takes the options of {link(earlier_path)}{exception}."
        self.rows_by_command[path] = rows
        return table(rows)


def option_name(row: str) -> str:
    """Return the first name of the option in a table row."""
    return str(re.findall(r"-[\w-]+", row)[0])


def common_rows(commands: list[list[str]], shared: list[str]) -> list[str]:
    """Return the rows that at least four commands have. Of those with one name, only the most frequent counts."""
    counts = collections.Counter(row for rows in commands for row in rows if row not in shared)
    rows_by_name: dict[str, str] = {}
    for row, count in counts.most_common():
        if count >= 4:
            rows_by_name.setdefault(option_name(row), row)
    return list(rows_by_name.values())


def page() -> str:
    """Render the whole page."""
    contexts = list(walk(click.Context(cli, info_name="holdfast")))
    clients = [
        option_rows(context)
        for context in contexts
        if any(parameter.name == "address" for parameter in context.command.params)
    ]
    shared = [row for row in clients[0] if all(row in rows for rows in clients)]
    common = common_rows(clients, shared)
    names = [context.info_name for context in contexts if context.parent is context.find_root()]
    paragraphs = ["Commands: " + ", ".join(f"[`{name}`](#holdfast-{name})" for name in names) + "."]
    one_format = [context.command_path for context in contexts if any(map(ignores_format, option_rows(context)))]
    paragraphs += [
        "## Connection options",
        "Every command that contacts a server accepts these options.",
        table(shared),
        "## Common options",
        "A command accepts those that its usage names.",
        table(common),
        "These commands have only one format, and accept `-format` for compatibility with `bao`: "
        f"{', '.join(map(link, one_format))}.",
    ]
    sections = Sections(shared, common)
    for context in contexts:
        paragraphs += sections.render(context)
    return INTRODUCTION + "\n" + "\n\n".join(paragraphs) + "\n"


def main() -> int:
    """Write or check the page, and return the exit status."""
    text = page()
    if "--check" not in sys.argv:
        PAGE.write_text(text, encoding="utf-8")
    elif not PAGE.exists() or PAGE.read_text(encoding="utf-8") != text:
        print("stale, run python -m tools.generate.cli_docs: docs/generated/cli.md")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
