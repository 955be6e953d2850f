# SPDX-License-Identifier: Apache-2.0
"""The seals in this server's configuration."""

from __future__ import annotations

from holdfast.seals.registry import SHAMIR
from holdfast.seals.types import AutoSeal, Seal, SealError


class ConfiguredSeals:
    """The auto-unseal seals in this server's configuration. Each is opened on first use.

    - `wanted`: the seal that the cluster should use, or None for a Shamir seal.
    - `old`: the seal marked `disabled`, which the cluster may still use until it is migrated.
    """

    def __init__(self, wanted: AutoSeal | None = None, old: AutoSeal | None = None) -> None:
        self.kind = wanted.kind if wanted is not None else SHAMIR
        self.wanted, self.old = wanted, old
        self._configured = {seal.kind: seal for seal in (old, wanted) if seal is not None}
        self._opened: dict[str, Seal] = {}

    @property
    def keys(self) -> tuple[str, ...]:
        """Return the IDs of the seal keys that this server can use, starting with the one that it would encrypt with.

        They are reported to the other servers in `ServerHealth.seals`.
        """
        auto = [key for seal in (self.wanted, self.old) if seal is not None for key in seal.keys]
        return (SHAMIR, *auto) if self.wanted is None else tuple(auto)

    def changes_from(self, kind: str) -> bool:
        """Return whether this server is configured to migrate from the seal type `kind` to another one.

        Unless `kind` is Shamir, the configuration must still have a block for it.
        """
        return kind != self.kind and (kind == SHAMIR or kind in self._configured)

    async def usable(self, kind: str) -> Seal:
        """Return the auto-unseal seal of type `kind`, opening it if necessary.

        Raises SealError if it is not configured, and SealUnavailable if it cannot be opened now.
        """
        if kind not in self._opened:
            if kind not in self._configured:
                raise SealError(
                    f'the cluster has the seal "{kind}", and this server\'s configuration has no block for it'
                )
            self._opened[kind] = await self._configured[kind].open()
        return self._opened[kind]

    async def check_files(self, kind: str) -> None:
        """Raise SealUnavailable if a restart could not open this seal, for example because its key file is gone."""
        await (await self._configured[kind].open()).close()

    async def close(self) -> None:
        """Close all open seals when the server shuts down."""
        for seal in self._opened.values():
            await seal.close()
        self._opened.clear()
