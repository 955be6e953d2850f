# SPDX-License-Identifier: Apache-2.0
"""Parsing of `user_lockout` blocks."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from holdfast.auth.lockout import LockoutConfig, LockoutRule
from holdfast.hcl import environment
from holdfast.hcl import values as v
from holdfast.hcl.block import Block, labelled
from holdfast.hcl.read import Reader, scalars, unknown

KEYS: dict[str, Reader] = {
    "lockout_threshold": v.natural,
    "lockout_duration": v.duration,
    "lockout_counter_reset": v.duration,
    "disable_lockout": v.boolean,
}
_LABELS = ("all", "approle", "userpass")


def parse(raw: Block, environ: Mapping[str, str], warnings: list[str]) -> LockoutConfig:
    """Parse the `user_lockout` blocks into a lockout rule for each auth method type.

    Settings that a block leaves out come from the block `user_lockout "all"`. Raises ConfigError.
    """
    found: dict[str, dict[str, Any]] = {}
    for label, block in labelled(raw, "user_lockout", "type"):
        if label not in _LABELS:
            warnings.append(f'{block.where()}: user_lockout "{label}" has no effect; use one of {", ".join(_LABELS)}')
            continue
        block.fold(KEYS)
        unknown(block, KEYS, "user_lockout", warnings)
        found.setdefault(label, {}).update(scalars(block, KEYS))
    common = replace(LockoutRule(), **found.get("all", {}))
    variables = environment.overrides(environ, {"DISABLE_USER_LOCKOUT": "disable_lockout"})
    disabled = scalars(Block(""), KEYS, variables).get("disable_lockout")
    return LockoutConfig({label: replace(common, **own) for label, own in found.items()}, disabled)
