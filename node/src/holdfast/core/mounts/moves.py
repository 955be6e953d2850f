# SPDX-License-Identifier: Apache-2.0
"""Moving a secrets engine or auth method to another path (reference/api.md: Mounts).

A mount's data is stored under its UUID, so one transaction moves it. That transaction also stores a record of the move.
The tokens that the mount issued at its old path are revoked afterwards, by whichever leader finds the record.
"""

from __future__ import annotations

import asyncio
import json
import time
import uuid
from collections.abc import Awaitable, Callable
from dataclasses import replace

from holdfast.barrier.barrier import Barrier
from holdfast.core.mounts.entry import AUTH_PATH, PROTECTED, PROTECTED_AUTH, check_path
from holdfast.core.mounts.inflight import logins_at
from holdfast.core.mounts.table import MountTable
from holdfast.logical.response import ApiError
from holdfast.storage.space_freeing import frees_space
from holdfast.storage.types import StorageError

MOVING_PREFIX = "core/moving/"  # Followed by the ID of a move whose old tokens are still being revoked.
_MOVED_PREFIX = "core/moved/"  # Followed by the ID of a finished move.
_KEEP_STATUS_S = 86_400.0  # Minimum seconds for which the status of a finished move can be read.


class MountMoves:
    """The moves of an unsealed server's mounts. All methods may raise StorageError."""

    def __init__(
        self,
        barrier: Barrier,
        table: MountTable,
        revoke: Callable[[str, str], Awaitable[None]],
        interrupted: Callable[[], None],
    ) -> None:
        """Create the component.

        - `revoke(prefix, accessor)` revokes the tokens that a mount issued below a path.
        - `interrupted()` is called if it is unknown whether a move was stored. `finish` must be run later.
        """
        self._barrier = barrier
        self._table = table
        self._revoke = revoke
        self._interrupted = interrupted
        # Held while tokens are revoked, so that a mount does not return to that path and lose its new tokens.
        self._lock = asyncio.Lock()

    async def begin(self, source: str, target: str) -> str:
        """Move the mount at `source` to `target`, and return the ID of the move. Run `finish` afterwards.

        Both paths end in "/", and start with "auth/" for an auth method. Raises ApiError 400 if the move is invalid.
        """
        _check_paths(source, target)
        table, move_id = self._table, str(uuid.uuid4())
        async with self._lock, table.lock:
            await table.convert()
            mount = table.locate(source)[0]
            item = None if mount is None else await self._barrier.get(mount.entry.key)
            if mount is None or item is None or mount.entry.prefix != source:
                raise ApiError(400, f'no matching mount at "{source}"')
            entry = replace(mount.entry, path=target.removeprefix(AUTH_PATH))
            check_path(entry)
            if (other := table.conflict(entry)) is not None:
                raise ApiError(400, f'path already in use at "{other.prefix}"')
            await table.disable_duplicates(mount.entry)
            record = {"source_mount": source, "target_mount": target, "accessor": entry.accessor}
            puts = {entry.key: entry.to_bytes(), MOVING_PREFIX + move_id: json.dumps(record).encode()}
            try:
                await self._barrier.transaction({entry.key: item.version}, puts)
                await table.refresh(entry.accessor)
            except (asyncio.CancelledError, StorageError):
                self._interrupted()
                raise
        return move_id

    @frees_space
    async def finish(self) -> None:
        """Revoke the tokens that moved mounts issued at their old paths, and record that the moves have succeeded."""
        async with self._lock:
            for move_id in await self._barrier.list(MOVING_PREFIX):
                key = MOVING_PREFIX + move_id
                if (item := await self._barrier.get(key)) is None:
                    continue
                record = json.loads(item.value)
                source, accessor = record["source_mount"], record["accessor"]
                async with self._table.lock:
                    await self._table.refresh(accessor)
                await self._table.running.over(logins_at(source, accessor))
                await self._revoke(source, accessor)
                done = json.dumps({**record, "finished": time.time()}).encode()
                await self._barrier.transaction({key: item.version}, {_MOVED_PREFIX + move_id: done}, (key,))

    async def status(self, move_id: str) -> dict[str, str] | None:
        """Return the two paths and the status of a move, or None if the ID is unknown."""
        for prefix, status in ((MOVING_PREFIX, "in-progress"), (_MOVED_PREFIX, "success")):
            if (item := await self._barrier.get(prefix + move_id)) is not None:
                record = json.loads(item.value)
                return {
                    "source_mount": record["source_mount"],
                    "target_mount": record["target_mount"],
                    "status": status,
                }
        return None

    @frees_space
    async def periodic(self) -> None:
        """Delete the records of moves that finished more than a day ago."""
        for move_id in await self._barrier.list(_MOVED_PREFIX):
            await asyncio.sleep(0)
            item = await self._barrier.get(_MOVED_PREFIX + move_id)
            if item is not None and json.loads(item.value)["finished"] + _KEEP_STATUS_S < time.time():
                await self._barrier.transaction({}, {}, (_MOVED_PREFIX + move_id,))


def _check_paths(source: str, target: str) -> None:
    """Raise ApiError 400 if a path is reserved, if no request could reach `target`, or if only one is below "auth/"."""
    if not target.isprintable() or {"", ".", ".."} & set(target[:-1].split("/")):
        raise ApiError(
            400, 'invalid destination mount: use printable characters, and no segment that is empty, "." or ".."'
        )
    auth = source.startswith(AUTH_PATH)
    if auth and not target.startswith(AUTH_PATH):
        raise ApiError(400, f'cannot remount auth mount to non-auth mount "{target}"')
    protected = tuple(AUTH_PATH + path for path in PROTECTED_AUTH) if auth else PROTECTED
    if source.startswith(protected):
        raise ApiError(400, f'cannot remount "{source}"')
    if target.startswith(protected):
        raise ApiError(400, f'cannot remount to destination "{target}"')
