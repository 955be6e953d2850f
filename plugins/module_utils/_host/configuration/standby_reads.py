# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""OpenBao's disable_standby_reads, which is true unless the user has given a value. No I/O. See decision 65.

A value is "true", "false", or "" for a configuration without the setting.
"""

from __future__ import annotations

import typing as t

from ..._base import hcl
from ..._base.products import OPENBAO, Product, version_numbers

SETTING = "disable_standby_reads"
FIRST_VERSION = (2, 5)  # The standbys of earlier versions forward every request.
FALSE = ("false", "f", "0")


def is_supported(product: Product, version: str) -> bool:
    """Return whether a version has the setting."""
    return product == OPENBAO and version_numbers(version) >= FIRST_VERSION


def configured_value(items: t.Iterable[hcl.Item]) -> str:
    """Return the value in a parsed configuration."""
    return _normalized(hcl.value_of(items, SETTING))


def explicit_value(settings: t.Mapping[str, t.Any], plain_hcl: str) -> str | None:
    """Return the value in a user's settings or plain HCL, or None if neither has one."""
    items, _error = hcl.salvage(plain_hcl)
    if any(item.name == SETTING for item in items):
        return configured_value(items)
    for name, value in settings.items():
        if str(name).lower() == SETTING and value is not None:
            return _normalized(value)
    return None


def _normalized(value: object) -> str:
    if hcl.means_true(value):
        return "true"
    return "false" if str(value).lower() in FALSE else ""
