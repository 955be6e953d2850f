# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Formatting of tables, lists, times and commands for messages."""

from __future__ import annotations

import json
import shlex
import time
import typing as t

# A module knows no inventory. In a playbook, the plan completes such a command at the end of an error.
PLAYBOOK_COMMAND = "ansible-playbook -i INVENTORY holdfast.raft."


def aligned(rows: t.Sequence[t.Sequence[str]]) -> list[str]:
    """Return the lines of a table with aligned columns."""
    widths = [max(map(len, column)) for column in zip(*rows)]
    return ["  ".join(cell.ljust(width) for cell, width in zip(row, widths)).rstrip() for row in rows]


def playbook_arguments(name: str, **variables: str) -> str:
    """Return a playbook's name and its quoted `-e` options. The variables are named without `holdfast_`."""
    options = [assignment(key, value) for key, value in variables.items()]
    return " -e ".join([name, *options])


def assignment(name: str, value: str) -> str:
    """Return what follows `-e` to set the variable holdfast_`name`, quoted for the shell."""
    if shlex.quote(value) == value:
        return f"holdfast_{name}={value}"
    return shlex.quote(json.dumps({f"holdfast_{name}": value}))  # Ansible would split the value at its spaces.


def shortened(items: t.Sequence[str], limit: int, separator: str = ", ", last: str = " ") -> str:
    """Join the first `limit` items. If there are others, add `last` and "and N more"."""
    text = separator.join(items[:limit])
    if len(items) > limit:
        text += f"{last}and {len(items) - limit} more"
    return text


def counted(counts: t.Mapping[str, int]) -> str:
    """Return a list such as `policy: 2, secret: 5`."""
    return ", ".join(f"{name}: {count}" for name, count in counts.items())


def grouped(pairs: t.Iterable[tuple[str, str]]) -> dict[str, list[str]]:
    """Return the names of (name, reason) pairs by their reason, so that a message states each reason once."""
    names_by_reason: dict[str, list[str]] = {}
    for name, reason in pairs:
        names_by_reason.setdefault(reason, []).append(name)
    return names_by_reason


def utc_time(moment: float) -> str:
    """Format a Unix time to the minute."""
    return time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(moment))
