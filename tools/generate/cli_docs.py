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
Without that variable,
it uses the token that `holdfast login` saved. Each `BAO_` variable can also be spelled with `VAULT_`.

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
            cells = [f"`{record[0].replace('--', '-')}`", escape(record[1])]
            rows.append("| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |")
    return rows


def table(rows: list[str]) -> str:
    """Render option rows as a table."""
    return "\n".join(["| Option | Meaning |", "|---|---|", *rows])


def section(context: click.Context, shared: list[str], common: list[str]) -> list[str]:
    """Return the paragraphs that describe one command. The `shared` and `common` options are explained elsewhere."""
    command = context.command
    level = "##" if context.parent is context.find_root() else "###"
    paragraphs = [f"{level} {context.command_path}"]
    paragraphs += [
        escape(text) for text in inspect.cleandoc(command.help or "").replace("\b", "").split("\n\n") if text
    ]
    if isinstance(command, click.Group):
        return paragraphs
    rows = option_rows(context)
    is_client = set(shared) <= set(rows)
    names = [f"[{option_name(row)}]" for row in rows if row in common]
    paragraphs.append(f"`{' '.join([context.command_path, *names, *command.collect_usage_pieces(context)])}`")
    if own := [row for row in rows if row not in common and not (is_client and row in shared)]:
        paragraphs.append(table(own))
    if not is_client:
        paragraphs.append("It takes no connection options.")
    return paragraphs


def option_name(row: str) -> str:
    """Return the first name of the option in a table row."""
    return re.findall(r"-[\w-]+", row)[0]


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
    paragraphs += [
        "## Connection options",
        "Every command that contacts a server accepts these options.",
        table(shared),
        "## Common options",
        "A command accepts those that its usage names.",
        table(common),
    ]
    for context in contexts:
        paragraphs += section(context, shared, common)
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
