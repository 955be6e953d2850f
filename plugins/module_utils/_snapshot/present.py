# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of a running cluster's records from a snapshot that is not saved."""

from __future__ import annotations

import contextlib

from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import RAFT
from ansible_collections.holdfast.raft.plugins.module_utils._errors import ArchiveError, RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._snapshot.archive import StateScanner, StopReading
from ansible_collections.holdfast.raft.plugins.module_utils._snapshot.metadata import SnapshotContents


def present_state(leader: Client) -> SnapshotContents | None:
    """Download the start of a snapshot from the leader, and return its seal configuration and encrypted root key.

    Return None if they cannot be read.
    """
    contents = SnapshotContents(leader.url)

    def collect(piece: bytes) -> None:
        contents.glance(piece)
        if contents.provable:  # Records are sorted by name, so all seal records have arrived by now.
            raise StopReading

    with contextlib.suppress(StopReading, RaftError):
        leader.download(f"{RAFT}/snapshot", StateScanner(collect).feed, only_start=True)
    return contents if contents.provable else None


def read_whole(leader: Client, contents: SnapshotContents) -> None:
    """Pass the leader's whole state to `contents`, without the download counting as a backup.

    Raise RaftError if that fails.
    """
    scanner = StateScanner(contents.feed)
    with contextlib.suppress(StopReading):
        leader.download(f"{RAFT}/snapshot", scanner.feed, only_start=True)
    if not scanner.is_complete:
        raise ArchiveError(f"the snapshot of {leader.url} ended early")
