# SPDX-License-Identifier: Apache-2.0
"""The barrier: everything above sees plaintext, everything below sees ciphertext (reference/formats.md: Barrier)."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Collection, Mapping, Sequence

from holdfast.barrier.key_upgrades import follow
from holdfast.barrier.keyring import KEYRING_KEY, BarrierError, Keyring, UnknownTerm, decrypt_secret, encrypt_value
from holdfast.barrier.memory import Buffer, Key
from holdfast.storage import bulk
from holdfast.storage.types import ABSENT, Item, Storage, StorageError, Version, as_item


class BarrierSealed(BarrierError):
    """There is no keyring: the node is sealed."""

    def __init__(self) -> None:
        super().__init__("Vault is sealed")


class Barrier:
    """Encrypts and decrypts the values of one `Storage`. Closed until `open` is called.

    `low` is called when half of the uses that are stored ahead are over (core/seal/rotation.py).
    """

    def __init__(self, storage: Storage) -> None:
        self._storage = storage
        self._keyring: Keyring | None = None
        # Uses of the active key: `_half` of them when there are none `_left`. A value costs one subtraction.
        self._left = self._half = 0
        self.low: Callable[[], None] = lambda: None
        self.opened: Version = ABSENT  # the version of the stored keyring that is open, ABSENT where that is not known
        self.steady = storage.steady
        self.value_limit = storage.value_limit
        self.stored = storage.get  # the ciphertext at a key; with its version and without a step in between

    @property
    def keyring(self) -> Keyring:
        """The open keyring. Raises BarrierSealed."""
        if self._keyring is None:
            raise BarrierSealed
        return self._keyring

    @property
    def encryptions(self) -> int:
        """Values encrypted with the active key: what was stored when this server began to count, and its own."""
        return self._half - self._left

    @property
    def counts(self) -> bool:
        """Whether more than half of the uses that are stored ahead are left."""
        return self._left > 0

    def open(self, keyring: Keyring, version: Version = ABSENT, uses: int | None = None) -> None:
        """Use `keyring` from now on; replaces an earlier one. `uses` of its active key: None for what is stored."""
        stored = keyring.active.encryptions
        uses = stored if uses is None else uses
        self._keyring, self.opened = keyring, version
        self._left = (stored - uses) // 2
        self._half = uses + self._left

    async def follow(self, *, counted: bool = False) -> None:
        """Take up the keyring that is stored now, where that is another one.

        `counted`: this server has stored it, and goes on counting.
        Raises BarrierError when the keys that are known do not lead to it, and StorageError.
        """
        known, before = self.keyring, self.opened
        if before is not ABSENT and await self.version(KEYRING_KEY) == before:
            return
        keyring, version = await follow(self._storage, known)
        if self._keyring is known:  # else it was closed or replaced meanwhile
            uses = self.encryptions if keyring.active_term == known.active_term else 0
            # The root key is encrypted with it each time.
            self.open(keyring, version, uses + 1 if counted else None)

    async def stored_by_us(self, keyring: Keyring) -> None:
        """Use a keyring that this server has just stored, even if the storage does not answer now. Never raises."""
        try:
            await self.follow(counted=True)
        except (StorageError, BarrierError):
            if self._keyring is not None and self._keyring.active_term < keyring.active_term:
                self.open(keyring, uses=0)

    def close(self) -> None:
        """Drop every key."""
        self._keyring, self.opened = None, ABSENT

    def decrypt(self, key: str, value: bytes) -> bytes:
        """The plaintext of a value stored at `key`. Raises BarrierError."""
        if self._keyring is None:
            raise BarrierSealed
        return self._keyring.decrypt(key, value)

    async def secret(self, key: str) -> Key | None:
        """The value at `key`, which is a key itself. Raises as `get`."""
        item = await self._storage.get(key)
        if item is None:
            return None
        try:
            return decrypt_secret(self.keyring.ciphers, key, item.value)
        except UnknownTerm:
            await self.follow()
            return decrypt_secret(self.keyring.ciphers, key, item.value)

    async def newer(self, key: str, item: Item) -> Item:
        """As `get`, of what was found there: it is encrypted with a key that was made since."""
        await self.follow()
        return as_item((self.decrypt(key, item.value), item.version))

    def encrypt(self, key: str, plaintext: Buffer) -> bytes:
        """The ciphertext to store at `key`."""
        keyring = self._keyring
        if keyring is None:
            raise BarrierSealed
        self._left -= 1
        if not self._left:
            self.low()
        return encrypt_value(keyring.ciphers[keyring.active_term], keyring.active_term, key, plaintext)

    async def get(self, key: str) -> Item | None:
        """Plaintext and version of `key`, or None. Raises BarrierError, and errors of `Storage.get`."""
        item = await self._storage.get(key)
        if item is None:
            return None
        try:
            return as_item((self.decrypt(key, item.value), item.version))
        except UnknownTerm:
            return await self.newer(key, item)

    async def get_many(self, keys: Sequence[str]) -> AsyncIterator[tuple[str, Item]]:
        """Yield plaintext and version of those of a few hundred keys that exist. Raises as `get`."""
        for key, item in (await bulk.get_many(self._storage, keys)).items():
            try:
                plain = as_item((self.decrypt(key, item.value), item.version))
            except UnknownTerm:
                plain = await self.newer(key, item)
            yield key, plain

    async def occupied(self, prefixes: Sequence[str]) -> set[str]:
        """See `bulk.occupied`."""
        return await bulk.occupied(self._storage, prefixes)

    async def version(self, key: str) -> Version:
        """The version of `key`, ABSENT when there is none; nothing is decrypted."""
        item = await self._storage.get(key)
        return ABSENT if item is None else item.version

    def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]:
        """As `Storage.scan`."""
        return self._storage.scan(prefix, after)

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """As `Storage.list`."""
        return await self._storage.list(prefix, after, limit)

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        """As `Storage.transaction`, with the values of `puts` encrypted. Raises BarrierError too."""
        return await self._storage.transaction(
            preconditions, {key: self.encrypt(key, value) for key, value in puts.items()}, deletes
        )

    async def read_barrier(self) -> None:
        """As `Storage.read_barrier`."""
        await self._storage.read_barrier()

    def view(self, prefix: str) -> View:
        """The part of the barrier below `prefix`, with keys relative to it."""
        return View(self, self._storage, prefix)


class View:
    """A subtree of the barrier; satisfies what mounts ask for (mount.view.View)."""

    __slots__ = ("_barrier", "_prefix", "_storage", "steady")

    def __init__(self, barrier: Barrier, storage: Storage, prefix: str) -> None:
        self._barrier = barrier
        self._storage = storage
        self._prefix = prefix
        self.steady = storage.steady

    async def get(self, key: str) -> Item | None:
        """As `Barrier.get`."""
        key = self._prefix + key
        item = await self._storage.get(key)
        if item is None:
            return None
        try:
            return as_item((self._barrier.decrypt(key, item.value), item.version))
        except UnknownTerm:
            return await self._barrier.newer(key, item)

    async def version(self, key: str) -> Version:
        """As `Barrier.version`."""
        item = await self._storage.get(self._prefix + key)
        return ABSENT if item is None else item.version

    async def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]:
        """As `Barrier.scan`; keys are relative to the view, `after` too."""
        start = len(self._prefix)
        async for page in self._barrier.scan(self._prefix + prefix, self._prefix + after if after else ""):
            yield [key[start:] for key in page]

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """As `Barrier.list`."""
        return await self._barrier.list(self._prefix + prefix, after, limit)

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        """As `Barrier.transaction`."""
        prefix = self._prefix
        if preconditions:
            preconditions = {prefix + key: version for key, version in preconditions.items()}
        if puts:
            puts = {prefix + key: value for key, value in puts.items()}
        if deletes:
            deletes = [prefix + key for key in deletes]
        return await self._barrier.transaction(preconditions, puts, deletes)

    def view(self, prefix: str) -> View:
        """The part of this view below `prefix`."""
        return View(self._barrier, self._storage, self._prefix + prefix)

    async def read_barrier(self) -> None:
        """As `Storage.read_barrier`."""
        await self._barrier.read_barrier()
