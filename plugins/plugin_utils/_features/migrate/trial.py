# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The trial of a migration: a copy of the old cluster is opened in the new product, and compared with the original.

See decision 41.
"""

from __future__ import annotations

import functools
import secrets
import time
import typing as t

from ....module_utils._base.errors import Refused
from ....module_utils._base.text import counted
from ....module_utils._cluster.snapshot.conversion import Report
from ....module_utils._features.migrate import findings, record, tables
from ....module_utils._features.migrate.comparison import Comparison, Expected
from ....module_utils._features.migrate.findings import Finding
from ..._plan.plan import ModuleResult, Options
from . import activity, server_work
from .clusters import Clusters

# Opens a snapshot in a sandbox on a new host, and returns the result of migrate/copy.py for the task. Raises Refused
# if it cannot.
OpenCopy = t.Callable[[Clusters, str, Options], ModuleResult]
# Clients create these all the time, so the snapshot may have some that no inventory of the old cluster has.
SHORT_LIVED = ("token", "secret ID", "secret", "entity", "certificate", "revocation")
AUDIT = "sys/audit"  # The copy's devices are disabled.


class Trial:
    """One trial, with its files in `directory`.

    It takes the old cluster's inventory at once, so create it before the snapshot.

    `report` is the result of migration_check, and `token` has the options for the new cluster's token.
    `not_compared` has the mounts and namespaces whose contents the proof will not compare.
    """

    def __init__(self, clusters: Clusters, directory: str, report: Report, token: Options) -> None:
        self._clusters = clusters
        self._path = f"{directory}/inventory"
        self._token = token
        self._key = secrets.token_hex()
        self._target = str(report["to"])
        self.known_secrets: Options = self._record(_all_accepted(report))["known_secrets"]
        self._old = record.load(self._path)
        self.not_compared = {*self._old.settings_only, *self._old.sealed}
        self.notes = activity.notes(self._old, report)

    def compare(self, open_copy: OpenCopy, snapshot: str, report: Report) -> tuple[list[Finding], str]:
        """Return the findings for `snapshot`, and a line that says how they were found.

        `report` announces the snapshot's losses.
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
        copy = record.unpack(result["inventory"])
        self.not_compared.update(copy.sealed)
        comparison = Comparison(self._old, copy, expected, time.time())
        broken = {path: reason for path, reason in result["unreadable"].items() if not path.startswith(AUDIT)}
        # The converter changes these settings to keep a behaviour.
        converted = expected.accepted - set(report["accepted"])
        differences = []
        for finding in comparison.findings:
            if _affects_move(finding) and finding.path not in broken and finding.name not in converted:
                differences.append(finding)
        if suspects := [finding for finding in differences if finding.name not in expected.accepted]:
            changed = self._changed_since(suspects, report)
            differences = [finding for finding in differences if finding not in changed]
        name = tables.NAMES[self._target]
        for path, reason in sorted(broken.items()):
            differences.append(Finding("path", path, findings.UNUSABLE, f"In {name}, it {reason}."))
        return differences, f"equal in a copy that {name} has opened in a sandbox ({counted(comparison.counts)})"

    def _compare_declarations(self, expected: Expected, obstacle: str) -> tuple[list[Finding], str]:
        note = f"note: no copy was compared, because {obstacle.rstrip('.')}."
        risk = "A difference that this misses is found only after the stop, and the run then goes back"
        if "holdfast" in (self._old.product, self._target):  # It declares no fields.
            return [], f"{note} The report comes from the converter alone, which is weaker. {risk}"
        types = sorted({_mount_type(route) for route in self._old.declared})
        declared = self._clusters.on_new(functools.partial(server_work.read_declared, types=types), **self._token)
        gone = {item.name for item in self._old.items if expected.leaves(item) or expected.drops(item)}
        undeclared = findings.undeclared(self._old, declared, self._target)
        differences = [finding for finding in undeclared if finding.path not in gone]
        method = "The settings were compared with the fields that the new cluster declares, which is weaker."
        return differences, f"{note} {method} {risk}"

    def _changed_since(self, suspects: t.Sequence[Finding], report: Report) -> set[Finding]:
        """Return those suspects that clients have caused, by changing the old cluster during the trial."""
        mounts = [item.name for item in self._old.items if item.kind == "mount"]
        skipped = list(report.get("remove_after") or ())
        for mount in mounts:
            has_suspects = any(finding.path.startswith(mount) for finding in suspects)
            if not has_suspects and not mount.endswith("identity/"):
                skipped.append(mount)
        self._record({**report, "remove_after": skipped})
        current = record.load(self._path)
        before = {(item.kind, item.name): item.fields for item in self._old.items}
        after = {(item.kind, item.name): item.fields for item in current.items}

        def has_changed(finding: Finding) -> bool:
            old_fields = before.get((finding.kind, finding.path))
            new_fields = after.get((finding.kind, finding.path))
            if old_fields is None or new_fields is None:
                return old_fields != new_fields
            return old_fields.get(finding.field) != new_fields.get(finding.field)

        return set(filter(has_changed, suspects))

    def _record(self, report: Report) -> ModuleResult:
        return self._clusters.on_old(
            "migration_proof", state="recorded", path=self._path, run_id="trial", hash_key=self._key, report=report
        )


def describe_not_compared(paths: t.Iterable[str]) -> str:
    return f"not compared, so test them yourself: the contents of {', '.join(sorted(paths))}"


def _all_accepted(report: Report) -> Report:
    """Return the report with all that it leaves behind marked as accepted, so that nothing is reported twice."""
    accepted = [{**entry, "accepted": True} for entry in report.get("left_behind") or ()]
    return {**report, "left_behind": accepted}


def _mount_type(route: str) -> str:
    """Return the type with which a route begins, such as `pki` or `auth/approle`."""
    length = 2 if route.startswith("auth/") else 1
    return "/".join(route.split("/")[:length])


def _affects_move(finding: Finding) -> bool:
    """Return whether a difference between the old cluster and its copy would also appear in the move."""
    if finding.field == findings.ADDED and finding.kind in SHORT_LIVED:
        return False
    return finding.kind != "audit device"
