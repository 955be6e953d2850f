# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The report of a recovery, which has names and never a value. No I/O."""

from __future__ import annotations

import collections
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._items.objects import (
    DELETED,
    DIFFERENT,
    EQUAL,
    MISSING,
    Recoverable,
)
from ansible_collections.holdfast.raft.plugins.module_utils._text import shortened

STATES = (MISSING, DELETED, DIFFERENT, EQUAL)
MAX_LINES = 1000  # For each item and state. A line with a note is always shown.


def counts(objects: t.Sequence[Recoverable]) -> dict[str, int]:
    states = collections.Counter(recoverable.state for recoverable in objects)
    totals = {state: states[state] for state in STATES}
    totals["recovered"] = sum(recoverable.is_written for recoverable in objects)
    totals["conflicts"] = sum(recoverable.has_conflict for recoverable in objects)
    return totals


def time_limit(before: int) -> str:
    """Return the line that shows how holdfast_items_before was understood."""
    return time.strftime("Only snapshots from before %Y-%m-%d %H:%M:%S UTC were searched", time.gmtime(before))


def item_lines(objects: t.Sequence[Recoverable], deleted: t.Sequence[str], overwrite: bool) -> list[str]:
    """Return the lines for the objects of one item. `deleted` names its secrets that the snapshot has as deleted."""
    lines = []
    for state in STATES:
        in_state = [recoverable for recoverable in objects if recoverable.state == state]
        omitted_count = 0
        for index, recoverable in enumerate(in_state):
            if index < MAX_LINES or recoverable.notes or recoverable.has_conflict:
                lines.append(f"  {state}: {recoverable.name}{_remark(recoverable, overwrite)}")
            else:
                omitted_count += 1
        if omitted_count:
            lines.append(f"  {state}: {omitted_count} more")
    if deleted:
        lines.append(
            f"  left out, because they were already deleted in this snapshot: {shortened(sorted(deleted), MAX_LINES)}"
        )
    return [line if line.isprintable() else repr(line)[1:-1] for line in lines]


def _remark(recoverable: Recoverable, overwrite: bool) -> str:
    if recoverable.has_conflict:
        outcome = "left alone, because it changed during this run"
    elif recoverable.is_due(overwrite):
        outcome = "recovered" if recoverable.is_written else "would be recovered"
    else:
        outcome = "left alone" if recoverable.state == DIFFERENT else ""
    remark = "; ".join(filter(None, [outcome, *recoverable.notes]))
    return f" ({remark})" if remark else ""


def summary(objects: t.Sequence[Recoverable], overwrite: bool, older_may_help: bool) -> list[str]:
    """Return the totals and the next steps."""
    totals = counts(objects)
    lines = [", ".join(f"{number} {name}" for name, number in totals.items() if number or name == "recovered")]
    if totals[DIFFERENT] and not overwrite:
        lines.append(
            "To replace what is different, set holdfast_items_overwrite=true. To copy it elsewhere, set "
            "holdfast_items_to"
        )
    if older_may_help:
        lines.append("If the snapshot is from after the loss, choose an earlier one with holdfast_items_before")
    return lines
