# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The drop-in files of another tool's unit, which would override ours because it has the same name.

Each gives way to a placeholder without settings. A file in /etc is renamed for that. One of a package stays, because
systemd prefers a file of the same name in /etc. The files themselves are the record, so every step can be repeated.
"""

from __future__ import annotations

import glob
import os
import typing as t

from ..._base import durable
from ..._host.configuration import unit_file
from ..._host.configuration.config import InstancePaths
from ..._host.facts import text_of


class DropIns:
    """The drop-ins of one unit. `loaded` are those that systemd lists for it."""

    def __init__(self, paths: InstancePaths, loaded: t.Sequence[str]) -> None:
        self._unit = paths.unit
        self._directory = f"{paths.unit_file}.d"
        # This includes system.control, where `systemctl set-property` writes.
        self._local_prefix = os.path.dirname(paths.unit_file)
        self._suffix = f".{paths.unit}.before-adoption"
        self._loaded = loaded

    def originals(self, old_unit: str) -> list[str]:
        """Return the files with the settings of the old unit's drop-ins, in the order in which systemd applies them."""
        return [self._original(file) for file in self._effective(old_unit)]

    def replaced_originals(self, old_unit: str) -> list[str]:
        """Return only those of `originals` that have given way to a placeholder."""
        return [self._original(file) for file in self._effective(old_unit) if self._original(file) != file]

    def obstacles(self, old_unit: str) -> list[str]:
        """Return the reasons why a drop-in could not be replaced and restored."""
        errors = self.conflicts()
        for file in self._effective(old_unit):
            if file.startswith("/run/"):
                errors.append(f"its drop-in {file} lasts only until a reboot. Move it to {self._directory}")
            elif os.path.islink(file) and not os.path.exists(file):
                errors.append(f"its drop-in {file} is a link to nothing. Remove it")
        return errors

    def conflicts(self) -> list[str]:
        """Return an error for each placeholder that somebody has edited or overwritten."""
        return [
            f"its drop-in {file} was changed after {file}{self._suffix} was set aside. Delete one of the two"
            for file in self._renamed()
            if self._is_edited(file)
        ]

    def changed_files(self) -> list[str]:
        """Return the renamed originals, and then the placeholders."""
        return [*(file + self._suffix for file in self._renamed()), *self._placeholders()]

    def replace(self, old_unit: str) -> None:
        """Put a placeholder in the place of each drop-in."""
        for file in self._effective(old_unit):
            if self._named_original(file):
                continue
            is_shared = os.path.dirname(file).endswith("-.service.d")  # It applies to all units with that prefix.
            if file.startswith(self._local_prefix) and not is_shared:
                placeholder = file
                original = file + self._suffix
                if not os.path.lexists(original):
                    durable.publish(file, original)
            else:
                placeholder = os.path.join(self._directory, os.path.basename(file))
                original = file
                durable.make_directories(self._directory, 0o755)
            text = f"{unit_file.PLACEHOLDER.format(unit=self._unit)}{original}\n"
            durable.write(placeholder, text.encode(), 0o644)

    def restore(self) -> None:
        """Put the originals back. An edited placeholder stays, and so does its original."""
        for file in self._renamed():
            if not self._is_edited(file):
                durable.publish(file + self._suffix, file)
        for file in self._placeholders():
            durable.remove(file)

    def _effective(self, old_unit: str) -> list[str]:
        """Return the drop-ins by their usual paths. Of those with the same name, only one counts.

        The directories are read too, because systemd may not have loaded the latest files. Empty files are left out,
        and so are those for all services, which apply to our unit as they did to the old one.
        """
        renamed = self._renamed()
        candidates = [
            *(file for file in self._loaded if ".control/" in file),
            *renamed,
            *glob.glob(f"{glob.escape(self._directory)}/*.conf"),
            *(file for file in self._loaded if "/service.d/" not in file),
            *glob.glob(f"{glob.escape(old_unit)}.d/*.conf"),
        ]
        files: dict[str, str] = {}
        for file in candidates:
            if os.path.lexists(file) or file in renamed:
                files.setdefault(os.path.basename(file), file)
        return [file for _name, file in sorted(files.items()) if file in renamed or not _is_empty(file)]

    def _original(self, file: str) -> str:
        if os.path.lexists(file + self._suffix):
            return file + self._suffix
        return self._named_original(file) or file

    def _named_original(self, file: str) -> str:
        return unit_file.original_of(text_of(file), self._unit)

    def _is_edited(self, file: str) -> bool:
        return os.path.lexists(file) and not self._named_original(file)

    def _renamed(self) -> list[str]:
        """Return the usual paths of the renamed drop-ins."""
        return [file[: -len(self._suffix)] for file in self._local_files(f"*.conf{self._suffix}")]

    def _placeholders(self) -> list[str]:
        return [file for file in self._local_files("*.conf") if self._named_original(file)]

    def _local_files(self, pattern: str) -> list[str]:
        return sorted(glob.glob(f"{glob.escape(self._local_prefix)}*/*.service.d/{pattern}"))


def _is_empty(file: str) -> bool:
    return os.path.exists(file) and os.path.getsize(file) == 0
