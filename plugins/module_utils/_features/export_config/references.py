# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The references of exported entries to what an empty cluster lacks. This module does no I/O."""

from __future__ import annotations

import dataclasses
import re

from ..configure import mounts
from ..configure.entries import Entry, Fields, texts_in

ANY_ISSUER = ("", "*", "default")
WORD = re.compile(r"[\w-]+")


@dataclasses.dataclass
class Targets:
    """The objects that entries may refer to, but that an export does not create.

    `generated` has the path of each object by its generated ID, and `issuer_names` each issuer's name by its ID.
    """

    generated: dict[str, str] = dataclasses.field(default_factory=dict)
    issuer_names: dict[str, str] = dataclasses.field(default_factory=dict)
    namespaces: list[str] = dataclasses.field(default_factory=list)
    plugin_mounts: list[str] = dataclasses.field(default_factory=list)

    def add(self, path: str, actual: Fields) -> None:
        """Note the generated IDs of an object."""
        for name in ("id", "issuer_id", "key_id", "client_id", "accessor"):
            if actual.get(name):
                self.generated[actual[name]] = path
        if actual.get("issuer_id") and actual.get("issuer_name"):
            self.issuer_names[actual["issuer_id"]] = actual["issuer_name"]

    def with_issuer_name(self, entry: Entry) -> Entry:
        """Return an entry that refers to its issuer by name, if that has one."""
        name = self.issuer_names.get(str(entry.data.get("issuer_ref")))
        return dataclasses.replace(entry, data={**entry.data, "issuer_ref": name}) if name else entry

    def obstacle(self, entry: Entry) -> str:
        """Return what an empty cluster needs before it accepts an entry, or "" if it needs nothing."""
        if set(texts_in(entry.data.get("allowed_issuers"))).difference(ANY_ISSUER):
            return "the issuers in allowed_issuers"
        location = mounts.prefix_of(entry) if entry.is_mount else entry.path
        if entry.path.startswith("sys/quotas/"):
            location = entry.data.get("path", "")
        if location.startswith(tuple(self.namespaces)):
            return "its namespace"
        return "its plugin" if location.startswith(tuple(self.plugin_mounts)) else ""

    def notes(self, entry: Entry) -> dict[str, str]:
        """Return why each field that an empty cluster accepts would not work there."""
        notes = {}
        for name, value in entry.data.items():
            words = WORD.findall(" ".join(texts_in(value)))
            owners = [self.generated[word] for word in words if word in self.generated]
            if owners:
                notes[name] = f"it has the generated ID of {owners[0]}; replace that in another cluster"
            elif name == "issuer_ref" and value not in ANY_ISSUER:
                notes[name] = f"it needs the issuer {value}; in another cluster, declare a CA with that issuer_name"
            elif entry.path.endswith("/config/cluster"):
                notes[name] = "it is an address of this cluster; check it for another one"
        return {f"{entry.path} ({name})": note for name, note in notes.items()}
