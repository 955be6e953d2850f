# SPDX-License-Identifier: Apache-2.0
"""The token store, which creates, validates and updates tokens (reference/api.md: Tokens and policies)."""

from __future__ import annotations

import asyncio
import hashlib
import json
import secrets
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Collection, Mapping

from holdfast.auth.networks import holds
from holdfast.auth.token import batch
from holdfast.auth.token.entry import Client, TokenEntry
from holdfast.auth.token.records import ACCESSOR_PREFIX, CACHE_SIZE, ID_PREFIX, RELEASING, SPENT, TokenRecords
from holdfast.auth.token.revocation import Mounts, Revocations
from holdfast.barrier.barrier import Barrier
from holdfast.barrier.memory import Key
from holdfast.eventloop.keyed_lock import KeyedLock
from holdfast.eventloop.time_slice import TimeSlicer, free_in_slices, sorted_in_slices
from holdfast.logical.response import ApiError
from holdfast.storage.types import ABSENT, PreconditionFailed, Version
from holdfast.telemetry.redact import remember

_ATTEMPTS = 5
_ANCESTORS_PER_STEP = 200  # Number of ancestors that are checked before yielding to the event loop.


class TokenStore:
    """The store of service tokens, which are kept in the barrier. It also validates batch tokens."""

    def __init__(self, barrier: Barrier, mounts: Mounts, batch_tokens: batch.BatchTokens) -> None:
        self.batch = batch_tokens
        self._barrier = barrier
        self._mounts = mounts
        self._records = TokenRecords(barrier)
        self.salted = self._records.salted
        self.revocations = Revocations(self._records, mounts)
        self.revoke = self.revocations.revoke
        # A cache of the salted IDs of valid tokens, keyed by a fast hash under a per-process key. HMAC is four times
        # slower, and a Python in FIPS mode has no BLAKE2.
        self._known: OrderedDict[bytes, str] = OrderedDict()
        self._hash_key = secrets.token_bytes(32)
        self._queues = KeyedLock()  # Serialises the changes to each entry, by salted ID.

    def forget(self, salt: Key | None = None, signing_key: Key | None = None) -> None:
        """Clear the token caches and the expiry schedule after the stored state has changed.

        `salt` is the stored key with which tokens are hashed (SALT_KEY). Without it, no token can be used.
        `signing_key` verifies the signed tokens that Vault issued before a move (SIGNING_KEY).
        """
        self._records.forget(salt, signing_key)
        free_in_slices(self._known)
        self._known = OrderedDict()
        self.revocations.forget()
        self.batch.forget()

    async def find(self, salted: str) -> TokenEntry | None:
        """Return a token's entry, or None if it or an ancestor expired, was revoked, or is from a disabled mount."""
        entry = await self._records.cached(salted)
        if entry is None or entry.num_uses < 0 or entry.expired():
            return None
        return (
            entry if not (entry.parent or entry.internal_meta) or await self._ancestors_valid(salted, entry) else None
        )

    async def look_up(self, token: str) -> TokenEntry | None:
        """Return the entry of a service or batch token, or None if the token is invalid."""
        if token.startswith(batch.PREFIX) and len(token) in batch.LENGTHS:
            return await self._find_batch(token)
        return await self.find(self.salted(token))

    async def _find_batch(self, token: str) -> TokenEntry | None:
        """Return a batch token's entry, or None if it has expired, or if its parent or auth method is gone."""
        entry = await self.batch.open(token)
        if entry is None or entry.expired():
            return None
        origin = entry.internal_meta or {}
        if entry.parent:
            parent = await self.find(entry.parent)
            # A revoked parent's custom ID may have been given to another token.
            return entry if parent is not None and parent.accessor == origin["parent_accessor"] else None
        return entry if not origin or await self._mounts.exists(origin["mount_accessor"]) else None

    async def _ancestors_valid(self, salted: str, entry: TokenEntry) -> bool:
        """Return whether all ancestors of a token are valid, and the mount that issued the topmost one still exists."""
        depth = 0
        while entry.parent:
            parent = await self._records.cached(entry.parent)
            # The parent was revoked. The child survives only if it has been made an orphan since it was read.
            if parent is None:
                again = await self._records.cached(salted)
                return again is not None and not again.parent
            if parent.num_uses == RELEASING:
                return True
            if parent.num_uses < 0 or parent.expired():
                return False
            salted, entry, depth = entry.parent, parent, depth + 1
            if not depth % _ANCESTORS_PER_STEP:
                await asyncio.sleep(0)
        accessor = entry.internal_meta.get("mount_accessor") if entry.internal_meta else None
        return accessor is None or await self._mounts.exists(accessor)

    async def still_valid(self, client: Client) -> bool:
        """Return whether the token of an already authenticated `client` is still valid and unchanged.

        This is cheaper than authenticating it again with `use`. It works only for service tokens without a use
        limit.
        """
        return not client.entry.batch and await self.find(client.salted) is client.entry

    async def stored(self, client: Client) -> bool:
        """Return whether the token still exists in storage, even if it is no longer valid."""
        return await self._barrier.version(ID_PREFIX + client.salted) != ABSENT

    async def salted_by_accessor(self, accessor: str) -> str | None:
        """Return the salted ID for an accessor, or None.

        This also finds tokens that are invalid but not deleted yet.
        """
        item = await self._barrier.get(ACCESSOR_PREFIX + self.salted(accessor))
        return None if item is None else str(json.loads(item.value)["token_id"])

    async def by_accessor(self, accessor: str) -> tuple[str, TokenEntry] | None:
        """Return the salted ID and the entry of the valid token with this accessor, or None."""
        salted = await self.salted_by_accessor(accessor)
        entry = None if salted is None else await self.find(salted)
        return None if salted is None or entry is None else (salted, entry)

    async def accessors(self, after: str = "", limit: int = 0) -> list[str]:
        """Return the accessors of all tokens, sorted.

        With `after` or `limit`, return one page in storage order instead, so that the cost depends only on the page
        size.
        """
        found: list[str] = []
        with TimeSlicer() as rest:
            async for page in self._barrier.scan(
                ACCESSOR_PREFIX, ACCESSOR_PREFIX + self.salted(after) if after else ""
            ):
                for key in page:
                    await rest()
                    if (item := await self._barrier.get(key)) is not None:
                        found.append(json.loads(item.value)["accessor_id"])
                        if len(found) == limit:
                            return found
        return found if after or limit else await sorted_in_slices(found)

    async def use(self, token: str, address: str = "", *, count: bool = True) -> Client | None:
        """Authenticate a token, and return the caller, or None if the token is invalid or not allowed from `address`.

        If the token has a use limit, one use is consumed, unless `count` is False.
        """
        if not token:
            return None
        if token[:2] == batch.PREFIX and len(token) in batch.LENGTHS:  # Without a call, which would slow other tokens.
            entry = await self._find_batch(token)
            if entry is None or (entry.bound_cidrs and not holds(entry.bound_cidrs, address)):
                return None
            return Client(entry, "")
        digest = hashlib.sha256(self._hash_key + token.encode()).digest()
        salt, known = self._records.salt, self._known.get(digest)
        salted = known or self.salted(token)
        entry = await self.find(salted)
        if entry is None:
            self._known.pop(digest, None)
            return None
        # A different salt means that the state was replaced during the lookup.
        if known is None and self._records.salt is salt:
            if len(self._known) >= CACHE_SIZE:
                self._known.popitem(last=False)
            self._known[digest] = salted
            remember(token)
        if entry.bound_cidrs and not holds(entry.bound_cidrs, address):
            return None
        if not entry.num_uses or not count:
            return Client(entry, salted)
        async with self._queues.turn(salted):
            for _ in range(_ATTEMPTS):
                loaded = await self._records.load(salted)
                if loaded is None or loaded[0].num_uses < 1:
                    return None
                entry, version = loaded
                entry.num_uses = entry.num_uses - 1 or SPENT
                try:
                    await self._records.store((salted, entry, version))
                except PreconditionFailed:
                    continue
                return Client(entry, salted, spent=entry.num_uses < 0)
        raise ApiError(409, "the token is being used by too many requests at once; try again")

    async def create(self, token: str, entry: TokenEntry) -> str:
        """Store a new token and return its salted ID.

        Raises ApiError 400 if the ID is taken or the parent is no longer valid.
        """
        salted = self.salted(token)
        if not await self._created(salted, entry):
            # The parent changed, for example by a renewal. The first attempt takes no lock, but retries queue behind
            # such changes.
            async with self._queues.turn(entry.parent):
                for _ in range(_ATTEMPTS):
                    if await self._created(salted, entry):
                        break
                else:
                    raise ApiError(409, "the parent token kept changing while its child was being created; try again")
        self.revocations.watch(salted, entry)
        remember(token)
        return salted

    async def _created(self, salted: str, entry: TokenEntry) -> bool:
        """Try to store a new token, and return False if its parent changed concurrently.

        The write requires an unchanged parent, or the child could outlive a parent that was just revoked.
        """
        conditions, values = {ID_PREFIX + salted: ABSENT}, self._records.values(salted, entry)
        if entry.parent:
            parent = await self._records.load(entry.parent)
            if parent is None or parent[0].num_uses < 0 or parent[0].expired():
                raise ApiError(400, "parent token lookup failed: no parent found")
            conditions[ID_PREFIX + entry.parent] = parent[1]
        try:
            await self._barrier.transaction(conditions, values)
        except PreconditionFailed as error:
            if error.key == ID_PREFIX + salted:
                raise ApiError(400, "cannot create a token with a duplicate ID") from None
            return False
        return True

    async def add(
        self,
        token: str,
        entry: TokenEntry,
        conditions: Mapping[str, Version],
        puts: Mapping[str, bytes],
        deletes: Collection[str],
    ) -> None:
        """Store a new token that has no parent, unless it is a batch token.

        The same transaction includes the caller's own `conditions`, `puts` and `deletes`.
        """
        if entry.batch:
            if puts or deletes:
                await self._barrier.transaction(conditions, puts, deletes)
            return
        salted = self.salted(token)
        await self._barrier.transaction(conditions, {**puts, **self._records.values(salted, entry)}, deletes)
        self.revocations.watch(salted, entry)

    async def take(self, salted: str, commit: Callable[[Mapping[str, Version], list[str]], Awaitable[object]]) -> bool:
        """Consume a single-use token by deleting it.

        The caller's `commit(conditions, deletes)` runs the transaction, and may add its own changes. Return False, with
        nothing changed, if the token has already been used or has expired.
        """
        loaded = await self._records.load(salted)
        if loaded is None or loaded[0].num_uses != 1 or loaded[0].expired():
            return False
        try:
            await commit({ID_PREFIX + salted: loaded[1]}, await self.revocations.keys_of(salted, loaded[0]))
        except PreconditionFailed:
            return False
        self.revocations.removed(salted)
        return True

    async def update(self, salted: str, change: Callable[[TokenEntry], None]) -> TokenEntry:
        """Apply `change` to a token's entry and store it, retrying on conflicts.

        Raises ApiError 403 if the token is no longer valid.
        """
        async with self._queues.turn(salted):
            for _ in range(_ATTEMPTS):
                loaded = await self._records.load(salted)
                if loaded is None or loaded[0].expired() or loaded[0].num_uses < 0:
                    raise ApiError(403, "bad token")
                entry, version = loaded
                change(entry)
                try:
                    await self._records.store((salted, entry, version))
                except PreconditionFailed:
                    continue
                self.revocations.watch(salted, entry)
                return entry
        raise ApiError(409, "other requests kept changing the token while it was being updated; try again")
