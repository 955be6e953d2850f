# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The hardening of another tool's unit that goes beyond our unit's values for the same directives. No I/O.

The results are lines to append to our unit. systemd adds up lists, so one that replaces ours begins with an empty line.
"""

from __future__ import annotations

import typing as t

from .unit import Directives, last

ADDRESS_FAMILIES = {"AF_INET", "AF_INET6", "AF_NETLINK", "AF_UNIX"}
SYSTEM_CALLS = "@system-service"
STRICTER_VALUES = {
    "PrivateTmp": ("disconnected",),
    "ProtectControlGroups": ("private", "strict"),
    "ProtectHostname": ("private",),
    "ProtectProc": ("ptraceable",),
    "SystemCallErrorNumber": ("kill",),
}


def stricter(directives: Directives) -> Directives:
    """Return the lines with which our unit forbids all that the old one does."""
    lines = {}
    for name, values in STRICTER_VALUES.items():
        if last(directives, name) in values:
            lines[name] = [last(directives, name)]
    if set(" ".join(directives.get("SecureBits", ())).split()) - {"keep-caps"}:
        lines["SecureBits"] = directives["SecureBits"]

    families = directives.get("RestrictAddressFamilies", [])
    if not all(allows(families, family) for family in ADDRESS_FAMILIES):
        lines["RestrictAddressFamilies"] = _appended(families)

    calls = directives.get("SystemCallFilter", [])
    if calls and calls != [SYSTEM_CALLS]:
        lines["SystemCallFilter"] = _appended(calls)
    if calls and not calls[0].startswith("~") and "SystemCallErrorNumber" not in directives:
        lines["SystemCallErrorNumber"] = [""]  # By default, a forbidden call ends the process.
    return lines


def kept(directives: Directives) -> Directives:
    """Return the stricter lines, but allow the socket on which the server tells our unit that it is ready."""
    lines = stricter(directives)
    if not allows(directives.get("RestrictAddressFamilies", []), "AF_UNIX"):
        lines["RestrictAddressFamilies"] = [*lines["RestrictAddressFamilies"], "AF_UNIX"]
    return lines


def allows(values: t.Sequence[str], word: str) -> bool:
    """Return whether the lines of a list allow a word. A line that begins with ~ forbids its words."""
    is_allowed = not values or values[0].startswith("~")
    for value in values:
        if word in value.lstrip("~").upper().split():
            is_allowed = not value.startswith("~")
    return is_allowed


def _appended(values: list[str]) -> list[str]:
    """Return the lines of a list for our unit. One that only forbids is subtracted from ours."""
    return values if values[0].startswith("~") else ["", *values]
