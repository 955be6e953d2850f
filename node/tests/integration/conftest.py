# SPDX-License-Identifier: Apache-2.0
"""Fixtures of the tests with real processes."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from holdfast.eventloop import watchdog
from tests.integration.harness import LocalCluster, held
from tests.postgres import Postgres, programs

# Milliseconds of processor time that a step of a server's event loop may take. The aim is 20, and HOLDFAST_STEP_LIMIT=20 tries it;
# where others use the same processors a step takes up to two and a half times as long.
STEP_LIMIT = os.environ.get(watchdog.VARIABLE, "50")


HELD: Counter[str] = Counter()  # by place, in all tests of this process


def _place(line: str) -> str:
    """The innermost function that a line about a long step names."""
    return line.partition('stack="')[2].partition(" <")[0]


@pytest.fixture(scope="session", autouse=True)
def watched() -> Iterator[None]:
    """Every server watches its event loop."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(watchdog.VARIABLE, STEP_LIMIT)
        yield


@pytest.fixture(autouse=True)
def never_held(tmp_path: Path) -> Iterator[None]:
    """No request may hold a server's event loop: all its other clients would wait.

    A virtual machine can lose a tenth of a second anywhere (a statvfs took 99 ms of processor time). The same place twice is ours.
    It asks for `tmp_path` so that the logs in there are read before they are removed.
    """
    yield
    found = held()
    HELD.update(_place(line) for line in found)
    assert not (ours := [line for line in found if HELD[_place(line)] > 1]), "\n".join(ours)


@pytest.fixture(scope="module")
def postgres() -> Iterator[Postgres]:
    """A database server for the tests of one file."""
    if programs() is None:
        pytest.skip(Postgres.missing)
    found = Postgres()
    yield found
    found.close()


@pytest.fixture
def make_cluster(tmp_path: Path) -> Iterator[Callable[[int], LocalCluster]]:
    """Builds clusters; every process is gone afterwards."""
    made: list[LocalCluster] = []

    def build(count: int = 3) -> LocalCluster:
        cluster = LocalCluster(tmp_path / f"c{len(made)}")
        made.append(cluster)
        return cluster.build(count)

    yield build
    for cluster in made:
        cluster.close()
