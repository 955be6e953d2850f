# SPDX-License-Identifier: Apache-2.0
"""Handlers that save and restore snapshots: `sys/storage/raft/snapshot`, `snapshot-force` and `snapshot-status`.

`snapshot-status` is specific to holdfast. Bodies are streamed in both directions, with no size limit (reference/api.md:
Snapshots and restores).
"""

from __future__ import annotations

import re
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator

from holdfast.barrier.key_upgrades import UPGRADES
from holdfast.core.core import HoldfastCore
from holdfast.core.metrics import LAST_SNAPSHOT_KEY
from holdfast.core.request import BodyFormat, Namespaces, Request
from holdfast.core.router import Route
from holdfast.core.seal.rekey_response import RESPONSE_KEY
from holdfast.logical.response import ApiError, Operation, Response, unsupported_path
from holdfast.snapshot.archive import SnapshotError
from holdfast.snapshot.restore import Restorer
from holdfast.snapshot.save import archive_stream
from holdfast.storage.types import SnapshotSource

_READ, _UPDATE = Operation.READ, Operation.UPDATE
_HEADERS = ((b"content-type", b"application/gzip"), (b"content-disposition", b"attachment"))
# Keys that are excluded from snapshots. Saving a snapshot must not change the contents of the next one, and a snapshot
# must not let an old key reveal a newer one.
_EXCLUDED_PREFIXES = (LAST_SNAPSHOT_KEY, UPGRADES, RESPONSE_KEY)
_UNQUOTABLE = re.compile(rb'[^ -~]|["\\]')  # Bytes that a quoted string in an HTTP header cannot contain.


def _restorer(core: HoldfastCore) -> Restorer:
    if core.ha_only:
        raise ApiError(400, "raft storage is not in use")
    if core.restorer is None:
        raise unsupported_path()
    return core.restorer


async def _save(core: HoldfastCore, request: Request) -> Response:
    restorer = _restorer(core)
    source = _FilteredSource(await restorer.snapshots.open())
    # A Range header is ignored, but shows that the client does not want a full backup.
    taken, is_backup = time.time(), b"range" not in request.headers

    async def saved() -> None:
        if is_backup:
            await core.metrics.snapshot_saved(taken)

    stream = archive_stream(source, restorer.sealer)
    try:
        # A failure this early can still be reported as an error instead of a truncated download.
        first = await anext(stream)
    except BaseException:
        source.close()
        raise
    return Response(stream=_Download(first, stream, source, saved), headers=_HEADERS)


class _FilteredSource:
    """A wrapper around a snapshot source that omits the storage keys that must not be saved (`_EXCLUDED_PREFIXES`)."""

    def __init__(self, source: SnapshotSource) -> None:
        self._source = source
        self.index, self.term = source.index, source.term
        self.servers, self.configuration_index = source.servers, source.configuration_index

    def entries(self) -> Iterator[tuple[str, bytes]]:
        return (entry for entry in self._source.entries() if not entry[0].startswith(_EXCLUDED_PREFIXES))

    def close(self) -> None:
        self._source.close()


class _Download:
    """The response body of a snapshot download, which streams the archive in chunks.

    It calls `saved` once the whole archive has been read. Closing the stream also closes the snapshot source.
    """

    def __init__(
        self,
        first: bytes,
        stream: AsyncGenerator[bytes, None],
        source: SnapshotSource,
        saved: Callable[[], Awaitable[None]],
    ) -> None:
        self._first: bytes | None = first
        self._stream = stream
        self._source = source
        self._saved = saved

    def __aiter__(self) -> _Download:
        return self

    async def __anext__(self) -> bytes:
        if self._first is not None:
            first, self._first = self._first, None
            return first
        piece = await anext(self._stream, None)
        if piece is None:
            await self._saved()
            raise StopAsyncIteration
        return piece

    async def aclose(self) -> None:
        await self._stream.aclose()
        self._source.close()


async def _restore(core: HoldfastCore, request: Request) -> Response | None:
    return await _replace(core, request, force=False)


async def _restore_force(core: HoldfastCore, request: Request) -> Response | None:
    return await _replace(core, request, force=True)


async def _replace(core: HoldfastCore, request: Request, *, force: bool) -> Response | None:
    restorer, stream = _restorer(core), request.stream
    assert stream is not None
    try:
        await restorer.restore(stream, force)
    except SnapshotError as error:
        raise ApiError(400, str(error)) from None
    warnings = [*restorer.status.warnings, *await core.state_warnings()]
    # Clients expect 204 after restoring another cluster's snapshot. That has no body, so send the warnings as headers.
    if warnings and core.sealed():
        headers = tuple((b"warning", b'299 - "%b"' % _UNQUOTABLE.sub(b"?", text.encode())) for text in warnings)
        return Response(status=204, bare=True, headers=headers)
    return Response(warnings=warnings) if warnings else None


async def _status(core: HoldfastCore, _: Request) -> Response:
    """Return the status of the leader's last restore, with any warnings about the restored state."""
    status = _restorer(core).status
    return Response(status.body(), warnings=[*status.warnings, *await core.state_warnings()] or None)


ROUTES = (
    Route(
        "sys/storage/raft/snapshot",
        {_READ: _save, _UPDATE: _restore},
        "Save a snapshot, or restore one that was sealed with this cluster's key.",
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.STREAM,
    ),
    Route(
        "sys/storage/raft/snapshot-force",
        {_UPDATE: _restore_force},
        "Restore a snapshot regardless of the key that it was sealed with.",
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.STREAM,
    ),
    Route(
        "sys/storage/raft/snapshot-status",
        {_READ: _status},
        "Read the status of the leader's last restore.",
        namespaces=Namespaces.ROOT_ONLY,
    ),
)
