# SPDX-License-Identifier: Apache-2.0
"""Who is locked out. As in OpenBao the leader counts failures in its memory, and stores a lockout: that outlasts it.

The key is core/login/lockedUsers/<accessor of the mount>/<alias>, the value the Unix time of the last failure.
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
from holdfast.storage.space_freeing import makes_room
from holdfast.storage.types import ABSENT, PreconditionFailed

PREFIX = "core/login/lockedUsers/"
_LONGEST = 256  # characters of an alias in a key
_LOGGER = logging.getLogger("holdfast.core")


class LockedUsers:
    """Of one unsealed server. Only who exists is counted, so strangers cannot fill the memory."""

    def __init__(self, barrier: Barrier, lockouts: LockoutConfig) -> None:
        self._barrier = barrier
        self._lockouts = lockouts
        self._failures: dict[str, dict[str, FailedLogins]] = {}  # by accessor and alias

    def forget(self) -> None:
        """Another server leads, or the state is another one."""
        self._failures.clear()

    def _rule(self, entry: MountEntry) -> LockoutRule:
        return self._lockouts.rule(entry.type, entry.config)

    async def locked(self, entry: MountEntry, alias: str) -> bool:
        """Whether `alias` is kept out now. Nothing suspends between the look at the count and the answer."""
        rule = self._rule(entry)
        item = await self._barrier.get(_key(entry.accessor, alias))
        stored = FailedLogins() if item is None else FailedLogins(rule.lockout_threshold, _time_of(item.value))
        return rule.locks(self._failures.get(entry.accessor, {}).get(alias, stored), time.time())

    async def failed(self, entry: MountEntry, alias: str) -> None:
        """Count a failure, at once; store the lockout that follows from it."""
        rule, now = self._rule(entry), time.time()
        if rule.disable_lockout:
            return
        known = self._failures.setdefault(entry.accessor, {})
        failures = known[alias] = rule.one_more(known.get(alias, FailedLogins()), now)
        if rule.locks(failures, now):
            _LOGGER.warning(
                "failed logins have locked somebody out; see sys/locked-users",
                extra={"fields": {"mount": entry.prefix}},
            )
            await self._barrier.transaction({}, {_key(entry.accessor, alias): b"G" + gzip.compress(b"%d\n" % now)})

    def succeeded(self, entry: MountEntry, alias: str) -> None:
        """The count begins anew."""
        self._failures.get(entry.accessor, {}).pop(alias, None)

    @makes_room
    async def unlock(self, accessor: str, alias: str) -> None:
        """End a lockout, and forget the failures."""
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
        """Who is kept out of a mount now."""
        return [alias async for alias in self._stored(entry.accessor) if await self.locked(entry, alias)]

    @makes_room
    async def tidy(self, entry: MountEntry) -> None:
        """Remove the lockouts of a mount that are over."""
        async for alias in self._stored(entry.accessor):
            key = _key(entry.accessor, alias)
            version = await self._barrier.version(key)
            if not await self.locked(entry, alias):
                with contextlib.suppress(PreconditionFailed):  # there is a new one
                    await self._barrier.transaction({key: version}, {}, (key,))

    async def retire(self, entry: MountEntry) -> None:
        """The mount is gone."""
        self._failures.pop(entry.accessor, None)
        for batch in batches([_key(entry.accessor, alias) async for alias in self._stored(entry.accessor)]):
            await self._barrier.transaction({}, {}, batch)


def identifier(alias: str) -> str:
    """What somebody is listed and unlocked by: the alias itself, or its hash where that can be no key, or no part of a path."""
    fits = len(alias) <= _LONGEST and alias.isprintable() and not {"", ".", ".."} & set(alias.split("/"))
    return alias if fits else hashlib.sha256(alias.encode()).hexdigest()


def _key(accessor: str, alias: str) -> str:
    return f"{PREFIX}{accessor}/{alias}"


def _time_of(value: bytes) -> int:
    return int(gzip.decompress(value[1:]) if value.startswith(b"G") else value)
