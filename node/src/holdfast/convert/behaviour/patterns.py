# SPDX-License-Identifier: Apache-2.0
"""The path patterns of ACL policies, and the search for those that match a path."""

from __future__ import annotations

import functools
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

# The most steps for one question about one policy. Each pair of rules may share a path, so 400 rules can need 160,000.
MAX_STEPS = 400_000
# The capabilities for each value of the old attribute `policy`.
_SHORTHANDS = {
    "deny": "deny",
    "read": "read list",
    "write": "read list create update delete",
    "sudo": "read list create update delete sudo",
}


class TooManyPaths(Exception):
    """A policy's wildcards overlap in more paths than can be compared promptly."""


class Block:
    """One path block of a policy. Of two blocks that match a path, the one with the higher `priority` applies."""

    def __init__(self, path: str, body: Mapping[str, Any]) -> None:
        self.path = path.lstrip("/")
        self.body = body
        self.capabilities = set(body.get("capabilities") or ())
        self.capabilities.update(_SHORTHANDS.get(body.get("policy", ""), "").split())
        self.denies = "deny" in self.capabilities
        self.granted = set() if self.denies else self.capabilities
        self.is_glob = self.path.endswith("*")
        self.segments = (self.path[:-1] if self.is_glob else self.path).split("/")
        literal_start = re.split(r"(?<![^/])\+(?![^/])|\*$", self.path)[0]
        self.is_exact = literal_start == self.path
        self.plus_positions = tuple(index for index, segment in enumerate(self.segments) if segment == "+")
        plus_count = len(self.plus_positions)
        self.priority = (len(literal_start), not self.is_glob, -plus_count, len(self.path), self.path)

    def example(self, other: Block) -> str:
        """Return the shortest path of the block, with the segments of `other` in the place of each +."""
        return self.filled(other.segments_at(self.plus_positions))

    def segments_at(self, positions: Sequence[int]) -> tuple[str, ...]:
        """Return the segments at these positions, with + for one that is missing or empty."""
        segments = dict(enumerate(self.segments))
        return tuple(segments.get(position) or "+" for position in positions)

    def filled(self, values: Sequence[str] = ()) -> str:
        """Return the shortest path of the block, with these values in the place of each +."""
        segments = list(self.segments)
        for index, value in enumerate(values):
            segments[self.plus_positions[index]] = value
        return "/".join(segments)

    def beside(self, other: Block | None) -> Block:
        """Return this block or `other`, whichever has the higher priority. Merge them if their patterns are equal."""
        if other is None or other.priority < self.priority:
            return self
        if other.priority > self.priority:
            return other
        if self.capabilities <= other.capabilities:
            return other
        return Block(self.path, {**other.body, "capabilities": self.capabilities | other.capabilities})


def _key(block: Block) -> tuple[str, frozenset[str]]:
    return block.path, frozenset(block.capabilities)


def _bits(ranks: Iterable[int]) -> int:
    return sum(1 << rank for rank in set(ranks))


