# SPDX-License-Identifier: Apache-2.0
"""The configuration of the `storage "raft"` block, and the code that opens its backend."""

from __future__ import annotations

import dataclasses
import json
import logging
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from holdfast import pem
from holdfast.hcl import environment
from holdfast.hcl import values as v
from holdfast.hcl.block import Block, as_blocks, from_plain
from holdfast.hcl.errors import ConfigError
from holdfast.hcl.read import Reader, scalars, unknown
from holdfast.storage.directory import NODE_ID_FILE, DataLock, checked_id, node_id_of
from holdfast.storage.member import BackendContext, RetryJoin
from holdfast.storage.raft.settings import DEFAULT_MAX_TRANSACTION_BYTES, RaftSettings
from holdfast.storage.types import Backend

if TYPE_CHECKING:
    from holdfast.storage.raft.backend import RaftStorage

log = logging.getLogger("holdfast.storage.raft")

RAFT: dict[str, Reader] = {
    "path": lambda value: Path(v.string(value)),
    "node_id": lambda value: checked_id(v.string(value)),
    "retry_join_as_non_voter": v.boolean,
    "performance_multiplier": v.natural,
    "snapshot_threshold": v.natural,
    "snapshot_interval": v.duration,
    "trailing_logs": v.natural,
    "max_entry_size": v.natural,
    "max_transaction_size": v.natural,
    "autopilot_reconcile_interval": v.duration,
    "autopilot_update_interval": v.duration,
    "lease_reads": v.boolean,
}
RETRY_JOIN: dict[str, Reader] = {
    "leader_api_addr": v.string,
    "auto_join": v.string,
    "auto_join_scheme": v.string,
    "auto_join_port": v.natural,
    "leader_tls_servername": v.string,
    "leader_ca_cert": v.string,
    "leader_client_cert": v.string,
    "leader_client_key": v.string,
}
RETRY_JOIN_FILES = {
    "leader_ca_cert_file": "leader_ca_cert",
    "leader_client_cert_file": "leader_client_cert",
    "leader_client_key_file": "leader_client_key",
}


@dataclass(frozen=True, slots=True)
class RaftConfig:
    """The settings of `storage "raft"`.

    If `node_id` is "", the ID is stored in `<path>/node-id`. A value of None selects the backend's default.
    """

    path: Path
    node_id: str = ""
    retry_join: tuple[RetryJoin, ...] = ()
    retry_join_as_non_voter: bool = False
    performance_multiplier: int | None = None
    snapshot_threshold: int | None = None
    snapshot_interval: float | None = None
    trailing_logs: int | None = None
    max_entry_size: int | None = None
    max_transaction_size: int | None = None
    autopilot_reconcile_interval: float | None = None
    autopilot_update_interval: float | None = None
    lease_reads: bool | None = None
    clustered: ClassVar[bool] = True

    @property
    def directories(self) -> tuple[Path, ...]:
        """Return the local directories that hold the backend's data. See `StorageConfig.directories`."""
        return (self.path,)

    def describe(self) -> str:
        """Return the description of the storage that the server prints at startup. See `StorageConfig.describe`."""
        return f"raft (path: {self.path})"

    def open(self, surroundings: BackendContext) -> Backend:
        """Lock the data directory and return the backend. Raises StorageError."""
        return self.open_raft(surroundings)

    def open_raft(self, surroundings: BackendContext) -> RaftStorage:
        """Do the same as `open`, but return the concrete `RaftStorage` type."""
        from holdfast.storage.raft.backend import RaftStorage  # load pysyncobj only if Raft is used

        lock = DataLock(self.path)
        try:
            return RaftStorage(self._settings(surroundings), lock=lock)
        except BaseException:
            lock.release()
            raise

    def _settings(self, surroundings: BackendContext) -> RaftSettings:
        accepted = {field.name for field in dataclasses.fields(RaftSettings)}
        options: dict[str, Any] = {}
        for name in _OPTIONS:
            value = getattr(self, name)
            if value is not None and name in accepted:
                options[name] = value
            elif value is not None:
                log.warning("configuration", extra={"fields": {"warning": f"{name} has no effect in holdfast"}})
        if self.max_entry_size and self.max_transaction_size is None:  # a transaction must fit one value plus its key
            options["max_transaction_size"] = max(DEFAULT_MAX_TRANSACTION_BYTES, 8 * self.max_entry_size)
        return RaftSettings(
            path=self.path,
            node_id=node_id_of(self.path, self.node_id),
            node_id_file="" if self.node_id else NODE_ID_FILE,
            cluster_listen=surroundings.cluster_listen,
            cluster_addr=surroundings.cluster_addr,
            api_addr=surroundings.api_addr,
            version=surroundings.version,
            kept=surroundings.kept,
            first_key=surroundings.first_key,
            seals=surroundings.seals,
            **options,
        )


