# SPDX-License-Identifier: Apache-2.0
"""Support for long options with a single dash (`-format=json`), as bao and vault have them."""

from __future__ import annotations

import re
from collections.abc import Sequence

_SHORT = re.compile(r"(-[A-Za-z])=(?!(?:true|false)\Z)(.*)", re.DOTALL | re.IGNORECASE)
_SINGLE_DASH = re.compile(r"-[A-Za-z][A-Za-z0-9-]+(=.*)?", re.DOTALL)


def normalise(arguments: Sequence[str]) -> list[str]:
    """Rewrite `-name` and `-name=value` with two dashes, and `-n=value` as `-n value`.

    Arguments after `--` are unchanged.

    `-f=true` is also unchanged, because only flags.py knows whether it is a flag.
    """
    out: list[str] = []
    for position, argument in enumerate(arguments):
        if argument == "--":
            return out + list(arguments[position:])
        if short := _SHORT.fullmatch(argument):
            out += short.groups()
            continue
        out.append("-" + argument if _SINGLE_DASH.fullmatch(argument) else argument)
    return out
