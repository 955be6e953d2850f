# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The variables that a host's templates refer to, found without evaluating them."""

from __future__ import annotations

import typing as t

from ..._ansible.written_values import Template
from .templates import referenced_names
from .values import Variables


def scalars_in(value: t.Any) -> list[t.Any]:
    """Return the values at every depth of lists and dictionaries."""
    if isinstance(value, dict):
        return scalars_in(list(value.values()))
    if isinstance(value, list):
        return [scalar for element in value for scalar in scalars_in(element)]
    return [value]


def templates_in(value: t.Any) -> list[str]:
    """Return the text of each template in a value."""
    return [scalar.text for scalar in scalars_in(value) if isinstance(scalar, Template)]


def used_by(value: t.Any) -> set[str]:
    """Return the names in the templates of a value."""
    return referenced_names(templates_in(value))


def used_names(written: Variables, names: t.Iterable[str]) -> set[str]:
    """Return the variables that the templates of these variables use, directly or through others."""
    used: set[str] = set()
    pending = list(names)
    while pending:
        new_names = used_by(written.get(pending.pop())) - used
        used |= new_names
        pending += new_names
    return used
