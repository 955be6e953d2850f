# SPDX-License-Identifier: Apache-2.0
"""The unseal keys, seal settings and tokens that an operator gives to a conversion, in the forms that people save."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass, field
from typing import Any

from holdfast import decoding
from holdfast.barrier.memory import Key
from holdfast.convert.report import ConversionError
from holdfast.core.seal.shares import parse_share

_KEY_FIELDS = ("keys", "keys_base64", "unseal_keys", "unseal_keys_b64", "unseal_keys_hex")
_SHARE = re.compile(r"(?<![\w+/.])(?:(?:[0-9A-Fa-f]{2}){32,33}|[A-Za-z0-9+/]{43}[A-Za-z0-9+/=])(?![\w+/=])")
_ROOT_TOKEN = re.compile(r"^\W*(?:initial )?root[ _]token[\"']?[ \t]*[:=][ \t\"']*([^\s\"']+)", re.I | re.M)
_COLOUR = re.compile(r"\x1b\[[0-9;]*m")


@dataclass(slots=True)
class Credentials:
    """The secrets for one conversion. `seal` maps the type of an auto-unseal seal to the settings of its block."""

    shares: list[Key] = field(default_factory=list, repr=False)
    tokens: list[str] = field(default_factory=list, repr=False)
    seal: dict[str, Any] = field(default_factory=dict, repr=False)


def parse(data: bytes) -> Credentials:
    """Parse one unseal key per line, or the output of `operator init` in any format. Raises ConversionError."""
    text = _COLOUR.sub("", decoding.decode_among_notes(data)).strip()
    if not text.startswith("{"):
        return Credentials(_shares(_ROOT_TOKEN.sub("", text)), _ROOT_TOKEN.findall(text))
    try:
        document = json.loads(text)
    except (ValueError, RecursionError):
        raise ConversionError("standard input starts like JSON, but is not valid JSON") from None
    keys = []
    for name in _KEY_FIELDS:
        keys += _texts(document, name)
    seal = document.get("seal") or {}
    if not isinstance(seal, dict) or not all(isinstance(block, dict) for block in seal.values()):
        raise ConversionError('seal on standard input must have the form {"TYPE": {"SETTING": "VALUE"}}')
    shares = _shares("\n".join(keys))
    tokens = _texts(document, "root_token") + _texts(document, "tokens")
    return Credentials(shares, tokens, seal)


def _texts(document: dict[str, Any], name: str) -> list[str]:
    value = document.get(name) or []
    values = value if isinstance(value, list) else [value]
    if not all(isinstance(item, str) for item in values):
        raise ConversionError(f"{name} on standard input must be a string or a list of strings")
    return [item.strip() for item in values if item.strip()]


def _shares(text: str) -> list[Key]:
    """Return the distinct key shares in `text`, which may have each both in hex and in base64."""
    shares: list[Key] = []
    for word in _SHARE.findall(text):
        share = parse_share({"key": word})
        if share not in shares:
            shares.append(share)
    return shares
