# SPDX-License-Identifier: Apache-2.0
"""The stored records of tokens, and a cache of their entries.

The keys are sys/token/id/h<id>, sys/token/accessor/<accessor> and sys/token/parent/<parent>/<child>. IDs and accessors
in them are hashed with HMAC-SHA256 under the salt at sys/token/salt. The token itself is never stored.
"""

from __future__ import annotations

import hmac
import json
from collections import OrderedDict

from holdfast.auth.token.entry import ALPHABET, TokenEntry
from holdfast.auth.token.signed import token_id
from holdfast.barrier.barrier import Barrier
from holdfast.barrier.memory import Buffer, Key
from holdfast.eventloop.time_slice import free_in_slices
from holdfast.logical.response import ApiError
from holdfast.storage.space_freeing import frees_space
from holdfast.storage.types import Item, Version

ID_PREFIX = "sys/token/id/"
ACCESSOR_PREFIX = "sys/token/accessor/"
PARENT_PREFIX = "sys/token/parent/"
ROLE_PREFIX = "sys/token/roles/"
SALT_KEY = "sys/token/salt"
# Negative values of an entry's `num_uses`. Each means that the token can no longer be used.
SPENT = -1  # Its last use has been consumed.
REVOKED = -2  # It is being revoked together with its descendants.
RELEASING = -3  # It is being revoked, and its children become orphans.
CACHE_SIZE = 50_000


def initial(token: str, entry: TokenEntry) -> dict[str, Buffer]:
    """Return the unencrypted storage entries that init writes: a new token salt and the records of the root token."""
    salt = Key.random(43)
    for at, number in enumerate(salt):
        salt[at] = ord(ALPHABET[number % len(ALPHABET)])  # The salt is printable text, as in OpenBao.
    return {SALT_KEY: salt, **values(salted_id(salt, token), salted_id(salt, entry.accessor), entry)}


def link(parent: str, child: str = "") -> str:
    """Return the storage key that records the token `child` as a child of the token `parent`. Both are salted IDs.

    Without `child`, return the prefix of these keys for all children of `parent`.
    """
    return f"{PARENT_PREFIX}{parent}/{child}"


def parsed(item: Item) -> tuple[TokenEntry, Version] | None:
    """Return a stored token entry and its version, or None if its format is unknown."""
    try:
        return TokenEntry.from_bytes(item.value), item.version
    except ValueError:
        return None


def salted_id(salt: Buffer, text: str) -> str:
    """Return the name under which a token or an accessor is stored."""
    return "h" + hmac.digest(salt, text.encode(), "sha256").hex()


def values(salted: str, salted_accessor: str, entry: TokenEntry) -> dict[str, bytes]:
    """Return the storage entries of a token with this salted ID and salted accessor."""
    about = json.dumps({"token_id": salted, "accessor_id": entry.accessor}).encode()
    found = {ID_PREFIX + salted: entry.to_bytes(), ACCESSOR_PREFIX + salted_accessor: about}
    if entry.parent:
        found[link(entry.parent, salted)] = b"1"
    return found


class TokenRecords:
    """Access to token entries by salted ID, regardless of whether the tokens are valid.

    A cached entry is used only while the stored one has the same version. No change or deletion can be missed that way,
    not even a write that was interrupted and committed later.
    """

    def __init__(self, barrier: Barrier) -> None:
        self.barrier = barrier
        self.salt: Key | None = None
        self._signing_key: Key | None = None
        self._cache: OrderedDict[str, tuple[Version, TokenEntry]] = OrderedDict()

    def forget(self, salt: Key | None, signing_key: Key | None = None) -> None:
        """Clear the cache of token entries. From now on, hash tokens with `salt` and verify them with `signing_key`."""
        self.salt, self._signing_key = salt, signing_key
        free_in_slices(self._cache)
        self._cache = OrderedDict()

    def salted(self, text: str) -> str:
        """Return the salted hash under which a token or accessor is stored.

        Raises ApiError 500 if the salt is missing.
        """
        if self.salt is None:
            raise ApiError(500, "the token salt is missing from storage; restore a snapshot of this cluster")
        return salted_id(self.salt, token_id(text, self._signing_key))

    def values(self, salted: str, entry: TokenEntry) -> dict[str, bytes]:
        """Return the storage entries for a new token: its entry, its accessor index and its parent link."""
        return values(salted, self.salted(entry.accessor), entry)

    async def load(self, salted: str) -> tuple[TokenEntry, Version] | None:
        """Return a private copy of a token's entry and its version, or None if it is missing or unreadable."""
        item = await self.barrier.get(ID_PREFIX + salted)
        return None if item is None else parsed(item)

    async def cached(self, salted: str) -> TokenEntry | None:
        """Return a token's current entry from the cache, or None. The entry is shared and must not be changed."""
        item = await self.barrier.stored(ID_PREFIX + salted)
        known = self._cache.get(salted)
        if known is not None and item is not None and known[0] == item.version:
            return known[1]
        loaded = await self.load(salted) if item is not None else None
        if loaded is None:
            self.uncache(salted)
            return None
        if len(self._cache) >= CACHE_SIZE:
            self._cache.popitem(last=False)
        self._cache[salted] = (loaded[1], loaded[0])
        return loaded[0]

    def uncache(self, salted: str) -> None:
        """Remove a deleted token from the cache."""
        self._cache.pop(salted, None)

    @frees_space
    async def store(self, *changed: tuple[str, TokenEntry, Version]) -> None:
        """Replace stored token entries in one transaction.

        Raises PreconditionFailed unless each stored entry still has the given version.
        """
        await self.barrier.transaction(
            {ID_PREFIX + salted: version for salted, _, version in changed},
            {ID_PREFIX + salted: entry.to_bytes() for salted, entry, _ in changed},
        )
