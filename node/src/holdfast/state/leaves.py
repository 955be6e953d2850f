# SPDX-License-Identifier: Apache-2.0
"""An ordered map for millions of keys, built from small immutable sorted leaves so that no operation takes long.

A dict would not do: resizing, copying, sorting or freeing one with millions of keys holds the GIL for hundreds of
milliseconds and takes up to a tenth more memory. Here each operation replaces one leaf, and a point-in-time view is
just a copy of the list of leaves. Leaves are tuples of immutable values, so the garbage collector stops tracking them.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator

LEAF = 32  # maximum keys per leaf
_FILL = 24  # keys per leaf in a bulk load, which leaves space for inserts without a split
_LEAVES_PER_RELEASE = 32  # leaves released at once: about half a millisecond

Value = tuple[bytes, int]  # stored bytes and revision
Leaf = tuple[tuple[str, ...], tuple[Value, ...]]


class DiscardedError(Exception):
    """A read from a point-in-time view that was released because a restore or a snapshot replaced the state."""


class Leaves:
    """A sorted map from keys to (value, revision).

    `count` is the number of keys, and `bytes` is the total length of all keys and values.
    """

    def __init__(self) -> None:
        self._leaves: list[Leaf] = []
        self._bounds: list[str] = []  # bounds[i] <= every key of leaf i < bounds[i + 1]; the first may be too high
        self.count = 0
        self.bytes = 0

    @staticmethod
    def build(pairs: Iterable[tuple[str, Value]]) -> Leaves:
        """Build a map from `pairs`, which may be in any order but load fastest if sorted. A key's last value wins."""
        made = Leaves()
        keys: list[str] = []
        values: list[Value] = []
        last: str | None = None
        late: list[tuple[str, Value]] = []
        size = 0
        for key, value in pairs:
            if last is not None and key <= last:
                late.append((key, value))
                if len(late) >= LEAF:  # unsorted input: flush the current leaf and insert the rest one by one
                    made._append(keys, values, size)
                    keys, values, size = [], [], 0
                    for item in late:
                        made.put(*item)
                    late.clear()
                    last = made._last()
                continue
            keys.append(key)
            values.append(value)
            size += len(key) + len(value[0])
            last = key
            if len(keys) == _FILL:
                made._append(keys, values, size)
                keys, values, size = [], [], 0
        made._append(keys, values, size)
        for item in late:
            made.put(*item)
        return made

    def _append(self, keys: list[str], values: list[Value], size: int) -> None:
        if keys:
            self._leaves.append((tuple(keys), tuple(values)))
            self._bounds.append(keys[0])
            self.count += len(keys)
            self.bytes += size

    def _last(self) -> str | None:
        return self._leaves[-1][0][-1] if self._leaves else None

    def get(self, key: str) -> Value | None:
        """Return the value at `key`, or None."""
        at = bisect_right(self._bounds, key) - 1
        if at < 0:
            return None
        keys, values = self._leaves[at]
        position = bisect_left(keys, key)
        return values[position] if position < len(keys) and keys[position] == key else None

    def put(self, key: str, value: Value) -> None:
        """Store `value` at `key`."""
        at = bisect_right(self._bounds, key) - 1
        if at < 0:
            if not self._leaves:
                self._append([key], [value], len(key) + len(value[0]))
                return
            at, self._bounds[0] = 0, key
        keys, values = self._leaves[at]
        position = bisect_left(keys, key)
        if position < len(keys) and keys[position] == key:
            self.bytes += len(value[0]) - len(values[position][0])
            changed = list(values)
            changed[position] = value
            self._leaves[at] = (keys, tuple(changed))
            return
        self.count += 1
        self.bytes += len(key) + len(value[0])
        keys = keys[:position] + (key,) + keys[position:]  # noqa: RUF005 (half again as fast as unpacking)
        values = values[:position] + (value,) + values[position:]  # noqa: RUF005
        if len(keys) <= LEAF:
            self._leaves[at] = (keys, values)
            return
        # When keys are appended in order, split at the end so that the leaves stay full.
        middle = LEAF if position == LEAF and at == len(self._leaves) - 1 else LEAF // 2
        self._leaves[at : at + 1] = [(keys[:middle], values[:middle]), (keys[middle:], values[middle:])]
        self._bounds.insert(at + 1, keys[middle])

    def delete(self, key: str) -> None:
        """Delete `key` if it exists."""
        at = bisect_right(self._bounds, key) - 1
        if at < 0:
            return
        keys, values = self._leaves[at]
        position = bisect_left(keys, key)
        if position == len(keys) or keys[position] != key:
            return
        self.count -= 1
        self.bytes -= len(key) + len(values[position][0])
        keys = keys[:position] + keys[position + 1 :]
        values = values[:position] + values[position + 1 :]
        if not keys:
            del self._leaves[at], self._bounds[at]
            return
        self._leaves[at] = (keys, values)
        if len(keys) < LEAF // 4:
            self._join(at if at + 1 < len(self._leaves) else at - 1)

    def _join(self, at: int) -> None:
        """Merge the map's leaf (a sorted run of keys) at index `at` with the next, if the result is small enough."""
        if at < 0:
            return
        (keys, values), (more_keys, more_values) = self._leaves[at], self._leaves[at + 1]
        if len(keys) + len(more_keys) <= _FILL:
            self._leaves[at : at + 2] = [(keys + more_keys, values + more_values)]
            del self._bounds[at + 1]

    def keys_from(self, start: str) -> Iterator[str]:
        """Yield the keys from `start` on, in order. The map must not change during the iteration."""
        at = max(0, bisect_right(self._bounds, start) - 1)
        if at < len(self._leaves):
            keys = self._leaves[at][0]
            yield from keys[bisect_left(keys, start) :]
        for number in range(at + 1, len(self._leaves)):
            yield from self._leaves[number][0]

    def freeze(self) -> Frozen:
        """Return a point-in-time view of the map."""
        return Frozen(self._leaves.copy())


class Frozen:
    """A point-in-time view of the map.

    It yields sorted (key, (value, revision)) pairs and may be read from any thread.
    """

    def __init__(self, leaves: list[Leaf]) -> None:
        self._leaves: list[Leaf] | None = leaves

    def __iter__(self) -> Iterator[tuple[str, Value]]:
        number = 0
        while True:
            leaves = self._leaves
            found = leaves[number : number + 1] if leaves is not None else []
            # Check after reading. Another thread may be emptying this list, and a partial view must not look complete.
            if self._leaves is None:
                raise DiscardedError(
                    "the stored data was replaced while it was being read, by a restore or a snapshot from the leader"
                )
            if not found:
                return
            keys, values = found[0]
            del leaves, found  # otherwise these would keep the whole view alive while the caller works
            number += 1
            yield from zip(keys, values, strict=True)

    def discard(self) -> Iterator[None]:
        """Free this point-in-time view, a small piece per iteration. Reading it afterwards raises DiscardedError."""
        leaves, self._leaves = self._leaves, None
        while leaves:
            del leaves[-_LEAVES_PER_RELEASE:]
            yield
