# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The comparison of two inventories, given the differences that a report announces. This module does no I/O."""

from __future__ import annotations

import collections
import dataclasses
import typing as t

from ..._base.errors import RaftError
from ..._cluster.contents.source import POLICIES
from . import findings, tables
from .findings import Finding
from .inventory import CAPABILITIES
from .logins import CLOCK_TOLERANCE_S, Logins
from .record import WHOLE, Inventory, Item, same


@dataclasses.dataclass(frozen=True)
class Expected:
    """The differences that a report announces.

    - `left_behind`: mounts and areas that are not compared.
    - `dropped`: tokens, users and roles that must not arrive.
    - `kept_tokens`: the only tokens that may arrive, or None for all.
    - `replaced`: the API paths of the policies that get the target's own text.
    - `accepted`: the names of the findings that the operator has accepted, and of the settings that the converter has
      stored.
    """

    to: str = ""
    left_behind: frozenset[str] = frozenset()
    dropped: frozenset[str] = frozenset()
    kept_tokens: frozenset[str] | None = None
    replaced: frozenset[str] = frozenset()
    accepted: frozenset[str] = frozenset()

    @classmethod
    def of(cls, report: t.Mapping[str, t.Any] | None) -> Expected:
        """Read the report of the converter or of migration_check."""
        report = report or {}
        try:
            kept_tokens = report.get("kept_tokens")
            if report.get("to") not in (None, *tables.PRODUCTS):
                raise TypeError
            left_behind = {entry["name"] for entry in report.get("left_behind") or () if entry["accepted"]}
            left_behind.update(report.get("remove_after") or ())
            dropped = {entry["name"] for entry in report.get("log_in_again") or ()}
            replaced = {POLICIES + name for name in report.get("replaced_policies") or ()}
            accepted = set(report.get("accepted") or ())
            for setting in report.get("changed_settings") or ():
                accepted.add(f"{setting['name']}:{setting['field']}")
            if kept_tokens is not None:
                kept_tokens = frozenset(kept_tokens)
            return cls(
                to=report.get("to") or "",
                left_behind=frozenset(left_behind),
                dropped=frozenset(dropped),
                kept_tokens=kept_tokens,
                replaced=frozenset(replaced),
                accepted=frozenset(accepted),
            )
        except (KeyError, TypeError):
            raise RaftError(
                "report has an unknown form: pass the JSON report of the converter, or the result of migration_check"
            ) from None

    def leaves(self, item: Item) -> bool:
        """Return whether the object belongs to something that stays behind."""
        for name in self.left_behind:
            if name == item.owner:
                return True
            if name.endswith("/") and (item.name.startswith(name) or item.owner.startswith(name)):
                return True
        return False

    def drops(self, item: Item) -> bool:
        """Return whether the object must not arrive. A secret ID goes with its role."""
        if item.kind == "token":
            return item.name in self.dropped or (self.kept_tokens is not None and item.name not in self.kept_tokens)
        if item.kind == "secret ID":
            return not self.dropped.isdisjoint((item.name, *item.name.rsplit("/secret-id/", 1)))
        return item.kind not in ("secret", "mount") and item.name in self.dropped


def difference(kind: str, name: str, problem: str) -> dict[str, str]:
    """Return an entry of the result `differences`."""
    return {"kind": kind, "name": name, "problem": problem}


def _has_new_name(field: str, old: Item, new: Item) -> bool:
    """Return whether one side has a field such as `period`, and the other has that value as `token_period`."""
    with_field, without_field = (old, new) if field in old.fields else (new, old)
    return same(with_field.fields[field], without_field.fields.get(f"token_{field}"))


def _is_inside(item: Item, namespaces: t.Iterable[str]) -> bool:
    path = item.owner if item.kind == "token" else item.name
    return any(path.startswith(namespace) and path != namespace for namespace in namespaces)


