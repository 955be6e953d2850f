# SPDX-License-Identifier: Apache-2.0
"""Loading of a validated `Config` from a file, or from a directory of *.hcl and *.json files."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping, Sequence
from pathlib import Path

from holdfast import decoding
from holdfast.config.build import build, build_seals, fold
from holdfast.config.tree import Config
from holdfast.config.validate import validate
from holdfast.hcl.block import Block, from_plain, merge
from holdfast.hcl.errors import ConfigError
from holdfast.hcl.parser import parse_hcl, without_trailing_commas
from holdfast.seals.types import AutoSeal

_SINGLE_BLOCKS = (
    "storage",
    "backend",
    "ha_storage",
    "ha_backend",
)  # For these blocks, the last file replaces the earlier ones.


def load_config(
    paths: Path | Sequence[Path], environ: Mapping[str, str] | None = None, *, seals: bool = True
) -> Config:
    """Read, parse and validate files or directories, without changing anything.

    With `seals` False, the seal blocks are skipped, for commands that run without the service's secrets.
    Raise ConfigError with a one-sentence message.
    """
    environ = os.environ if environ is None else environ
    given = [paths] if isinstance(paths, Path) else list(paths)
    raw = _read_all(given)
    if not seals:
        raw.pop("seal", None)
    return validate(build(raw, environ), ", ".join(str(path) for path in given))


def load_seals(paths: Sequence[Path]) -> list[AutoSeal]:
    """Return the auto-unseal seals of a configuration, including a disabled one. Raise ConfigError.

    The other settings are ignored, so it may be a configuration of OpenBao or Vault.
    """
    return [seal for seal in build_seals(_read_all(paths), os.environ, []) if seal is not None]


def _read_all(paths: Sequence[Path]) -> Block:
    raw = _read(paths[0])
    for further in paths[1:]:
        merge(raw, _read(further), _SINGLE_BLOCKS)
    return raw


def _read(path: Path) -> Block:
    if not path.is_dir():
        return _read_file(path)
    files = sorted(
        entry
        for entry in path.iterdir()
        if entry.suffix in (".hcl", ".json") and not entry.name.startswith(".#") and entry.is_file()
    )
    if not files:
        raise ConfigError(f"{path}: the directory contains no *.hcl or *.json file")
    merged = Block(str(path))
    for file in files:
        merge(merged, _read_file(file), _SINGLE_BLOCKS)
    return merged


def _read_file(path: Path) -> Block:
    try:
        text = decoding.decode(path.read_bytes(), path)
    except OSError as error:
        raise ConfigError(f"cannot read the configuration {path}: {error.strerror}") from None
    except decoding.NotText as error:
        raise ConfigError(str(error)) from None
    return fold(parse_json(text, str(path)) if text.lstrip()[:1] in ("{", "[") else parse_hcl(text, str(path)))


def parse_json(text: str, source: str) -> Block:
    """Decode a JSON configuration. Raise ConfigError with the file and line."""
    try:
        value = json.loads(without_trailing_commas(text), object_pairs_hook=lambda pairs: _object(pairs, source))
    except json.JSONDecodeError as error:
        raise ConfigError(f"{source}:{error.lineno}: this is not valid JSON: {error.msg}") from None
    except RecursionError:
        raise ConfigError(f"{source}: this is not valid JSON: nested too deeply") from None
    if not isinstance(value, dict):
        raise ConfigError(f"{source}: the configuration must be a JSON object")
    block = from_plain(value, source)
    assert isinstance(block, Block)
    return block


def _object(pairs: list[tuple[str, object]], source: str) -> dict[str, object]:
    found: dict[str, object] = {}
    for key, value in pairs:
        here = found.get(key)
        if value is None:  # null means not set.
            found.setdefault(key)
            continue
        if isinstance(here, dict | list) and isinstance(value, dict | list):  # Repeated blocks accumulate, as in HCL.
            value = [*_listed(here), *_listed(value)]
        elif here is not None:
            raise ConfigError(f"{source}: {key} is set twice")
        found[key] = value
    return found


def _listed(value: dict[str, object] | list[object]) -> list[object]:
    return value if isinstance(value, list) else [value]
