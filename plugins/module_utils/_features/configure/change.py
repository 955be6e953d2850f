# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""One planned change of a configuration, and its diff."""

from __future__ import annotations

import dataclasses
import json
import typing as t

from . import passwords, secret_fields
from .entries import Entry, Fields

HIDDEN = "(hidden)"
HIDDEN_NEW = "(hidden, written)"
RESET = "(reset)"
EXCERPT_CHARACTERS = 200


@dataclasses.dataclass(frozen=True)
class Change:
    """An entry with the state of its object.

    `actual` holds the object's fields, or None if it does not exist. `fields` names the fields of `data` that differ,
    and `unsent` those of `write_only` whose values the object lacks. If `secret` is true, no value of the object may be
    shown, and otherwise none of those in `hidden`. `reset` has the earlier values of the undeclared fields that the
    write has not kept. `fixed` has the actual values that differ, but that only a new key could change.
    `is_partly_compared` means that the token may not read the hashes of its secrets. `repeats_stored` means that the
    entry's uncompared values are those that the object already has.
    """

    entry: Entry
    actual: Fields | None = dataclasses.field(repr=False)
    fields: t.Sequence[str] = ()
    secret: bool = False
    reset: Fields = dataclasses.field(default_factory=dict, repr=False)
    fixed: Fields = dataclasses.field(default_factory=dict, repr=False)
    hidden: t.Collection[str] = ()
    unsent: t.Collection[str] = ()
    is_partly_compared: bool = False
    repeats_stored: bool = False

    @property
    def is_due(self) -> bool:
        """Return whether the object differs from its entry."""
        if not self.entry.present:
            return self.actual is not None
        return self.actual is None or bool(self.fields) or bool(self.unsent)

    @property
    def sends_secrets(self) -> bool:
        """Return whether the write gives the object a value from the entry that is never shown."""
        if self.entry.uncompared and not self.repeats_stored:
            return True
        names = self.entry.data if self.actual is None else self.fields
        return any(map(self.hides, names))

    def hides(self, name: str) -> bool:
        """Return whether neither the declared nor the stored value of a field may be shown."""
        if self.secret or name in self.hidden:
            return True
        if name == "aliases" and self.entry.path.startswith("identity/"):
            return False  # Its keys are the paths of auth methods, such as jwt, and no names of fields.
        values = (self.entry.data.get(name), (self.actual or {}).get(name))
        return any(secret_fields.has_secret(name, value) for value in values)

    def stored_excerpt(self, name: str) -> str:
        """Return the beginning of a stored value, for a message."""
        return HIDDEN if self.hides(name) else excerpt((self.actual or {}).get(name))

    def reset_fields(self) -> str:
        """Return the fields that the write has reset, with their earlier values."""
        return ", ".join(f"{name} (was {excerpt(value)})" for name, value in self.reset.items())

    def fixed_differences(self) -> str:
        """Return the sentence that says in what a generated key differs from its entry."""
        details = ", ".join(f"{name} (is {excerpt(value)})" for name, value in self.fixed.items())
        return f"{self.entry.path}: the CA differs from its entry in {details}"

    def diff(self) -> dict[str, str]:
        """Return the change in Ansible's diff format.

        It shows the declared fields that differ, those that are reset or deleted, and no secret.
        """
        entry = self.entry
        actual = self.actual or {}
        names = list(entry.data) if self.actual is None else self.fields
        if not entry.present:
            names = [name for name, value in actual.items() if value]
        before = {}
        after = {}
        for name in names:
            if name in actual:
                before[name] = HIDDEN if self.hides(name) else actual[name]
            if entry.present:
                after[name] = HIDDEN_NEW if self.hides(name) else entry.data[name]
        after.update(dict.fromkeys(entry.uncompared, HIDDEN_NEW))
        before.update(self.reset)
        after.update(dict.fromkeys(self.reset, RESET))
        old_state = "absent" if self.actual is None else "present"
        new_state = "present" if entry.present else "absent"
        return {
            "before_header": entry.path,
            "after_header": entry.path,
            "before": _lines(old_state, before),
            "after": _lines(new_state, after),
        }


def excerpt(value: t.Any) -> str:
    """Return the beginning of a value, for a message."""
    return passwords.replaced(json.dumps(value), HIDDEN)[:EXCERPT_CHARACTERS]


def _lines(state: str, fields: Fields) -> str:
    """Return fields as text, with a line for each line of a policy or certificate."""
    lines = [f"state: {state}"]
    for name, value in fields.items():
        if not isinstance(value, str):
            lines.append(f"{name}: {json.dumps(value, sort_keys=True)}")
        elif "\n" in value:
            lines.append(f"{name}: |")
            lines += [f"  {line}" for line in value.splitlines()]
        else:
            lines.append(f"{name}: {value}")
    return passwords.replaced("\n".join(lines), HIDDEN) + "\n"
