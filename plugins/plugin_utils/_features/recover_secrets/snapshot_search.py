# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The search through the stored snapshots, from the newest backwards, for the items to recover."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import time
import typing as t

from ....module_utils._base.errors import ArchiveError, RaftError
from ....module_utils._base.text import shortened
from ....module_utils._cluster.backup.schedule import Schedule
from ....module_utils._cluster.snapshot.archive import as_saved
from ....module_utils._features.drill.report import ARCHIVE_ONLY, FAILED, PASSED
from ....module_utils._features.recover_secrets import transfer
from ....module_utils._features.recover_secrets.extract import SavedItem, current_version
from ..._actions.controller import Values
from ..drill import inputs
from ..drill.sandbox_host import SandboxHost

ALTERNATIVE = (
    "Restore it into a separate cluster with the same seal, and copy the secrets from there (see "
    "docs/operate/recover-secrets.md)"
)


class Snapshot(t.NamedTuple):
    """A snapshot that was tried.

    If it could not be read, `error` says why. `older` names the earlier ones, newest first.
    """

    file: str
    made: int = 0
    older: t.Sequence[str] = ()
    items: t.Mapping[str, SavedItem] = {}
    error: str = ""
    is_damaged: bool = False
    history_warnings: t.Sequence[str] = ()

    def __str__(self) -> str:
        if not self.made:
            return self.file
        return self.file + time.strftime(" of %Y-%m-%d %H:%M:%S UTC", time.gmtime(self.made))


# Takes a snapshot's name, or "" for the first one, and the items to read.
Open = t.Callable[[str, t.Sequence[str]], Snapshot]


def search(
    open_snapshot: Open, items: t.Sequence[str], limit: int, warn: t.Callable[[str], None]
) -> dict[str, Snapshot]:
    """Return the newest snapshot that has each item. Raise RaftError if `limit` snapshots do not have them all.

    An empty mount, or metadata without versions, counts only if no snapshot has a value there. It may have been created
    again after the loss.
    """
    chosen: dict[str, Snapshot] = {}
    hints = dict.fromkeys(items, "")  # For the items that are still sought.
    names = [""]
    tried = []
    obstacle = ""
    first = Snapshot("")
    for position, name in enumerate(names):
        snapshot = open_snapshot(name, list(hints))
        if not name:
            first = snapshot
            for warning in first.history_warnings:
                warn(warning)
            names += snapshot.older[: limit - 1]
            if snapshot.older[limit - 1 :]:
                obstacle = "To try older snapshots, raise holdfast_items_max_snapshots, or set holdfast_items_before"
        if snapshot.is_damaged and len(names) > 1:
            warn(f"{snapshot.file} was skipped: {snapshot.error}")
            continue
        if snapshot.error:
            obstacle = f"{snapshot.file} cannot be opened: {snapshot.error}" if snapshot.file else snapshot.error
            break
        # Only the first one comes with these lists.
        snapshot = snapshot._replace(older=first.older[position:], history_warnings=first.history_warnings)
        tried.append(snapshot)
        for item, content in snapshot.items.items():
            if "absent" in content:
                hints[item] = hints[item] or content["absent"]
            elif _has_values(content):
                _warn_of_newer_versions(item, tried, warn)
                chosen[item] = snapshot
                del hints[item]
            else:
                chosen.setdefault(item, snapshot)
        if not hints:
            return chosen
    if not tried:
        raise RaftError(obstacle or "all stored snapshots are damaged")
    lacking = {item: hint for item, hint in hints.items() if item not in chosen}
    if lacking:
        raise RaftError(_lacking_error(lacking, tried, obstacle))
    if obstacle:
        warn(f"no snapshot that was read has secrets in {', '.join(hints)}. {obstacle}")
    return chosen


def _has_values(content: SavedItem) -> bool:
    """Return whether an item ends the search. An older value must not take the place of an unreadable one."""
    if content.get("policies") or content.get("unreadable"):
        return True
    return any(secret["versions"] for secret in content.get("secrets", {}).values())


