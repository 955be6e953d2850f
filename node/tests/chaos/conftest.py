# SPDX-License-Identifier: Apache-2.0
"""Fixtures for the fault tests: clusters with TLS and shims, and the seed."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.chaos.cluster import FaultCluster, certificate
from tests.chaos.judge import TOTALS
from tests.chaos.shim import NoCompiler, build
from tests.modes import LONG, SEED


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    if TOTALS.clusters:
        terminalreporter.write_line(f"faults: {TOTALS}; HOLDFAST_SEED={SEED}")


@pytest.fixture
def seed(request: pytest.FixtureRequest) -> int:
    """Return this test's seed, and print it so that it appears in a failure report."""
    print(f"HOLDFAST_SEED={SEED} {'HOLDFAST_FAULTS=long ' if LONG else ''}{request.node.nodeid}")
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
