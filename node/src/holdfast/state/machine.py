# SPDX-License-Identifier: Apache-2.0
"""The replicated state machine: an ordered map of ciphertext with a revision per key.

It is deterministic and uses no I/O, clock or randomness.

A command is a batch of proposals (group commit), encoded in msgpack as `[[preconditions, ops], …]`. Preconditions are
`[[key, revision], …]`, where revision 0 means that the key must be absent. An op is `[0, key, value]` (put) or `[1,
key]` (delete). Each proposal is atomic. Its result is the entry's index, or the key whose precondition failed
(develop/architecture.md: revisions).
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import msgpack

from holdfast.state.leaves import Frozen, Leaves, Value

PUT, DELETE = 0, 1

Result = int | str  # revision, or the key whose precondition failed


class ReplacingError(Exception):
    """A temporary failure to read the state while a snapshot or a restore replaces it."""

    def __init__(self) -> None:
        super().__init__("the data is being replaced by a snapshot: try again in a moment")


def encode(proposals: Sequence[object]) -> bytes:
    """Encode a batch of write transactions as the payload of one Raft log entry."""
    packed: bytes = msgpack.packb(proposals)
    return packed


class State:
    """All stored keys and values, as of the last applied entry."""

    def __init__(self, items: Leaves | None = None, watched: tuple[str, ...] = ()) -> None:
        """Create a state that tracks writes to keys with a prefix in `watched`.

        `written` is the index of the last command that wrote such a key, or 0 if none has.
        """
        self._items = items or Leaves()
        self._watched = watched
        self.written = 0

    def __len__(self) -> int:
        return self._items.count

    @property
    def size(self) -> int:
        """Return the total length of all keys (in characters) and values (in bytes)."""
        return self._items.bytes

    def apply(self, index: int, payload: bytes) -> list[Result]:
        """Apply the command at log `index` and return one result per proposal. This is deterministic."""
        results: list[Result] = []
        items = self._items
        for preconditions, ops in msgpack.unpackb(payload):
            if preconditions:
                failed = next((key for key, revision in preconditions if self.revision(key) != revision), None)
                if failed is not None:
                    results.append(failed)
                    continue
            for op in ops:
                if op[1].startswith(self._watched):
                    self.written = index
                if op[0] == PUT:
                    items.put(op[1], (op[2], index))
                elif op[0] == DELETE:
                    items.delete(op[1])
                else:
                    raise ValueError(f"the Raft log entry has an unknown storage operation {op[0]}")
            results.append(index)
        return results

    def get(self, key: str) -> Value | None:
        """Return (value, revision) for `key`, or None if it is absent."""
        return self._items.get(key)

    def revision(self, key: str) -> int:
        """Return the revision of `key`, or 0 if it is absent."""
        found = self._items.get(key)
        return found[1] if found else 0

    def put(self, key: str, value: bytes, revision: int) -> None:
        """Store `value` at `key` with the given revision, without going through a log entry."""
        self._items.put(key, (value, revision))

    def delete(self, key: str) -> None:
        """Delete `key` if it exists."""
        self._items.delete(key)

    def children(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """Return the sorted immediate children of `prefix` that follow `after`, up to `limit` (0 for all).

        Folder names end in "/". The contents of a folder are skipped without being visited.
        """
        result: list[str] = []
        start = prefix + after
        while True:
            for key in self._items.keys_from(start):
                if not key.startswith(prefix):
                    return result
                head, slash, _ = key[len(prefix) :].partition("/")
                child = head + slash
                if child > after:
                    result.append(child)
                    if len(result) == limit:
                        return result
                if slash:
                    break
            else:
                return result
            start = prefix + head + "0"  # "0" sorts right after "/", so this skips the whole folder

    def keys(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """Return the sorted keys that start with `prefix` and follow the key `after`, up to `limit` (0 for all)."""
        found: list[str] = []
        for key in self._items.keys_from(max(prefix, after)):
            if not key.startswith(prefix):
                break
            if key > after or not after:
                found.append(key)
                if len(found) == limit:
                    break
        return found

    def freeze(self) -> Frozen:
        """Return a sorted point-in-time view that shares its data with the state. A million keys take about 1 ms."""
        return self._items.freeze()

    @staticmethod
    def load(items: Iterable[tuple[str, Value]], watched: tuple[str, ...] = ()) -> State:
        """Build a state from (key, (value, revision)) items. This is fastest if they are sorted by key."""
        return State(Leaves.build(items), watched)

    def end(self, kept: tuple[str, ...]) -> tuple[Replacing, Frozen]:
        """Empty this state so that it can be replaced.

        Return a placeholder state that still serves the keys with a prefix in `kept`, and a view of the old data for
        the caller to release gradually.
        """
        left, gone = Leaves(), self._items.freeze()
        for key in (key for prefix in kept for key in self.keys(prefix)):
            value = self._items.get(key)
            assert value is not None
            left.put(key, value)
        self._items = Leaves()
        return Replacing(left, kept), gone


class Replacing(State):
    """A placeholder for a state that is being replaced.

    Only the keys that the server needs to operate can be read, with their old values. Everything else raises
    ReplacingError.
    """

    def __init__(self, items: Leaves, kept: tuple[str, ...]) -> None:
        super().__init__(items)
        self._kept = kept

    def _check(self, key: str) -> None:
        if not key.startswith(self._kept):
            raise ReplacingError

    def apply(self, index: int, payload: bytes) -> list[Result]:
        """Raise ReplacingError, because no log entry can be applied while a snapshot is being loaded."""
        raise ReplacingError

    def get(self, key: str) -> Value | None:
        """Return (value, revision) for a key that stays readable while the state is replaced.

        Other keys raise ReplacingError.
        """
        self._check(key)
        return super().get(key)

    def children(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """List the children of a prefix that stays readable while the state is replaced.

        Other prefixes raise ReplacingError.
        """
        self._check(prefix)
        return super().children(prefix, after, limit)

    def keys(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """List the keys under a prefix that stays readable while the state is replaced.

        Other prefixes raise ReplacingError.
        """
        self._check(prefix)
        return super().keys(prefix, after, limit)

    def freeze(self) -> Frozen:
        """Raise ReplacingError, because no point-in-time view can be taken while a snapshot is being loaded."""
        raise ReplacingError
