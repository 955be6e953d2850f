# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The judgement of what clients do to the old cluster during a move. This module does no I/O. See decision 57."""

from __future__ import annotations

import collections
import dataclasses
import typing as t

from ....module_utils._base.text import shortened
from ....module_utils._cluster.snapshot import conversion
from ....module_utils._features.migrate import findings
from ....module_utils._features.migrate.comparison import Comparison, Expected
from ....module_utils._features.migrate.logins import is_expired
from ....module_utils._features.migrate.record import Inventory, Item

MAX_NAMES = 10
RECENT_MINUTES = 10
LOSSES = {
    findings.NEW_LOGINS: "Tokens that are newer than the snapshot do not move, nor do the entities that their logins "
    "created. Their clients must log in again",
    findings.RENEWALS: "A token that is renewed after the snapshot keeps its earlier expiry time",
}
CHANGES = {findings.MISSING: "was created", findings.ADDED: "was deleted or revoked"}


def notes(inventory: Inventory, report: conversion.Report) -> list[str]:
    """Return the report's lines about the clients that must pause, or that need consent."""
    lines = []
    since = inventory.ended - 60 * RECENT_MINUTES
    tokens = [item for item in _moving(inventory, report).items if item.kind == "token" and "root" not in item.policies]
    recent_tokens = [token for token in tokens if token.created > since]
    if recent_tokens and findings.NEW_LOGINS not in report["accepted"]:
        lines.append(
            f"note: clients got tokens in the last {RECENT_MINUTES} minutes ({_sources(recent_tokens)}). If they go "
            f"on, the move needs {findings.NEW_LOGINS} in holdfast_leave_behind"
        )
    lines += [f"accepted: {name} ({loss})" for name, loss in LOSSES.items() if name in report["accepted"]]
    if inventory.limited_roles:
        roles = ", ".join(sorted(set(inventory.limited_roles)))
        lines.append(f"must pause: the clients of {roles}, because their secret IDs have limited uses")
    return lines


def refusal(earlier: Inventory, later: Inventory, report: conversion.Report, leave_behind: t.Sequence[str]) -> str:
    """Return why a snapshot between two inventories must not be used, or "". The logins in `later` must be marked."""
    announced = Expected.of(report)
    expected = Expected(
        left_behind=announced.left_behind | set(leave_behind), accepted=announced.accepted | set(LOSSES)
    )
    later = _moving(later, report)
    earlier = _without_expired(_moving(earlier, report), later)
    # The earlier inventory stands for the snapshot, and so for the new cluster.
    comparison = Comparison(later, earlier, expected, later.ended)
    reasons = []
    if writes := [finding for finding in comparison.findings if finding.name not in expected.accepted]:
        reasons.append(_describe_writes(writes, later))
    needed = [name for name in LOSSES if comparison.excused[name] and name not in announced.accepted]
    if needed:
        accessors = {*later.recent, *later.renewed}
        sources = _sources(item for item in later.items if item.kind == "token" and item.name in accessors)
        reasons.append(f"Clients keep logging in or renewing their tokens ({sources or 'new entities'})")
        reasons += [LOSSES[name] for name in needed]
        entries = [{"name": name, "accepted": name not in needed} for name in (*leave_behind, *needed)]
        reasons.append(conversion.refusal({"findings": entries}))
    return ". ".join(reasons)


def _describe_writes(writes: t.Sequence[findings.Finding], inventory: Inventory) -> str:
    changes: dict[str, str] = {}
    for write in writes:
        change = CHANGES.get(write.field, f"has changed in {write.field}")
        changes.setdefault(write.path, f"the {write.kind} {write.path} {change}")
    text = (
        f"Clients keep writing, and the move would lose that: {shortened(list(changes.values()), MAX_NAMES)}. "
        "Pause them for the move"
    )
    if inventory.limited_roles and any(write.kind == "secret ID" for write in writes):
        text += ". Each login changes a secret ID that has limited uses"
    return text


def _moving(inventory: Inventory, report: conversion.Report) -> Inventory:
    """Return the inventory without its tokens if no token moves, as is the case from holdfast to another product."""
    if inventory.product == "holdfast" and report["to"] != "holdfast":
        return dataclasses.replace(inventory, items=[item for item in inventory.items if item.kind != "token"])
    return inventory


def _without_expired(earlier: Inventory, later: Inventory) -> Inventory:
    """Return the earlier inventory without the objects that have expired since."""
    remaining = {item.name for item in later.items}
    items = [item for item in earlier.items if item.name in remaining or not is_expired(item, later.ended)]
    return dataclasses.replace(earlier, items=items)


def _sources(tokens: t.Iterable[Item]) -> str:
    """Return the number of tokens for each path that has issued some."""
    counts = collections.Counter(token.owner for token in tokens)
    return shortened([f"{path}: {count}" for path, count in counts.most_common()], MAX_NAMES)
