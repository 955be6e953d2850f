# SPDX-License-Identifier: Apache-2.0
"""Fixtures for the fault tests: clusters with TLS and shims, the random seed, and the selection of long tests."""

from __future__ import annotations

import os
import random
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.chaos.cluster import FaultCluster, certificate
from tests.chaos.judge import TOTALS
from tests.chaos.shim import NoCompiler, build

LONG = os.environ.get("HOLDFAST_FAULTS") == "long"
SEED = int(os.environ.get("HOLDFAST_FAULTS_SEED") or random.SystemRandom().randrange(2**32))
HERE = Path(__file__).parent


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselect the long tests unless HOLDFAST_FAULTS=long."""
    if LONG:
        return
    left_out = [i for i in items if i.path.is_relative_to(HERE) and i.get_closest_marker("long")]
    if left_out:
        config.hook.pytest_deselected(items=left_out)
        items[:] = [i for i in items if i not in left_out]


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    if TOTALS.clusters:
        terminalreporter.write_line(f"faults: {TOTALS}; HOLDFAST_FAULTS_SEED={SEED}")


@pytest.fixture
def seed(request: pytest.FixtureRequest) -> int:
    """Return this test's seed, and print it so that it appears in a failure report."""
    print(f"HOLDFAST_FAULTS_SEED={SEED} {'HOLDFAST_FAULTS=long ' if LONG else ''}{request.node.nodeid}")
    return SEED


@pytest.fixture
def rounds() -> Callable[[int, int], int]:
    """Return a function that picks the number of rounds for a normal or a long run."""
    return lambda ordinary, long: long if LONG else ordinary


@pytest.fixture(scope="session")
def shim_library(tmp_path_factory: pytest.TempPathFactory) -> Path:
    try:
        return build(tmp_path_factory.mktemp("shim"))
    except NoCompiler as error:
        pytest.skip(str(error))


@pytest.fixture
def make_cluster(tmp_path: Path) -> Iterator[Callable[..., FaultCluster]]:
    """Yield a factory for clusters with both kv mounts, and stop all their processes afterwards."""
    made: list[FaultCluster] = []

    def build_one(count: int, library: Path | None = None, **more: Any) -> FaultCluster:
        tls = certificate(tmp_path, ["127.0.0.1"])
        cluster = FaultCluster(tmp_path / f"cluster{len(made)}", tls, library, **more)
        made.append(cluster)
        cluster.build(count)
        cluster.mount()
        return cluster

    yield build_one
    for cluster in made:
        cluster.close()
