# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The recovery of a secret into a mount of KV version 2."""

from __future__ import annotations

import shlex

from ..._base.errors import ApiError, Forbidden
from . import history, values
from .extract import SavedSecret
from .live import LiveCluster
from .objects import DELETED, DIFFERENT, EQUAL, Conflict, Needs, Recoverable, checked_write
from .values import Fields

PLACEHOLDER = "{}"  # The value of a version that only uses up a number.


class VersionedSecret(Recoverable):
    """A secret in a mount of KV version 2. `compare` and `plan` decide everything, so that --check can report it.

    `is_copy` means that it has another path in the snapshot.
    """

    def __init__(self, name: str, mount: str, saved: SavedSecret, is_copy: bool) -> None:
        super().__init__(name)
        self.mount = mount
        self._saved = saved
        self._is_copy = is_copy
        self._values = {int(number or 1): value for number, value in saved["versions"].items()}
        self._newest = max(self._values, default=0)
        self.has_value = bool(self._values)

        # The secret in the cluster.
        self._metadata: Fields = {}
        self._current = 0
        self._is_resumed = False

        # The writes.
        self._new_numbers = history.new_numbers(list(self._values), 0) if self._values else {}
        self._undeletes = False
        self._may_destroy = True
        self._interim_settings: Fields = {}  # They apply while the versions are written.
        self._final_settings: Fields = {}
        self._last_removed = 0  # The highest version that max_versions is known to remove.

    @property
    def listed_path(self) -> str:
        return self._path("metadata")

    def _path(self, endpoint: str) -> str:
        return f"{self.mount}{endpoint}/{self.name[len(self.mount) :]}"

    def _read(self, live: LiveCluster, number: int) -> str:
        version = live.read(self._path("data"), f"?version={number}")
        return "" if version is None else values.text(version["data"])

    def _read_metadata(self, live: LiveCluster) -> Fields:
        return live.read(self._path("metadata")) or {}

    def _is_in_snapshot(self, number: int) -> bool:
        """Return whether the snapshot knows this version. A secret that was created again has the same numbers."""
        created = self._saved["created"].get(str(number))
        return bool(created) and created == self._metadata["versions"][str(number)].get("created_time")

    def _planned_values(self) -> dict[int, str]:
        return {new: self._values[old] for old, new in self._new_numbers.items()}

    @property
    def _last_number(self) -> int:
        return max(self._new_numbers.values(), default=0)

    def compare(self, live: LiveCluster, resumes: bool) -> None:
        self._metadata = self._read_metadata(live)
        if not self._metadata:
            return
        self._current = self._metadata["current_version"]
        changed_settings = values.changes(values.settings(self._metadata), self._saved["settings"])
        is_incomplete = self._current < self._last_number or bool(changed_settings)
        if not self._values:
            self.state = EQUAL
        elif resumes and is_incomplete and self._is_begun(live):
            self._is_resumed = True
        elif self._current:
            self._compare_current_version(live)
        if self.state == EQUAL and changed_settings:
            self.state = DIFFERENT
        self._note_differences("settings", changed_settings)

    def _is_begun(self, live: LiveCluster) -> bool:
        """Return whether the cluster has nothing but the first of the versions to recover."""
        if self._current > self._last_number:
            return False
        survivors = history.surviving_numbers(self._metadata)
        if self._current == self._last_number and self._current not in survivors:
            return False
        planned = self._planned_values()
        return all(self._read(live, number) == planned.get(number, PLACEHOLDER) for number in survivors)

    def _compare_current_version(self, live: LiveCluster) -> None:
        saved_value = self._values[self._newest]
        live_value = self._read(live, self._current)
        self._new_numbers = history.new_numbers(list(self._values), self._current, self._is_copy)
        if live_value == saved_value:
            self.state = EQUAL
            self._new_numbers = {}
            self._note_lost_versions()
        elif live_value:
            self.state = DIFFERENT
            self._note_differences("keys", values.differing_keys(live_value, saved_value))
        else:
            self.state = DELETED
            self._compare_deleted_secret(live)

    def _note_lost_versions(self) -> None:
        lost_numbers = sorted(set(self._values) - set(history.surviving_numbers(self._metadata)))
        if lost_numbers and not self._is_copy:
            self.notes.append(f"the cluster lacks {history.describe(lost_numbers)}, which holdfast_items_to can copy")

    def _compare_deleted_secret(self, live: LiveCluster) -> None:
        """Look for a value that the cluster can still return."""
        survivors = history.surviving_numbers(self._metadata)
        for number in reversed(survivors):
            if self._is_in_snapshot(number):
                break
            value = self._read(live, number)
            if value == self._values[self._newest]:
                break
            if value not in (PLACEHOLDER, self._values.get(number)):  # An earlier recovery writes those.
                self.obstacle = self._advice_for_newer_version(number, is_readable=bool(value))
                self.notes.append(f"version {number} is newer than the snapshot")
                return
        if not self._is_in_snapshot(self._current):
            self.notes.append(f"the newer version {self._current} is destroyed")
        elif self._current == self._newest and self._current in survivors and live.may_update(self._path("undelete")):
            self._undeletes = True
            self._new_numbers = {}

    def _advice_for_newer_version(self, number: int, is_readable: bool) -> str:
        name = shlex.quote(self.name)
        commands = []
        if not is_readable:
            commands.append(f"`bao kv undelete -versions={number} {name}`")
        if number != self._current:
            commands.append(f"`bao kv rollback -version={number} {name}`")
        return f"bring it back with {' and '.join(commands)}"

    def plan(self, live: LiveCluster, overwrite: bool, mount_settings: Fields | None) -> None:
        """Plan the writes of a secret that is due. `mount_settings` is None if the token may not read them."""
        self._plan_settings(live, overwrite, mount_settings)
        if not self.is_due(overwrite):
            return
        last_at_risk = self._last_number - history.kept_count(self._interim_settings, mount_settings)
        is_certain = history.is_kept_count_certain(self._interim_settings, mount_settings)
        if is_certain:
            self._last_removed = last_at_risk
        if self._undeletes:
            self.notes.append(f"by undeleting version {self._current}")
        renumbered = [f"{old} is now {new}" for old, new in self._new_numbers.items() if old != new]
        if renumbered and "" not in self._saved["versions"]:
            self.notes.append(f"version {', '.join(renumbered)}")

        numbers = {*history.surviving_numbers(self._metadata), *self._new_numbers.values()}
        if dropped := sorted(number for number in numbers if number <= last_at_risk):
            verb = "removes" if is_certain else "may remove"
            self.notes.append(f"max_versions {verb} {history.describe(dropped)}")
        if self._placeholders() and live.may_update(self._path("destroy")) is False:
            self._leave_placeholders()
        expires = "delete_version_after" in {**(mount_settings or {}), **self._interim_settings}
        if expires and (self._new_numbers or self._undeletes):
            self.notes.append("delete_version_after starts again")

    def _plan_settings(self, live: LiveCluster, overwrite: bool, mount_settings: Fields | None) -> None:
        live_settings = values.settings(self._metadata)
        history_settings = self._settings_for_history(mount_settings)
        is_new = not self._metadata or (self._is_resumed and live_settings == history_settings)
        self._final_settings = self._saved["settings"] if overwrite or is_new else live_settings
        self._interim_settings = self._final_settings

        survivors = history.surviving_numbers(self._metadata)
        adds_one_version = self._last_number == self._current + 1
        if is_new:
            interim_settings = history_settings
        elif survivors and not (overwrite and adds_one_version):
            interim_settings = self._settings_that_keep(survivors[0], self._final_settings, mount_settings)
        else:
            return
        if interim_settings == self._final_settings:
            return
        if live.may_update(self._path("metadata")) is not False:
            self._interim_settings = interim_settings
        elif not is_new and not self._is_resumed:
            self.obstacle = (
                f"a new version could remove version {survivors[0]}: raise the secret's max_versions, or use "
                "`bao kv undelete` if the current version is only deleted"
            )

    def _settings_for_history(self, mount_settings: Fields | None) -> Fields:
        """Return the saved settings, without the limits that were set after the saved versions were written."""
        settings = dict(self._saved["settings"])
        if not self._new_numbers:
            return settings
        if not self._saved["expires"]:
            settings.pop("delete_version_after", None)
        return self._settings_that_keep(min(self._new_numbers.values()), settings, mount_settings)

    def _settings_that_keep(self, oldest: int, settings: Fields, mount_settings: Fields | None) -> Fields:
        """Return `settings`, with a higher max_versions if the writes could remove the version `oldest`."""
        count = self._last_number - oldest + 1
        if count <= history.kept_count(settings, mount_settings):
            return settings
        return {**settings, "max_versions": max(count, history.DEFAULT_MAX_VERSIONS)}

    def _placeholders(self) -> list[int]:
        """Return the numbers to skip, and those that an interrupted run has written but not destroyed."""
        numbers = list(range(self._current + 1, self._last_number))
        if self._is_resumed:
            numbers = history.surviving_numbers(self._metadata) + numbers
        planned = self._planned_values()
        return [number for number in numbers if number not in planned]

    def _leave_placeholders(self) -> None:
        self._may_destroy = False
        if kept := [number for number in self._placeholders() if number > self._last_removed]:
            reason = f"the token may not update {self._path('destroy')}"
            self.notes.append(f"{history.describe(kept)} left empty and not destroyed, because {reason}")

    def _first_settings(self) -> Fields:
        """Return the fields to write before the versions."""
        settings = values.changes(values.settings(self._metadata), self._interim_settings)
        if settings or self._metadata or self._values:
            return settings
        return {"max_versions": 0}  # An empty request would store nothing.

    @property
    def _settings_are_optional(self) -> bool:
        """Return whether the secret is new, and has no settings apart from an interim max_versions."""
        return self.has_value and not self._metadata and not self._final_settings

    def needs(self) -> Needs:
        needs: Needs = {}
        exists = bool(self._metadata)
        if self._first_settings() and not self._settings_are_optional:
            needs[self._path("metadata")] = ["read", "update" if exists else "create"]
            exists = True  # The settings are written first, which creates the secret.
        if not self._new_numbers:
            return needs

        if exists:
            needs[self._path("data")] = ["read", "update"]
        elif self._last_number == 1:
            needs[self._path("data")] = ["read", "create"]
        else:
            needs[self._path("data")] = ["read", "create", "update"]
        return needs

    def write(self, live: LiveCluster) -> None:
        settings = self._first_settings()
        # Check-and-set notices no undeletion and no new history of the same length. Vault lacks it for metadata.
        if (self._metadata or settings) and self._read_metadata(live) != self._metadata:
            raise Conflict
        if settings:
            self._write_first_settings(live, settings)
        if self._undeletes:
            live.write(self._path("undelete"), {"versions": [self._current]})
            if not self._read(live, self._current):  # The request also succeeds for a version that is gone.
                raise Conflict
        try:
            self._write_versions(live)
        except (Conflict, ApiError):
            self._write_final_settings(live)
            raise
        self._write_final_settings(live)

    def _write_versions(self, live: LiveCluster) -> None:
        planned = self._planned_values()
        for number in sorted([*planned, *self._placeholders()]):
            if number > self._current:
                self._write_version(live, planned.get(number, PLACEHOLDER), number)
            if number not in planned and self._may_destroy:
                try:
                    live.write(self._path("destroy"), {"versions": [number]})
                except Forbidden:
                    self._leave_placeholders()

    def _write_version(self, live: LiveCluster, value: str, number: int) -> None:
        body = f'{{"options":{{"cas":{number - 1}}},"data":{value}}}'
        checked_write(live, self._path("data"), body, lambda: self._read(live, number) == value)
        self.is_begun = True
        if value != PLACEHOLDER:  # A later version may remove this one, so it is read now.
            self._check_value(f"version {number}", self._read(live, number), value)

    def _write_first_settings(self, live: LiveCluster, settings: Fields) -> None:
        try:
            self._write_settings(live, settings, self._metadata)
        except Forbidden:
            if not self._settings_are_optional:
                raise
            self._interim_settings = {}
            self.notes.append("the mount's max_versions may remove older versions")

    def _write_final_settings(self, live: LiveCluster) -> None:
        """Replace the interim settings, apart from those that somebody has changed since."""
        pending = values.changes(self._interim_settings, self._final_settings)
        if not pending:
            return
        metadata = self._read_metadata(live)
        changed_by_others = values.changes(values.settings(metadata), self._interim_settings)
        settings = {name: value for name, value in pending.items() if name not in changed_by_others}
        if metadata and settings:
            self._write_settings(live, settings, metadata)

    def _write_settings(self, live: LiveCluster, settings: Fields, metadata: Fields) -> None:
        wanted = values.settings({**metadata, **settings})

        def differences() -> Fields:
            return values.changes(values.settings(self._read_metadata(live)), wanted)

        body = {**settings, "metadata_cas": metadata.get("current_metadata_version", 0)}
        checked_write(live, self._path("metadata"), body, lambda: not differences())
        self._note_misstored("the settings", [name for name in differences() if name in settings])
