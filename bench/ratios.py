# SPDX-License-Identifier: Apache-2.0
"""Markdown tables for paired measurements of an old and a new version."""

from __future__ import annotations

import statistics
from collections.abc import Mapping, Sequence

HEADING = ("work", "old", "new", "new/old", "quartiles", "min to max", "pairs")


def table(pairs: Mapping[str, Sequence[tuple[float, float]]]) -> list[str]:
    """Return the lines of a Markdown table. `pairs` maps each workload to its (old, new) rates in requests per second.

    The columns `old` and `new` are median rates. The others describe the ratios within each pair, which are barely
    affected by other load on the machine.
    """
    lines = [_line(HEADING), _line(["---"] * len(HEADING))]
    return lines + [_line(_row(work, found)) for work, found in pairs.items() if found]


def spread(pairs: Mapping[str, Sequence[tuple[float, float]]]) -> list[str]:
    """Return the lines of a Markdown table of outages. `pairs` maps each type of outage to its (old, new) seconds."""
    lines = [_line(("until a write succeeds", "old", "new", "pairs")), _line(["---"] * 4)]
    for kind, found in pairs.items():
        if found:
            sides = [f"{statistics.median(side):.2f} s, at most {max(side):.2f} s" for side in zip(*found, strict=True)]
            lines.append(_line([kind, *sides, str(len(found))]))
    return lines


def _row(work: str, pairs: Sequence[tuple[float, float]]) -> list[str]:
    ratios = sorted(new / old for old, new in pairs)
    # Quantiles need at least two values.
    low, _, high = statistics.quantiles(ratios, n=4, method="inclusive") if len(ratios) > 1 else ratios * 3
    return [
        work,
        f"{statistics.median(old for old, _ in pairs):,.0f}/s",
        f"{statistics.median(new for _, new in pairs):,.0f}/s",
        f"{statistics.median(ratios):.3f}",
        f"{low:.3f} to {high:.3f}",
        f"{ratios[0]:.3f} to {ratios[-1]:.3f}",
        str(len(ratios)),
    ]


def _line(cells: Sequence[str]) -> str:
    return f"| {' | '.join(cells)} |"
