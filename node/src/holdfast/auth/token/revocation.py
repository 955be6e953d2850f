# SPDX-License-Identifier: Apache-2.0
"""Batched deletion of tokens that were revoked, have expired, or belong to a disabled mount.

A token stops working before it is deleted, as soon as it or an ancestor becomes invalid (`TokenStore.find`). The token
at the top of a revoked tree is deleted last, so that the next leader can find and finish an interrupted deletion.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from typing import NamedTuple, Protocol

from holdfast.auth.token.entry import ROOT_TOKEN_PATH, TokenEntry
from holdfast.auth.token.expiry import ExpiryQueue, WallClock
from holdfast.auth.token.records import ACCESSOR_PREFIX, ID_PREFIX, RELEASING, REVOKED, TokenRecords, link, parsed
from holdfast.eventloop.time_slice import TimeSlicer, free_in_slices
from holdfast.storage.batches import MAX_KEYS, batches
from holdfast.storage.space_freeing import frees_space
from holdfast.storage.types import EntryTooLarge, PreconditionFailed, StorageError, Version

_BATCH = 200  # Number of tokens handled in one transaction.
_MAX_SLEEP_S = 3600.0  # Maximum seconds that the sweep sleeps before it checks the clock again.
_CLOCK_RECHECK_S = 60.0  # Seconds that it sleeps while the wall clock is not trusted.


class Mounts(Protocol):
    """The methods of the mount table that token validation and revocation need."""

    async def exists(self, accessor: str) -> bool:
        """Return whether the mount with this accessor is stored."""

    def cubbyhole(self, owner: str) -> str:
        """Return the prefix of the keys in a token's cubbyhole."""

    async def wrote_lately(self, owner: str) -> bool:
        """Wait for the writes in progress to a cubbyhole, and return whether it was written recently."""


class _Token(NamedTuple):
    salted: str
    entry: TokenEntry
    version: Version


