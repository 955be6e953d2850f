# SPDX-License-Identifier: Apache-2.0
"""The encryption barrier: layers above it see plaintext, and storage sees ciphertext.

The manual has the details (develop/formats.md: Barrier).
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Collection, Mapping, Sequence

from holdfast.barrier.key_upgrades import follow
from holdfast.barrier.keyring import (
    KEYRING_KEY,
    BarrierError,
    Keyring,
    UnknownTerm,
    decrypt_secret,
    decrypt_value,
    encrypt_value,
)
from holdfast.barrier.memory import Buffer, Key
from holdfast.storage import bulk
from holdfast.storage.types import ABSENT, Item, Storage, StorageError, Version, as_item


class BarrierSealed(BarrierError):
    """An attempt to use the barrier while the server is sealed and has no keyring."""

    def __init__(self) -> None:
        super().__init__("Vault is sealed")


class Barrier:
    """A wrapper that encrypts and decrypts the values of one `Storage`. It is sealed until `open` is called.

    The stored keyring counts a block of encryptions with the active key before they happen. The callback `low` is
    called when half of that block is used up, so that the leader can reserve more (core/seal/rotation.py).
    """

    def __init__(self, storage: Storage) -> None:
        self._storage = storage
        self._keyring: Keyring | None = None
        # The active key has been used `_half - _left` times. Counting down costs one subtraction per value.
        self._left = self._half = 0
        self.low: Callable[[], None] = lambda: None
        self.opened: Version = ABSENT  # storage version of the open keyring, or ABSENT if unknown
        self.steady = storage.steady
        self.value_limit = storage.value_limit
        self.stored = storage.get  # direct access to the ciphertext and version at a key

    @property
    def keyring(self) -> Keyring:
        """Return the open keyring. Raises BarrierSealed."""
        if self._keyring is None:
            raise BarrierSealed
        return self._keyring

    @property
    def encryptions(self) -> int:
        """Return an upper bound on the number of values encrypted with the active data key.

        This is the count that the keyring held when it was loaded, plus this server's encryptions since then.
        """
        return self._half - self._left

    @property
    def has_reserved_uses(self) -> bool:
        """Return whether more than half of the encryptions reserved for the active data key are still unused.

        The leader reserves encryptions by storing a higher use count in the keyring in advance. If the result is False,
        it has to reserve more.
        """
        return self._left > 0

    def open(self, keyring: Keyring, version: Version = ABSENT, uses: int | None = None) -> None:
        """Unseal the barrier with `keyring`, replacing any earlier keyring.

        `uses` is how many values its active data key has encrypted, or None to take the count stored in the keyring.
        """
        stored = keyring.active.encryptions
        uses = stored if uses is None else uses
        self._keyring, self.opened = keyring, version
        self._left = (stored - uses) // 2
        self._half = uses + self._left

    async def follow(self, *, counted: bool = False) -> None:
        """Reload the keyring from storage if it has changed, for example through a key rotation.

        Set `counted` if this server stored the new keyring, so that it keeps its own count of encryptions. Raises
        BarrierError if the keys in memory cannot decrypt the stored keyring, or StorageError.
        """
        known, before = self.keyring, self.opened
        if before is not ABSENT and await self.version(KEYRING_KEY) == before:
            return
        keyring, version = await follow(self._storage, known)
        if self._keyring is known:  # otherwise the barrier was closed or given another keyring during the read
            uses = self.encryptions if keyring.active_term == known.active_term else 0
            # Storing the keyring uses the active key once, to encrypt the root key.
            self.open(keyring, version, uses + 1 if counted else None)

    async def stored_by_us(self, keyring: Keyring) -> None:
        """Start encrypting with a keyring that this server has just written to storage.

        This applies even if it cannot be read back now.

        Never raises.
        """
        try:
            await self.follow(counted=True)
        except (StorageError, BarrierError):
            if self._keyring is not None and self._keyring.active_term < keyring.active_term:
                self.open(keyring, uses=0)

    def close(self) -> None:
        """Seal the barrier by dropping all keys."""
        self._keyring, self.opened = None, ABSENT

    def decrypt(self, key: str, value: bytes) -> bytes:
        """Return the plaintext of a value stored at `key`. Raises BarrierError."""
        if self._keyring is None:
            raise BarrierSealed
        return decrypt_value(self._keyring.ciphers, key, value)

    async def secret(self, key: str) -> Key | None:
        """Return the plaintext at `key` as a wipeable `Key`, or None if it is absent. Raises like `get`."""
        item = await self._storage.get(key)
        if item is None:
            return None
        try:
            return decrypt_secret(self.keyring.ciphers, key, item.value)
        except UnknownTerm:
            await self.follow()
            return decrypt_secret(self.keyring.ciphers, key, item.value)

    async def newer(self, key: str, item: Item) -> Item:
        """Reload the keyring from storage and decrypt `item`, whose data key was not in this server's keyring yet."""
        await self.follow()
        return as_item((self.decrypt(key, item.value), item.version))

    def encrypt(self, key: str, plaintext: Buffer) -> bytes:
        """Encrypt `plaintext` for storing at the storage key `key`, and count one use of the active data key."""
        keyring = self._keyring
        if keyring is None:
            raise BarrierSealed
        self._left -= 1
        if not self._left:
            self.low()
        return encrypt_value(keyring.ciphers[keyring.active_term], keyring.active_term, key, plaintext)

    async def get(self, key: str) -> Item | None:
        """Return the plaintext and version at `key`, or None. Raises BarrierError and the errors of `Storage.get`."""
        item = await self._storage.get(key)
        if item is None:
            return None
        try:
            return as_item((self.decrypt(key, item.value), item.version))
        except UnknownTerm:
            return await self.newer(key, item)

    async def get_many(self, keys: Sequence[str]) -> AsyncIterator[tuple[str, Item]]:
        """Yield (key, decrypted item) for the keys that exist. Pass a few hundred at most. Raises like `get`."""
        for key, item in (await bulk.get_many(self._storage, keys)).items():
            try:
                plain = as_item((self.decrypt(key, item.value), item.version))
            except UnknownTerm:
                plain = await self.newer(key, item)
            yield key, plain

    async def occupied(self, prefixes: Sequence[str]) -> set[str]:
        """Return those of `prefixes` under which at least one key is stored. See `bulk.occupied`."""
        return await bulk.occupied(self._storage, prefixes)

    async def version(self, key: str) -> Version:
        """Return the version of `key` without decrypting it, or ABSENT if it does not exist."""
        item = await self._storage.get(key)
        return ABSENT if item is None else item.version

    def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]:
        """Yield pages of the keys that start with `prefix`. See `Storage.scan`."""
        return self._storage.scan(prefix, after)

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """Return the immediate children of `prefix`. See `Storage.list`."""
        return await self._storage.list(prefix, after, limit)

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        """Encrypt the values in `puts` and run `Storage.transaction`. May also raise BarrierError."""
        return await self._storage.transaction(
            preconditions, {key: self.encrypt(key, value) for key, value in puts.items()}, deletes
        )

    async def read_barrier(self) -> None:
        """Wait until all acknowledged writes are visible. See `Storage.read_barrier`."""
        await self._storage.read_barrier()

    def view(self, prefix: str) -> View:
        """Return a view of the keys under `prefix`, addressed relative to it."""
        return View(self, self._storage, prefix)


