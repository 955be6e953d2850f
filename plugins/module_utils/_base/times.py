# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Times as people type them. No I/O."""

from __future__ import annotations

import datetime
import re


def parse(text: str) -> datetime.datetime:
    """Return a time in any usual form of ISO 8601, with its zone if it has one. Raise ValueError."""
    text = re.sub(r" ?(Z|UTC)$", "+00:00", text.strip())
    text = re.sub(r"(?<=[T ]\d\d)\.(?=\d\d(?!\d))", ":", text)  # Python reads 14.30 as 0.3 seconds after 14:00.
    if re.search(r"[T ]\d\d[.,]", text):
        raise ValueError("a fraction of an hour")
    return datetime.datetime.fromisoformat(_extended_format(text))


def _extended_format(text: str) -> str:
    """Return an ISO 8601 time with all separators and in whole seconds. Python before 3.11 reads no other form."""
    text = re.sub(r"^(\d{4})(\d\d)(\d\d)", r"\1-\2-\3", text)
    text = re.sub(r"(?<=[T ])(\d\d)(\d\d)(\d\d)(?!\d)", r"\1:\2:\3", text)
    text = re.sub(r"(?<=[T +-])(\d\d)(\d\d)(?![\d.,])", r"\1:\2", text)
    text = re.sub(r"(?<=:\d\d:\d\d)[.,]\d+", "", text)
    return re.sub(r"([T ][\d:]+ ?[+-]\d\d)$", r"\1:00", text)
