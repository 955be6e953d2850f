# SPDX-License-Identifier: Apache-2.0
"""The interfaces for a backend's parsed `storage` block, and the context that a backend is opened with.

The implementations are in storage/registry.
"""

from __future__ import annotations

import contextlib
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol, runtime_checkable

from holdfast.hcl import values as v
from holdfast.storage.types import Backend

if TYPE_CHECKING:
    from holdfast.storage.raft.backend import RaftStorage
    from holdfast.storage.shared import FencedTable


@dataclass(frozen=True, slots=True)
class RetryJoin:
    """One `retry_join` stanza, with an address, an auto-join expression or both.

    PEM files are read when the configuration is loaded, and the fields hold their contents.
    """

    leader_api_addr: str = ""
    auto_join: str = field(default="", repr=False)  # may hold secrets
    auto_join_scheme: str = "https"
    auto_join_port: int = 8200
    leader_tls_servername: str = ""
    leader_ca_cert: str = ""
    leader_client_cert: str = ""
    leader_client_key: str = field(default="", repr=False)

    @property
    def has_target(self) -> bool:
        """Return whether the stanza has an address or an auto-join expression."""
        return bool(self.leader_api_addr or self.auto_join)

    def params(self, non_voter: bool, scheme: str = "https") -> dict[str, Any]:
        """Return the body of the equivalent `join` request, for a single attempt (reference/api.md: Joins).

        `scheme` is used if the address has none.
        """
        body: dict[str, Any] = {"retry": False, "non_voter": non_voter}
        if self.auto_join:
            body |= {"auto_join_scheme": self.auto_join_scheme, "auto_join_port": self.auto_join_port}
        names = ("leader_api_addr", "auto_join", "leader_tls_servername")
        for name in (*names, "leader_ca_cert", "leader_client_cert", "leader_client_key"):
            if value := getattr(self, name):
                body[name] = value
        if self.leader_api_addr and "://" not in self.leader_api_addr:
            with contextlib.suppress(ValueError):  # the join itself reports an invalid address
                host, port = v.host_port(self.leader_api_addr, 8200)
                body["leader_api_addr"] = f"{scheme}://{v.join_host_port(host, port)}"
        return body


@dataclass(frozen=True, slots=True)
class BackendContext:
    """The settings that a backend needs from the rest of the configuration and from the layers above.

    `api_addr` is a URL, and the other addresses are host:port. For `kept` and `first_key`, see storage.raft.settings.
    `seals` holds the names of this server's seal keys, which are advertised to its peers (`ServerHealth`).
    """

    cluster_listen: tuple[tuple[str, int], ...]
    cluster_addr: str
    api_addr: str
    version: str
    kept: tuple[str, ...] = ()
    first_key: str = ""
    seals: tuple[str, ...] = ()


class StorageConfig(Protocol):
    """The validated settings of one backend, implemented as a frozen dataclass."""

    @property
    def clustered(self) -> bool:
        """Return whether other servers connect to this one, so that it needs addresses that they can reach."""

    @property
    def directories(self) -> tuple[Path, ...]:
        """Return the local directories that hold the backend's data."""

    @property
    def retry_join(self) -> tuple[RetryJoin, ...]:
        """Return the `retry_join` stanzas, which say where to find a cluster at startup."""

    @property
    def retry_join_as_non_voter(self) -> bool: ...

    def describe(self) -> str:
        """Return the description of the storage that the server prints at startup."""

    def open(self, surroundings: BackendContext) -> Backend:
        """Create the backend without starting it. Its `stop` releases any locks. Raises StorageError."""


@runtime_checkable
class ShareableConfig(Protocol):
    """The settings of a backend that several servers can share, with Raft electing the writer (`ha_storage`)."""

    @property
    def storage_type(self) -> str:
        """Return the name of the storage type."""

    @property
    def directories(self) -> tuple[Path, ...]:
        """Return the local directories that hold the backend's data. See `StorageConfig.directories`."""

    def describe(self) -> str:
        """Return the description of the storage that the server prints at startup. See `StorageConfig.describe`."""

    def beside_raft(self, path: Path) -> ShareableConfig:
        """Return this storage's settings for use with `ha_storage "raft"`, so with its own leader election disabled.

        Raises ValueError if `path` cannot be used as Raft's directory.
        """

    def shared(self, raft: RaftStorage) -> FencedTable:
        """Return the shared table, which only the leader of `raft` may write. Raises StorageError."""
