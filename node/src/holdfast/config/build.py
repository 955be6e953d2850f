# SPDX-License-Identifier: Apache-2.0
"""Conversion of parsed blocks into a `Config`, with the table of top-level settings and their types."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from holdfast.config import audit, listener, lockout, telemetry, unsupported
from holdfast.config.tree import Config
from holdfast.hcl import environment
from holdfast.hcl import values as v
from holdfast.hcl.block import Block, labelled
from holdfast.hcl.errors import ConfigError
from holdfast.hcl.read import Reader, scalars
from holdfast.logical.ttl import TtlLimits
from holdfast.seals.registry import AUTO, SHAMIR, check_shared
from holdfast.seals.types import AutoSeal
from holdfast.storage import registry
from holdfast.storage.member import StorageConfig
from holdfast.storage.registry.shared import combine

TOP: dict[str, Reader] = {
    "api_addr": v.string,
    "cluster_addr": v.string,
    "cluster_name": v.string,
    "log_level": v.string,
    "log_format": v.string,
    "default_lease_ttl": v.duration,
    "max_lease_ttl": v.duration,
    "default_max_request_duration": v.duration,
    "pid_file": v.string,
    "ui": v.boolean,
    "disable_mlock": v.boolean,
    "disable_clustering": v.boolean,
    "enable_response_header_hostname": v.boolean,
    "enable_response_header_raft_node_id": v.boolean,
    audit.BY_API: v.boolean,
    audit.PREFIXING: v.boolean,
}
_BLOCKS = ("storage", "ha_storage", "listener", "seal", "audit", "telemetry", "user_lockout")


_OLD_NAMES = {"backend": "storage", "ha_backend": "ha_storage"}
# In a storage block, these keys are aliases of top-level settings. The top-level setting wins.
_IN_STORAGE = {
    "redirect_addr": "api_addr",
    "advertise_addr": "api_addr",
    "cluster_addr": "cluster_addr",
    "disable_clustering": "disable_clustering",
}


def fold(raw: Block) -> Block:
    """Convert the known top-level setting and block names of one configuration file to lower case."""
    raw.fold([*TOP, *_BLOCKS, *_OLD_NAMES, *unsupported.TOP])
    return raw


def build(raw: Block, environ: Mapping[str, str]) -> Config:
    """Build the `Config` from a parsed file and the environment. Raise ConfigError at the first error."""
    warnings: list[str] = []
    for old, new in _OLD_NAMES.items():
        if old in raw and new not in raw:
            raw[new] = raw.pop(old)
            raw.places[new] = raw.where(old)
    top = scalars(raw, TOP, environment.overrides(environ, environment.TOP_LEVEL))
    unsupported.check(raw, {*TOP, *_BLOCKS}, unsupported.TOP, "", warnings)
    storage = _storage(raw, "storage", top, environ, warnings)
    for _, block in labelled(raw, "ha_storage")[:1]:
        storage = combine(block, storage, _storage(raw, "ha_storage", top, environ, warnings))
    if top.pop("disable_clustering", False) and storage.clustered:
        raise ConfigError(
            f"{raw.where('disable_clustering')}: disable_clustering cannot be honoured: the servers of a cluster need "
            "their cluster port; remove it"
        )
    defaults = {"max_request_duration": seconds} if (seconds := top.pop("default_max_request_duration", 0)) else {}
    listeners = tuple(
        listener.parse(label, block, warnings, **defaults) for label, block in labelled(raw, "listener", "type")
    )
    if not listeners:
        raise ConfigError(f'{raw.source}: there is no listener "tcp" block')
    seal, old_seal = build_seals(raw, environ, warnings)
    devices = audit.parse(raw, warnings, by_api=top.pop(audit.BY_API, False), prefixing=top.pop(audit.PREFIXING, False))
    top = {key: value for key, value in top.items() if value or not key.endswith("_lease_ttl")}  # 0 means the default.
    if "max_lease_ttl" in top:
        top.setdefault("default_lease_ttl", min(TtlLimits().default, top["max_lease_ttl"]))
    return Config(
        storage=storage,
        listeners=listeners,
        seal=seal,
        old_seal=old_seal,
        audit=devices,
        user_lockout=lockout.parse(raw, environ, warnings),
        telemetry=telemetry.parse(raw, warnings),
        warnings=tuple(warnings),
        **top,
    )


def build_seals(raw: Block, environ: Mapping[str, str], warnings: list[str]) -> tuple[AutoSeal | None, AutoSeal | None]:
    """Return the configured seal, and the seal with `disabled = true` that a seal migration starts from.

    The first is None for Shamir, and the second is None without a migration. BAO_SEAL_TYPE overrides the type of the
    first. Raise ConfigError for invalid seal blocks.
    """
    wanted: list[tuple[str, Block]] = []
    old: list[tuple[str, Block]] = []
    for label, block in labelled(raw, "seal"):
        disabled = scalars(block, {"disabled": v.boolean}).get("disabled", False)
        block.pop("disabled", None)
        (old if disabled else wanted).append((label, block))
    for found, what in (
        (wanted, "seal blocks; keep one, or set disabled = true in the seal to migrate from"),
        (old, "seal blocks with disabled = true; keep only one"),
    ):
        if len(found) > 1:
            raise ConfigError(f"{found[1][1].where()}: there are {len(found)} {what}")
    label, block = wanted[0] if wanted else (SHAMIR, Block(raw.source))
    where = block.where()
    if named := environment.lookup(environ, "SEAL_TYPE"):
        where, label = f"environment variable {named[0]}", named[1].lower()
    seals = [_seal(label, block, where, environ, warnings)]
    for label, block in old:
        seals.append(_seal(label, block, block.where(), environ, warnings))
        if seals[1] is None:
            raise ConfigError(
                f"{block.where()}: the seal {SHAMIR} cannot be disabled with disabled = true; remove the block"
            )
        if seals[0] is not None and seals[0].kind == label:
            raise ConfigError(
                f'{block.where()}: two blocks seal "{label}" are not possible, because a seal migration '
                "must change the type: rotate its key, or migrate through another type"
            )
    return seals[0], seals[1] if old else None


def _seal(label: str, block: Block, where: str, environ: Mapping[str, str], warnings: list[str]) -> AutoSeal | None:
    if label == SHAMIR:
        check_shared(block)
        return None
    parse = AUTO.get(label)
    if parse is None:
        raise ConfigError(f'{where}: seal "{label}" is not supported, use one of {", ".join(sorted((SHAMIR, *AUTO)))}')
    return parse(block, environ, warnings)


def _storage(
    raw: Block, name: str, top: dict[str, Any], environ: Mapping[str, str], warnings: list[str]
) -> StorageConfig:
    stores = labelled(raw, name)
    if not stores:
        raise ConfigError(f'{raw.source}: there is no storage block, such as storage "raft" {{ path = "…" }}')
    if len(stores) > 1:
        raise ConfigError(f"{stores[1][1].where()}: only one {name} block is possible")
    label, block = stores[0]
    parse = registry.MEMBERS.get(label)
    if parse is None:
        known = " or ".join(f'"{name}"' for name in registry.MEMBERS)
        raise ConfigError(f'{block.where()}: {name} "{label}" is not supported, use {known}')
    for key, same in _IN_STORAGE.items():
        if key in block and same not in top:
            top |= {same: scalars(block, {key: TOP[same]})[key]}
            raw.places[same] = block.where(key)
        block.pop(key, None)
    return parse(block, environ, warnings)
