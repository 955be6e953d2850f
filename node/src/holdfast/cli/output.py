# SPDX-License-Identifier: Apache-2.0
"""Formatting of tables and data as bao prints them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import click
import msgspec

from holdfast.cli.yaml import yaml_text
from holdfast.logical import numbers


def data_text(body: Any, form: str) -> str:
    """Return `body` as YAML or indented JSON. Numbers keep their original notation."""
    return yaml_text(body) if form == "yaml" else msgspec.json.format(numbers.encode(body), indent=2).decode()


def show(body: Any, form: str) -> None:
    """Print `body` as YAML or indented JSON."""
    click.echo(data_text(body, form))


def exported(data: Mapping[str, Any]) -> dict[str, Any]:
    """Rename API fields to the Go names that bao prints, such as `failure_tolerance` to `FailureTolerance`."""
    return {"ID" if name == "id" else name.title().replace("_", ""): value for name, value in data.items()}


def go_text(value: Any) -> str:
    """Format a value like Go's %v, such as `map[a:1 b:[x y]]` or `<nil>`."""
    if value is None:
        return "<nil>"
    if isinstance(value, dict):
        return "map[" + " ".join(f"{name}:{go_text(value[name])}" for name in sorted(value)) + "]"
    if isinstance(value, list):
        return "[" + " ".join(map(go_text, value)) + "]"
    return text_of(value)


def text_of(value: Any) -> str:
    """Format a value, with booleans as true or false and None as n/a."""
    if isinstance(value, bool):
        return "true" if value else "false"
    return "n/a" if value is None else str(value)


def columns(rows: Iterable[Sequence[Any]]) -> str:
    """Align rows in columns that are four spaces apart. An empty cell is shown as n/a."""
    cells = [[text_of(cell) or "n/a" for cell in row] for row in rows]
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    return "\n".join(
        "    ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip() for row in cells
    )


def table(header: Sequence[str], rows: Iterable[Sequence[Any]]) -> str:
    """Return aligned columns below a header and a line of dashes."""
    return columns([header, ["-" * len(name) for name in header], *rows])


def key_value(pairs: Iterable[tuple[str, Any]]) -> str:
    """Return a two-column table like that of `bao status`."""
    return table(("Key", "Value"), list(pairs))
