# SPDX-License-Identifier: Apache-2.0
"""The common form of HCL and JSON configurations: nested mappings that record where each key was written."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from holdfast.hcl.errors import ConfigError


class Block(dict[str, Any]):
    """One block of a configuration file, with the line number of each key. JSON has no line numbers.

    A nested block is stored as a list of `Block`, because it may be repeated. In JSON, a single nested block is a plain
    `Block`. A label adds one level, so `storage "raft" {…}` is stored under storage and then raft.
    """

    def __init__(self, source: str, line: int = 0) -> None:
        super().__init__()
        self.source = source
        self.line = line
        self.lines: dict[str, int] = {}
        self._blocks: set[str] = set()  # keys for which `add` received blocks
        self.unset = False  # True if all of its JSON values are null.
        self.places: dict[str, str] = {}  # the location of each key that was merged from another file

    def where(self, key: str = "") -> str:
        """Return the location of `key`, or of the block itself, as "file" or "file:line"."""
        if key in self.places:
            return self.places[key]
        line = self.lines.get(key, self.line)
        return f"{self.source}:{line}" if line else self.source

    def fold(self, names: Iterable[str]) -> None:
        """Convert this configuration block's keys to lower case if they are among `names`.

        OpenBao ignores the case of most settings.

        If a setting appears in two spellings, the last value counts. Blocks accumulate.
        """
        known = set(names)
        order = {key: (self.lines.get(key, 0), position) for position, key in enumerate(self)}
        for key in sorted((key for key in self if key not in known and key.lower() in known), key=order.__getitem__):
            name, value = key.lower(), self.pop(key)
            if name in self:
                here = self[name]
                if isinstance(here, Block | list) and isinstance(value, Block | list):
                    value = [*_listed(here), *_listed(value)]
                elif order[key] < order[name]:
                    continue
            self[name], order[name] = value, order[key]
            self.lines[name] = self.lines.get(key, self.line)
            if key in self._blocks:
                self._blocks.add(name)

    def add(self, key: str, value: Any, line: int) -> None:
        """Add a value for `key`.

        As in OpenBao, blocks and lists accumulate, and any other value replaces the earlier one.

        Raise ConfigError if the key is used for both a block and a value.
        """
        here = self.get(key, [])
        if here != [] and value != [] and (key in self._blocks) != _blocks(value):
            raise ConfigError(f"{self.source}:{line}: {key} is both a value and a block")
        if key in self and isinstance(here, list) and isinstance(value, list):
            here += value
        else:
            self[key] = value
        if _blocks(value):
            self._blocks.add(key)
        self.lines[key] = line


def _blocks(value: Any) -> bool:
    return isinstance(value, list) and any(isinstance(item, Block) for item in value)


def from_plain(value: Any, source: str) -> Any:
    """Convert decoded JSON into blocks, lists and scalars. A null is treated as absent."""
    if isinstance(value, dict):
        block = Block(source)
        for key, item in value.items():
            if item is not None:
                block[key] = from_plain(item, source)
        block.unset = bool(value) and not block
        return block
    if isinstance(value, list):
        return [from_plain(item, source) for item in value if item is not None]
    return value


def as_blocks(parent: Block, key: str) -> list[Block]:
    """Return the blocks stored at `key`, which may be none. Raise ConfigError if it holds a plain value."""
    value = parent.get(key)
    if value is None:
        return []
    blocks = value if isinstance(value, list) else [value]
    for block in blocks:
        if not isinstance(block, Block):
            raise ConfigError(f"{parent.where(key)}: {key} must be a block, not a value")
    return blocks


def labelled(parent: Block, key: str, inside: str = "") -> list[tuple[str, Block]]:
    """Return the labelled blocks at `key` as (lower-case label, block). Raise ConfigError if a label is missing.

    `inside` is a key within the block that may replace the label.
    """
    found: list[tuple[str, Block]] = []
    for outer in as_blocks(parent, key):
        if isinstance(outer.get(inside), str):
            found.append((outer.pop(inside).lower(), outer))
            continue
        if outer.unset:
            continue
        if not outer:
            raise ConfigError(f'{outer.where()}: {key} needs a label, as in {key} "…" {{ }}')
        for label in outer:
            for inner in as_blocks(outer, label):
                found.append((label.lower(), inner))
    return found


def merge(into: Block, other: Block, replaced: Iterable[str] = ()) -> None:
    """Merge `other`, the block from a later configuration file, into `into`.

    Its plain values override earlier ones. Its nested blocks are appended, except that those whose key is in `replaced`
    replace the earlier ones.
    """
    for key, value in other.items():
        here = into.get(key)
        if isinstance(here, Block | list) and isinstance(value, Block | list) and key not in replaced:
            value = [*_listed(here), *_listed(value)]
        into[key] = value
        into.places[key] = other.where(key)


def _listed(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]