_OWN = ("path", "node_id", "retry_join", "retry_join_as_non_voter")
_OPTIONS = tuple(field.name for field in dataclasses.fields(RaftConfig) if field.name not in _OWN)


def parse(block: Block, environ: Mapping[str, str], warnings: list[str]) -> RaftConfig:
    """Parse and validate a `storage "raft"` block. Raises ConfigError."""
    env = environment.overrides(environ, environment.RAFT)
    found = scalars(block, RAFT, env)
    unknown(block, {*RAFT, "retry_join"}, 'storage "raft"', warnings)
    if not found.get("path") or str(found["path"]) in ("", "."):
        raise ConfigError(f'{block.where()}: storage "raft" needs a path')
    stanzas = [_retry_join(stanza, warnings) for stanza in _stanzas(block)]
    if found.get("retry_join_as_non_voter") and not stanzas:
        where = block.where("retry_join_as_non_voter")
        raise ConfigError(f"{where}: retry_join_as_non_voter needs a retry_join stanza")
    return RaftConfig(retry_join=tuple(stanza for stanza in stanzas if stanza.has_target), **found)


def _stanzas(block: Block) -> list[Block]:
    """Return the `retry_join` stanzas. As in OpenBao, they may be given as a JSON string. Raises ConfigError."""
    text = block.get("retry_join")
    if not isinstance(text, str):
        return as_blocks(block, "retry_join")
    try:
        found = json.loads(text or "[]")
    except ValueError:
        raise ConfigError(
            f"{block.where('retry_join')}: retry_join must be a block, or a list of objects in JSON"
        ) from None
    place = Block(block.where("retry_join"))
    place["retry_join"] = from_plain(found, place.source)
    return as_blocks(place, "retry_join")


def _retry_join(block: Block, warnings: list[str]) -> RetryJoin:
    block.fold([*RETRY_JOIN, *RETRY_JOIN_FILES])
    unknown(block, {*RETRY_JOIN, *RETRY_JOIN_FILES}, "retry_join", warnings)
    found = {key: value for key, value in scalars(block, RETRY_JOIN).items() if value}  # "" and 0 select the default
    for key, target in RETRY_JOIN_FILES.items():
        if block.get(key):
            try:
                found[target] = pem.read(v.string(block[key]))
            except (OSError, ValueError) as error:
                reason = error.strerror if isinstance(error, OSError) else "it is not a path"
                raise ConfigError(f"{block.where(key)}: cannot read {key} {block[key]}: {reason}") from None
    stanza = RetryJoin(**found)
    if not stanza.has_target:
        warnings.append(f"{block.where()}: retry_join has neither leader_api_addr nor auto_join, so it has no effect")
    if stanza.auto_join_port >= 65536:
        where = block.where("auto_join_port")
        raise ConfigError(f"{where}: invalid auto_join_port {stanza.auto_join_port}; must be between 1 and 65535")
    if stanza.auto_join_scheme not in ("http", "https"):
        where = block.where("auto_join_scheme")
        raise ConfigError(f'{where}: invalid scheme "{stanza.auto_join_scheme}"; must either be http or https')
    if bool(stanza.leader_client_cert) != bool(stanza.leader_client_key):
        raise ConfigError(f"{block.where()}: leader_client_cert and leader_client_key must be given together")
    return stanza
