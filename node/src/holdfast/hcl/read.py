# SPDX-License-Identifier: Apache-2.0
"""What every block's parser needs: its scalars, read and checked, and a warning for unknown keys."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from holdfast.hcl.block import Block
from holdfast.hcl.errors import ConfigError

Reader = Callable[[Any], Any]


def scalars(
    block: Block, readers: Mapping[str, Reader], env: Mapping[str, tuple[str, str]] | None = None
) -> dict[str, Any]:
    """The values of `block` that `readers` knows, read and checked; the environment wins. "" counts only where it is a value."""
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
            if value == "":  # a template left it empty: as if it were not there
                continue
            raise ConfigError(f"{where}: {key}: {error}") from None
    return found


def leniently(
    block: Block, key: str, reader: Reader, warnings: list[str], variable: tuple[str, str] | None = None
) -> dict[str, Any]:
    """As `scalars` for one key; what cannot be read is a warning, and is left out."""
    try:
        return scalars(block, {key: reader}, {key: variable} if variable else None)
    except ConfigError as error:
        warnings.append(f"{error}; the default counts")
        return {}


def unknown(block: Block, known: Iterable[str], name: str, warnings: list[str]) -> None:
    """Warn of every key of the block `name` that is not `known`."""
    for key in block:
        if key not in known:
            warnings.append(f"{block.where(key)}: unknown or unsupported key {key} in {name}")
