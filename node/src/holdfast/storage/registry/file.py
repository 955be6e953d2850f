# SPDX-License-Identifier: Apache-2.0
"""The configuration of the `storage "file"` block."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from holdfast.hcl import values as v
from holdfast.hcl.block import Block
from holdfast.hcl.errors import ConfigError
from holdfast.hcl.read import Reader, scalars, unknown
from holdfast.storage.directory import DataLock
from holdfast.storage.member import BackendContext, RetryJoin
from holdfast.storage.types import Backend

if TYPE_CHECKING:
    from holdfast.storage.raft.backend import RaftStorage
    from holdfast.storage.shared import FencedTable

_KEYS: dict[str, Reader] = {"path": lambda value: Path(v.string(value))}


@dataclass(frozen=True, slots=True)
class FileConfig:
    """The settings of `storage "file"`, which keeps its data in the directory `path`."""

    path: Path
    storage_type: ClassVar[str] = "file"
    clustered: ClassVar[bool] = False
    retry_join: ClassVar[tuple[RetryJoin, ...]] = ()
    retry_join_as_non_voter: ClassVar[bool] = False

    @property
    def directories(self) -> tuple[Path, ...]:
        """Return the local directories that hold the backend's data. See `StorageConfig.directories`."""
        return (self.path,)

    def describe(self) -> str:
        """Return the description of the storage that the server prints at startup. See `StorageConfig.describe`."""
        return f"file (path: {self.path})"

    def open(self, _: BackendContext) -> Backend:
        """Lock the directory and return the backend. Raises StorageError."""
        from holdfast.storage.file import FileStorage

        return FileStorage(self.path, DataLock(self.path))

    def beside_raft(self, path: Path) -> FileConfig:
        """Check that these settings can be combined with `ha_storage` whose Raft directory is `path`, and return them.

        Raises ValueError if `path` is inside the shared storage directory.
        """
        if path.resolve().is_relative_to(self.path.resolve()):
            raise ValueError(
                f"{path} is in the directory of the storage, which all servers share: "
                "ha_storage needs a separate directory for each server"
            )
        return self

    def shared(self, raft: RaftStorage) -> FencedTable:
        """Return the table in `path`, which must be on a file system that all servers share."""
        from holdfast.storage.shared import leadership_getter
        from holdfast.storage.shared_file import SharedFileTable

        return SharedFileTable(self.path, leadership_getter(raft), raft.read_barrier)


def parse(block: Block, _: Mapping[str, str], warnings: list[str]) -> FileConfig:
    """Parse and validate a `storage "file"` block. Raises ConfigError."""
    found = scalars(block, _KEYS)
    unknown(block, _KEYS, 'storage "file"', warnings)
    if not found.get("path") or str(found["path"]) in ("", "."):
        raise ConfigError(f'{block.where()}: storage "file" needs a path')
    return FileConfig(**found)