class Index:
    """Blocks in the order of their priority. Those with the same path and capabilities are kept once.

    A selection of blocks is an integer with one bit for each, so a search takes one operation for each segment.
    """

    def __init__(self, blocks: Iterable[Block]) -> None:
        distinct = {_key(block): block for block in blocks}
        self.blocks = sorted(distinct.values(), key=lambda block: block.priority)
        self._ranks = {_key(block): rank for rank, block in enumerate(self.blocks)}
        # The ranks of the blocks that require a segment, or the start of one. The key is its position and its text.
        self._literals: dict[tuple[int, str], list[int]] = defaultdict(list)
        self._prefixes: dict[tuple[int, str], list[int]] = defaultdict(list)
        # The selections of the blocks that have a +, a final * or any other last segment. The key is its position.
        self._pluses: dict[int, int] = defaultdict(int)
        self._globs: dict[int, int] = defaultdict(int)
        self._ends: dict[int, int] = defaultdict(int)
        for rank, block in enumerate(self.blocks):
            self._add(rank, block)
        self._prefix_lengths = {len(prefix) for _position, prefix in self._prefixes}
        self._accepting = functools.lru_cache(maxsize=4096)(self._find_accepting)
        self._globs_before = functools.lru_cache(maxsize=None)(self._find_globs_before)

    def _add(self, rank: int, block: Block) -> None:
        last = len(block.segments) - 1
        endings = self._globs if block.is_glob else self._ends
        endings[last] |= 1 << rank
        for position, segment in enumerate(block.segments):
            if segment == "+":
                self._pluses[position] |= 1 << rank
            elif block.is_glob and position == last:
                self._prefixes[position, segment].append(rank)
            else:
                self._literals[position, segment].append(rank)

    def _find_globs_before(self, position: int) -> int:
        return sum(selection for last, selection in self._globs.items() if last < position)

    def _find_accepting(self, position: int, segment: str) -> int:
        ranks = list(self._literals.get((position, segment), ()))
        for length in self._prefix_lengths:
            if length <= len(segment):
                ranks += self._prefixes.get((position, segment[:length]), ())
        return _bits(ranks) | self._pluses[position] | self._globs_before(position)

    def matching(self, path: str, *, is_pattern: bool = False) -> int:
        """Select the blocks that match a path. In a pattern, + stands for any segment."""
        segments = path.split("/")
        selection = self._ends[len(segments) - 1] | self._globs_before(len(segments))
        for position, segment in enumerate(segments):
            if not is_pattern or segment != "+":
                selection &= self._accepting(position, segment)
        return selection

    def select(self, blocks: Iterable[Block]) -> int:
        """Select those of these blocks that are in the index."""
        return _bits(self._ranks[key] for key in map(_key, blocks) if key in self._ranks)

    def selected(self, selection: int) -> Iterator[Block]:
        """Yield the blocks of a selection."""
        while selection:
            rank = selection.bit_length() - 1
            yield self.blocks[rank]
            selection ^= 1 << rank


class Search:
    """A search through the paths of one policy. It raises TooManyPaths after MAX_STEPS steps."""

    def __init__(self, blocks: Sequence[Block]) -> None:
        self._blocks = blocks
        self._values: dict[tuple[int, ...], list[tuple[str, ...]]] = {}
        self._step_count = 0

    @functools.cached_property
    def _index(self) -> Index:
        merged: dict[str, Block] = {}
        for block in self._blocks:
            merged[block.path] = block.beside(merged.get(block.path))
        return Index(merged.values())

    def spend(self, step_count: int) -> None:
        """Count steps before they are taken."""
        self._step_count += step_count
        if self._step_count > MAX_STEPS:
            raise TooManyPaths

    def deciding(self, path: str) -> Block | None:
        """Return the block that decides about a path."""
        selection = self._index.matching(path)
        return self._index.blocks[selection.bit_length() - 1] if selection else None

    def deciding_with_each(
        self, index: Index, others: int, first: str, second: str
    ) -> Iterator[tuple[Block | None, Block | None]]:
        """Add each block in `others` to the policy in turn, and yield the blocks that then decide about two paths.

        Skip a block that matches neither path.
        """
        if not others:
            return
        at_first = set(index.selected(others & index.matching(first)))
        at_second = set(index.selected(others & index.matching(second)))
        own_first, own_second = self.deciding(first), self.deciding(second)
        added = at_first | at_second
        self.spend(len(added))
        for other in added:
            yield (
                other.beside(own_first) if other in at_first else own_first,
                other.beside(own_second) if other in at_second else own_second,
            )

    def examples(self, blocks: Sequence[Block]) -> Iterator[tuple[Block, str]]:
        """Yield each block with its shortest path. Then yield the paths in which a + has another block's segment."""
        for block in blocks:
            yield block, block.filled()
        open_blocks = [block for block in blocks if block.plus_positions]
        for block in open_blocks:
            self.spend(len(self._values_at(block.plus_positions)))
        for block in open_blocks:
            for values in self._values_at(block.plus_positions):
                yield block, block.filled(values)

    def _values_at(self, positions: tuple[int, ...]) -> list[tuple[str, ...]]:
        if positions not in self._values:
            self.spend(len(self._blocks))
            values = {block.segments_at(positions) for block in self._blocks}
            self._values[positions] = sorted(values - {("+",) * len(positions)})
        return self._values[positions]