def _warn_of_newer_versions(item: str, tried: t.Sequence[Snapshot], warn: t.Callable[[str], None]) -> None:
    """Warn of the secrets that were changed after the last of the `tried` snapshots, and only then deleted."""
    *newer_snapshots, chosen = tried
    outdated = set()
    secrets = chosen.items[item].get("secrets", {})
    for snapshot in newer_snapshots:
        for name, number in snapshot.items[item].get("deleted", {}).items():
            if name in secrets and number != current_version(secrets[name]):
                outdated.add(name)
    if outdated:
        warn(
            f"{chosen.file} does not have the last value of {shortened(sorted(outdated), 10)}: a newer snapshot has a "
            "later version, which is deleted. Check that the older value is still valid"
        )


def _lacking_error(hints: t.Mapping[str, str], tried: t.Sequence[Snapshot], obstacle: str) -> str:
    """Name the items that no snapshot has, each with its hint, and what ended the search."""
    labels = [f"{item} ({hint})" if hint else item for item, hint in hints.items()]
    if len(tried) == 1:
        message = f"{tried[0]} does not have {', '.join(labels)}"
    else:
        message = f"none of {len(tried)} snapshots, back to {tried[-1]}, has {', '.join(labels)}"
    return f"{message}. {obstacle}" if obstacle else message


@dataclasses.dataclass
class Opener:
    """An opener of snapshots in the drill's sandbox. `options` are named as those of raft_drill.

    `keys` has the sets of keys to try, because the search may pass a rekey.
    """

    host: SandboxHost
    options: Values
    keys: list[Values]
    before: int

    def open(self, name: str, items: t.Sequence[str]) -> Snapshot:
        options = {**self.options, "snapshot": name or self.options["snapshot"]}
        path = ""
        selection = None
        if not options["schedule"]:
            path, selection = inputs.local_snapshot(options, self.before)
        try:
            saved_file = as_saved(path) if path else contextlib.nullcontext("")
            with saved_file as file:
                report = self._run(file, os.path.basename(path) or options["snapshot"], items)
        except ArchiveError as exc:
            report = {"verdict": FAILED, "file": os.path.basename(path), "reason": str(exc), "damaged": True}
        older = selection.older if selection else report.get("older", ())
        warnings = selection.history_warnings if selection else report.get("history_warnings", ())
        snapshot = Snapshot(report["file"], report.get("made", 0), older, history_warnings=warnings)
        if report["verdict"] == PASSED:
            return snapshot._replace(items=report["result"])
        advice = f". {ALTERNATIVE}" if report["verdict"] == ARCHIVE_ONLY else ""
        return snapshot._replace(error=report["reason"] + advice, is_damaged=report.get("damaged", False))

    def _run(self, file: str, name: str, items: t.Sequence[str]) -> Values:
        options = self.options
        failures = []
        for keys in list(self.keys):
            key = transfer.new_key()
            report = self.host.run(
                file,
                cluster=options["cluster_name"],
                snapshot=name,
                before=self.before,
                timeout=options["timeout"],
                running=options["cluster_id"],
                lineage=options["lineage"],
                elsewhere=options["elsewhere"],
                schedule=dataclasses.asdict(Schedule.parse(options["schedule"])) if options["schedule"] else None,
                seal={kind: block for kind, block in options["seal"].items() if kind != "static"},
                inside="_features.recover_secrets.extract",
                task={"items": items, "key": key},
                **keys,
            )
            if report["verdict"] == PASSED:
                self.keys.sort(key=keys.__ne__)  # The next snapshot probably has the same keys.
                return {**report, "result": transfer.decrypt(key, report["result"])}
            failures.append(report)
            if report["verdict"] != FAILED or report.get("damaged") or report["version"]:  # Other keys cannot help.
                return report
        return failures[0]
