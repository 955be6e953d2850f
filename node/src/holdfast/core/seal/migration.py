# SPDX-License-Identifier: Apache-2.0
"""The leader's part in another seal, or another key of the same one: what the seal protects is sealed anew.

One transaction does it, so every server finds the old form or the new one, wherever a change is interrupted. It waits until every
server has said that it can open the new form: none is shut out that is restarted with its old configuration. The root key and
the data key are replaced too, since an old snapshot gives both to whoever has the old seal.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Mapping
from typing import NamedTuple

from holdfast.barrier.barrier import Barrier
from holdfast.barrier.keyring import Keyring
from holdfast.barrier.memory import Key
from holdfast.core.seal.configured import ConfiguredSeals
from holdfast.core.seal.rotation import KeyRotation
from holdfast.core.upgrade_guard import OTHER_KEYS
from holdfast.seals.registry import SHAMIR, seal_of_shares
from holdfast.seals.types import (
    RECOVERY_CONFIG_KEY,
    RECOVERY_KEY_KEY,
    SEAL_CONFIG_KEY,
    SEAL_KEY_KEY,
    UNSEAL_KEYS_KEY,
    Seal,
    SealConfig,
    SealError,
    seal_root_key,
)
from holdfast.storage.types import ABSENT, Item, PreconditionFailed, RaftMembership, Storage

_PAUSE = 1.0  # seconds between two looks whether what it waits for has come
_READ = (SEAL_CONFIG_KEY, UNSEAL_KEYS_KEY, RECOVERY_CONFIG_KEY, RECOVERY_KEY_KEY, SEAL_KEY_KEY)


class _NotReady(Exception):
    """What has to happen first."""


class _NewSeal(NamedTuple):
    """A seal and the values to store with it. `unseal_key` is None under auto-unseal."""

    seal: Seal
    values: dict[str, bytes]
    unseal_key: Key | None


class SealMigration:
    """Of an unsealed server. `agreed`: its operators have unsealed it for a change to another kind of seal (`migrate`)."""

    def __init__(
        self,
        storage: Storage,
        barrier: Barrier,
        data_keys: KeyRotation,
        seals: ConfiguredSeals,
        cluster: RaftMembership | None,
        logger: logging.Logger,
        *,
        agreed: bool,
    ) -> None:
        self._storage = storage
        self._barrier = barrier
        self._data_keys = data_keys
        self._seals = seals
        self._cluster = cluster
        self._logger = logger
        self._agreed = agreed

    async def run(self) -> None:
        """Return when what is stored has the seal of this server's configuration, with its present key. Raises StorageError."""
        told = ""
        while True:
            try:
                return await self._once()
            except (_NotReady, SealError) as error:
                if str(error) != told:
                    told = str(error)
                    self._logger.warning("the seal is not changed yet: %s", told)
            except PreconditionFailed:  # a rekey, for one, was quicker
                continue
            await asyncio.sleep(_PAUSE)

    async def _once(self) -> None:
        stored = {key: item for key in _READ if (item := await self._storage.get(key)) is not None}
        if SEAL_CONFIG_KEY not in stored:
            return
        config, kind = SealConfig.from_bytes(stored[SEAL_CONFIG_KEY].value), self._seals.kind
        if config.type == kind:
            if kind == SHAMIR or await self._current(stored):
                return
        elif not (self._agreed and self._seals.changes_from(config.type)):
            return
        self._wait_for_the_others()
        seal, puts, unseal_key = await (self._to_shares(stored) if kind == SHAMIR else self._to_auto(stored, config))

        async def values(keyring: Keyring) -> dict[str, bytes]:
            inside = {SEAL_KEY_KEY: keyring.encrypt(SEAL_KEY_KEY, unseal_key)} if unseal_key is not None else {}
            return {**puts, **inside, UNSEAL_KEYS_KEY: await seal_root_key(seal, keyring.root_key)}

        unused = (RECOVERY_CONFIG_KEY, RECOVERY_KEY_KEY) if kind == SHAMIR else (SEAL_KEY_KEY, RECOVERY_KEY_KEY)
        before = {key: stored[key].version if key in stored else ABSENT for key in _READ}
        why = "the seal has a new key" if config.type == kind else "the seal was migrated"
        await self._data_keys.change(
            Keyring.renewed, values, before, [key for key in unused if key not in puts], why=why
        )
        await self._data_keys.settle()
        what = f"its new key {self._mark()}" if config.type == kind else f"the seal {kind}, instead of {config.type}"
        self._logger.info("the root key is protected by %s", what)
        if kind == SHAMIR:
            self._logger.warning(
                "the recovery keys are the unseal keys now, and the old seal can read them from an old snapshot: "
                "run a rekey to shut the old seal out"
            )

    async def _current(self, stored: Mapping[str, Item]) -> bool:
        seal = await self._seals.usable(self._seals.kind)
        blobs = [stored[key].value for key in (UNSEAL_KEYS_KEY, RECOVERY_KEY_KEY) if key in stored]
        return all([await seal.current(blob) for blob in blobs])

    def _mark(self) -> str:
        return next(iter(self._seals.keys), "")

    def _wait_for_the_others(self) -> None:
        """Raises _NotYet while a server would be shut out."""
        if self._cluster is None:
            return
        if self._cluster.format < OTHER_KEYS:
            raise _NotReady("the upgrade has to be finished first (holdfast operator raft finish-upgrade)")
        state = self._cluster.autopilot_state()
        able = {server.node_id for server in state.servers if self._mark() in server.seals} if state else set()
        lacking = sorted(server.node_id for server in self._cluster.servers() if server.node_id not in able)
        if lacking:
            raise _NotReady(
                f"{', '.join(lacking)} cannot open {self._mark()} yet: give each of these servers the seal block of this one and "
                "restart it, or remove it from the cluster"
            )

    async def _to_auto(self, stored: Mapping[str, Item], config: SealConfig) -> _NewSeal:
        """The keepers of the unseal shares keep recovery shares then, and those of recovery shares keep them."""
        seal = await self._seals.usable(self._seals.kind)
        if config.type == SHAMIR:
            holders, key = config, await self._barrier.secret(SEAL_KEY_KEY)
        else:
            holders, key = _holders(stored), await self._recovery_key(stored, await self._seals.usable(config.type))
        values = {
            SEAL_CONFIG_KEY: SealConfig(1, 1, seal.kind).to_bytes(),
            RECOVERY_CONFIG_KEY: SealConfig(holders.shares, holders.threshold).to_bytes(),
            **({RECOVERY_KEY_KEY: await seal.wrap(key)} if key is not None else {}),
        }
        return _NewSeal(seal, values, None)

    async def _to_shares(self, stored: Mapping[str, Item]) -> _NewSeal:
        """The recovery shares unseal then."""
        old = SealConfig.from_bytes(stored[SEAL_CONFIG_KEY].value)
        key = await self._recovery_key(stored, await self._seals.usable(old.type))
        if key is None:
            raise _NotReady("there are no recovery shares, which would become the unseal shares: make some first")
        return _NewSeal(seal_of_shares(key), {SEAL_CONFIG_KEY: _holders(stored).to_bytes()}, key)

    async def _recovery_key(self, stored: Mapping[str, Item], seal: Seal) -> Key | None:
        item = stored.get(RECOVERY_KEY_KEY)
        return Key(await seal.unwrap(item.value)) if item is not None else None


def _holders(stored: Mapping[str, Item]) -> SealConfig:
    item = stored.get(RECOVERY_CONFIG_KEY)
    return SealConfig.from_bytes(item.value, 0) if item is not None else SealConfig(0, 0)
