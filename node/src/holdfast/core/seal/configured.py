# SPDX-License-Identifier: Apache-2.0
"""The seals in this server's configuration."""

from __future__ import annotations

from holdfast.seals.registry import SHAMIR
from holdfast.seals.types import AutoSeal, Seal, SealError


class ConfiguredSeals:
    """The seal that the cluster is to have, and the old one that it may still have (`disabled`); None for unseal shares.

    Each is opened when it is first needed.
    """

    def __init__(self, wanted: AutoSeal | None = None, old: AutoSeal | None = None) -> None:
        self.kind = wanted.kind if wanted is not None else SHAMIR
        self.wanted, self.old = wanted, old
        self._configured = {seal.kind: seal for seal in (old, wanted) if seal is not None}
        self._opened: dict[str, Seal] = {}

    @property
    def keys(self) -> tuple[str, ...]:
        """What this server can open, for the others (`ServerHealth.seals`); first what it would seal with."""
        auto = [key for seal in (self.wanted, self.old) if seal is not None for key in seal.keys]
        return (SHAMIR, *auto) if self.wanted is None else tuple(auto)

    def changes_from(self, kind: str) -> bool:
        """Whether a cluster whose seal is of `kind` is to get another one, and this server can open both."""
        return kind != self.kind and (kind == SHAMIR or kind in self._configured)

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
