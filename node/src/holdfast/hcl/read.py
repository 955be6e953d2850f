# SPDX-License-Identifier: Apache-2.0
"""Helpers for block parsers: reading validated scalar values, and warning about unknown keys."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from holdfast.hcl.block import Block
from holdfast.hcl.errors import ConfigError

Reader = Callable[[Any], Any]


def scalars(
    block: Block, readers: Mapping[str, Reader], env: Mapping[str, tuple[str, str]] | None = None
) -> dict[str, Any]:
    """Read and validate settings of a configuration block.

    `readers` maps each setting to the function that parses it, and a value in `env` overrides the block's. An empty
    string counts as unset if the key's reader rejects it.
    """
    found: dict[str, Any] = {}
    for key, reader in readers.items():
        if env and key in env:
            name, text = env[key]
            where, value = f"environment variable {name}", text
        elif key in block and block[key] is not None:
            where, value = block.where(key), block[key]
        else:
            continue
        try:
            found[key] = reader(value)
        except ValueError as error:
            if value == "":  # A template left it empty, so treat it as unset.
                continue
            raise ConfigError(f"{where}: {key}: {error}") from None
    return found


def unknown(block: Block, known: Iterable[str], name: str, warnings: list[str]) -> None:
    """Add a warning for each key of the block that is not in `known`."""
    for key in block:
        if key not in known:
            warnings.append(f"{block.where(key)}: unknown or unsupported key {key} in {name}")
