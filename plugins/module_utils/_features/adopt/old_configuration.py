# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The settings in an old server's configuration files, without what else lies in their directory."""

from __future__ import annotations

import dataclasses
import os
import re
import typing as t

from ..._base import hcl
from ..._base.errors import RaftError
from ..._host import facts
from ..._host.configuration import rendering
from ..._host.configuration.known_settings import TOP_LEVEL

# The names under which `operator init`, the API and other tools save keys. No server reads them.
SAVED_KEYS = re.compile(r"(unseal|recovery)_?(key|share)|root_?token|^(keys|shares)(_|$)")


@dataclasses.dataclass
class OldConfiguration:
    """The configuration of a server that another tool has installed.

    - `files`, `items`: the files that configure the server, and their settings.
    - `files_by_setting`: the files that have each top-level setting.
    - `ignored_names`: the top-level names that were left out, because the server ignores them.
    - `notes`: a line for each file of which something was left out.
    - `obstacles`: a line for each file that was left out, but would keep the old unit from starting.
    """

    files: list[str] = dataclasses.field(default_factory=list)
    items: list[hcl.Item] = dataclasses.field(default_factory=list, repr=False)
    files_by_setting: dict[str, list[str]] = dataclasses.field(default_factory=dict)
    ignored_names: set[str] = dataclasses.field(default_factory=set, repr=False)
    notes: list[str] = dataclasses.field(default_factory=list)
    obstacles: list[str] = dataclasses.field(default_factory=list)

    @classmethod
    def read(cls, paths: t.Sequence[str]) -> OldConfiguration:
        """Read the files and directories of the `-config` flags. Raise RaftError if a configuration is not legible."""
        files: list[str] = []
        for path in paths:
            files += facts.configuration_files_in(path.rstrip("/")) if os.path.isdir(path) else [path]
        configuration = cls()
        errors = []
        for file in dict.fromkeys(files):
            if not os.access(file, os.R_OK):
                errors.append(f"{file} is missing or unreadable")
                continue
            try:
                configuration._add(file, is_named=file in paths)
            except RaftError as exc:
                errors.append(f"{file}: {exc}")
        if errors:
            raise RaftError(f"its configuration cannot be read: {'; '.join(errors)}")
        return configuration

    def _add(self, file: str, is_named: bool) -> None:
        """Add the settings of a file. One that `is_named` on the command line is meant as a configuration."""
        text = facts.text_of(file)
        try:
            items = hcl.read(text)
        except RaftError:
            if is_named or any(token.text.lower() in TOP_LEVEL for token in hcl.tokens(text)):
                raise
            self.obstacles.append(
                f"{file} is no configuration, and was left out. The old unit cannot start with it, so move it away"
            )
            return
        known_items = [item for item in items if item.name in TOP_LEVEL]
        if items and not known_items and not is_named:
            self.notes.append(f"{file} is no configuration, and was left out. If it has keys, move it off the host")
            self.ignored_names.update(item.name for item in items)
            return
        if any(SAVED_KEYS.search(item.name) for item in hcl.walk(item for item in items if item not in known_items)):
            self.notes.append(
                f"{file} has saved keys, so only its known settings were kept. Move the keys off the host"
            )
            self.ignored_names.update(item.name for item in items if item not in known_items)
            items = tuple(known_items)
        self.files.append(file)
        self.items += items
        for name in dict.fromkeys(rendering.OLD_NAMES.get(item.name, item.name) for item in items):
            self.files_by_setting.setdefault(name, []).append(file)
