# SPDX-License-Identifier: Apache-2.0
"""The identity of a caller, as the roles of secrets engines use it. This module does no I/O."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass

TEMPLATE = re.compile(r"\{\{\s*+([^{}]*[^{}\s])\s*+\}\}")  # This takes linear time for any text.


@dataclass(frozen=True, slots=True)
class Caller:
    """The sender of a request.

    - `values`: returns the values of identity templates, such as "identity.entity.name". It is None without an entity.
    - `gone`: returns whether the client has closed its connection.
    """

    display_name: str = ""
    values: Callable[[Collection[str]], Mapping[str, str]] | None = None
    gone: Callable[[], bool] = bool

    def expanded(self, text: str, refused: str = "") -> str | None:
        """Return `text` with its identity templates filled in, or None if one has no usable value.

        A value is unusable if it is empty, or has any of the characters in `refused`.
        """
        names = TEMPLATE.findall(text)
        found = self.values(names) if names and self.values else {}
        if any(not found.get(name) or set(refused) & set(found[name]) for name in names):
            return None
        return TEMPLATE.sub(lambda match: found[match[1]], text)
