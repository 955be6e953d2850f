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
    Object,
)
from ansible_collections.holdfast.raft.plugins.module_utils._text import shortened

STATES = (MISSING, DELETED, DIFFERENT, EQUAL)
MAX_LINES = 1000  # For each item and state. A line with a note is always shown.


def counts(objects: t.Sequence[Object]) -> dict[str, int]:
    found = collections.Counter(one.state for one in objects)
    return {
        **{state: found[state] for state in STATES},
        "recovered": sum(one.is_written for one in objects),
        "conflicts": sum(one.has_conflict for one in objects),
    }


def time_limit(before: int) -> str:
    """Return the line that shows how holdfast_items_before was understood."""
    return time.strftime("Only snapshots from before %Y-%m-%d %H:%M:%S UTC were searched", time.gmtime(before))


def item_lines(objects: t.Sequence[Object], deleted: t.Sequence[str], overwrite: bool) -> list[str]:
    """Return the lines for the objects of one item. `deleted` names its secrets that the snapshot has as deleted."""
    lines = []
    for state in STATES:
        own = [one for one in objects if one.state == state]
        shown = [one for index, one in enumerate(own) if index < MAX_LINES or one.notes or one.has_conflict]
        lines += [f"  {state}: {one.name}{_remark(one, overwrite)}" for one in shown]
        lines += [f"  {state}: {len(own) - len(shown)} more"] if len(own) > len(shown) else []
    if deleted:
        lines.append(
            f"  left out, because they were already deleted in this snapshot: {shortened(sorted(deleted), MAX_LINES)}"
        )
    return [line if line.isprintable() else repr(line)[1:-1] for line in lines]


def _remark(one: Object, overwrite: bool) -> str:
    if one.has_conflict:
        outcome = "left alone, because it changed during this run"
    elif one.is_due(overwrite):
        outcome = "recovered" if one.is_written else "would be recovered"
    else:
        outcome = "left alone" if one.state == DIFFERENT else ""
    remark = "; ".join(filter(None, [outcome, *one.notes]))
    return f" ({remark})" if remark else ""


def summary(objects: t.Sequence[Object], overwrite: bool, older_may_help: bool) -> list[str]:
    """Return the totals and the next steps."""
    found = counts(objects)
    lines = [", ".join(f"{number} {name}" for name, number in found.items() if number or name == "recovered")]
    if found[DIFFERENT] and not overwrite:
        lines.append(
            "To replace what is different, set holdfast_items_overwrite=true. To copy it elsewhere, set "
            "holdfast_items_to"
        )
    if older_may_help:
        lines.append("If the snapshot is from after the loss, choose an earlier one with holdfast_items_before")
    return lines
