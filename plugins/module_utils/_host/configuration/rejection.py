# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Explanation of a server's reason for rejecting its configuration. This module does no I/O."""

from __future__ import annotations

import typing as t

from ..._base import server_texts
from ..._cluster.seal.key_parser import ESCAPES

TABLES = ("settings", "listener_settings", "storage_settings", "ha_storage_settings")
# YAML reads these as booleans, but in an INI inventory they stay strings.
BOOLEAN_WORDS = ("yes", "no", "on", "off", "y", "n")


def explain(message: str, options: t.Mapping[str, t.Any]) -> str:
    """Return `message` without colour codes. If it is about a boolean, add the settings that may be meant."""
    message = ESCAPES.sub("", message)
    names = [name for table in TABLES for name in _boolean_words(f"holdfast_node_{table}", options[table])]
    if not names or not server_texts.NOT_A_BOOLEAN.search(message):
        return message
    return f"{message.rstrip('.')}. Write {', '.join(names)} as true or false (in an INI inventory: True or False)"


def _boolean_words(name: str, value: t.Any) -> t.Iterator[str]:
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from _boolean_words(f"{name}.{key}", inner)
    elif isinstance(value, str) and value.lower() in BOOLEAN_WORDS:
        yield name
