# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The consequences of the table of differences for a move. See decision 56."""

from __future__ import annotations

import typing as t

from ..._base.errors import Forbidden
from ..._cluster import capabilities
from ..._cluster.behaviour import rows
from ..._cluster.behaviour.model import Difference, Outcome, Server, Store, beyond_table
from ..._cluster.contents import templates
from ..._cluster.contents.affected import AffectedObjects, listed
from ..._cluster.contents.source import POLICIES, Json, Source, Unreadable
from ..._http.client import Client
from . import tables


class Differences(AffectedObjects):
    """The changes of behaviour in one move. `mounts` are those that move, and `accepted` has names of rows.

    After `conclude`, the lists `findings`, `refusals`, `notes` and `settings` have the entries for the report.
    """

    def __init__(
        self, reader: Source, target: Server, mounts: t.Mapping[str, Json], accepted: t.Collection[str]
    ) -> None:
        super().__init__(reader, target, mounts)
        self._accepted = accepted
        self._uncertain: set[Difference] = set()  # The rows whose objects could not all be read.
        self.findings: list[dict[str, t.Any]] = []
        self.notes: list[str] = []
        self.settings: list[dict[str, t.Any]] = []

    def _note_unreadable(self, path: str, error: Unreadable, candidates: t.Sequence[Difference]) -> None:
        """Count what cannot be read as affected by the rows."""
        self._uncertain.update(candidates)
        self._add(f"{path} (perhaps: {error.path} {error.reason})", dict.fromkeys(candidates, True))

    def examine_policies(self, names: t.Sequence[str], staying: t.Collection[str]) -> None:
        """Find the affected policies. Rules for the mounts in `staying` do not count."""
        if not self._differs(*rows.TABLE):
            return
        responses = self._reader.each(lambda name: self._reader.get(POLICIES + name), names)
        policies = dict(zip(names, responses))
        for name, policy in policies.items():
            self.examine_templates(name, policy)
            if self._differs(rows.ALIAS_METADATA):
                self._refuse_alias_metadata(name, policy["policy"])
        self.examine_rules(policies, staying)

    def _refuse_alias_metadata(self, name: str, text: str) -> None:
        """Refuse deny rules that need this field. For others, the finding that it is dropped asks for consent."""
        for template, denies in templates.used_in(text).items():
            if denies and (logins := self._values.set_at_login(template, _login_folders)):
                self.refusals.append(
                    f"A deny rule of the policy {name} needs the alias_metadata of {listed(logins)}, which "
                    f"{self._target} ignores. Change the policy, or remove that setting."
                )

    def include(self, namespace: str, part: Differences) -> None:
        """Add what the search of a namespace has found."""
        for row, paths in part.affected.items():
            self.affected.setdefault(row, set()).update(namespace + path for path in paths)
        self._uncertain |= part._uncertain
        self.refusals += [f"In the namespace {namespace}: {refusal}" for refusal in part.refusals]

    def conclude(self, leader: Client) -> None:
        """Turn the affected objects into the entries for the report."""
        consents: dict[str, list[str]] = {}
        for row in rows.TABLE:
            paths = self.affected.get(row)
            if not paths:
                continue
            outcome = row.outcome(self._source, self._target)
            if isinstance(outcome, Store) and not self._can_store(leader, row):
                outcome = Outcome.CONSENT
            text = row.describe(self._source, self._target, paths, outcome)
            if outcome is Outcome.CONSENT:
                consents.setdefault(row.name, []).append(text)
            elif outcome in (Outcome.REFUSE, Outcome.DROP):
                self.refusals.append(f"{text} Change that before the move.")
            else:
                self.notes.append(text)
            if isinstance(outcome, Store):
                for path in sorted(paths):
                    self.settings.append({"name": path, "field": outcome.field, "value": outcome.value})
        for name, texts in consents.items():
            self.findings.append({"name": name, "what": " ".join(texts), "accepted": name in self._accepted})
        self.notes += beyond_table(self._source, self._target)

    def _can_store(self, leader: Client, row: Difference) -> bool:
        """Return whether a row's setting is wanted, and the run's token, which moves with the data, can write it."""
        if row.name in self._accepted or row in self._uncertain:
            return False
        try:
            return capabilities.check(leader, dict.fromkeys(self.affected[row], ("patch",)))
        except Forbidden:
            return False


def _login_folders(method_type: str) -> list[str]:
    """Return the folders that hold the users and roles of an auth method."""
    if method_type == "approle":
        return ["role/"]
    return [listing.folder for listing in tables.AUTH_METHODS.get(method_type, ()) if listing.folder]
