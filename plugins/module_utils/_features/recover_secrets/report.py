# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The report of a recovery, which has names and never a value. No I/O."""

from __future__ import annotations

import collections
import time
import typing as t

from ..._base.text import shortened
from .objects import DELETED, DIFFERENT, EQUAL, FAILED, MISSING, Recoverable

STATES = (MISSING, DELETED, DIFFERENT, EQUAL, FAILED)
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


def item_lines(objects: t.Sequence[Recoverable], deleted: t.Collection[str], overwrite: bool) -> list[str]:
    """Return the lines for the objects of one item. `deleted` names its secrets that the snapshot has as deleted."""
    lines = []
    for state in STATES:
        in_state = [recoverable for recoverable in objects if recoverable.state == state]
        omitted_count = 0
        for index, recoverable in enumerate(in_state):
            if index < MAX_LINES or _notes(recoverable, overwrite) or recoverable.has_conflict:
                lines.append(f"  {state}: {recoverable.name}{_remark(recoverable, overwrite)}")
            else:
                omitted_count += 1
        if omitted_count:
            lines.append(f"  {state}: {omitted_count} more")
    if deleted:
        lines.append(
            "  left out, because they were already deleted in this snapshot, or have expired since: "
            f"{shortened(sorted(deleted), MAX_LINES)}"
        )
    return [line if line.isprintable() else repr(line)[1:-1] for line in lines]


def older_snapshots_hint(item: str, made: int) -> str:
    """Return the line that says how to try the snapshots before the one from the time `made`."""
    limit = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(made))
    contents = "more of" if item.endswith("/") else "another value of"
    return f"  An older snapshot may have {contents} {item}. To look, set holdfast_items_before={limit}"


def _notes(recoverable: Recoverable, overwrite: bool) -> list[str]:
    notes = list(recoverable.notes)
    if recoverable.obstacle and not overwrite:
        notes.append(recoverable.obstacle)
    if not recoverable.has_value:
        notes.append("the snapshot has only its metadata, and no value")
    return notes


def _remark(recoverable: Recoverable, overwrite: bool) -> str:
    if recoverable.has_conflict:
        outcome = "partly written" if recoverable.is_begun else "left alone"
        return f" ({outcome}, because it changed during this run)"
    if recoverable.is_due(overwrite):
        outcome = "recovered" if recoverable.is_written else "would be recovered"
    else:
        outcome = "left alone" if recoverable.state in (DIFFERENT, DELETED) else ""
    remark = "; ".join(filter(None, [outcome, *_notes(recoverable, overwrite)]))
    return f" ({remark})" if remark else ""


def summary(objects: t.Sequence[Recoverable], overwrite: bool) -> list[str]:
    """Return the totals and the next steps."""
    totals = counts(objects)
    lines = [", ".join(f"{number} {name}" for name, number in totals.items() if number or name == "recovered")]
    if totals[DIFFERENT] and not overwrite:
        lines.append(
            "To replace what is different, set holdfast_items_overwrite=true. To copy it elsewhere, set "
            "holdfast_items_to"
        )
    if not overwrite and any(recoverable.obstacle for recoverable in objects):
        lines.append(
            "Some secrets are still deleted: see their lines. To make the snapshot's values current instead, set "
            "holdfast_items_overwrite=true"
        )
    return lines