class View:
    """A subtree of the barrier, with keys relative to its prefix. It implements `framework.view.View` for mounts."""

    __slots__ = ("_barrier", "_prefix", "_storage", "steady")

    def __init__(self, barrier: Barrier, storage: Storage, prefix: str) -> None:
        self._barrier = barrier
        self._storage = storage
        self._prefix = prefix
        self.steady = storage.steady

    async def get(self, key: str) -> Item | None:
        """Return the plaintext and version at `key`, or None. See `Barrier.get`."""
        key = self._prefix + key
        item = await self._storage.get(key)
        if item is None:
            return None
        try:
            return as_item((self._barrier.decrypt(key, item.value), item.version))
        except UnknownTerm:
            return await self._barrier.newer(key, item)

    async def version(self, key: str) -> Version:
        """Return the version of `key` without decrypting it, or ABSENT if it does not exist."""
        item = await self._storage.get(self._prefix + key)
        return ABSENT if item is None else item.version

    async def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]:
        """Yield pages of the keys that start with `prefix`. All keys, including `after`, are relative to the view."""
        start = len(self._prefix)
        async for page in self._barrier.scan(self._prefix + prefix, self._prefix + after if after else ""):
            yield [key[start:] for key in page]

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """Return the immediate children of `prefix`. See `Storage.list`."""
        return await self._barrier.list(self._prefix + prefix, after, limit)

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        """Atomically write and delete keys in this view. See `Barrier.transaction`."""
        prefix = self._prefix
        if preconditions:
            preconditions = {prefix + key: version for key, version in preconditions.items()}
        if puts:
            puts = {prefix + key: value for key, value in puts.items()}
        if deletes:
            deletes = [prefix + key for key in deletes]
        return await self._barrier.transaction(preconditions, puts, deletes)

    def view(self, prefix: str) -> View:
        """Return a view of the keys under `prefix` within this view."""
        return View(self._barrier, self._storage, self._prefix + prefix)

    async def read_barrier(self) -> None:
        """Wait until all acknowledged writes are visible. See `Storage.read_barrier`."""
        await self._barrier.read_barrier()
