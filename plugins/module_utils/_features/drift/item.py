# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""One item of the drift report. This module does no I/O."""

from __future__ import annotations

import dataclasses
import typing as t

from ..configure import undeclared
from ..configure.change import HIDDEN, excerpt
from ..configure.entries import Fields

NO_ENTRY = "no_entry"
UNDECLARED_FIELDS = "undeclared_fields"
ALTERED = "altered"  # The server or a playbook has made the object, and it is now different.
UNREADABLE = "unreadable"
PHRASES = {
    NO_ENTRY: "has no entry",
    UNDECLARED_FIELDS: "has undeclared fields",
    ALTERED: "differs from its original",
    UNREADABLE: "was not checked",
}


@dataclasses.dataclass(frozen=True)
class Drift:
    """Something that a cluster has, or may have, beyond its configuration. `kind` is a key of PHRASES."""

    path: str
    kind: str
    fields: Fields = dataclasses.field(default_factory=dict)
    note: str = ""

    def describe(self) -> str:
        """Return a line for the report."""
        fields = ", ".join(f"{name}={excerpt(value)}" for name, value in self.fields.items())
        details = "; ".join(filter(None, (fields, self.note)))
        return f"{self.path} {PHRASES[self.kind]}: {details}" if details else f"{self.path} {PHRASES[self.kind]}"

    def as_dict(self) -> dict[str, t.Any]:
        """Return the item as the module's result has it."""
        return {**dataclasses.asdict(self), "has_entry": self.kind == UNDECLARED_FIELDS}


def shown(fields: Fields, route: str = "") -> Fields:
    """Return fields without the values of secrets."""
    return {name: HIDDEN if undeclared.has_secret(name, value, route) else value for name, value in fields.items()}
