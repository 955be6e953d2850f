# SPDX-License-Identifier: Apache-2.0
"""Replays of every input that once caused a failure or reached new code, and a short run of the fuzzer."""

from __future__ import annotations

import importlib
import importlib.util
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.fuzz.fuzz import PARSERS, TARGETS, WITHOUT_GUIDE, minimised_inputs, seeds
from tests.fuzz.limits import timed
from tests.integration.harness import environment

pytestmark = pytest.mark.slow

NODE = Path(__file__).parents[2]


@pytest.mark.parametrize("target", TARGETS)
def test_corpus_inputs_pass(target: str) -> None:
    one = timed(importlib.import_module(f"tests.fuzz.targets.{target}").one)
    for path in seeds(target):
        print(path)  # the last one is in the report of a failure
        one(path.read_bytes())
    for data in minimised_inputs(target):
        print(data)
        one(data)


def test_the_instrumented_modules_exist() -> None:
    assert [name for name in PARSERS if importlib.util.find_spec(name) is None] == []


def test_two_targets_are_fuzzed_at_once_with_a_given_seed() -> None:
    def fuzz(target: str) -> subprocess.CompletedProcess[str]:
        command = [sys.executable, "-m", "tests.fuzz", "1", target]
        return subprocess.run(command, cwd=NODE, env=environment(HOLDFAST_SEED="4711"), capture_output=True, text=True)

    with ThreadPoolExecutor() as pool:
        for result in pool.map(fuzz, ("certificates", "policies")):
            assert result.returncode == 0, result.stdout + result.stderr
            assert "HOLDFAST_SEED=4711" in result.stdout
            assert "INFO: Seed: 4711" in result.stdout or WITHOUT_GUIDE in result.stdout
