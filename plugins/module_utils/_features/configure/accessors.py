# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Auth methods in identity templates.

Servers want their accessors, which each cluster generates. An entry gives their paths.
"""

from __future__ import annotations

import dataclasses
import re
import typing as t

from ..._base import hcl, kv
from ..._base.errors import RaftError
from .entries import POLICIES, Entry, Fields, texts_in
from .mounts import Table, containing

_BEFORE = r"(?<=identity\.entity\.aliases\.)"
_AFTER = r"(?=\.(?:id\s*\}|name\s*\}|metadata\b|custom_metadata\b))"
BY_PATH = re.compile(rf"{_BEFORE}(auth/[^\s{{}}]+?)/?{_AFTER}")
BY_ACCESSOR = re.compile(rf"{_BEFORE}(?!auth/)[^\s{{}}.]+{_AFTER}")


def _fields(entry: Entry, table: Table) -> Fields:
    """Return the fields of an entry that may have templates. A KV secret has none."""
    return {} if kv.version(table.get(containing(table, entry.path), {})) else entry.data


def _replaced(value: t.Any, pattern: re.Pattern[str], replace: t.Callable[[re.Match[str]], str]) -> t.Any:
    if isinstance(value, dict):
        return {name: _replaced(item, pattern, replace) for name, item in value.items()}
    if isinstance(value, list):
        return [_replaced(item, pattern, replace) for item in value]
    return pattern.sub(replace, value) if isinstance(value, str) else value


def check(entry: Entry, table: Table) -> list[str]:
    """Raise RaftError if a template names a path that is no auth method in `table`.

    Return a warning for each unknown accessor. Raise RaftError if a policy's rule that denies has one.
    """
    text = "\n".join(texts_in(_fields(entry, table)))
    for path in BY_PATH.findall(text):
        if f"{path}/" not in table:
            raise RaftError(f"{entry.path} has a template for {path}, which is no auth method; add an entry sys/{path}")
    if not text:
        return []
    known = {mount.get("accessor") for mount in table.values()}
    unknown = set(BY_ACCESSOR.findall(text)) - known
    advice = "so that template never has a value; name the method by its path, such as auth/oidc"
    if unknown and entry.path.startswith(f"{POLICIES}/"):
        for rule in hcl.blocks(hcl.salvage(entry.data["policy"])[0], "path"):
            names = unknown.intersection(BY_ACCESSOR.findall(rule.label))
            if names and "deny" in hcl.all_values(rule.body, "capabilities", "policy"):
                raise RaftError(
                    f"{entry.path} would not deny {rule.label}: no auth method has the accessor {min(names)}, {advice}"
                )
    return [f"{entry.path}: no auth method has the accessor {name}, {advice}" for name in sorted(unknown)]


def resolved(entry: Entry, table: Table) -> Entry:
    """Return an entry with the accessor in place of each path. That of an auth method that is not enabled yet stays."""

    def accessor_of(match: re.Match[str]) -> str:
        mount = table.get(f"{match[1]}/", {})
        return str(mount.get("accessor", match[0]))

    data = _replaced(dict(_fields(entry, table)), BY_PATH, accessor_of)
    return dataclasses.replace(entry, data=data) if data else entry


def by_path(value: t.Any, table: Table) -> t.Any:
    """Return a value with the path of each auth method in place of its accessor."""
    paths = {mount.get("accessor"): prefix.rstrip("/") for prefix, mount in table.items() if prefix.startswith("auth/")}
    return _replaced(value, BY_ACCESSOR, lambda match: paths.get(match[0], match[0]))
