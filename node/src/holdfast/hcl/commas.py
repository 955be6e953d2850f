# SPDX-License-Identifier: Apache-2.0
"""Support for trailing commas in JSON, which HCL 1 allows."""

from __future__ import annotations

import re

_COMMA = re.compile(r'"[^"\\]*(?:\\.[^"\\]*)*"?|,(?=\s*[\]}])', re.DOTALL)


def without_last_commas(text: str) -> str:
    """Return the text without trailing commas. Line numbers do not change."""
    return _COMMA.sub(lambda match: "" if match[0] == "," else match[0], text)
