# SPDX-License-Identifier: Apache-2.0
"""Fuzz target for configuration files.

Any text parses or raises ConfigError, and parsed values survive a round trip.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from holdfast.config.build import build
from holdfast.config.load import parse_json
from holdfast.config.validate import validate
from holdfast.hcl.errors import ConfigError
from holdfast.hcl.parser import parse_hcl
from holdfast.hcl.syntax import HclError, Object, parse


def written(value: Any) -> str:
    """Serialise a result of `parse` back to HCL."""
    if isinstance(value, Object):
        return (
            "{" + "\n".join(f"{' '.join(map(_quoted, keys))} {_assigned(keys, item)}" for keys, item, _ in value) + "}"
        )
    if isinstance(value, list):
        return "[" + ", ".join(map(written, value)) + "]"
    if isinstance(value, str):
        return _quoted(value)
    return str(value).lower() if isinstance(value, bool) else repr(value)


def _assigned(keys: tuple[str, ...], value: Any) -> str:
    return written(value) if len(keys) > 1 else f"= {written(value)}"


def _quoted(text: str) -> str:
    return '"' + "".join(f"\\U{ord(letter):08x}" for letter in text) + '"'


def one(data: bytes) -> None:
    text = data.decode("utf-8", "replace")
    try:
        items = parse(text)
    except HclError:
        pass
    else:
        again = parse(written(items)[1:-1])
        assert written(again) == written(items)
    for read in (parse_hcl, parse_json):
        with suppress(ConfigError):
            validate(build(read(text, "fuzz"), {}), "fuzz")
