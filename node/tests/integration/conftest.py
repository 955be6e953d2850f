# SPDX-License-Identifier: Apache-2.0
"""Fixtures of the tests with real processes. Only the nightly run detects stalls."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from holdfast.eventloop import watchdog
from tests.integration.harness import ServerGroup, held
from tests.modes import NIGHTLY

# CPU milliseconds allowed for one step of a server's event loop. The goal is 20 (try HOLDFAST_STEP_LIMIT=20), but steps
# take up to 2.5 times as long on shared CPUs.
STEP_LIMIT = os.environ.get(watchdog.VARIABLE, "50")


HELD: Counter[str] = Counter()  # long steps by function, across all tests in this process


def _place(line: str) -> str:
    """Return the innermost function in a log line about a long step."""
    return line.partition('stack="')[2].partition(" <")[0]


@pytest.fixture(scope="session", autouse=NIGHTLY)
def watched() -> Iterator[None]:
    """Enable the event loop watchdog in every server."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(watchdog.VARIABLE, STEP_LIMIT)
        yield


@pytest.fixture(autouse=NIGHTLY)
def never_held(tmp_path: Path) -> Iterator[None]:
    """Fail if a request blocks a server's event loop, which would stall all other clients.

    A virtual machine can lose 100 ms anywhere, so only a second stall in the same function counts. The fixture depends
    on `tmp_path` so that it reads the logs before they are removed.
    """
    yield
    found = held()
    HELD.update(_place(line) for line in found)
    assert not (ours := [line for line in found if HELD[_place(line)] > 1]), "\n".join(ours)


@pytest.fixture
def make_cluster(tmp_path: Path) -> Iterator[Callable[[int], ServerGroup]]:
    """Yield a factory for clusters, and stop all their processes afterwards."""
    made: list[ServerGroup] = []

    def build(count: int = 3) -> ServerGroup:
        cluster = ServerGroup(tmp_path / f"c{len(made)}")
        made.append(cluster)
        return cluster.build(count)

    yield build
    for cluster in made:
        cluster.close()
