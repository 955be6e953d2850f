# SPDX-License-Identifier: Apache-2.0
"""Simulated clusters: a fixed set of seeds, and new ones for each version of the code.

A failing one: `python -m tests.sim SEED`.
"""

from __future__ import annotations

import random

import pytest

from tests.modes import NIGHTLY, SEED
from tests.sim.scenario import run
from tests.sim.version import source_hash

_RANDOM = random.Random(f"{SEED} {source_hash()}")  # The same code is tested with the same seeds.
FRESH = [_RANDOM.randrange(1 << 31) for _ in range(8 if NIGHTLY else 2)]  # `make sim` runs hundreds more.


@pytest.mark.slow
def test_fixed_seeds() -> None:
    results = [run(seed).checks for seed in (1, 2)]
    assert sum(len(checks.acked) for checks in results) > 100
    assert sum(checks.reads for checks in results) > 20


@pytest.mark.slow
@pytest.mark.parametrize("seed", FRESH)
def test_fresh_seeds(seed: int) -> None:
    world = run(seed)
    leader = world.leader()
    assert leader is not None
    assert leader.raft.commit >= leader.raft.leadership.noop_index


@pytest.mark.slow
def test_a_seed_is_deterministic() -> None:
    first, second = run(7), run(7)
    assert first.checks.committed == second.checks.committed
    assert first.sent == second.sent
