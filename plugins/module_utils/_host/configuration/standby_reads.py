# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The value of OpenBao's disable_standby_reads for a server whose user has given none. No I/O. See decision 65.

A value is "true", "false", or "" for a configuration without the setting.
"""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base import hcl
from ..._base.products import OPENBAO, Product, version_numbers

SETTING = "disable_standby_reads"
FIRST_VERSION = (2, 5)  # The standbys of earlier versions forward every request.
FALSE = ("false", "f", "0")


@dataclasses.dataclass(frozen=True)
class Server:
    """The facts about a server that decide its value. A value is None if it is unknown.

    - `installed`: the value in its configuration.
    - `started_with`: the value of its last start, which an edited or lost file no longer shows.
    - `is_established`: it runs, or has data.
    - `gains_setting`: it is upgraded from a version without the setting.
    """

    installed: str | None
    started_with: str | None
    is_established: bool
    gains_setting: bool


def is_supported(product: Product, version: str) -> bool:
    """Return whether a version has the setting."""
    return product == OPENBAO and version_numbers(version) >= FIRST_VERSION


def configured_value(items: t.Iterable[hcl.Item]) -> str:
    """Return the value in a parsed configuration."""
    return _normalized(hcl.value_of(items, SETTING))


def explicit_value(settings: t.Mapping[str, t.Any], plain_hcl: str) -> str | None:
    """Return the value in a user's settings or plain HCL, or None if neither names the setting."""
    items, _error = hcl.salvage(plain_hcl)
    if any(item.name == SETTING for item in items):
        return configured_value(items)
    for name, value in settings.items():
        if str(name).lower() == SETTING:
            return _normalized(value)
    return None


def own_value(server: Server) -> str | None:
    """Return the value with which a server keeps its behaviour, or None if it takes that of its cluster."""
    if server.installed:
        return server.installed
    if not server.is_established:
        return None
    if server.gains_setting:
        return "true"
    return server.installed if server.started_with is None else server.started_with


def cluster_value(member_values: t.Collection[str]) -> str:
    """Return the value for a new server, given those of the members. A choice for single members does not spread."""
    if "" in member_values:
        return ""
    return "false" if set(member_values) == {"false"} else "true"


def _normalized(value: object) -> str:
    if hcl.means_true(value):
        return "true"
    return "false" if str(value).lower() in FALSE else ""
