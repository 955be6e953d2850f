# SPDX-License-Identifier: Apache-2.0
"""`storage "inmem"`."""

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
    """`storage "inmem"`: nothing survives the process."""

    clustered: ClassVar[bool] = False
    directories: ClassVar[tuple[Path, ...]] = ()
    retry_join: ClassVar[tuple[RetryJoin, ...]] = ()
    retry_join_as_non_voter: ClassVar[bool] = False

    def describe(self) -> str:
        """See `StorageConfig.describe`."""
        return "inmem"

    def open(self, _: BackendContext) -> InmemStorage:
        """See `StorageConfig.open`."""
        return InmemStorage()


def parse(block: Block, _: Mapping[str, str], warnings: list[str]) -> InmemConfig:
    """See `storage.registry.Parse`."""
    unknown(block, (), 'storage "inmem"', warnings)
    return InmemConfig()