class Revocations:
    """The component that deletes tokens with their cubbyholes and descendants.

    Deletions and reads are batched, because each may be a database query.
    """

    def __init__(self, records: TokenRecords, mounts: Mounts) -> None:
        self._records = records
        self._barrier = records.barrier
        self._mounts = mounts
        self._expiries = ExpiryQueue()
        self._wall_clock = WallClock()
        self._due = asyncio.Event()

    def forget(self) -> None:
        """Clear the schedule of token expiries. Call this when the tokens have been reloaded from storage."""
        self._expiries.clear()

    def watch(self, salted: str, entry: TokenEntry) -> None:
        """Schedule a token for deletion by the background sweep when it expires. Do nothing if it never expires."""
        if entry.expires is not None:
            self._schedule(entry.expires, salted)

    def removed(self, salted: str) -> None:
        """Remove a deleted token from the cache and the expiry schedule."""
        self._records.uncache(salted)
        self._expiries.drop(salted)

    async def keys_of(self, salted: str, entry: TokenEntry, *, cubbyhole: bool = True) -> list[str]:
        """Return the keys to delete with a token: its accessor index, its cubbyhole's keys and, last, its entry.

        The key that records it as a child of its parent is not included.
        """
        accessor = ACCESSOR_PREFIX + self._records.salted(entry.accessor)
        return [accessor, *(await self._cubbyhole_keys(entry) if cubbyhole else ()), ID_PREFIX + salted]

    async def _cubbyhole_keys(self, entry: TokenEntry) -> list[str]:
        return [key async for page in self._barrier.scan(self._mounts.cubbyhole(entry.cubbyhole_id)) for key in page]

    async def revoke(self, salted: str, *, orphan_children: bool = False) -> None:
        """Delete a token and its descendants or, with `orphan_children`, make its children orphans.

        The token is first marked as revoked. From then on it cannot be used and cannot get new children.
        """
        try:
            token = await self._mark(salted, RELEASING if orphan_children else REVOKED)
            if token is None:  # The token is already deleted, or its entry is unreadable.
                await self._remove_descendants([salted])
                await self._delete([ID_PREFIX + salted])
            else:
                await self._remove([token])
        except (asyncio.CancelledError, StorageError):
            # The request timed out or the disk is full, so let the sweep finish the revocation.
            self._schedule(time.time(), salted)
            raise

    async def revoke_issued_by(self, prefix: str, accessor: str) -> None:
        """Delete the tokens that the disabled mount `accessor` issued below the path `prefix`.

        Tokens from a newer mount at the same path are kept.
        """

        def issued(entry: TokenEntry) -> bool:
            return entry.path.startswith(prefix) and entry.issued_by(accessor)

        async for batch in self._batches(issued):
            if await self._mounts.exists(accessor):  # A restore has brought the mount back.
                return
            await self._remove_where(batch, issued)

    async def revoke_below(self, prefix: str, accessor: str = "", *, caseless_from: int | None = None) -> None:
        """Delete the tokens that were issued at or below the path `prefix`, which ends in "/", and their descendants.

        With `accessor`, delete only those from that mount. Root tokens from initialisation or key holders are kept.
        Case does not matter in the part of a path that begins at the index `caseless_from`.
        """

        def compared(path: str) -> str:
            return path if caseless_from is None else path[:caseless_from] + path[caseless_from:].lower()

        def issued(entry: TokenEntry) -> bool:
            below = compared(f"{entry.path}/").startswith(compared(prefix)) and entry.path != ROOT_TOKEN_PATH
            return below and (not accessor or entry.issued_by(accessor))

        async for batch in self._batches(issued):
            await self._remove_where(batch, issued)

    async def policy_sets(self) -> set[frozenset[str]]:
        """Return each combination of policies that a token has."""
        return {frozenset(token.entry.policies) async for token in self._all()}

    async def _batches(self, wanted: Callable[[TokenEntry], bool]) -> AsyncIterator[list[_Token]]:
        """Yield all tokens for whose entry `wanted` returns True, in batches."""
        batch: list[_Token] = []
        async for token in self._all():
            if wanted(token.entry):
                batch.append(token)
            if len(batch) >= _BATCH:
                yield batch
                batch = []
        if batch:
            yield batch

    async def sweep(self) -> None:
        """Delete tokens as they expire, and finish interrupted revocations.

        This runs on the leader until it is cancelled.
        """
        self._expiries.clear()
        async for token in self._all():
            if token.entry.num_uses < 0:  # The previous leader did not finish deleting this spent or revoked token.
                self._schedule(0.0, token.salted)
            else:
                self.watch(token.salted, token.entry)
        while True:
            await self._wait()
            due: list[str] = []
            with TimeSlicer() as rest:
                while len(due) < _BATCH and self._is_due():
                    if (salted := self._expiries.pop()) is not None:
                        due.append(salted)
                    await rest()
            await self._remove_where(await self._load(due), lambda entry: entry.expired() or entry.num_uses < 0)
            await asyncio.sleep(0)

    def _schedule(self, due: float, salted: str) -> None:
        if self._expiries.put(due, salted):
            self._due.set()

    def _is_due(self) -> bool:
        due = self._expiries.first()
        return due is not None and due <= time.time() and self._wall_clock.steady()

    async def _wait(self) -> None:
        """Sleep until the next token is due to expire, waking early if a token with an earlier expiry is scheduled."""
        due = self._expiries.first()
        wait = _MAX_SLEEP_S if due is None else min(_MAX_SLEEP_S, due - time.time())
        if wait <= 0 and not self._wall_clock.steady():
            wait = _CLOCK_RECHECK_S
        if wait > 0:
            self._due.clear()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(wait):
                    await self._due.wait()

    async def _all(self) -> AsyncIterator[_Token]:
        async for page in self._barrier.scan(ID_PREFIX):
            for start in range(0, len(page), _BATCH):
                for token in await self._load(key[len(ID_PREFIX) :] for key in page[start : start + _BATCH]):
                    yield token
                await asyncio.sleep(0)

    async def _load(self, ids: Iterable[str]) -> list[_Token]:
        found = []
        with TimeSlicer() as rest:
            async for key, item in self._barrier.get_many([ID_PREFIX + salted for salted in ids]):
                await rest()
                if (loaded := parsed(item)) is not None:
                    found.append(_Token(key[len(ID_PREFIX) :], *loaded))
        return found

    async def _with_children(self, ids: list[str]) -> list[str]:
        occupied = await self._barrier.occupied([link(salted) for salted in ids])
        return [salted for salted in ids if link(salted) in occupied]

    async def _mark(self, salted: str, mark: int) -> _Token | None:
        """Mark a token as revoked in storage, so that it cannot get new children.

        Return the token, or None if it does not exist. A token with a use limit is not marked, because it cannot have
        children.
        """
        while (loaded := await self._records.load(salted)) is not None:
            entry, version = loaded
            if not entry.num_uses:
                entry.num_uses = mark
                try:
                    await self._records.store((salted, entry, version))
                except PreconditionFailed:  # The token was renewed concurrently, or another request is revoking it.
                    continue
            return _Token(salted, entry, version)
        return None

    async def _remove_where(self, tokens: list[_Token], ended: Callable[[TokenEntry], bool]) -> None:
        """Delete those `tokens` for whose entry `ended` returns True, and schedule the others for their expiry.

        The tokens are not marked as revoked first, so a token that is renewed concurrently is read and checked again.
        """
        while tokens:
            for token in tokens:
                if not ended(token.entry):
                    self.watch(token.salted, token.entry)
            tokens = [token for token in tokens if ended(token.entry)]
            try:
                return await self._remove_unchanged(tokens)
            except PreconditionFailed:
                tokens = await self._load(token.salted for token in tokens)

    async def _remove_unchanged(self, tokens: list[_Token]) -> None:
        """Delete tokens if they are unchanged since they were read. Raises PreconditionFailed otherwise."""
        with_children = set(await self._with_children([token.salted for token in tokens]))
        parents = [token for token in tokens if token.salted in with_children]
        leaves = [token for token in tokens if token.salted not in with_children]
        if parents:
            await self._mark_all([token for token in parents if not token.entry.num_uses])
            await self._remove(parents)
        await self._delete_tokens(leaves, {ID_PREFIX + token.salted: token.version for token in leaves})
        # A child may have been created concurrently.
        await self._remove_descendants(await self._with_children([token.salted for token in leaves]))

    async def _mark_all(self, tokens: list[_Token]) -> None:
        for token in tokens:
            token.entry.num_uses = REVOKED
        try:
            if tokens:
                await self._records.store(*tokens)
        except EntryTooLarge:  # Their metadata is too large for one transaction.
            for token in tokens:
                await self._records.store(token)

    async def _remove(self, tokens: list[_Token]) -> None:
        """Delete revoked or expired tokens from storage.

        First delete their descendants, or turn their children into orphans.
        """
        for token in tokens:
            if token.entry.num_uses == RELEASING:
                await self._release_children(token.salted)
        await self._remove_descendants(token.salted for token in tokens)
        await self._delete_tokens(tokens, {})

    async def _remove_descendants(self, parents: Iterable[str]) -> None:
        """Delete all descendants of `parents`.

        Each token is deleted before its children are listed, so that it cannot get new ones. The parent links are
        deleted last.
        """
        waiting, children, links = deque(parents), list[str](), list[str]()
        seen = set(waiting)

        async def flush() -> None:
            tokens = await self._load(children)
            await self._delete_tokens(tokens, {}, with_links=False)
            unreadable = set(children) - {token.salted for token in tokens}
            await self._delete([ID_PREFIX + salted for salted in unreadable])
            waiting.extend(await self._with_children(children))
            children.clear()

        with TimeSlicer() as rest:
            while waiting:
                await rest()
                prefix = link(waiting.popleft())
                async for page in self._barrier.scan(prefix):
                    links += page
                    for child in (key[len(prefix) :] for key in page):
                        if child not in seen:
                            seen.add(child)
                            children.append(child)
                        if len(children) >= _BATCH:
                            await flush()
                if children and not waiting:
                    await flush()
        free_in_slices(seen)
        while links:
            await self._delete(links[: -MAX_KEYS - 1 : -1])
            del links[-MAX_KEYS:]

    async def _release_children(self, parent: str) -> None:
        """Turn the children of `parent` into orphan tokens."""
        prefix = link(parent)
        async for page in self._barrier.scan(prefix):
            for start in range(0, len(page), _BATCH):
                links = page[start : start + _BATCH]
                await self._release([key[len(prefix) :] for key in links])
                await self._delete(links)

    async def _release(self, ids: list[str]) -> None:
        children = [child for child in await self._load(ids) if child.entry.parent]
        for child in children:
            child.entry.parent = ""
        try:
            if children:
                await self._records.store(*children)
        # A child token was used or renewed concurrently, or the batch is too large.
        except (PreconditionFailed, EntryTooLarge) as error:
            if len(ids) == 1 and isinstance(error, EntryTooLarge):
                raise
            middle = len(ids) // 2
            await self._release(ids[:middle])
            await self._release(ids[middle:])

    async def _delete_tokens(
        self, tokens: list[_Token], expected: Mapping[str, Version], *, with_links: bool = True
    ) -> None:
        keys: list[str] = []
        cubbyholes = [self._mounts.cubbyhole(token.entry.cubbyhole_id) for token in tokens]
        in_use = await self._barrier.occupied(cubbyholes)
        with TimeSlicer() as rest:
            for (salted, entry, _), cubbyhole in zip(tokens, cubbyholes, strict=True):
                await rest()
                *others, own = await self.keys_of(salted, entry, cubbyhole=cubbyhole in in_use)
                keys += (*others, link(entry.parent, salted), own) if entry.parent and with_links else (*others, own)
        await self._delete(keys, expected)
        for token in tokens:
            self.removed(token.salted)
        for token in tokens:
            if await self._mounts.wrote_lately(token.entry.cubbyhole_id):
                await self._delete(await self._cubbyhole_keys(token.entry))

    @frees_space
    async def _delete(self, keys: list[str], expected: Mapping[str, Version] | None = None) -> None:
        """Delete storage keys in the given order, in several transactions if necessary.

        Each transaction requires that the keys in `expected` that are not deleted yet still have those versions.
        """
        expected = dict(expected or {})
        for batch in batches(keys):
            await self._barrier.transaction(expected, {}, batch)
            if expected:
                deleted = set(batch)
                expected = {key: version for key, version in expected.items() if key not in deleted}
            await asyncio.sleep(0)