class Comparison:
    """The result of comparing two inventories at the time `now`.

    - `findings`: all differences, one for each field, including those that the operator has accepted.
    - `differences`: those that are not accepted, one for each object.
    - `counts`: the number of objects without such a difference, by kind.
    - `excused`: the number of objects that are not compared, by the reason.
    - `stale_tokens`: the accessors of the tokens that the new cluster must revoke.
    """

    def __init__(self, old: Inventory, new: Inventory, expected: Expected, now: float) -> None:
        self._expected = expected
        self._now = now + CLOCK_TOLERANCE_S
        self._products = (old.product, new.product)
        self.findings: list[Finding] = []
        self.differences: list[dict[str, str]] = []
        self.counts: t.Counter[str] = collections.Counter()
        self.excused: t.Counter[str] = collections.Counter()
        self.stale_tokens: list[str] = []
        self._logins = Logins(old)
        self._own_token = old.own_token
        self._sealed = (*old.sealed, *new.sealed)  # A move seals each namespace that has its own seal.
        self._unread = old.unread_namespaces()
        self._expired_children = self._logins.expired_with_parents(new, now)
        self._changed_policies: set[str] = set()
        kinds = {item.kind for inventory in (old, new) for item in inventory.items}
        for kind in sorted(kinds, key=lambda kind: (kind != "policy", kind)):  # Tokens depend on the policies.
            before = {item.name: item for item in old.items if item.kind == kind}
            after = {item.name: item for item in new.items if item.kind == kind}
            for name in sorted({*before, *after}):
                self._compare(before.get(name) or after[name], before.get(name), after.get(name))

    def _compare(self, item: Item, old: Item | None, new: Item | None) -> None:
        if excuse := self._excuse(item, old, new):
            self.excused[excuse] += 1
            return
        target = tables.NAMES[self._products[1]]
        problem = ""
        if item.kind == tables.CONFIGURATION and not (old and new):  # Only one product has this path.
            defaults = item._replace(fields={}, exact=False)
            old = old or defaults
            new = new or defaults
        if new is None:
            item_findings = [
                Finding(item.kind, item.name, findings.MISSING, f"{target} does not have this {item.kind}.")
            ]
            problem = "is missing"
        elif old is None or self._expected.drops(item):
            if old:
                problem = "has arrived, although the report says that it is dropped"
            else:
                problem = "exists only in the new cluster"
            item_findings = [Finding(item.kind, item.name, findings.ADDED, f"This {item.kind} {problem}.")]
        else:
            item_findings = self._different_fields(old, new)
        if self._is_caused_by_logins(old, new, item_findings):
            return
        self.findings += item_findings
        if item_findings and item.kind == "policy":
            self._changed_policies.add(item.name.replace(POLICIES, "", 1))
        if fields := [finding.field for finding in item_findings if finding.name not in self._expected.accepted]:
            self.differences.append(difference(item.kind, item.name, problem or f"differs in {', '.join(fields)}"))
        elif item_findings:
            self.excused["accepted differences"] += 1
        else:
            self.counts[item.kind] += 1

    def _is_caused_by_logins(self, old: Item | None, new: Item | None, item_findings: list[Finding]) -> bool:
        """Return whether logins explain an object's differences, and count it if so."""
        fields = {finding.field for finding in item_findings}
        if not fields:
            return False
        if new and self._logins.is_stale(old, new, fields):
            self.stale_tokens.append(new.name)
            self.excused["revoked after the snapshot"] += 1
            return True
        consent = self._logins.consent_for(old, new, fields)
        if consent and consent in self._expected.accepted:
            self.excused[consent] += 1
            return True
        return False

    def _excuse(self, item: Item, old: Item | None, new: Item | None) -> str:
        """Return why an object is not compared, or ""."""
        source, target = self._products
        if self._expected.leaves(item) or (new is None and self._expected.drops(item)):
            return "left behind"
        if not (old and new) and _is_inside(item, self._sealed):
            return "in a sealed namespace"
        if not old and _is_inside(item, self._unread):
            return "in a namespace that was not recorded"
        if any(item.kind in tables.LACKS_KINDS[product] for product in self._products):
            return "unknown to one product"
        if item.name in self._expected.replaced and new:
            return "replaced"
        if old and new:
            return ""
        if source != target and item.name in tables.BUILT_IN.get(source if old else target, ()):
            return "built in"
        if item.kind == "audit device" and new:
            return "added by the configuration"
        if old and old.name in self._expired_children:
            return "expired with a parent"
        return "expired" if old and self._has_expired(old, WHOLE) else ""

    def _has_expired(self, item: Item, field: str) -> bool:
        return field in item.expires and item.expires[field] <= self._now

    def _different_fields(self, old: Item, new: Item) -> list[Finding]:
        if old.fields == new.fields:
            return []
        # A changed policy is reported once, and not again for each of its tokens.
        explained = not self._changed_policies.isdisjoint(old.policies)
        item_findings = []
        for field in sorted({*old.fields, *new.fields}):
            before = old.fields.get(field)
            after = new.fields.get(field)
            if same(before, after):
                continue
            is_in_both = before and after
            if is_in_both and field == "expire_time" and old.name == self._own_token:
                continue
            if not is_in_both and self._has_expired(old, field):
                continue
            if not is_in_both and _has_new_name(field, old, new):
                continue
            if field.startswith(CAPABILITIES):
                policy_path = POLICIES + field[len(CAPABILITIES) :]
                if explained or policy_path in self._expected.replaced:
                    continue
            if before and not after:
                if field not in old.defaults:
                    item_findings.append(findings.dropped(old, field, self._products[1]))
            elif before or old.exact:
                item_findings.append(findings.changed(old, field, self._products[1]))
        return item_findings
