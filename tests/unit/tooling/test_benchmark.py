# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the server's benchmark, `python -m bench`: its tables, its charts, and what it does when a part fails."""

from __future__ import annotations

import json
import os
import pathlib
import shutil
import subprocess
import sys
from xml.etree import ElementTree

import pytest
from framework import ROOT

READ = "KV v2 read on the leader, 64 connections"
SAMPLES = {
    READ: {"holdfast": [1700, 1800, 9000], "other": [1000, 1000, 1000]},
    "KV v2 write, 1 connection": {"holdfast": [390], "other": [100]},
    "KV v2 write, 64 connections": {"holdfast": [2000]},
    f"{READ}, audited": {"holdfast": [900], "other": [450]},
    "Connect, read one secret": {"holdfast": [300], "other": [400]},
    "Connect, read one secret, µs": {"holdfast": [1500], "other": [1000]},
    "kvv2_read": {"holdfast": [900], "other": [1000]},
    "kvv2_read, behind HAProxy": {"holdfast": [1400]},
    "failover": {"holdfast": [0.41], "other": [10]},
    "start": {"holdfast": [0.3], "other": [0.2]},
    "snapshot save": {"holdfast": [0.5], "other": [2]},
    "snapshot restore": {"holdfast": [1.5]},
    "cp and sha256sum": {"holdfast": [0.5], "other": [1]},
    "memory": {"1000": [60], "1000000": [1800]},
    "read": {"1000": [150]},
}


def bench(folder: pathlib.Path, *options: str, **environment: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "bench", f"--results={folder}", f"--images={folder}", *options]
    environment = {**os.environ, "BAO_BIN": "", **environment}
    return subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False, timeout=600)


@pytest.fixture(scope="module")
def reported(tmp_path_factory: pytest.TempPathFactory) -> tuple[list[str], pathlib.Path]:
    folder = tmp_path_factory.mktemp("results")
    (folder / "load.json").write_text(json.dumps({"other": "A & B", "samples": SAMPLES}))
    done = bench(folder, "--report")
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines(), folder


@pytest.mark.parametrize(
    "row",
    [
        f"| {READ} | 1,800 | 1,000 | 1.80 | - |",
        "| KV v2 write, 1 connection | 390 | 100 | 3.90 | - |",
        "| KV v2 write, 64 connections | 2,000 | - | - | - |",
        f"| {READ}, audited | 900 | 450 | 2.00 | - |",
        "| Connect, read one secret | 300 | 400 | 0.75 | 1.50 |",
        "| kvv2_read | 900 | 1,000 | 0.90 | 1.40 | - |",
        "| `kill -9` of the leader until a write succeeds | 0.41 s | 10.0 s | 0.04 |",
        "| Start until it listens | 0.30 s | 0.20 s | 1.50 |",
        "| Save, relative to `cp` plus `sha256sum` | 1.00 × | 2.00 × |",
        "| Restore until visible, relative to `cp` plus `sha256sum` | 3.00 × | - |",
        "| Resident memory | 60 MiB | 1,800 MiB |",
        "| Processor time per read | 150 µs | - |",
    ],
)
def test_stored_results_give_the_tables(reported: tuple[list[str], pathlib.Path], row: str) -> None:
    assert row in reported[0]


def test_the_bars_are_proportional_to_the_rates(reported: tuple[list[str], pathlib.Path]) -> None:
    chart = ElementTree.parse(reported[1] / "throughput.svg")
    widths = [int(shape.attrib["width"]) for shape in chart.findall("{*}rect")[2:]]  # The first two are the legend.
    assert [width / widths[0] * 1800 for width in widths] == pytest.approx([1800, 1000, 390, 100, 900, 450], abs=5)
    assert "A & B" in [text.text for text in chart.findall("{*}text")]


def test_the_scale_chart_has_a_point_for_each_result(reported: tuple[list[str], pathlib.Path]) -> None:
    chart = ElementTree.parse(reported[1] / "scale.svg")
    _read, small, large = [(int(point.attrib["cx"]), int(point.attrib["cy"])) for point in chart.findall("{*}circle")]
    assert large[0] > small[0]
    assert large[1] < small[1]


def test_an_unknown_part_is_refused(tmp_path: pathlib.Path) -> None:
    done = bench(tmp_path, "--only=laod")
    assert (done.returncode, list(tmp_path.iterdir())) == (2, [])
    assert "there is no part 'laod'" in done.stderr


@pytest.mark.gate
def test_a_failed_part_does_not_stop_the_next(tmp_path: pathlib.Path) -> None:
    """The load fails because this wrk does. The next part restores a generated snapshot, and reads a secret from it."""
    (tmp_path / "wrk").symlink_to(str(shutil.which("false")))
    program = tmp_path / "holdfast"
    program.write_text(f'#!/bin/sh\nPYTHONPATH="{ROOT}/node/src" exec "{sys.executable}" -m holdfast "$@"\n')
    program.chmod(0o700)
    options = ("--only=load,snapshot", "--rounds=1", "--secrets=100", f"--program={program}")
    done = bench(tmp_path, *options, PATH=f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    assert done.returncode == 1
    assert [line.split(":")[0] for line in done.stdout.splitlines() if "FAILED" in line] == ["FAILED load"], (
        done.stdout + done.stderr
    )
    assert json.loads((tmp_path / "snapshot.json").read_text())["samples"]["snapshot MB"]["holdfast"][0] > 0.1
    assert list(tmp_path.glob("*.svg")) == []
