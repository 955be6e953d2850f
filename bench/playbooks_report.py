# SPDX-License-Identifier: Apache-2.0
"""The steps of the playbook benchmark, their targets, and Markdown tables of the results."""

from __future__ import annotations

import dataclasses
import statistics
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple


class Step(NamedTuple):
    """A measured step. `target` is the highest acceptable ratio of the checkout's time to that of release 0.2.0."""

    title: str
    playbook: str
    target: float


STEPS = {
    "build": Step("first build", "build", 0.5),
    "unchanged": Step("build that changes nothing", "build", 0.7),
    "grow": Step("grow by two", "grow", 0.5),
    "restart": Step("rolling restart", "rolling_restart", 0.7),
    "clean": Step("removal", "clean", 0.5),
}
SIDES = ("base", "checkout")
MISSING = "-"


@dataclasses.dataclass(frozen=True)
class Result:
    """One playbook run. `size` is the number of servers at the first build, and `servers` that in this inventory."""

    side: str
    transport: str
    size: int
    round: int
    step: str
    servers: int
    seconds: float
    lines: int
    tasks: list[dict[str, Any]]


def comparison(results: Sequence[Result]) -> list[str]:
    """Return the table of both sides' medians. The ratio is the median of the ratios within each round."""
    rows = []
    for (transport, _size, step), runs in _groups(results, "transport", "size", "step").items():
        sides = [[run for run in runs if run.side == side] for side in SIDES]
        ratios = [new.seconds / old.seconds for old in sides[0] for new in sides[1] if old.round == new.round]
        ratio, target = statistics.median(ratios) if ratios else None, STEPS[step].target
        rows.append(
            [
                STEPS[step].title,
                transport,
                str(runs[0].servers),
                *(f"{_median(side, 'seconds'):.1f}" if side else MISSING for side in sides),
                MISSING if ratio is None else f"{ratio:.3f}",
                str(target),
                MISSING if ratio is None else _yes(ratio <= target),
                *(
                    " / ".join(f"{_median(side, figure):.0f}" if side else MISSING for side in sides)
                    for figure in ("lines", "tasks")
                ),
            ]
        )
    heading = ["step", "transport", "servers", "base, s", "checkout, s", "ratio", "target", "met"]
    return _table([*heading, "lines, base / checkout", "tasks, base / checkout"], rows)


def growth(results: Sequence[Result]) -> list[str]:
    """Return the table of growth from the smallest to the largest cluster. It has no lines if there is one size."""
    rows = []
    for (transport, step, side), runs in _groups(results, "transport", "step", "side").items():
        sizes = _groups(runs, "size")
        if len(sizes) > 1:
            small, large = sizes[min(sizes)], sizes[max(sizes)]
            limit = large[0].servers / small[0].servers
            factors = [_median(large, figure) / _median(small, figure) for figure in ("seconds", "lines", "tasks")]
            servers = f"{small[0].servers} to {large[0].servers}"
            cells = [f"{factor:.2f}" for factor in (*factors, limit)]
            rows.append([STEPS[step].title, transport, side, servers, *cells, _yes(max(factors[:2]) <= limit)])
    heading = ["growth of", "transport", "side", "servers", "time", "lines", "tasks", "limit for time and lines", "met"]
    return _table(heading, rows)


def profile(result: Result) -> list[str]:
    """Return the table of seconds per task, slowest first. The repetitions of a task in a play share one row."""
    groups: dict[str, list[float]] = {}
    for task in result.tasks:
        name = "(tasks that every host skipped)" if task["skipped"] else f"{task['play']}: {task['name']}"
        groups.setdefault(name, []).append(task["seconds"])
    rows = [(sum(times), str(len(times)), name) for name, times in groups.items()]
    rows.append((result.seconds - sum(row[0] for row in rows), MISSING, "(Ansible's start, exit and loading of plays)"))
    cells = [[f"{seconds:.2f}", runs, name] for seconds, runs, name in sorted(rows, reverse=True)]
    return _table(["seconds", "runs", "task"], cells)


def _groups(results: Iterable[Result], *fields: str) -> dict[tuple[Any, ...], list[Result]]:
    found: dict[tuple[Any, ...], list[Result]] = {}
    for result in results:
        found.setdefault(tuple(getattr(result, field) for field in fields), []).append(result)
    return found


def _median(runs: Sequence[Result], figure: str) -> float:
    return statistics.median(len(run.tasks) if figure == "tasks" else getattr(run, figure) for run in runs)


def _yes(met: bool) -> str:
    return "yes" if met else "no"


def _table(heading: list[str], rows: list[list[str]]) -> list[str]:
    return [f"| {' | '.join(cells)} |" for cells in (heading, ["---"] * len(heading), *rows)] if rows else []
