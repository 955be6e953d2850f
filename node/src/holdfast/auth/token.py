# SPDX-License-Identifier: Apache-2.0
"""The token store (reference/api.md: Tokens and policies): salted ids, accessors, parents, expiry.

Keys: sys/token/id/h<id>, sys/token/accessor/<accessor>, sys/token/parent/<parent>/<child>, where ids and accessors are
HMAC-SHA256 under the salt at sys/token/salt. The token itself is stored nowhere.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import hmac
import json
import secrets
import time
from collections.abc import Awaitable, Callable, Collection, Mapping

from holdfast.auth.entry import ALPHABET, Client, TokenEntry
from holdfast.auth.expiries import Expiries, WallClock
from holdfast.auth.networks import holds
from holdfast.barrier.barrier import Barrier
from holdfast.barrier.memory import Buffer, Key
from holdfast.eventloop.queues import Queues
from holdfast.eventloop.turns import Turns
from holdfast.logical.answer import ApiError
from holdfast.storage.batches import MAX_KEYS, batches
from holdfast.storage.room import makes_room
from holdfast.storage.types import ABSENT, PreconditionFailed, StorageError, Version
from holdfast.telemetry.redact import remember

ID_PREFIX = "sys/token/id/"
ACCESSOR_PREFIX = "sys/token/accessor/"
PARENT_PREFIX = "sys/token/parent/"
SALT_KEY = "sys/token/salt"
_ATTEMPTS = 5
_TOGETHER = 50  # tokens of a mount that are revoked at the same time, and so share their commits
# What `num_uses` of an entry says when it is negative: nobody may use the token any more.
_SPENT = -1  # on its last use
_REVOKED = -2  # being removed with its descendants
_RELEASING = -3  # being removed while its children become orphans
_CACHE = 50_000
_LOOK = 3600.0  # seconds after which the sweep looks at the clock, though nothing is due
_AGAIN = 60.0  # ... and when it does not believe the clock


def initial(token: str, entry: TokenEntry) -> dict[str, Buffer]:
    """What init stores for the root token, and a new salt (plaintext values for the barrier)."""
    salt = Key.random(43)
    for at, number in enumerate(salt):
        salt[at] = ord(ALPHABET[number % len(ALPHABET)])  # text, as OpenBao has it
    return {SALT_KEY: salt, **_records(salt, _salt(salt, token), entry)}


def _salt(salt: Key, text: str) -> str:
    return "h" + hmac.digest(salt, text.encode(), "sha256").hex()


def _records(salt: Key, salted: str, entry: TokenEntry) -> dict[str, bytes]:
    about = json.dumps({"token_id": salted, "accessor_id": entry.accessor}).encode()
    records = {ID_PREFIX + salted: entry.to_bytes(), ACCESSOR_PREFIX + _salt(salt, entry.accessor): about}
    if entry.parent:
        records[f"{PARENT_PREFIX}{entry.parent}/{salted}"] = b"1"
    return records


class TokenStore:
    """Tokens in the barrier, cached by salted id. `cubbyhole_keys` lists further keys that die with a token, and `late_keys`
    those that have come while it did.

    A cached entry counts only while the stored one has its version, so no change or removal can be missed, not even
    one whose commit was cut off and took effect later.
    """

    def __init__(
        self,
        barrier: Barrier,
        cubbyhole_keys: Callable[[TokenEntry], Awaitable[list[str]]],
        late_keys: Callable[[TokenEntry], Awaitable[list[str]]],
    ) -> None:
        self._barrier = barrier
        self._cubbyhole_keys = cubbyhole_keys
        self._late_keys = late_keys
        self._salt: Key | None = None
        # Salted ids of valid tokens, found by a hash under a key of this process (HMAC costs five times as much).
        self._known: dict[bytes, str] = {}
        self._hash_key = secrets.token_bytes(32)
        self._cache: dict[str, tuple[Version, TokenEntry]] = {}  # by salted id
        self._expiries = Expiries()
        self._wall_clock = WallClock()
        self._due = asyncio.Event()
        self._queues = Queues()  # of those who change an entry, by salted id

    def forget(self, salt: Key | None = None) -> None:
        """Drop caches: the state below has changed. `salt` is the value at SALT_KEY; without it no token can be used."""
        self._salt = salt
        self._known.clear()
        self._cache.clear()
        self._expiries.clear()

    def salted(self, token: str) -> str:
        """The storage id of a token. Raises ApiError 500 without a salt."""
        if self._salt is None:
            raise ApiError(500, "the token salt is missing from storage; restore a snapshot of this cluster")
        return _salt(self._salt, token)

    async def _load(self, salted: str) -> tuple[TokenEntry, Version] | None:
        item = await self._barrier.get(ID_PREFIX + salted)
        if item is None:
            return None
        try:
            return TokenEntry.from_bytes(item.value), item.version
        except ValueError:
            return None

    async def find(self, salted: str) -> TokenEntry | None:
        """A token that is neither unknown, expired nor used up."""
        item = await self._barrier.stored(ID_PREFIX + salted)
        known = self._cache.get(salted)
        if known is not None and item is not None and known[0] == item.version:
            entry = known[1]
        else:
            loaded = await self._load(salted)
            if loaded is None:
                self._cache.pop(salted, None)
                return None
            entry = loaded[0]
            if len(self._cache) >= _CACHE:
                self._cache.clear()
            self._cache[salted] = (loaded[1], entry)
        return None if entry.num_uses < 0 or entry.expired() else entry

    async def stands(self, client: Client) -> bool:
        """Whether what `use` has found is still so. Cheaper than to look it up again, and for tokens without a use count."""
        known = self._cache.get(client.salted)
        if known is None or known[1] is not client.entry or client.entry.expired():
            return False
        return known[0] == await self._barrier.version(ID_PREFIX + client.salted)

    async def stored(self, client: Client) -> bool:
        """Whether the token is there, valid or not."""
        return await self._barrier.version(ID_PREFIX + client.salted) != ABSENT

    async def by_accessor(self, accessor: str) -> tuple[str, TokenEntry] | None:
        """Salted id and entry of the token behind an accessor."""
        item = await self._barrier.get(ACCESSOR_PREFIX + self.salted(accessor))
        if item is None:
            return None
        salted = json.loads(item.value)["token_id"]
        entry = await self.find(salted)
        return None if entry is None else (salted, entry)

    async def accessors(self) -> list[str]:
        """Every accessor."""
        found: list[str] = []
        with Turns() as rest:
            async for page in self._barrier.scan(ACCESSOR_PREFIX):
                for key in page:
                    await rest()
                    if (item := await self._barrier.get(key)) is not None:
                        found.append(json.loads(item.value)["accessor_id"])
        return sorted(found)

    async def use(self, token: str, address: str = "", *, count: bool = True) -> Client | None:
        """The caller behind a token; None when it is not valid, or not from `address`. A token with num_uses loses one here."""
        if not token:
            return None
        digest = hashlib.blake2b(token.encode(), key=self._hash_key, digest_size=32).digest()
        salt, known = self._salt, self._known.get(digest)
        salted = known or self.salted(token)
        entry = await self.find(salted)
        if entry is None:
            self._known.pop(digest, None)
            return None
        if known is None and self._salt is salt:  # else the state was replaced meanwhile
            if len(self._known) >= _CACHE:
                self._known.clear()
            self._known[digest] = salted
            remember(token)
        if entry.bound_cidrs and not holds(entry.bound_cidrs, address):
            return None
        if not entry.num_uses or not count:
            return Client(entry, salted)
        async with self._queues.turn(salted):
            for _ in range(_ATTEMPTS):
                loaded = await self._load(salted)
                if loaded is None or loaded[0].num_uses < 1:
                    return None
                entry, version = loaded
                entry.num_uses = entry.num_uses - 1 or _SPENT
                try:
                    await self._store(salted, entry, version)
                except PreconditionFailed:
                    continue
                return Client(entry, salted, spent=entry.num_uses < 0)
        raise ApiError(409, "the token is being used by too many requests at once; try again")

    async def create(self, token: str, entry: TokenEntry) -> str:
        """Store a new token; returns its salted id. Raises ApiError 400 when the id or the accessor is taken."""
        salted = self.salted(token)
        if not await self._created(salted, entry):
            # The parent has been renewed. Its children do not wait for each other, but now for those who change it.
            async with self._queues.turn(entry.parent):
                for _ in range(_ATTEMPTS):
                    if await self._created(salted, entry):
                        break
                else:
                    raise ApiError(409, "the parent token kept changing; try again")
        self._watch(salted, entry)
        remember(token)
        return salted

    async def _created(self, salted: str, entry: TokenEntry) -> bool:
        """False when the parent was changed meanwhile: it must be what it was, or the child would outlive it."""
        conditions, salt = {ID_PREFIX + salted: ABSENT}, self._salt
        assert salt is not None
        if entry.parent:
            parent = await self._load(entry.parent)
            if parent is None or parent[0].num_uses < 0:
                raise ApiError(400, "parent token lookup failed: no parent found")
            conditions[ID_PREFIX + entry.parent] = parent[1]
        try:
            await self._barrier.transaction(conditions, _records(salt, salted, entry))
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
        """Store a token without a parent, whose id was made at random, in one transaction with other changes."""
        salted = self.salted(token)
        assert self._salt is not None
        await self._barrier.transaction(conditions, {**puts, **_records(self._salt, salted, entry)}, deletes)
        self._watch(salted, entry)

    async def take(self, salted: str, commit: Callable[[Mapping[str, Version], list[str]], Awaitable[object]]) -> bool:
        """Remove a token that has one use in one transaction, which `commit(conditions, deletes)` makes. False when that use is
        gone: nothing is changed then."""
        loaded = await self._load(salted)
        if loaded is None or loaded[0].num_uses != 1 or loaded[0].expired():
            return False
        try:
            await commit({ID_PREFIX + salted: loaded[1]}, await self._keys(salted, loaded[0]))
        except PreconditionFailed:
            return False
        self._cache.pop(salted, None)
        self._expiries.drop(salted)
        return True

    async def revoke_issued_by(self, prefix: str, accessor: str) -> None:
        """Revoke every token that was issued below the path `prefix`, but not those of a later mount than `accessor` there."""
        found = []
        with Turns() as rest:
            async for page in self._barrier.scan(ID_PREFIX):
                for key in page:
                    await rest()
                    loaded = await self._load(key[len(ID_PREFIX) :])
                    if loaded is not None and loaded[0].path.startswith(prefix) and loaded[0].issued_by(accessor):
                        found.append(key[len(ID_PREFIX) :])
        for start in range(0, len(found), _TOGETHER):
            for failure in await asyncio.gather(
                *map(self.revoke, found[start : start + _TOGETHER]), return_exceptions=True
            ):
                if failure is not None:
                    raise failure

    async def update(self, salted: str, change: Callable[[TokenEntry], None]) -> TokenEntry:
        """Load, change and store an entry on condition that nobody else did. Raises ApiError 403 when it is gone."""
        async with self._queues.turn(salted):
            for _ in range(_ATTEMPTS):
                loaded = await self._load(salted)
                if loaded is None or loaded[0].expired() or loaded[0].num_uses < 0:
                    raise ApiError(403, "bad token")
                entry, version = loaded
                change(entry)
                try:
                    await self._store(salted, entry, version)
                except PreconditionFailed:
                    continue
                self._watch(salted, entry)
                return entry
        raise ApiError(409, "the token kept changing; try again")

    async def revoke(self, salted: str, *, orphan_children: bool = False) -> None:
        """Remove a token and its descendants, or make its children orphans.

        A mark comes first: from then on the token is dead and has all the children it will ever have, for creating one
        depends on an unmarked parent. Children die level by level in the same way, each with its entry. The keys that they
        are found by go last, so whoever takes up an interrupted revocation finds them again: the sweep, here or on the next leader.
        """
        try:
            entry = await self._mark(salted, _RELEASING if orphan_children else _REVOKED)
            indexes = await (self._release(salted) if orphan_children else self._end(salted))
            removed: list[TokenEntry] = []
            keys = [*reversed(indexes), *await self._removal(salted, removed)]
            if entry is not None and entry.parent:
                keys.append(f"{PARENT_PREFIX}{entry.parent}/{salted}")
            await self._delete(keys)
            await self._delete_late(removed)
        except (asyncio.CancelledError, StorageError):
            # It took too long, or the disk is full: the sweep goes on with it.
            self._schedule(time.time(), salted)
            raise

    @makes_room
    async def _store(self, salted: str, entry: TokenEntry, version: Version) -> None:
        key = ID_PREFIX + salted
        await self._barrier.transaction({key: version}, {key: entry.to_bytes()})

    async def _mark(self, salted: str, mark: int) -> TokenEntry | None:
        """Put the mark on a token and return its entry. One with a use count needs none: it has no children."""
        while (loaded := await self._load(salted)) is not None:
            entry, version = loaded
            if entry.num_uses:
                return entry
            entry.num_uses = mark
            with contextlib.suppress(PreconditionFailed):  # it was renewed meanwhile, or somebody else revokes it
                await self._store(salted, entry, version)
                return entry
        return None

    async def _end(self, salted: str) -> list[str]:
        """Remove every descendant; returns the keys that they are found by, parents before children."""
        indexes: dict[str, str] = {}
        level = [salted]
        with Turns() as rest:
            while level:
                children: dict[str, str] = {}
                for member in level:
                    await rest()
                    for child in await self._barrier.list(f"{PARENT_PREFIX}{member}/"):
                        if child not in indexes:
                            children[child] = f"{PARENT_PREFIX}{member}/{child}"
                gone: list[str] = []
                removed: list[TokenEntry] = []
                for child in children:
                    await rest()
                    gone += await self._removal(child, removed)
                    if len(gone) >= MAX_KEYS:
                        await self._delete(gone)
                        gone = []
                await self._delete(gone)
                await self._delete_late(removed)
                indexes |= children
                level = list(children)
        return list(indexes.values())

    @makes_room
    async def _delete(self, keys: list[str]) -> None:
        for batch in batches(keys):
            await self._barrier.transaction({}, {}, batch)

    async def _delete_late(self, removed: list[TokenEntry]) -> None:
        for entry in removed:
            await self._delete(await self._late_keys(entry))

    async def _release(self, salted: str) -> list[str]:
        """Make the children orphans; returns the keys that they were found by."""
        children = await self._barrier.list(f"{PARENT_PREFIX}{salted}/")
        for child in children:
            while (loaded := await self._load(child)) is not None:
                entry, version = loaded
                entry.parent = ""
                with contextlib.suppress(PreconditionFailed):  # it was used or renewed meanwhile
                    await self._store(child, entry, version)
                    break
        return [f"{PARENT_PREFIX}{salted}/{child}" for child in children]

    async def _removal(self, salted: str, removed: list[TokenEntry]) -> list[str]:
        """Every key of one token but the one that it is found by. Its entry is added to `removed`."""
        self._cache.pop(salted, None)
        self._expiries.drop(salted)
        loaded = await self._load(salted)
        if loaded is None:
            return [ID_PREFIX + salted]
        removed.append(loaded[0])
        return await self._keys(salted, loaded[0])

    async def _keys(self, salted: str, entry: TokenEntry) -> list[str]:
        return [ACCESSOR_PREFIX + self.salted(entry.accessor), *await self._cubbyhole_keys(entry), ID_PREFIX + salted]

    # -- expiry

    def _watch(self, salted: str, entry: TokenEntry) -> None:
        if entry.expires is not None:
            self._schedule(entry.expires, salted)

    def _schedule(self, due: float, salted: str) -> None:
        if self._expiries.put(due, salted):
            self._due.set()

    async def sweep(self) -> None:
        """Runs on the leader until cancelled: removes tokens whose time is over. Use of a token never waits for it."""
        self._expiries.clear()
        with Turns() as rest:
            for key in await self._barrier.list(ID_PREFIX):
                await rest()
                loaded = await self._load(key)
                if loaded is None:
                    continue
                if loaded[0].num_uses < 0:  # its last use, or its revocation, ended with the process
                    await self.revoke(key, orphan_children=loaded[0].num_uses == _RELEASING)
                else:
                    self._watch(key, loaded[0])
        while True:
            await self._wait()
            with Turns() as rest:
                while (due := self._expiries.first()) is not None and due <= time.time() and self._wall_clock.steady():
                    await rest()
                    salted = self._expiries.pop()
                    loaded = await self._load(salted)
                    if loaded is None:
                        continue
                    if loaded[0].expired() or loaded[0].num_uses < _SPENT:
                        await self.revoke(salted, orphan_children=loaded[0].num_uses == _RELEASING)
                    else:  # it has been renewed
                        self._watch(salted, loaded[0])

    async def _wait(self) -> None:
        """Return when the next token may be due."""
        due = self._expiries.first()
        wait = _LOOK if due is None else min(_LOOK, due - time.time())
        if wait <= 0 and not self._wall_clock.steady():
            wait = _AGAIN
        if wait > 0:
            self._due.clear()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._due.wait(), wait)
