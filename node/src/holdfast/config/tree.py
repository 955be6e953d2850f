# SPDX-License-Identifier: Apache-2.0
"""The configuration as frozen dataclasses.

Names and defaults are OpenBao's (generated/server.md: Configuration) unless noted.
"""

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
    """The whole configuration. `api_addr` and `cluster_addr` are URLs, and lease TTLs are in seconds."""

    storage: StorageConfig
    listeners: tuple[Listener, ...]
    seal: AutoSeal | None = None  # None means Shamir.
    old_seal: AutoSeal | None = None  # the disabled seal to migrate from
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
    ui: bool = False
    disable_mlock: bool | None = None  # None: lock keys in memory if possible. False: refuse to start if that fails.
    enable_response_header_hostname: bool = False
    enable_response_header_raft_node_id: bool = False
    warnings: tuple[str, ...] = ()


_RELOADABLE = {"audit", "log_level", "default_lease_ttl", "max_lease_ttl", "warnings"}


def needs_restart(old: Config, new: Config) -> list[str]:
    """Return the names of the changed settings that a running server cannot reload."""
    changed = [f.name for f in fields(Config) if f.name not in _RELOADABLE and f.name != "listeners"]
    found = [name for name in changed if getattr(old, name) != getattr(new, name)]
    before, after = ([listener.taking_up(Listener()) for listener in config.listeners] for config in (old, new))
    return found + (["listener"] if before != after else [])
