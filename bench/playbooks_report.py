# SPDX-License-Identifier: Apache-2.0
"""The steps of the playbook benchmark, and Markdown tables of the results."""

from __future__ import annotations

import dataclasses
import statistics
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any, NamedTuple


class Step(NamedTuple):
    """A measured step. A relative `playbook` is in the checkout of each side."""

    title: str
    playbook: str


STEPS = {
    "build": Step("first build", "playbooks/build.yml"),
    "ping": Step("play with one ping", str(Path(__file__).resolve().with_name("ping.yml"))),
    "unchanged": Step("build that changes nothing", "playbooks/build.yml"),
    "status": Step("status", "playbooks/status.yml"),
    "grow": Step("grow by two", "playbooks/grow.yml"),
    "restart": Step("rolling restart", "playbooks/rolling_restart.yml"),
    "clean": Step("removal", "playbooks/clean.yml"),
}
REPEATED = ("ping", "unchanged", "status")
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
    pair: int = 0  # The repetition of the step within its round.


def medians(results: Sequence[Result]) -> list[str]:
    """Return the table of each side's medians. With a base, it also has the median of the ratios within each round."""
    names = [name for name in SIDES if any(result.side == name for result in results)]
    compared = len(names) > 1
    rows = []
    for (transport, _size, step), runs in _groups(results, "transport", "size", "step").items():
        sides = [[run for run in runs if run.side == name] for name in names]
        rows.append(
            [
                STEPS[step].title,
                transport,
                str(runs[0].servers),
                *(f"{_median(side, 'seconds'):.1f}" if side else MISSING for side in sides),
                *([_ratio(*sides)] if compared else []),
                *(
                    " / ".join(f"{_median(side, figure):.0f}" if side else MISSING for side in sides)
                    for figure in ("lines", "tasks")
                ),
            ]
        )
    times = ["base, s", "checkout, s", "ratio"] if compared else ["seconds"]
    counts = [f"{figure}, base / checkout" if compared else figure for figure in ("lines", "tasks")]
    return table(["step", "transport", "servers", *times, *counts], rows)


def pings(results: Sequence[Result]) -> list[str]:
    """Return the table of the repeated steps, as multiples of the ping before each."""
    rows = []
    for (transport, size, side), runs in _groups(results, "transport", "size", "side").items():
        steps = _groups(runs, "step")
        if ("ping",) in steps:
            ratios = [_ratio(steps["ping",], steps.get((step,), ())) for step in REPEATED[1:]]
            rows.append([transport, str(size), side, *ratios])
    return table(["transport", "servers", "side", *(f"{STEPS[step].title}, in pings" for step in REPEATED[1:])], rows)


def growth(results: Sequence[Result]) -> list[str]:
    """Return the table of growth from the smallest to the largest cluster. It has no lines if there is one size."""
    rows = []
    for (transport, step, side), runs in _groups(results, "transport", "step", "side").items():
        sizes = _groups(runs, "size")
        if len(sizes) > 1:
            small, large = sizes[min(sizes)], sizes[max(sizes)]
            factors = [_median(large, figure) / _median(small, figure) for figure in ("seconds", "lines", "tasks")]
            servers = f"{small[0].servers} to {large[0].servers}"
            cells = [f"{factor:.2f}" for factor in factors]
            rows.append([STEPS[step].title, transport, side, servers, *cells])
    heading = ["growth of", "transport", "side", "servers", "time", "lines", "tasks"]
    return table(heading, rows)


def profile(result: Result) -> list[str]:
    """Return the table of seconds per task, slowest first. The repetitions of a task in a play share one row."""
    groups: dict[str, list[float]] = {}
    for task in result.tasks:
        name = "(tasks that every host skipped)" if task["skipped"] else f"{task['play']}: {task['name']}"
        groups.setdefault(name, []).append(task["seconds"])
    rows = [(sum(times), str(len(times)), name) for name, times in groups.items()]
    rows.append((result.seconds - sum(row[0] for row in rows), MISSING, "(Ansible's start, exit and loading of plays)"))
    cells = [[f"{seconds:.2f}", runs, name] for seconds, runs, name in sorted(rows, reverse=True)]
    return table(["seconds", "runs", "task"], cells)


def _groups(results: Iterable[Result], *fields: str) -> dict[tuple[Any, ...], list[Result]]:
    found: dict[tuple[Any, ...], list[Result]] = {}
    for result in results:
        found.setdefault(tuple(getattr(result, field) for field in fields), []).append(result)
    return found


def _median(runs: Sequence[Result], figure: str) -> float:
    return statistics.median(len(run.tasks) if figure == "tasks" else getattr(run, figure) for run in runs)


def _ratio(base: Sequence[Result], checkout: Sequence[Result]) -> str:
    earlier = {(run.round, run.pair): run.seconds for run in base}
    ratios = [run.seconds / earlier[run.round, run.pair] for run in checkout if (run.round, run.pair) in earlier]
    return f"{statistics.median(ratios):.3f}" if ratios else MISSING


def table(heading: list[str], rows: list[list[str]]) -> list[str]:
    """Return the lines of a Markdown table, or none if it has no rows."""
    return [f"| {' | '.join(cells)} |" for cells in (heading, ["---"] * len(heading), *rows)] if rows else []
