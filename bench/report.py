# SPDX-License-Identifier: Apache-2.0
"""The results of the server's benchmark as Markdown tables."""

from __future__ import annotations

from collections.abc import Sequence

from bench.results import (
    AUDITED,
    HAPROXY,
    KEPT_CONNECTIONS,
    LEASED,
    LOAD,
    LOGIN_AND_READ,
    NEW_CONNECTION,
    OTHER,
    OURS,
    SCALE,
    VAULT_BENCHMARK,
    Results,
)

_MISSING = "-"


def figure(value: float | None, unit: str = "") -> str:
    """Format a measured value with about three significant digits."""
    if value is None:
        return _MISSING
    return f"{value:,.{0 if value >= 50 else 1 if value >= 10 else 2}f} {unit}".strip()


def _table(heading: Sequence[str], rows: Sequence[Sequence[str]]) -> list[str]:
    lines = [f"| {' | '.join(cells)} |" for cells in (heading, *rows)]
    return [lines[0], "|---" * len(heading) + "|", *lines[1:], ""]


def _rate_cells(results: Results, name: str) -> list[str]:
    return [name, *(figure(results.median(name, side)) for side in (OURS, OTHER)), figure(results.ratio(name))]


def _rates(results: Results, title: str, names: Sequence[str]) -> list[str]:
    rows = [[*_rate_cells(results, name), figure(results.ratio(f"{name}, µs"))] for name in names]
    return _table([title, OURS, results.other, "Ratio", "Ratio of processor time"], rows)


def _vault_benchmark(results: Results) -> list[str]:
    """Return the table of vault-benchmark. All ratios are to the other product's one, direct rate."""
    variants = (HAPROXY, KEPT_CONNECTIONS)
    rows = []
    for name in VAULT_BENCHMARK:
        ratios = [figure(results.ratio(f"{name}, {variant}", name)) for variant in variants]
        rows.append([*_rate_cells(results, name), *ratios])
    heading = ["Requests per second of vault-benchmark", OURS, results.other, "Ratio"]
    return _table([*heading, *(f"Ratio {variant}" for variant in variants)], rows)


def _operations(results: Results) -> list[str]:
    def sides(measure: str, unit: str) -> list[str]:
        return [
            *(figure(results.median(measure, side), unit) for side in (OURS, OTHER)),
            figure(results.ratio(measure)),
        ]

    rows = [
        ["`kill -9` of the leader until a write succeeds", *sides("failover", "s")],
        ["Start until it listens", *sides("start", "s")],
        ["Resident memory, idle", *sides("idle memory", "MiB")],
    ]
    return _table(["Measure", OURS, results.other, "Ratio"], rows)


def _snapshots(results: Results) -> list[str]:
    def times(measure: str, side: str) -> float | None:
        took, copying = results.median(measure, side), results.median("cp and sha256sum", side)
        return took / copying if took and copying else None

    def both(measure: str, unit: str) -> list[str]:
        return [figure(results.median(measure, side), unit) for side in (OURS, OTHER)]

    rows = [["Size of the file", *both("snapshot MB", "MB")]]
    rows.append(["`cp` plus `sha256sum`", *both("cp and sha256sum", "s")])
    for title, measure in (("Save", "snapshot save"), ("Restore until visible", "snapshot restore")):
        cells = [figure(times(measure, side), "×") for side in (OURS, OTHER)]
        rows.append([f"{title}, relative to `cp` plus `sha256sum`", *cells])
    used = both("snapshot restore, processor seconds", "s")
    rows.append(["Processor time of all three servers for a restore", *used])
    return _table(["Snapshot", OURS, results.other], rows)


def _scale(results: Results) -> list[str]:
    sizes = results.sizes()
    rows = [
        [title, *(figure(results.median(measure, str(size)), unit) for size in sizes)]
        for measure, (title, unit) in SCALE.items()
    ]
    return _table(["Secrets", *(f"{size:,}" for size in sizes)], rows) if sizes else []


def markdown(results: Results) -> str:
    """Return all tables, followed by where each part's figures come from and what failed."""
    lines = _rates(results, "Requests per second", [work.name for work in (LEASED, *LOAD, *AUDITED)])
    lines += _rates(results, "New connections per second", [NEW_CONNECTION, LOGIN_AND_READ])
    lines += _vault_benchmark(results)
    lines += [*_operations(results), *_snapshots(results), *_scale(results)]
    for about in dict.fromkeys(part.about for part in results.parts.values()):
        lines.append(f"{', '.join(name for name, part in results.parts.items() if part.about == about)}: {about}")
    lines += [f"FAILED {name}: {error}" for name, part in results.parts.items() for error in part.errors]
    return "\n".join(lines)
