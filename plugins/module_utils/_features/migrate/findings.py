# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Findings: the differences that a move would cause, and that the operator can accept one by one.

This module does no I/O.
"""

from __future__ import annotations

import typing as t

from . import tables
from .record import Inventory, Item

ACCEPT = "; name each in leave_behind to accept that"
# These stand in the place of a field if a finding concerns the whole object.
MISSING = "missing"
ADDED = "added"
UNUSABLE = "unusable"
# These accept what clients do between the snapshot and the stop.
NEW_LOGINS = "new-logins"
RENEWALS = "token-renewals"


class Finding(t.NamedTuple):
    """One difference.

    `path` is the API path of the object, or a token's accessor. `effect` is one or more sentences.
    """

    kind: str
    path: str
    field: str
    effect: str

    @property
    def name(self) -> str:
        """Return the name with which the operator accepts the finding."""
        return f"{self.path}:{self.field.replace(' ', '_')}"

    def entry(self, accepted: t.Collection[str]) -> dict[str, t.Any]:
        """Return the finding as an entry of a report's `findings`."""
        return {"name": self.name, "what": self.effect, "accepted": self.name in accepted}


def is_name(name: str) -> bool:
    """Return whether an entry of leave_behind names a finding, and not a mount or a feature."""
    return name in (NEW_LOGINS, RENEWALS) or (":" in name and not name.endswith("/"))


def dropped(item: Item, field: str, product: str) -> Finding:
    """Return the finding that `product` does not have a field that is set."""
    known_effect = tables.EFFECTS.get((item.route, field))
    if known_effect:
        consequence = known_effect
    elif item.name.startswith("auth/"):
        consequence = "A login that it refuses today may succeed."
    else:
        consequence = "What it controls will change."
    effect = f"{tables.NAMES[product]} drops {field} of this {item.kind}. {consequence}"
    return Finding(item.kind, item.name, field, effect)


def changed(item: Item, field: str, product: str) -> Finding:
    """Return the finding that `product` reads another value for a field."""
    known_effect = tables.EFFECTS.get((item.route, field), "")
    effect = f"{tables.NAMES[product]} reads another {field} for this {item.kind}. {known_effect}"
    return Finding(item.kind, item.name, field, effect.rstrip())


def lost_logins(report: t.Mapping[str, t.Any]) -> list[Finding]:
    """Return the users and roles that the converter's report leaves out.

    Unlike a token or a secret ID, no client can replace them.
    """
    findings = []
    for login in report.get("log_in_again") or ():
        if login["kind"] in ("token", "secret_id") or tables.CANARY_PREFIX in login["name"]:
            continue
        findings.append(Finding(login["kind"], login["name"], MISSING, f"It does not move: {login['reason']}"))
    return findings


def undeclared(old: Inventory, declared: t.Mapping[str, t.Collection[str]], product: str) -> list[Finding]:
    """Return the settings that are set in `old`, and that `product` does not declare.

    `declared` has its fields by route.

    This is weaker than reading a copy. It misses a field that both products declare, but read differently.
    """
    findings = []
    for item in old.items:
        old_fields = old.declared.get(item.route, ())
        new_fields = declared.get(item.route, ())
        for field in sorted(item.fields):
            if field not in item.defaults and field in old_fields and field not in new_fields:
                findings.append(dropped(item, field, product))
    return findings


def refusal(entries: t.Iterable[t.Mapping[str, t.Any]]) -> list[str]:
    """Return the sentence that refuses the move for the findings that are not accepted, or nothing."""
    names = [entry["name"] for entry in entries if not entry["accepted"]]
    return [f"The move would change {', '.join(names)}{ACCEPT}."] if names else []
