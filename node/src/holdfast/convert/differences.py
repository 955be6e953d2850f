# SPDX-License-Identifier: Apache-2.0
"""The application of the table of differences to the objects of a conversion."""

from __future__ import annotations

from collections.abc import Mapping

from holdfast.convert.behaviour import objects, rows
from holdfast.convert.behaviour.model import Difference, Outcome, Store, beyond_table
from holdfast.convert.move import Move
from holdfast.core.mounts.entry import MountEntry
from holdfast.framework.records import Record

_ROLE_FOLDERS = {"pki": "role/", "ssh": "roles/"}


def check(move: Move, path: str, applies: Mapping[Difference, object], record: Record | None = None) -> str:
    """Treat the object at an API path as the rows say whose value in `applies` is true.

    Call this only if it would move.

    Return why the object cannot move, or "". In the second case, `record` gets the settings that keep its behaviour.
    """
    outcomes = {row: row.outcome(*move.servers) for row, value in applies.items() if value}
    for row, outcome in outcomes.items():
        if outcome in (Outcome.DROP, Outcome.REFUSE):
            other_product = move.source if move.inward else move.target
            return f"in {other_product.title}, {row.deviation}".replace("`", "")
    for row, outcome in outcomes.items():
        if outcome is not Outcome.NONE:
            move.affected.setdefault(row, set()).add(path)
        if isinstance(outcome, Store):
            assert record is not None
            record[outcome.field] = record[str(outcome.value)] if outcome.copied else outcome.value
            move.report.changed_settings.append((path, outcome.field))
    return ""


def check_roles(move: Move, mount: MountEntry) -> None:
    """Check the roles of a PKI or SSH mount that moves, whether it is converted or copied."""
    if mount.type not in _ROLE_FOLDERS:
        return
    check(move, mount.prefix, {rows.NOT_BEFORE_WITHOUT_ROLE: mount.type == "pki"})
    folder = mount.data + _ROLE_FOLDERS[mount.type]
    for key in move.stores.old.keys(folder):
        path = f"{mount.prefix}roles/{key.removeprefix(folder)}"
        check(move, path, objects.of_role(mount.type, move.stores.record(key)))


def report(move: Move) -> None:
    """Add each row that applies to the report, with all its objects."""
    for row in rows.TABLE:
        if row not in move.affected:
            continue
        outcome = row.outcome(*move.servers)
        text = row.describe(*move.servers, move.affected[row], outcome)
        if outcome is Outcome.CONSENT:
            earlier_text = move.report.left_behind.get(row.name, "")
            move.report.left_behind[row.name] = f"{earlier_text} {text}".lstrip()
        else:
            move.report.notes.append(text)
    move.report.notes += beyond_table(*move.servers)
