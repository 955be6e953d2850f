# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the tables that `make bench BASE=...` prints."""

from __future__ import annotations

import subprocess
import sys
import typing as t

import pytest
from framework import ROOT

from ansible_collections.holdfast.raft.tests.unit.conftest import program


@pytest.fixture(scope="module")
def ratios() -> t.Any:
    return program("bench", "ratios.py")


def test_the_median_is_of_the_ratios_within_a_pair(ratios: t.Any) -> None:
    """The machine was slow for both versions during the second pair."""
    lines = ratios.table(
        {"read": [(1000.0, 900.0), (100.0, 110.0), (1000.0, 1000.0), (2000.0, 1600.0), (1000.0, 1300.0)], "write": []}
    )
    assert [cell.strip() for cell in lines[-1].strip("|").split("|")] == [
        "read",
        "1,000/s",
        "1,000/s",
        "1.000",
        "0.900 to 1.100",
        "0.800 to 1.300",
        "5",
    ]
    assert len(lines) == 3


def test_a_single_pair_gives_a_table_row(ratios: t.Any) -> None:
    assert "| 0.500 | 0.500 to 0.500 | 0.500 to 0.500 | 1 |" in ratios.table({"read": [(2.0, 1.0)]})[-1]


def test_interrupted_before_the_first_pair(ratios: t.Any) -> None:
    assert len(ratios.table({"read": []})) == 2


def test_outages_show_median_and_maximum(ratios: t.Any) -> None:
    lines = ratios.spread({"killed": [(2.0, 0.5), (4.0, 0.25), (3.0, 0.75)], "halted": []})
    assert lines[2:] == ["| killed | 3.00 s, at most 4.00 s | 0.50 s, at most 0.75 s | 3 |"]


def test_the_command_is_found() -> None:
    done = subprocess.run(
        [sys.executable, "-m", "bench.compare", "--help"], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert "--pairs" in done.stdout
