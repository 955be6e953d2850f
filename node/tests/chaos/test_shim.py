# SPDX-License-Identifier: Apache-2.0
"""Tests of the library that injects faults."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from tests.chaos.shim import Shim

pytestmark = pytest.mark.slow

COUNT_STEPS_BACK = """
import itertools, time
readings = [time.monotonic_ns() for _ in range(500_000)]
print(sum(later < earlier for earlier, later in itertools.pairwise(readings)))
"""


def test_a_slow_monotonic_clock_never_goes_back(shim_library: Path, tmp_path: Path) -> None:
    shim = Shim(shim_library, tmp_path / "faults", tmp_path)
    shim.rate(-5.0)
    steps_back = subprocess.check_output([sys.executable, "-c", COUNT_STEPS_BACK], env=shim.environment(), text=True)
    assert int(steps_back) == 0
