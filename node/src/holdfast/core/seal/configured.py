# SPDX-License-Identifier: Apache-2.0
"""The seals in this server's configuration, and the seal that an unsealed server's cluster has now."""

from __future__ import annotations

from typing import TYPE_CHECKING

from holdfast.barrier.keyring import BarrierError
from holdfast.core import snapshot_sealer
from holdfast.core.errors import sealed, translate
from holdfast.seals.registry import SHARED
from holdfast.seals.types import AutoSeal, Seal, SealAway, SealError
from holdfast.snapshot.sealer import Check

if TYPE_CHECKING:
    from holdfast.core.core import HoldfastCore


class OwnSeals:
    """The seal that the cluster is to have, and the old one that it may still have (`disabled`); None for unseal shares.

    Each is opened when it is first needed.
    """

    def __init__(self, wanted: AutoSeal | None = None, old: AutoSeal | None = None) -> None:
        self.kind = wanted.kind if wanted is not None else SHARED
        self.wanted, self.old = wanted, old
        self._configured = {seal.kind: seal for seal in (old, wanted) if seal is not None}
        self._opened: dict[str, Seal] = {}

    @property
    def keys(self) -> tuple[str, ...]:
        """What this server can open, for the others (`ServerHealth.seals`); first what it would seal with."""
        auto = [key for seal in (self.wanted, self.old) if seal is not None for key in seal.keys]
        return (SHARED, *auto) if self.wanted is None else tuple(auto)

    def changes_from(self, kind: str) -> bool:
        """Whether a cluster whose seal is of `kind` is to get another one, and this server can open both."""
        return kind != self.kind and (kind == SHARED or kind in self._configured)

    async def usable(self, kind: str) -> Seal:
        """The auto-unseal seal of this kind. Raises SealError where there is none, and SealAway."""
        if kind not in self._opened:
            if kind not in self._configured:
                raise SealError(
                    f'the cluster has the seal "{kind}", and this server\'s configuration has no block for it'
                )
            self._opened[kind] = await self._configured[kind].open()
        return self._opened[kind]

    async def check_files(self, kind: str) -> None:
        """Raise SealAway if a restart could not open this seal, for example because its key file is gone."""
        await (await self._configured[kind].open()).close()

    async def close(self) -> None:
        """The server is stopping."""
        for seal in self._opened.values():
            await seal.close()
        self._opened.clear()


class CurrentSeal:
    """Seals snapshots (snapshot.sealer.Sealer) with the seal that the cluster has now."""

    def __init__(self, core: HoldfastCore) -> None:
        self._core = core

    async def seal_wrap(self, data: bytes) -> bytes:
        """`data` sealed: a BlobInfo, as in SHA256SUMS.sealed. Raises ApiError 503 when the server is sealed, and SealAway."""
        return await (await self._current()).wrap(data)

    async def seal_open(self, blob: bytes) -> bytes:
        """The plaintext of a blob of `seal_wrap`. Raises ValueError when another seal made it, ApiError 503 when nobody can tell."""
        try:
            return bytes(await (await self._current()).unwrap(blob))
        except SealAway as error:
            raise translate(error) from None

    async def watch_keys(self) -> Check:
        """See `Sealer.watch_keys`."""
        return await snapshot_sealer.watch(self._core)

    async def _current(self) -> Seal:
        opened = self._core.opened
        if opened is None:
            raise sealed()
        try:
            return await opened.seal()
        except BarrierError as error:
            raise self._core.translate(error) from None
