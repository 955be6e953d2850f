# SPDX-License-Identifier: Apache-2.0
"""What a backend's `storage` block becomes, and what a backend is told when it is opened (storage/registry has the members)."""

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
    """One `retry_join` stanza: an address, an expression that finds servers, or both. PEM files are read when the
    configuration is loaded, and stand here as text."""

    leader_api_addr: str = ""
    auto_join: str = field(default="", repr=False)  # may hold secrets
    auto_join_scheme: str = "https"
    auto_join_port: int = 8200
    leader_tls_servername: str = ""
    leader_ca_cert: str = ""
    leader_client_cert: str = ""
    leader_client_key: str = field(default="", repr=False)

    @property
    def asks_somebody(self) -> bool:
        """Whether it names or finds any server."""
        return bool(self.leader_api_addr or self.auto_join)

    def params(self, non_voter: bool, scheme: str = "https") -> dict[str, Any]:
        """The body of the `join` call that this stanza stands for (reference/api.md: Joins); one attempt.

        `scheme`: of an address that has none.
        """
        body: dict[str, Any] = {"retry": False, "non_voter": non_voter}
        if self.auto_join:
            body |= {"auto_join_scheme": self.auto_join_scheme, "auto_join_port": self.auto_join_port}
        names = ("leader_api_addr", "auto_join", "leader_tls_servername")
        for name in (*names, "leader_ca_cert", "leader_client_cert", "leader_client_key"):
            if value := getattr(self, name):
                body[name] = value
        if self.leader_api_addr and "://" not in self.leader_api_addr:
            with contextlib.suppress(ValueError):  # the join says what is wrong with it
                host, port = v.host_port(self.leader_api_addr, 8200)
                body["leader_api_addr"] = f"{scheme}://{v.join_host_port(host, port)}"
        return body


@dataclass(frozen=True, slots=True)
class BackendContext:
    """What the rest of the configuration and the layers above say. Addresses are host:port, `api_addr` is a URL.

    `kept` and `first_key`: see storage.raft.settings. `seals`: what others are told of this server's seals (`ServerHealth`).
    """

    cluster_listen: tuple[tuple[str, int], ...]
    cluster_addr: str
    api_addr: str
    version: str
    kept: tuple[str, ...] = ()
    first_key: str = ""
    seals: tuple[str, ...] = ()


class StorageConfig(Protocol):
    """The settings of one backend, checked. A frozen dataclass."""

    @property
    def clustered(self) -> bool:
        """Whether other servers connect to this one, so that it needs addresses that they can reach."""

    @property
    def directories(self) -> tuple[Path, ...]:
        """Where the data lies on this machine."""

    @property
    def retry_join(self) -> tuple[RetryJoin, ...]:
        """Where to ask for a cluster to join, at the start."""

    @property
    def retry_join_as_non_voter(self) -> bool: ...

    def describe(self) -> str:
        """What a server prints of its storage when it starts."""

    def open(self, surroundings: BackendContext) -> Backend:
        """The backend, which has still to be started. What it locks is free again after its `stop`. Raises StorageError."""


@runtime_checkable
class ShareableConfig(Protocol):
    """A `StorageConfig` whose values several servers can reach, so that Raft may say which of them writes (`ha_storage`)."""

    @property
    def storage_type(self) -> str:
        """See `Storage.storage_type`."""

    @property
    def directories(self) -> tuple[Path, ...]:
        """See `StorageConfig.directories`."""

    def describe(self) -> str:
        """See `StorageConfig.describe`."""

    def beside_raft(self, path: Path) -> ShareableConfig:
        """The same without a way of its own to say who writes. Raises ValueError where `path` cannot be Raft's directory."""

    def shared(self, raft: RaftStorage) -> FencedTable:
        """The values, which only the leader of `raft` writes. Raises StorageError."""
