# SPDX-License-Identifier: Apache-2.0
"""The report of a conversion: what moves, what stays behind, and what prevents the move. It holds no secrets."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

NAMED_BY_OPERATOR = "you have named it; without that, it would move"  # why a mount stays behind
_MAX_LISTED = 10


class ConversionError(Exception):
    """A snapshot that cannot be read, opened or written. The message is one sentence and contains no secret."""


@dataclass(slots=True)
class Report:
    """The outcome of a conversion.

    - `accepted`: the names of what the operator agrees to leave behind, without slashes at the ends.
    - `left_behind`: a text for each thing that the target cannot serve, and for each change of behaviour, by name.
    - `log_in_again`: the kind, name and reason of each token or login that does not move.
    - `kept_tokens`: the accessors of the only tokens that move, or None if all move that `log_in_again` does not name.
    - `changed_settings`: the API path and the field of each setting that is changed to keep a behaviour.
    """

    source: str
    version: str
    target: str
    seal: str
    accepted: set[str]
    moves: Counter[str] = field(default_factory=lambda: Counter(mounts=0, secrets=0, policies=0, tokens=0))
    left_behind: dict[str, str] = field(default_factory=dict)
    problems: list[str] = field(default_factory=list)
    log_in_again: list[tuple[str, str, str]] = field(default_factory=list)
    kept_tokens: list[str] | None = None
    replaced_policies: list[str] = field(default_factory=list)
    changed_settings: list[tuple[str, str]] = field(default_factory=list)
    audit_files: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)

    def accepts(self, name: str) -> bool:
        """Return whether the operator agrees to leave `name` behind."""
        return name.strip("/") in self.accepted

    @property
    def refusals(self) -> list[str]:
        """Return the sentences that say why the snapshot is not converted, or an empty list."""
        return [*self.problems, *self.consents]

    @property
    def consents(self) -> list[str]:
        """Return the refusals that --leave-behind can lift."""
        missing = sorted(name for name in self.left_behind if not self.accepts(name))
        if not missing:
            return []
        return [f"the move would leave behind {', '.join(missing)}; name each with --leave-behind to accept that"]

    def as_dict(self) -> dict[str, Any]:
        """Return the report as the JSON object that the command prints."""
        left_behind = []
        for name, what in sorted(self.left_behind.items()):
            left_behind.append({"name": name, "what": what, "accepted": self.accepts(name)})
        log_in_again = []
        for kind, name, reason in sorted(self.log_in_again):
            log_in_again.append({"kind": kind, "name": name, "reason": reason})
        changed_settings = [{"name": name, "field": setting} for name, setting in sorted(self.changed_settings)]
        return {
            "ok": not self.refusals,
            "from": {"product": self.source, "version": self.version},
            "to": self.target,
            "seal": self.seal,
            "moves": dict(self.moves),
            "left_behind": left_behind,
            "refusals": self.refusals,
            "consents": self.consents,
            "log_in_again": log_in_again,
            "kept_tokens": self.kept_tokens,
            "replaced_policies": self.replaced_policies,
            "changed_settings": changed_settings,
            "audit_files": self.audit_files,
            "notes": self.notes,
        }


def listed(names: Iterable[str]) -> str:
    """Return the first few of `names` in order, and the number of the others, for use in a sentence."""
    distinct = sorted(set(names))
    text = ", ".join(distinct[:_MAX_LISTED])
    if len(distinct) > _MAX_LISTED:
        text += f" and {len(distinct) - _MAX_LISTED} more"
    return text
