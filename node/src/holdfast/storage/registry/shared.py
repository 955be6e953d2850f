# SPDX-License-Identifier: Apache-2.0
"""The configuration of an `ha_storage "raft"` block combined with a `storage` block."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from holdfast.hcl.block import Block
from holdfast.hcl.errors import ConfigError
from holdfast.storage.member import BackendContext, RetryJoin, ShareableConfig, StorageConfig
from holdfast.storage.registry.raft import RaftConfig
from holdfast.storage.types import Backend


@dataclass(frozen=True, slots=True)
class SharedConfig:
    """The settings for shared storage: `data` holds the values, and `raft` elects the active server."""

    data: ShareableConfig
    raft: RaftConfig
    clustered: ClassVar[bool] = True
    retry_join: ClassVar[tuple[RetryJoin, ...]] = ()
    retry_join_as_non_voter: ClassVar[bool] = False

    @property
    def directories(self) -> tuple[Path, ...]:
        """Return the local directories that hold the backend's data. See `StorageConfig.directories`."""
        return (*self.data.directories, *self.raft.directories)

    def describe(self) -> str:
        """Return the description of the storage that the server prints at startup. See `StorageConfig.describe`."""
        return f"{self.data.describe()}, ha_storage {self.raft.describe()}"

    def open(self, surroundings: BackendContext) -> Backend:
        """Lock Raft's directory and return the combined backend. Raises StorageError."""
        from holdfast.storage.shared import Shared

        raft = self.raft.open_raft(surroundings)
        try:
            return Shared(self.data.storage_type, self.data.shared(raft), raft)
        except BaseException:
            raft.release()
            raise


def combine(block: Block, data: StorageConfig, raft: StorageConfig) -> SharedConfig:
    """Combine the `storage` and `ha_storage` settings. Raises ConfigError, located at `block`, if they conflict."""
    if not isinstance(raft, RaftConfig):
        raise ConfigError(f'{block.where()}: ha_storage has to be "raft"')
    if isinstance(data, RaftConfig):
        raise ConfigError(f'{block.where()}: storage "raft" is highly available by itself; leave ha_storage out')
    if not isinstance(data, ShareableConfig):
        raise ConfigError(
            f'{block.where()}: ha_storage needs a storage that every server reaches: "postgresql", or "file" on a '
            "shared "
            "file system"
        )
    if raft.retry_join:
        raise ConfigError(
            f"{block.where('retry_join')}: ha_storage takes no retry_join: the leader is found through the storage; "
            "unseal the server and join it without an address"
        )
    try:
        return SharedConfig(data.beside_raft(raft.path), raft)
    except ValueError as error:
        raise ConfigError(f"{block.where('path')}: path: {error}") from None
