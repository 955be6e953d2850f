# SPDX-License-Identifier: Apache-2.0
"""Parsing of `audit "TYPE" "NAME" { options { … } }` blocks and of the top-level audit settings."""

from __future__ import annotations

from collections.abc import Iterator

from holdfast.audit.registry import DEVICES
from holdfast.audit.types import OPTIONS, AuditSettings, DeviceConfig
from holdfast.hcl import values as v
from holdfast.hcl.block import Block, as_blocks, labelled
from holdfast.hcl.errors import ConfigError
from holdfast.hcl.read import Reader, scalars, unknown
from holdfast.hcl.syntax import Octal

BY_API, PREFIXING = "unsafe_allow_api_audit_creation", "allow_audit_log_prefixing"
SETTINGS: dict[str, Reader] = {"type": v.string, "path": v.string, "description": v.string, "local": v.boolean}


def parse(raw: Block, warnings: list[str], *, by_api: bool, prefixing: bool) -> AuditSettings:
    """Return the configured audit devices.

    An invalid device raises ConfigError, because skipping it would leave requests unaudited.
    """
    kinds = AuditSettings(kinds=DEVICES)
    found: dict[str, DeviceConfig] = {}
    for label, name, block in _blocks(raw):
        device = _device(label, name, block, warnings)
        where = f"{block.where()}: the audit device {device.path}"
        if device.path in found:
            raise ConfigError(f"{where} is declared twice; give each its own name")
        if "prefix" in device.options and not prefixing:
            raise ConfigError(f"{where} has a prefix, which needs {PREFIXING} = true")
        try:
            kinds.parts(device)
        except ValueError as error:
            raise ConfigError(f"{where}: {error}") from None
        found[device.path] = device
    return AuditSettings(tuple(found.values()), by_api, prefixing, DEVICES)


def _blocks(raw: Block) -> Iterator[tuple[str, str, Block]]:
    """Yield the type, name and block of each audit device in the configuration.

    The caller lets the keys `type` and `path` inside a block override the type and name from its labels.
    """
    for label, outer in labelled(raw, "audit", "type"):
        outer.fold([*SETTINGS, "options"])
        if outer.unset:
            continue
        if not outer or "options" in outer or any(not isinstance(value, Block | list) for value in outer.values()):
            yield label, "", outer
        else:
            yield from ((label, name, block) for name in outer for block in as_blocks(outer, name))


def _device(label: str, name: str, block: Block, warnings: list[str]) -> DeviceConfig:
    block.fold([*SETTINGS, "options"])
    given = scalars(block, SETTINGS)
    label, name = given.get("type") or label, (given.get("path") or name).strip("/")
    kind = DEVICES.get(label)
    if kind is None:
        there = ", ".join(sorted(DEVICES))
        raise ConfigError(f'{block.where()}: there is no audit device "{label}" here; this server has: {there}')
    if not name:
        raise ConfigError(f'{block.where()}: an audit device needs a name, as in audit "{label}" "requests" {{ }}')
    unknown(block, [*SETTINGS, "options"], "audit", warnings)
    options: dict[str, str] = {}
    for inner in as_blocks(block, "options"):
        unknown(inner, (*OPTIONS, *kind.options), "the options of audit", warnings)
        options |= {key: _option(inner, key) for key in inner}
    return DeviceConfig(f"{name}/", label, given.get("description", ""), options, given.get("local", False))


def _option(block: Block, key: str) -> str:
    value = block[key]
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, Octal):
        return f"0{value:o}" if value else "0"
    if isinstance(value, float) and value.is_integer():
        return str(int(value))
    try:
        return v.string(value)
    except ValueError:
        raise ConfigError(
            f"{block.where(key)}: the option {key} of an audit device must be a string or a number"
        ) from None
