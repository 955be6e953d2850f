# SPDX-License-Identifier: Apache-2.0
"""The registry of backends that a `storage` block can name. Each has one module here and one line in `MEMBERS`.

A module imports its backend only when that backend is opened.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from holdfast.hcl.block import Block
from holdfast.storage.member import StorageConfig
from holdfast.storage.registry import file, inmem, postgresql, raft

Parse = Callable[[Block, Mapping[str, str], list[str]], StorageConfig]
"""A parser that takes (block, environment, list of warnings to extend) and returns settings. Raises ConfigError."""

MEMBERS: dict[str, Parse] = {
    "raft": raft.parse,
    "file": file.parse,
    "inmem": inmem.parse,
    "postgresql": postgresql.parse,
}
