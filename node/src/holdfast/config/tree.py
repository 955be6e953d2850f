# SPDX-License-Identifier: Apache-2.0
"""The configuration as frozen dataclasses; names and defaults are OpenBao's (reference/api.md: Configuration) unless noted."""

from __future__ import annotations

from dataclasses import dataclass, field, fields

from holdfast.audit.types import AuditSettings
from holdfast.auth.lockout import LockoutConfig
from holdfast.http.listener import Listener
from holdfast.seals.types import AutoSeal
from holdfast.storage.member import StorageConfig
from holdfast.telemetry.metrics import Telemetry


@dataclass(frozen=True, slots=True)
class Config:
    """The whole configuration. `api_addr` and `cluster_addr` are URLs; lease times in seconds."""

    storage: StorageConfig
    listeners: tuple[Listener, ...]
    seal: AutoSeal | None = None  # None: unseal shares
    old_seal: AutoSeal | None = None  # `disabled`: the one that the cluster is to leave
    audit: AuditSettings = field(default_factory=AuditSettings)
    user_lockout: LockoutConfig = field(default_factory=LockoutConfig)
    telemetry: Telemetry = field(default_factory=Telemetry)
    api_addr: str = ""
    cluster_addr: str = ""
    cluster_name: str = ""
    log_level: str = "info"
    log_format: str = "standard"
    default_lease_ttl: float = 2_764_800.0
    max_lease_ttl: float = 2_764_800.0
    pid_file: str = ""
    disable_mlock: bool | None = (
        None  # None: keys are locked in memory if that is possible, False: or there is no start
    )
    enable_response_header_hostname: bool = False
    enable_response_header_raft_node_id: bool = False
    warnings: tuple[str, ...] = ()


_RELOADED = {"audit", "log_level", "default_lease_ttl", "max_lease_ttl", "warnings"}


def needs_restart(old: Config, new: Config) -> list[str]:
    """The names of the settings that differ and that a running server cannot take up."""
    changed = [f.name for f in fields(Config) if f.name not in _RELOADED and f.name != "listeners"]
    found = [name for name in changed if getattr(old, name) != getattr(new, name)]
    before, after = ([listener.taking_up(Listener()) for listener in config.listeners] for config in (old, new))
    return found + (["listener"] if before != after else [])
