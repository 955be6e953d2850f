# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The trial of a migration: a copy of the old cluster is opened in the new product, and compared with the original.

See decision 41.
"""

from __future__ import annotations

import secrets
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._migration import findings, record, tables
from ansible_collections.holdfast.raft.plugins.module_utils._migration.comparison import Comparison, Expected
from ansible_collections.holdfast.raft.plugins.module_utils._migration.findings import Finding
from ansible_collections.holdfast.raft.plugins.module_utils._snapshot.conversion import Report
from ansible_collections.holdfast.raft.plugins.plugin_utils._migration.clusters import Clusters
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import ModuleResult, Options

# Opens a snapshot in a sandbox on a new host, and returns the result of _migration/copy.py for the task. Raises Refused
# if it cannot.
OpenCopy = t.Callable[[Clusters, str, Options], ModuleResult]
# Clients create these all the time, so the snapshot may have some that no inventory of the old cluster has.
SHORT_LIVED = ("token", "secret ID", "secret", "entity", "certificate", "revocation")
AUDIT = "sys/audit"  # The copy's devices are disabled.


class Trial:
    """One trial, with its files in `directory`.

    It takes the old cluster's inventory at once, so create it before the snapshot.

    `report` is the result of migration_check, and `token` has the options for the new cluster's token.
    """

    def __init__(self, clusters: Clusters, directory: str, report: Report, token: Options) -> None:
        self._clusters, self._path, self._token = clusters, f"{directory}/inventory", token
        self._key, self._target = secrets.token_hex(), str(report["to"])
        self._old = self._inventory(_all_accepted(report))

    def compare(self, open_copy: OpenCopy, snapshot: str, report: Report) -> tuple[list[Finding], str]:
        """Return the findings for `snapshot`, whose losses `report` announces, and a line that says how they were
        found.
        """
        report = _all_accepted(report)
        expected = Expected.of(report)
        task = {
            "key": self._key,
            "products": [self._old.product, self._target],
            "left_behind": sorted(expected.left_behind),
            "samples": self._old.samples,
        }
        try:
            result = open_copy(self._clusters, snapshot, task)
        except Refused as exc:
            return self._compare_declarations(expected, str(exc))
        comparison = Comparison(self._old, record.Inventory.of(result["inventory"]), expected, time.time())
        broken = {path: reason for path, reason in result["unreadable"].items() if not path.startswith(AUDIT)}
        # The converter changes these settings to keep a behaviour.
        converted = expected.accepted - set(report["accepted"])
        found = [
            one for one in comparison.findings if _counts(one) and one.path not in broken and one.name not in converted
        ]
        if suspects := [finding for finding in found if finding.name not in expected.accepted]:
            changed = self._changed_since(suspects, report)
            found = [finding for finding in found if finding not in changed]
        name = tables.NAMES[self._target]
        found += [
            Finding("path", path, findings.UNUSABLE, f"In {name}, it {reason}.")
            for path, reason in sorted(broken.items())
        ]
        counts = ", ".join(f"{kind}: {count}" for kind, count in comparison.counts.items())
        return found, f"equal in a copy that {name} has opened in a sandbox ({counts})"

    def _compare_declarations(self, expected: Expected, obstacle: str) -> tuple[list[Finding], str]:
        said = f"note: no copy was compared, because {obstacle.rstrip('.')}."
        risk = "A difference that this misses is found only after the stop, and the run then goes back"
        if "holdfast" in (self._old.product, self._target):  # It declares no fields.
            return [], f"{said} The report comes from the converter alone, which is weaker. {risk}"
        types = sorted({"/".join(route.split("/")[: 1 + route.startswith("auth/")]) for route in self._old.declared})
        declared = self._clusters.on_new("migration_target", declare=types, **self._token)["declared"]
        gone = {item.name for item in self._old.items if expected.leaves(item) or expected.drops(item)}
        found = [
            finding for finding in findings.undeclared(self._old, declared, self._target) if finding.path not in gone
        ]
        return (
            found,
            f"{said} The settings were compared with the fields that the new cluster declares, which is weaker. {risk}",
        )

    def _changed_since(self, suspects: t.Sequence[Finding], report: Report) -> set[Finding]:
        """Return those suspects that clients have caused, by changing the old cluster during the trial."""
        mounts = [item.name for item in self._old.items if item.kind == "mount"]
        skipped = [
            mount
            for mount in mounts
            if not any(finding.path.startswith(mount) for finding in suspects) and mount != "identity/"
        ]
        again = self._inventory({**report, "remove_after": [*(report.get("remove_after") or ()), *skipped]})
        before, after = (
            {(item.kind, item.name): item.fields for item in inventory.items} for inventory in (self._old, again)
        )

        def has_changed(finding: Finding) -> bool:
            first, second = (side.get((finding.kind, finding.path)) for side in (before, after))
            return (
                first != second
                if first is None or second is None
                else first.get(finding.field) != second.get(finding.field)
            )

        return set(filter(has_changed, suspects))

    def _inventory(self, report: Report) -> record.Inventory:
        self._clusters.on_old(
            "migration_proof", state="recorded", path=self._path, run_id="trial", hash_key=self._key, report=report
        )
        return record.load(self._path)


def _all_accepted(report: Report) -> Report:
    """Return the report as if the operator had accepted all that it leaves behind, so that nothing is reported
    twice.
    """
    return {**report, "left_behind": [{**entry, "accepted": True} for entry in report.get("left_behind") or ()]}


def _counts(finding: Finding) -> bool:
    """Return whether a difference between the old cluster and its copy would also appear in the move."""
    return finding.kind != "audit device" and not (finding.field == findings.ADDED and finding.kind in SHORT_LIVED)
