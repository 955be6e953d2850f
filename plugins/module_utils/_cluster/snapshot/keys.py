# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The search for a snapshot's keys among the files of the controller."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import os
import typing as t

from ..._base.errors import KeyStoreError
from ..seal.blocks import PREVIOUS_KEY_FILE
from ..seal.key_parser import shares_in
from ..seal.key_sources import from_file, saved_key_files, seal_key_from_file
from .metadata import SnapshotContents


@dataclasses.dataclass
class StoredKeys:
    """The key files that may open the snapshot with these `contents`."""

    contents: SnapshotContents
    seal_key_file: str
    directories: t.Sequence[str]  # where keys for old snapshots may be saved
    cluster_shares_file: str = ""

    def cluster_shares(self) -> t.Sequence[str]:
        """Return the cluster's unseal keys, which also open its own snapshots, or none if they cannot be read."""
        try:
            return shares_in(from_file(self.cluster_shares_file)) if self.cluster_shares_file else []
        except KeyStoreError:
            return []

    def static_keys(self) -> list[bytes]:
        """Return the seal keys to try on the snapshot, or none if its seal is not static."""
        if self.contents.seal_type != "static":
            return []
        return list(self.seal_keys.values())

    @functools.cached_property
    def seal_keys(self) -> dict[str, bytes]:
        """Return the controller's static seal keys by path: the current key, the previous one, then older ones."""
        if not self.seal_key_file:
            return {}
        keys = {self.seal_key_file: seal_key_from_file(self.seal_key_file)}
        for path in [self.previous_key_file, *saved_key_files(self.directories, "seal.key")]:
            with contextlib.suppress(KeyStoreError):
                keys[path] = seal_key_from_file(path)
        return keys

    @property
    def previous_key_file(self) -> str:
        return os.path.join(os.path.dirname(self.seal_key_file), PREVIOUS_KEY_FILE)

    @property
    def opening_key_file(self) -> str:
        """Return the path of the first file whose static seal key decrypts the snapshot, or "" if there is none."""
        for path, key in self.seal_keys.items():
            if self.contents.opens_with_seal_key(key):
                return path
        return ""

    def servers_have(self, key_file: str) -> bool:
        """Return whether the servers are configured with the static seal key in this file."""
        return key_file in (self.seal_key_file, self.previous_key_file)

    def advice(self) -> str:
        """Return advice on how to supply the snapshot's keys, naming the saved files that have or may have them."""
        verdicts = {}
        for path in saved_key_files(self.directories):
            try:
                verdicts[path] = self.contents.accepts(shares_in(from_file(path)), list(self.seal_keys.values()))
            except KeyStoreError:
                verdicts[path] = None
        advice = "Give the snapshot's keys with shares_file (in the playbook restore: holdfast_restore_shares_file)."
        if proven := [path for path, verdict in verdicts.items() if verdict]:
            return f"{advice} They are in {proven[-1]}."
        untried = [path for path, verdict in verdicts.items() if verdict is None]
        return f"{advice} They may be in {', '.join(untried)}." if untried else advice
