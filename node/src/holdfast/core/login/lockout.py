# SPDX-License-Identifier: Apache-2.0
"""User lockout after repeated failed logins.

As in OpenBao, the leader counts failures in memory, and stores each lockout so that it survives a leader change. The
key is core/login/lockedUsers/<mount accessor>/<alias>, and the value is the Unix time of the last failure.
"""

from __future__ import annotations

import contextlib
import gzip
import hashlib
import logging
import time
from collections.abc import AsyncIterator

from holdfast.auth.lockout import FailedLogins, LockoutConfig, LockoutRule
from holdfast.barrier.barrier import Barrier
from holdfast.core.mounts.entry import MountEntry
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.storage.batches import batches
from holdfast.storage.space_freeing import frees_space
from holdfast.storage.types import ABSENT, PreconditionFailed

PREFIX = "core/login/lockedUsers/"
_MAX_ALIAS_CHARS = 256  # Maximum characters of an alias in a storage key.
_LOGGER = logging.getLogger("holdfast.core")


class LockedUsers:
    """The failed logins and lockouts on an unsealed server.

    Only failures of existing users are counted, so unauthenticated clients cannot exhaust the memory.
    """

    def __init__(self, barrier: Barrier, lockouts: LockoutConfig) -> None:
        self._barrier = barrier
        self._lockouts = lockouts
        self._failures: dict[str, dict[str, FailedLogins]] = {}  # Keyed by mount accessor, then by alias.

    def forget(self) -> None:
        """Clear the failure counts. Call this when leadership is lost or the state is replaced."""
        self._failures.clear()

    def _rule(self, entry: MountEntry) -> LockoutRule:
        return self._lockouts.rule(entry.type, entry.config)

    async def locked(self, entry: MountEntry, alias: str) -> bool:
        """Return whether the user `alias` is locked out of a mount now.

        No other task can change the failure count between the check and the return.
        """
        item = await self._barrier.get(_key(entry.accessor, alias))
        if item is None and alias not in self._failures.get(entry.accessor, ()):
            return False
        rule = self._rule(entry)
        stored = FailedLogins() if item is None else FailedLogins(rule.lockout_threshold, _time_of(item.value))
        return rule.locks(self._failures.get(entry.accessor, {}).get(alias, stored), time.time())

    async def failed(self, entry: MountEntry, alias: str) -> None:
        """Count a failed login of the user `alias`, and store a lockout if the threshold is reached.

        The count is updated before the first await, so that concurrent logins see it at once.
        """
        rule, now = self._rule(entry), time.time()
        if rule.disable_lockout:
            return
        known = self._failures.setdefault(entry.accessor, {})
        failures = known[alias] = rule.one_more(known.get(alias, FailedLogins()), now)
        if rule.locks(failures, now):
            _LOGGER.warning(
                "a user was locked out after failed logins; see sys/locked-users",
                extra={"fields": {"mount": entry.prefix}},
            )
            await self._barrier.transaction({}, {_key(entry.accessor, alias): b"G" + gzip.compress(b"%d\n" % now)})

    def succeeded(self, entry: MountEntry, alias: str) -> None:
        """Reset the failure count of `alias` after a successful login."""
        self._failures.get(entry.accessor, {}).pop(alias, None)

    @frees_space
    async def unlock(self, accessor: str, alias: str) -> None:
        """Remove a user's lockout and reset the failure count."""
        if await self._barrier.version(_key(accessor, alias)) != ABSENT:
            await self._barrier.transaction({}, {}, (_key(accessor, alias),))
        self._failures.get(accessor, {}).pop(alias, None)

    async def _stored(self, accessor: str) -> AsyncIterator[str]:
        start = len(_key(accessor, ""))
        with TimeSlicer() as rest:
            async for page in self._barrier.scan(_key(accessor, "")):
                for key in page:
                    await rest()
                    yield key[start:]

    async def of(self, entry: MountEntry) -> list[str]:
        """Return the aliases that are currently locked out of a mount."""
        return [alias async for alias in self._stored(entry.accessor) if await self.locked(entry, alias)]

    @frees_space
    async def tidy(self, entry: MountEntry) -> None:
        """Delete the expired lockouts of a mount."""
        async for alias in self._stored(entry.accessor):
            key = _key(entry.accessor, alias)
            version = await self._barrier.version(key)
            if not await self.locked(entry, alias):
                with contextlib.suppress(PreconditionFailed):  # The user has just been locked out again.
                    await self._barrier.transaction({key: version}, {}, (key,))

    async def retire(self, entry: MountEntry) -> None:
        """Delete all lockouts and failure counts of a disabled mount."""
        self._failures.pop(entry.accessor, None)
        for batch in batches([_key(entry.accessor, alias) async for alias in self._stored(entry.accessor)]):
            await self._barrier.transaction({}, {}, batch)


def identifier(alias: str) -> str:
    """Return the name under which a user is listed and unlocked.

    This is the alias, or its SHA-256 hash if the alias is not usable in a storage key or a request path.
    """
    fits = len(alias) <= _MAX_ALIAS_CHARS and alias.isprintable() and not {"", ".", ".."} & set(alias.split("/"))
    return alias if fits else hashlib.sha256(alias.encode()).hexdigest()


def _key(accessor: str, alias: str) -> str:
    return f"{PREFIX}{accessor}/{alias}"


def _time_of(value: bytes) -> int:
    return int(gzip.decompress(value[1:]) if value.startswith(b"G") else value)
