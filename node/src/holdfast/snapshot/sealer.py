# SPDX-License-Identifier: Apache-2.0
"""The interface to the seal that snapshots need. The core implements it."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Protocol

Check = Callable[[], Awaitable[list[str]]]


class Sealer(Protocol):
    """Encryption with the seal key, in protobuf BlobInfo format. It raises ApiError(503) on a sealed server."""

    async def seal_wrap(self, data: bytes) -> bytes:
        """Return `data` encrypted with the seal key."""

    async def seal_open(self, blob: bytes) -> bytes:
        """Return the plaintext of a blob. Raises ValueError if it was encrypted with another seal key."""

    async def watch_keys(self) -> Check:
        """Record the cluster's unseal or recovery key and its seal type before a snapshot restore.

        Return a function to call after the restore, which returns warnings if the restore changed which keys are valid.
        """
