# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Passwords inside the connection strings of databases and other services. This module does no I/O."""

from __future__ import annotations

import re

# One group of each alternative is the password. A template such as {{password}} is none, and neither is the port in an
# address. Vault returns the spaces of a PostgreSQL connection string as %20.
_PASSWORD = re.compile(
    r"://[^/:@\s]+:(?!\{\{|\d+/)(\S+)@"
    r"|(?<![^\s\"])[^\s/:@\"]+:(?!\{\{|//)(\S+)@(?:tcp\(|unix\(|/)"
    r"|(?i:(?:\b|%20)(?:password|pwd))\s*=\s*(?!['\"\s]*(?:\{\{|%7B%7B))('[^']*'|[^\s&;]+)"
)


def found_in(text: str) -> list[str]:
    """Return the passwords in a text."""
    return [match[match.lastindex or 0] for match in _PASSWORD.finditer(text)]


def replaced(text: str, mask: str) -> str:
    """Return a text with `mask` in place of each password."""

    def masked(match: re.Match[str]) -> str:
        begin, end = match.span(match.lastindex or 0)
        return text[match.start() : begin] + mask + text[end : match.end()]

    return _PASSWORD.sub(masked, text)
