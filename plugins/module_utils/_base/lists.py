# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Clean-up of list options. Ansible splits the string "n4, n5" at the comma, but keeps the space."""

from __future__ import annotations

import os
import typing as t

from .errors import RaftError

UNKNOWN_HOME = "{} begins with a home directory that is not known here (HOME is not set, or there is no such user)"
COMMAND_SUFFIX = "_command"  # the suffix of options that hold a command, where whitespace matters
# may have empty elements: surveys produce them, and an empty URL has its own error
ALLOW_EMPTY_ELEMENTS = ("shares", "extras", "url")


def tidy(params: t.MutableMapping[str, t.Any]) -> None:
    """Strip whitespace from the elements of every list option. Raises RaftError if an element is then empty."""
    for name, value in params.items():
        if not isinstance(value, list) or name.endswith(COMMAND_SUFFIX):
            continue
        params[name] = [_tidied(element) for element in value]
        if "" in params[name] and name not in ALLOW_EMPTY_ELEMENTS:
            singular = name[:-1] if name.endswith("s") else name
            raise RaftError(f"a {singular} in {name} is empty: check that list option for a stray comma")


def _tidied(element: t.Any) -> t.Any:
    if not isinstance(element, str) or element == element.strip():
        return element
    element = element.strip()
    # the leading space stopped Ansible from expanding it
    return os.path.expanduser(element) if element.startswith("~") else element
