# SPDX-License-Identifier: Apache-2.0
"""The old and the new state of a conversion, in plaintext.

A rule claims each old key by carrying, taking or dropping it. Keys that remain unclaimed need the operator's consent.
"""

from __future__ import annotations

from typing import Any

from holdfast.barrier.keyring import Keyring
from holdfast.convert import encoding
from holdfast.convert.spool import Progress, Spool
from holdfast.logical import numbers


class Stores:
    """Access to both states, which share one keyring. `last_read` is the key to name if a record is damaged.

    Reads raise KeyError for a missing key, and BarrierError for a value that cannot be decrypted.
    """

    def __init__(self, old: Spool, new: Spool, keyring: Keyring, progress: Progress) -> None:
        self.old = old
        self.new = new
        self.keyring = keyring
        self.last_read = ""
        self._progress = progress
        self._claimed: set[str] = set()

    def unclaimed(self, prefix: str = "") -> list[str]:
        """Return the sorted old keys that start with `prefix` and that no rule has claimed yet."""
        return [key for key in self.old.keys(prefix) if key not in self._claimed]

    def read(self, key: str) -> bytes:
        """Return the plaintext of an old value, without claiming its key."""
        self.last_read = key
        return self.keyring.decrypt(key, self.old.get(key))

    def record(self, key: str) -> Any:
        """Return an old JSON record, without claiming its key."""
        return encoding.decode(self.read(key))

    def take(self, key: str) -> bytes:
        """Claim an old key, and return its plaintext."""
        self.drop(key)
        return self.read(key)

    def drop(self, *keys: str) -> None:
        """Claim those of `keys` that exist, without moving their values."""
        self._claimed.update(key for key in keys if key in self.old)
        self._progress("Converting", len(self._claimed), len(self.old))

    def drop_below(self, prefix: str) -> int:
        """Drop the unclaimed keys that start with `prefix`, and return their number."""
        keys = self.unclaimed(prefix)
        self.drop(*keys)
        return len(keys)

    def carry(self, key: str, *, encrypted: bool = True) -> None:
        """Claim an old key and move its value unchanged. If it is `encrypted`, check that the keyring decrypts it."""
        self.drop(key)
        value = self.old.get(key)
        self.last_read = key
        if encrypted:
            self.keyring.decrypt(key, value)
        self.new.add(key, value)

    def carry_below(self, prefix: str) -> int:
        """Carry the unclaimed keys that start with `prefix`, and return their number."""
        keys = self.unclaimed(prefix)
        for key in keys:
            self.carry(key)
        return len(keys)

    def put(self, key: str, plaintext: bytes) -> None:
        """Encrypt a value and add it to the new state."""
        self.new.add(key, self.keyring.encrypt(key, plaintext))

    def put_record(self, key: str, record: Any) -> None:
        """Add a JSON record to the new state. It replaces the old value at `key`, if there is one."""
        self.drop(key)
        self.put(key, numbers.encode_line(record))
