# SPDX-License-Identifier: Apache-2.0
"""The charts of docs/reference/performance.md, as SVG with one element per line.

An image cannot know the colour of the page around it, so there is no background, and every colour is legible on both
white and black.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from html import escape
from pathlib import Path

from bench.report import figure
from bench.results import AUDITED, LOAD, OTHER, OURS, SCALE, Results

_WIDTH = 780
_STYLE = """<style>
  text { font: 13px system-ui, sans-serif; fill: #747c86 }
  .title { font-weight: 600 }
  .small { font-size: 11px }
  .middle { text-anchor: middle }
  .end { text-anchor: end }
  .holdfast { fill: #2b7de0 }
  .other { fill: #c9812b }
  line { stroke: #747c86; stroke-opacity: 0.3 }
  polyline { fill: none; stroke: #2b7de0; stroke-width: 2 }
</style>"""


def _text(x: float, y: float, words: str, classes: str = "") -> str:
    attribute = f' class="{classes}"' if classes else ""
    return f'<text x="{x:.0f}" y="{y:.0f}"{attribute}>{escape(words)}</text>'


def _bar(x: float, y: float, width: float, side: str) -> str:
    return f'<rect x="{x:.0f}" y="{y:.0f}" width="{max(1, width):.0f}" height="12" rx="2" class="{side}"/>'


def _svg(title: str, height: float, elements: Sequence[str]) -> str:
    size = f'width="{_WIDTH}" height="{height:.0f}" viewBox="0 0 {_WIDTH} {height:.0f}"'
    head = [f'<svg xmlns="http://www.w3.org/2000/svg" {size} role="img">', f"<title>{escape(title)}</title>", _STYLE]
    return "\n".join([*head, *elements, "</svg>", ""])


def throughput(results: Results) -> str | None:
    """Return a bar chart of both products' request rates, or None if no workload has been measured on both."""
    sides = {OURS: OURS, OTHER: results.other}
    groups = {"Without an audit device": LOAD, "With a file audit device": AUDITED}
    groups = {title: [work for work in works if results.ratio(work.name)] for title, works in groups.items()}
    rates = {
        (work, side): results.median(work.name, side) or 0
        for works in groups.values()
        for work in works
        for side in sides
    }
    if not rates:
        return None
    left, scale, y = 300, 370 / max(rates.values()), 30
    elements = [_text(0, 16, "Requests per second", "title"), _text(_WIDTH - 2, 16, "Ratio", "title end")]
    for number, (side, name) in enumerate(sides.items()):
        elements += [_bar(left + 100 * number, 6, 12, side), _text(left + 100 * number + 18, 16, name)]
    for title, works in groups.items():
        if not works:
            continue
        elements += [f'<line x1="0" y1="{y}" x2="{_WIDTH}" y2="{y}"/>', _text(0, y + 20, title, "title")]
        y += 30
        for work in works:
            elements.append(_text(0, y + 17, work.name.removesuffix(", audited")))
            for number, side in enumerate(sides):
                rate, top = rates[work, side], y + 14 * number
                elements.append(_bar(left, top, rate * scale, side))
                elements.append(_text(left + rate * scale + 6, top + 10, figure(rate), "small"))
            elements.append(_text(_WIDTH - 2, y + 17, figure(results.ratio(work.name), "×"), "title end"))
            y += 36
        y += 4
    return _svg(f"Requests per second of holdfast and {results.other}", y, elements)


def _short(number: int) -> str:
    return f"{number / 1e6:g}M" if number >= 1e6 else f"{number / 1e3:g}k" if number >= 1e3 else str(number)


def _panel(left: float, top: float, title: str, sizes: Sequence[int], values: dict[int, float]) -> list[str]:
    """Return a line chart of `values` against the size, with two logarithmic axes.

    The vertical axis covers at least the same factor as the horizontal one, so that the slopes of all panels compare.
    """
    base, span = top + 140, math.log(sizes[-1] / sizes[0]) or 1
    xs = {size: left + 24 + 180 * math.log(size / sizes[0]) / span for size in sizes}
    logs = {size: math.log(value) for size, value in values.items()}
    low, high = min(logs.values(), default=0), max(logs.values(), default=0)
    ys = {size: base - 52 - 88 * (log - (low + high) / 2) / max(span, high - low) for size, log in logs.items()}
    elements = [_text(left, top + 14, title, "title"), f'<line x1="{left}" y1="{base}" x2="{left + 228}" y2="{base}"/>']
    elements += [_text(x, base + 17, _short(size), "small middle") for size, x in xs.items()]
    points = " ".join(f"{xs[size]:.0f},{y:.0f}" for size, y in ys.items())
    elements.append(f'<polyline points="{points}"/>')
    for size, y in ys.items():
        elements.append(f'<circle cx="{xs[size]:.0f}" cy="{y:.0f}" r="3.5" class="{OURS}"/>')
        elements.append(_text(xs[size] - 2, y - 11, figure(values[size]), "small middle"))
    return elements


def scale(results: Results) -> str | None:
    """Return one small chart per measure against the number of secrets, or None if there are no results."""
    sizes, elements = results.sizes(), []
    if not sizes:
        return None
    for number, (measure, (title, unit)) in enumerate(SCALE.items()):
        values = {size: value for size in sizes if (value := results.median(measure, str(size)))}
        elements += _panel(number % 3 * 266, number // 3 * 184, f"{title}, {unit}", sizes, values)
    elements.append(
        _text(_WIDTH / 2, 372, "KV v2 secrets of 1 KiB on one server (both axes are logarithmic)", "middle")
    )
    return _svg("The costs of one holdfast server against its number of secrets", 380, elements)


def draw(results: Results, folder: Path) -> None:
    """Write the charts to `folder`. A chart without results keeps its file."""
    folder.mkdir(parents=True, exist_ok=True)
    for chart in (throughput, scale):
        if svg := chart(results):
            (folder / f"{chart.__name__}.svg").write_text(svg, encoding="utf-8")
