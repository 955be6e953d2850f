# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of a running cluster's records from a snapshot that is not saved."""

from __future__ import annotations

import contextlib
import time

from ..._base.errors import ArchiveError, Forbidden, NotFound, NotPossible, RaftError
from ..._http.client import Client
from ..session import RAFT
from .archive import StateScanner, StopReading
from .metadata import SnapshotContents

RETRY_DELAY_S = 1.0  # A leader takes no snapshot while it applies a change of the membership.


def present_state(leader: Client) -> SnapshotContents | None:
    """Return the result of `read_start`, or None if there is none. The caller must be safe without it."""
    try:
        return _download_start(leader)
    except RaftError:
        return None


def read_start(leader: Client) -> SnapshotContents:
    """Download the start of a snapshot from the leader, and return its seal configuration and encrypted root key.

    Raise NotPossible if the permission or the feature is missing, and RaftError if the leader fails twice.
    """
    try:
        return _download_start(leader)
    except NotPossible:
        raise
    except RaftError:
        time.sleep(RETRY_DELAY_S)
    return _download_start(leader)


def _download_start(leader: Client) -> SnapshotContents:
    contents = SnapshotContents(leader.url)

    def collect(piece: bytes) -> None:
        contents.glance(piece)
        if contents.provable:  # Records are sorted by name, so all seal records have arrived by now.
            raise StopReading

    scanner = StateScanner(collect)
    try:
        with contextlib.suppress(StopReading):
            leader.download(f"{RAFT}/snapshot", scanner.feed, only_start=True)
    except Forbidden:
        raise NotPossible("the token may not read a snapshot") from None
    except NotFound:
        raise NotPossible("the server offers no snapshots") from None
    if contents.provable:
        return contents
    if scanner.is_complete:
        raise NotPossible("the snapshot has no encrypted root key")
    raise ArchiveError(f"the snapshot of {leader.url} ended early")


def read_whole(leader: Client, contents: SnapshotContents) -> None:
    """Pass the leader's whole state to `contents`, without the download counting as a backup.

    Raise RaftError if that fails.
    """
    scanner = StateScanner(contents.feed)
    with contextlib.suppress(StopReading):
        leader.download(f"{RAFT}/snapshot", scanner.feed, only_start=True)
    if not scanner.is_complete:
        raise ArchiveError(f"the snapshot of {leader.url} ended early")
