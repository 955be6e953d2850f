# SPDX-License-Identifier: Apache-2.0
"""JSON as HCL 1 reads it: a comma may stand before a closing bracket."""

from __future__ import annotations

import re

_COMMA = re.compile(r'"[^"\\]*(?:\\.[^"\\]*)*"?|,(?=\s*[\]}])', re.DOTALL)


def without_last_commas(text: str) -> str:
    """The text without the commas that JSON does not know; lines stay where they are."""
    return _COMMA.sub(lambda match: "" if match[0] == "," else match[0], text)
