# SPDX-License-Identifier: Apache-2.0
"""Seal migration and seal key rotation, in which the leader re-encrypts everything that the seal protects.

The change is one transaction, so an interruption leaves either the old form or the new one. The leader waits until
every server has reported that it can open the new seal, so that a restart cannot lock any of them out. The root key and
the data key are replaced too, because the old seal could recover both from an old snapshot.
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

_RETRY_DELAY_S = 1.0  # Seconds between attempts while the migration is blocked.
_SEAL_STORAGE_KEYS = (SEAL_CONFIG_KEY, UNSEAL_KEYS_KEY, RECOVERY_CONFIG_KEY, RECOVERY_KEY_KEY, SEAL_KEY_KEY)


class _NotReady(Exception):
    """A signal that a seal migration cannot start yet. The message says what has to happen first."""


class _NewSeal(NamedTuple):
    """The target seal of a migration, with the storage entries to write for it.

    `unseal_key` is None for auto-unseal.
    """

    seal: Seal
    values: dict[str, bytes]
    unseal_key: Key | None


class SealMigration:
    """The leader's task that migrates the stored keys to the configured seal.

    `agreed` is True if operators unsealed this server with `migrate`, which a change of seal type requires.
    """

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
        """Migrate to the configured seal and its current key, if needed and allowed.

        Retry until that succeeds. Raises StorageError.
        """
        told = ""
        while True:
            try:
                return await self._try_migration()
            except (_NotReady, SealError) as error:
                if str(error) != told:
                    told = str(error)
                    self._logger.warning("the seal is not changed yet: %s", told)
            except PreconditionFailed:  # A concurrent change, such as a rekey, committed first.
                continue
            await asyncio.sleep(_RETRY_DELAY_S)

    async def _try_migration(self) -> None:
        stored = {key: item for key in _SEAL_STORAGE_KEYS if (item := await self._storage.get(key)) is not None}
        if SEAL_CONFIG_KEY not in stored:
            return
        config, kind = SealConfig.from_bytes(stored[SEAL_CONFIG_KEY].value), self._seals.kind
        if config.type == kind:
            if kind == SHAMIR or await self._current(stored):
                return
        elif not (self._agreed and self._seals.changes_from(config.type)):
            return
        self._check_servers_ready()
        seal, puts, unseal_key = await (self._to_shares(stored) if kind == SHAMIR else self._to_auto(stored, config))

        async def values(keyring: Keyring) -> dict[str, bytes]:
            inside = {SEAL_KEY_KEY: keyring.encrypt(SEAL_KEY_KEY, unseal_key)} if unseal_key is not None else {}
            return {**puts, **inside, UNSEAL_KEYS_KEY: await seal_root_key(seal, keyring.root_key)}

        unused = (RECOVERY_CONFIG_KEY, RECOVERY_KEY_KEY) if kind == SHAMIR else (SEAL_KEY_KEY, RECOVERY_KEY_KEY)
        before = {key: stored[key].version if key in stored else ABSENT for key in _SEAL_STORAGE_KEYS}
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
                "run a rekey so that the old seal can no longer give access to the data"
            )

    async def _current(self, stored: Mapping[str, Item]) -> bool:
        seal = await self._seals.usable(self._seals.kind)
        blobs = [stored[key].value for key in (UNSEAL_KEYS_KEY, RECOVERY_KEY_KEY) if key in stored]
        return all([await seal.current(blob) for blob in blobs])

    def _mark(self) -> str:
        return next(iter(self._seals.keys), "")

    def _check_servers_ready(self) -> None:
        """Raise _NotReady if some server could not open the new seal."""
        if self._cluster is None:
            return
        state = self._cluster.autopilot_state()
        able = {server.node_id for server in state.servers if self._mark() in server.seals} if state else set()
        lacking = sorted(server.node_id for server in self._cluster.servers() if server.node_id not in able)
        if lacking:
            raise _NotReady(
                f"{', '.join(lacking)} cannot open {self._mark()} yet, so the change to that seal key has to wait: "
                "give each of these servers the same seal block as the leader "
                "and restart it, or remove it from the cluster"
            )

    async def _to_auto(self, stored: Mapping[str, Item], config: SealConfig) -> _NewSeal:
        """Prepare a migration to auto-unseal.

        Existing unseal keys become recovery keys, and existing recovery keys stay valid.
        """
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
        """Prepare a migration to a Shamir seal, in which the recovery keys become the unseal keys."""
        old = SealConfig.from_bytes(stored[SEAL_CONFIG_KEY].value)
        key = await self._recovery_key(stored, await self._seals.usable(old.type))
        if key is None:
            raise _NotReady(
                "a migration to Shamir turns the recovery keys into unseal keys, but there are none: generate recovery "
                "keys first"
            )
        return _NewSeal(seal_of_shares(key), {SEAL_CONFIG_KEY: _holders(stored).to_bytes()}, key)

    async def _recovery_key(self, stored: Mapping[str, Item], seal: Seal) -> Key | None:
        item = stored.get(RECOVERY_KEY_KEY)
        return Key(await seal.unwrap(item.value)) if item is not None else None


def _holders(stored: Mapping[str, Item]) -> SealConfig:
    item = stored.get(RECOVERY_CONFIG_KEY)
    return SealConfig.from_bytes(item.value, 0) if item is not None else SealConfig(0, 0)
