# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The record of what a server has made of declared values that it does not return as written (docs/decisions/0028).

It is a secret in the cluster, so that every controller has it. For each such field it holds a hash of the declared
value together with the server's. The field is in place for as long as neither has changed.
"""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import json
import secrets
import typing as t

from ..._base.errors import Forbidden, NotFound, Refused
from ..._http.client import Client
from . import mounts, spelling
from .change import Change

MOUNT = "holdfast-config/"
PATH = f"{MOUNT}record"
DESCRIPTION = "how this cluster stores the values of holdfast_config"
MAX_CHARACTERS = 900_000  # Servers store 1 MiB in a secret.


class Record:
    """The record of the cluster or namespace that `client` talks to. `table` has its mounts."""

    def __init__(self, client: Client, table: mounts.Table) -> None:
        self._client = client
        self._mount = table.get(MOUNT)
        stored: t.Mapping[str, str] = {}
        if self._mount:
            # Only a run that needs the record needs a permission for it.
            with contextlib.suppress(Forbidden, NotFound):
                stored = client.get(PATH).data
        self._salt = stored.get("salt") or secrets.token_hex()
        self._hashes: dict[str, dict[str, str]] = json.loads(stored.get("hashes") or "{}")  # By path and field.
        self._changed: list[str] = []

    def _hash(self, change: Change, name: str) -> str:
        wanted = change.entry.data
        hashed_parts = [
            self._salt,
            change.entry.path,
            name,
            wanted.get(name),
            spelling.stored_forms(name, wanted, change.actual or {}),
        ]
        return hashlib.sha256(json.dumps(hashed_parts, sort_keys=True, default=str).encode()).hexdigest()[:24]

    def knows(self, path: str) -> bool:
        """Return whether any field of an object is noted."""
        return bool(self._hashes.get(path))

    def has(self, change: Change, name: str) -> bool:
        """Return whether a field is as it was after it was last written."""
        known = self._hashes.get(change.entry.path, {}).get(name)
        return known is not None and known == self._hash(change, name)

    def applied(self, change: Change) -> Change:
        """Return a comparison without the fields that only seem to differ."""
        known = self._hashes.get(change.entry.path)
        if not known or change.actual is None or not change.entry.present:
            return change
        # A field that the server does not return looks equal once the entry empties it.
        omitted = [name for name in known if name in change.entry.data and name not in change.actual]
        candidates = list(change.fields)
        candidates += [name for name in omitted if name not in change.fields]
        differing = [name for name in candidates if not self.has(change, name)]
        return dataclasses.replace(change, fields=differing)

    def keep(self, change: Change, names: t.Iterable[str]) -> None:
        """Note that an object has just been written, and that these fields of it are in place although they differ."""
        path = change.entry.path
        hashes = {name: self._hash(change, name) for name in names}
        if hashes != self._hashes.get(path, {}):
            self._hashes[path] = hashes
            self._changed.append(path)

    def save(self) -> None:
        """Store the record if it has changed. Raise RaftError if that is impossible."""
        if not self._changed:
            return
        text = json.dumps({path: hashes for path, hashes in self._hashes.items() if hashes}, separators=(",", ":"))
        reason = f"the server does not return {self._changed[0]} as it is declared, which must be noted in {PATH}"
        if self._mount and self._mount.get("description") != DESCRIPTION:
            raise Refused(f"{reason}, but {MOUNT} is a mount of your own. Move it")
        if len(text) > MAX_CHARACTERS:
            raise Refused(f"{reason}, but that record is full. Declare more values as the server returns them")
        try:
            if not self._mount:
                self._client.put(f"sys/mounts/{MOUNT.rstrip('/')}", {"type": "kv", "description": DESCRIPTION})
                self._mount = {"description": DESCRIPTION}
            self._client.put(PATH, {"salt": self._salt, "hashes": text})
        except Forbidden as exc:
            exc.args = (f"{reason}; {exc}",)
            raise
        self._changed.clear()
