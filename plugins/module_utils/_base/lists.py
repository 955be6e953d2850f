# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Clean-up of the whitespace and the brackets in options.

Ansible splits the string "n4, n5" at the comma, but keeps the space. YAML's `>` leaves a final line break.
"""

from __future__ import annotations

import os
import re
import typing as t

from .errors import RaftError

UNKNOWN_HOME = "{} begins with a home directory that is not known here (HOME is not set, or there is no such user)"
COMMAND_SUFFIX = "_command"  # the suffix of options that hold a command, where whitespace matters
# may have empty elements: surveys produce them, and an empty URL has its own error
ALLOW_EMPTY_ELEMENTS = ("shares", "extras", "url")
# the suffixes of options that hold the text of a file or a policy, which is stored as it is
CONTENT_SUFFIXES = ("_content", "hcl", "policy")
# the suffixes of options that name something that may already exist under exactly that name
NAME_SUFFIXES = ("common_name", "cluster_name", "instance", "table")
URL_OPTIONS = ("url", "cluster_url", "peers")


def without_brackets(text: str) -> str:
    """Return `a, b` for a list such as `[a, "b"]`, which an INI inventory and `-e NAME=VALUE` leave as text."""
    if match := re.fullmatch(r"\s*\[([^][]*)\]\s*", text):
        return ", ".join(item.strip().strip("'\"") for item in match[1].split(","))
    return text


def tidy(params: t.MutableMapping[str, t.Any], spec: t.Mapping[str, t.Mapping[str, t.Any]]) -> None:
    """Strip whitespace from single values and from the elements of lists. `spec` is the module's argument spec.

    A URL also loses its final slash. Raises RaftError if an element is then empty.
    """
    for name, value in params.items():
        if name.endswith(COMMAND_SUFFIX):
            continue
        if isinstance(value, str) and name in spec and not _is_verbatim(name, value, spec[name]):
            params[name] = _tidied(name, value)
        if not isinstance(value, list):
            continue
        params[name] = [_tidied(name, element) for element in value]
        if "" in params[name] and name not in ALLOW_EMPTY_ELEMENTS:
            singular = name[:-1] if name.endswith("s") else name
            raise RaftError(f"a {singular} in {name} is empty: check that list option for a stray comma")


def _is_verbatim(name: str, value: str, option: t.Mapping[str, t.Any]) -> bool:
    """Return whether the whitespace around a single value may matter."""
    if option.get("no_log") or name.endswith(CONTENT_SUFFIXES + NAME_SUFFIXES):
        return True
    if name == "node_id" and value.isprintable():  # A member's ID may have spaces, but no line break.
        return True
    if len(value.strip().splitlines()) != 1:  # A blank value must not become an absent one.
        return True
    if option.get("type") == "path":
        return os.path.lexists(value)
    return bool(option.get("type", "str") != "str")


def _tidied(name: str, element: t.Any) -> t.Any:
    if name in URL_OPTIONS and isinstance(element, str):
        return re.sub(r"(?<=[^:/])/+$", "", element.strip())
    if not isinstance(element, str) or element == element.strip():
        return element
    element = element.strip()
    # the leading space stopped Ansible from expanding it
    return os.path.expanduser(element) if element.startswith("~") else element
