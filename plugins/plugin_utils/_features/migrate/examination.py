# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The examination of both clusters before a migration.

It collects every reason against the move, and changes nothing.
"""

from __future__ import annotations

import tempfile

from ....module_utils._base.errors import RaftError
from ....module_utils._base.products import KINDS
from ....module_utils._base.symptoms import UNREACHED
from ....module_utils._cluster.snapshot import compatibility, conversion
from ....module_utils._features.migrate import findings, tls12
from ..._actions import converter
from ..._plan.modules import raft_info
from ..._plan.plan import Options
from ..restore import steps
from . import activity, rules, server_work
from .audit import AuditMove
from .clusters import Clusters, token_of
from .plan import MigrationPlan
from .trial import OpenCopy, Trial, describe_not_compared


class Examination:
    """One examination. Raises RaftError if the clusters cannot be examined."""

    def __init__(self, clusters: Clusters, open_copy: OpenCopy) -> None:
        self._clusters = clusters
        self._open_copy = open_copy
        old = clusters.old
        new = clusters.new
        api = steps.restore(new, clusters.on_new, {})["api"]
        self._token = {**token_of(new), "token_file": api["token_file"], "token_command": api["token_command"]}
        old_info = raft_info(clusters.on_old, tolerate=True, probe=False)
        new_info = raft_info(clusters.on_new, tolerate=True, probe=False, **self._token)
        error = (
            rules.cluster_error(old, old_info)
            or rules.cluster_error(new, new_info)
            or rules.format_error(old, old_info)
            or rules.format_error(new, new_info)
        )
        if error:
            raise RaftError(error, UNREACHED)
        self._source = old_info.nodes[0].product
        self._target = new_info.nodes[0].product
        if converts(self._source, self._target):
            converter.check_controller()
        self._refusals: list[str] = []
        self._notes: list[str] = []
        self._known_secrets: Options | None = None

    def result(self) -> MigrationPlan:
        """Return the lines of the report, and `refusal` with the reasons against the move, or an empty one."""
        clusters = self._clusters
        old = self._clusters.old
        new = self._clusters.new
        target = clusters.on_new(server_work.read_new_cluster, **self._token)
        types = target.types
        facts = self._facts(target.contents)
        key_errors = rules.key_errors(old, new, facts)
        self._refusals = [*rules.target_errors(new, facts), *key_errors]
        report = None
        if key_errors:
            self._notes.append("note: the data can be examined only when the new cluster can open it")
        else:
            # The trial reads all secrets, so this first check leaves them out.
            first_report = clusters.check(self._target, types, {"count": 0, "large": []})
            with tempfile.TemporaryDirectory(prefix="holdfast-") as directory:
                try:
                    trial = Trial(clusters, directory, first_report, self._token)
                    report = self._with_secrets(first_report, types, trial.known_secrets)
                    report = self._try(trial, report, directory)
                except RaftError as exc:
                    self._refusals.append(f"The trial of the move failed: {exc}")
        report = report or clusters.check(self._target, types, None)
        audit = AuditMove.of(old, new, KINDS[self._target], report)
        refusals = [*self._refusals, *audit.refusals(), conversion.refusal(report)]
        admissions = (report.get("admits_tls12", {}), target.admits_tls12)
        if new.variables.text("holdfast_node_tls_min_version") != "tls13":
            refusals.append(tls12.refusal(*admissions))
        reasons = [refusal.rstrip(".") for refusal in refusals if refusal]
        return {
            "summary": [
                f"from {old.name} ({self._source}) to {new.name} ({self._target})",
                *conversion.describe(report),
                *self._notes,
                *audit.notes(),
                *tls12.notes(*admissions),
                "stop all writers first: a write between the last snapshot and the stop of the old cluster does not "
                "move",
            ],
            "target_types": types,
            "known_secrets": self._known_secrets,
            "audit_devices": audit.arriving(),
            "findings": report["findings"],
            "refusal": ". ".join(reasons),
        }

    def _facts(self, contents: list[str]) -> rules.Facts:
        clusters = self._clusters
        seal_key = self._clusters.new.seal_key or None
        stored = raft_info(
            clusters.on_old, tolerate=True, probe=False, token="", token_file=clusters.keys, token_command=[]
        )
        return rules.Facts(
            old_proofs=clusters.on_old("raft_keys_info", shares_file=clusters.keys, seal_key_file=seal_key),
            new_proofs=clusters.on_new("raft_keys_info", seal_key_file=seal_key, **self._token),
            contents=contents,
            keeps_token=bool(stored.members) or token_of(clusters.old) == token_of(clusters.new),
        )

    def _with_secrets(self, report: conversion.Report, types: Options, known_secrets: Options) -> conversion.Report:
        """Complete a report that has left out the secrets."""
        self._known_secrets = known_secrets
        if known_secrets["large"]:
            return self._clusters.check(self._target, types, known_secrets)
        return {**report, "moves": {**report["moves"], "secrets": known_secrets["count"]}}

    def _try(self, trial: Trial, report: conversion.Report, directory: str) -> conversion.Report:
        """Return the report with what the converter and the trial find.

        A failure of the trial is added to the refusals.
        """
        clusters = self._clusters
        snapshot = f"{directory}/old.snap"
        self._notes += trial.notes
        clusters.on_old("raft_snapshot", path=snapshot, allow_ephemeral=True)
        if converts(self._source, self._target):
            original = snapshot
            snapshot = f"{directory}/new.snap"
            converted = clusters.convert(original, self._target, dest=snapshot)
            lost_logins = [finding.entry(report["accepted"]) for finding in findings.lost_logins(converted)]
            report = merged(report, {**converted, "findings": lost_logins})
            if missing := [entry["name"] for entry in converted["left_behind"] if not entry["accepted"]]:
                converted = clusters.convert(original, self._target, missing, dest=snapshot)
            if converted["refusals"]:
                self._notes.append("note: a copy can be compared only when the snapshot can be converted")
                return report
        try:
            differences, note = trial.compare(self._open_copy, snapshot, report)
        except RaftError as exc:
            self._refusals.append(f"{self._target} has failed on a copy of the old cluster's data: {exc}")
            return report
        self._notes.append(note)
        if trial.not_compared:
            self._notes.append(describe_not_compared(trial.not_compared))
        new_entries = [difference.entry(report["accepted"]) for difference in differences]
        entries = {entry["name"]: entry for entry in (*report["findings"], *new_entries)}
        used = {*entries, *activity.LOSSES}
        if unused := [name for name in clusters.leave_behind if findings.is_name(name) and name not in used]:
            self._notes.append(
                f"note: holdfast_leave_behind accepts differences that were not found: {', '.join(unused)}"
            )
        return {**report, "findings": list(entries.values())}


def converts(source: str, target: str) -> bool:
    """Return whether a move between these products needs the converter."""
    return compatibility.needs_conversion(KINDS.get(source), KINDS.get(target))


def merged(checked: conversion.Report, converted: conversion.Report) -> conversion.Report:
    """Combine the reports of migration_check and of the converter.

    Lists are joined, and otherwise the converter's entries count.
    """
    report = {**checked, **converted}
    for name, value in converted.items():
        if isinstance(value, list) and isinstance(checked.get(name), list):
            report[name] = value + [item for item in checked[name] if item not in value]
    return report
