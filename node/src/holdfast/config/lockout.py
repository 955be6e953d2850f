# SPDX-License-Identifier: Apache-2.0
"""Parsing of `user_lockout` blocks.

An invalid value causes a warning and the default is used, because earlier versions start with any value.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from holdfast.auth.lockout import LockoutConfig, LockoutRule
from holdfast.hcl import environment
from holdfast.hcl import values as v
from holdfast.hcl.block import Block, labelled
from holdfast.hcl.errors import ConfigError
from holdfast.hcl.read import Reader, leniently, unknown

KEYS: dict[str, Reader] = {
    "lockout_threshold": v.natural,
    "lockout_duration": v.duration,
    "lockout_counter_reset": v.duration,
    "disable_lockout": v.boolean,
}
_LABELS = ("all", "approle", "userpass")


def parse(raw: Block, environ: Mapping[str, str], warnings: list[str]) -> LockoutConfig:
    """Parse the `user_lockout` blocks into a lockout rule for each auth method type.

    Settings that a block leaves out come from the block `user_lockout "all"`.
    """
    found: dict[str, dict[str, Any]] = {}
    try:
        blocks = labelled(raw, "user_lockout", "type")
    except ConfigError as error:
        blocks = []
        warnings.append(f"{error}; the default counts")
    for label, block in blocks:
        if label not in _LABELS:
            warnings.append(f'{block.where()}: user_lockout "{label}" has no effect; use one of {", ".join(_LABELS)}')
            continue
        block.fold(KEYS)
        unknown(block, KEYS, "user_lockout", warnings)
        for key, reader in KEYS.items():
            found.setdefault(label, {}).update(leniently(block, key, reader, warnings))
    common = replace(LockoutRule(), **found.get("all", {}))
    named = environment.lookup(environ, "DISABLE_USER_LOCKOUT")
    disabled = leniently(Block(""), "disable_lockout", v.boolean, warnings, named).get("disable_lockout")
    return LockoutConfig({label: replace(common, **own) for label, own in found.items()}, disabled)
