# SPDX-License-Identifier: Apache-2.0
"""Conversion of HCL text into blocks, and support for the trailing commas that HCL 1 allows in JSON."""

from __future__ import annotations

import re
from typing import Any

from holdfast.hcl.block import Block
from holdfast.hcl.errors import ConfigError
from holdfast.hcl.syntax import HclError, Object, parse


def parse_hcl(text: str, source: str) -> Block:
    """Parse HCL `text`. Raise ConfigError with the file name `source` and the line."""
    try:
        found = parse(text)
    except HclError as error:
        raise ConfigError(f"{source}:{error.line}: this is not valid HCL{_near(text, error.line)}: {error}") from None
    return to_block(found, source, 0)


def _near(text: str, line: int) -> str:
    """Return " near 'word'" with the first word of the given line, for a syntax error message, or "".

    The rest of the line is never shown, because it may hold a secret.
    """
    lines = text.splitlines()
    words = lines[line - 1].split() if 0 < line <= len(lines) else []
    return f" near {words[0]!r}" if words and words[0].replace("_", "").isalnum() and len(words[0]) < 40 else ""


def to_block(items: Object, source: str, line: int) -> Block:
    """Convert the items between two braces into a block. Raise ConfigError if a key is both a value and a block."""
    block = Block(source, line)
    for (name, *labels), value, at in items:
        found = _value(value, source, at)
        for label in reversed(labels):
            outer = Block(source, at)
            outer[label] = found
            found = [outer]
        block.add(name, found, at)
    return block


def _value(value: Any, source: str, line: int) -> Any:
    if isinstance(value, Object):
        return [to_block(value, source, line)]
    if isinstance(value, list):
        return [
            to_block(item, source, line) if isinstance(item, Object) else _value(item, source, line) for item in value
        ]
    return value


_COMMA = re.compile(r'"[^"\\]*(?:\\.[^"\\]*)*"?|,(?=\s*[\]}])', re.DOTALL)


def without_trailing_commas(text: str) -> str:
    """Return the text without trailing commas. Line numbers do not change."""
    return _COMMA.sub(lambda match: "" if match[0] == "," else match[0], text)
