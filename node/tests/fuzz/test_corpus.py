# SPDX-License-Identifier: Apache-2.0
"""Replays of every input that once caused a failure, and a short fuzzing run."""

from __future__ import annotations

import importlib
import os
import subprocess
import sys
import warnings
from pathlib import Path

import pytest

from tests.fuzz.fuzz import CORPUS, TARGETS, WITHOUT_GUIDE, seeds
from tests.fuzz.limits import timed

pytestmark = pytest.mark.slow

NODE = Path(__file__).parents[2]
SECONDS = 20 / len(TARGETS)


@pytest.mark.parametrize("target", TARGETS)
def test_corpus_inputs_pass(target: str) -> None:
    one = timed(importlib.import_module(f"tests.fuzz.targets.{target}").one)
    for path in seeds(target):
        print(path)  # the last one is in the report of a failure
        one(path.read_bytes())


@pytest.mark.parametrize("target", TARGETS)
def test_a_short_fuzzing_run_finds_no_failure(target: str) -> None:
    command = [sys.executable, "-m", "tests.fuzz.fuzz", target, str(SECONDS)]
    environment = {**os.environ, "PYTHONPATH": f"{NODE / 'src'}:{NODE}", "PYTHONHASHSEED": "0"}
    done = subprocess.run(command, cwd=NODE, env=environment, capture_output=True, text=True, errors="replace")
    output = done.stdout + done.stderr
    assert done.returncode == 0, f"the input is kept in {CORPUS / target}\n{output[-6000:]}"
    if WITHOUT_GUIDE in output:
        warnings.warn(WITHOUT_GUIDE, stacklevel=1)
