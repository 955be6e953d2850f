# SPDX-License-Identifier: Apache-2.0
"""The configuration of the `storage "inmem"` block."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from holdfast.hcl.block import Block
from holdfast.hcl.read import unknown
from holdfast.storage.inmem import InmemStorage
from holdfast.storage.member import BackendContext, RetryJoin


@dataclass(frozen=True, slots=True)
class InmemConfig:
    """The settings of `storage "inmem"`, whose data is lost when the process exits."""

    clustered: ClassVar[bool] = False
    directories: ClassVar[tuple[Path, ...]] = ()
    retry_join: ClassVar[tuple[RetryJoin, ...]] = ()
    retry_join_as_non_voter: ClassVar[bool] = False

    def describe(self) -> str:
        """Return the description of the storage that the server prints at startup. See `StorageConfig.describe`."""
        return "inmem"

    def open(self, _: BackendContext) -> InmemStorage:
        """Return a new, empty in-memory backend."""
        return InmemStorage()


def parse(block: Block, _: Mapping[str, str], warnings: list[str]) -> InmemConfig:
    """Parse a `storage "inmem"` block, warning about any keys in it."""
    unknown(block, (), 'storage "inmem"', warnings)
    return InmemConfig()
