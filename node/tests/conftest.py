# SPDX-License-Identifier: Apache-2.0
"""Settings and fixtures for all of the server's tests. The markers are described in pyproject.toml."""

from __future__ import annotations

import gc
import os
import random
from collections.abc import Iterator
from typing import Any

import pytest
import uvloop
from hypothesis import HealthCheck, core, settings
from hypothesis.internal.conjecture import providers

from holdfast.auth import passwords
from tests.integration.harness import Server
from tests.modes import LONG, NIGHTLY, SEED
from tests.pauses import random_pauses
from tests.ports import free_ports
from tests.postgres import Postgres, programs

# Hypothesis fails a test whose inputs or examples take long. That depends on the machine's load.
settings.register_profile(
    "untimed", derandomize=False, database=None, deadline=None, suppress_health_check=[HealthCheck.too_slow]
)
settings.register_profile("brief", settings.get_profile("untimed"), max_examples=30)
settings.register_profile("thorough", settings.get_profile("untimed"), max_examples=2000)
settings.load_profile("untimed" if NIGHTLY else "brief")
core.global_force_seed = SEED  # --hypothesis-seed replaces it.
if not NIGHTLY:
    # Hypothesis also draws constants from all imported modules, so its examples would depend on the other test files.
    providers._get_local_constants = lambda: providers._local_constants

Server.forks = True

_SLOW_MARKERS = ("slow", "root", "postgres")


def pytest_configure() -> None:
    gc.set_threshold(20_000, 20, 20)  # As in the server.


def pytest_collection_finish() -> None:
    gc.freeze()  # Otherwise each full collection would walk through all modules and tests.


def pytest_itemcollected(item: pytest.Item) -> None:
    if "postgres" in getattr(item, "fixturenames", ()):
        item.add_marker("postgres")
    if root := item.get_closest_marker("root"):
        item.add_marker(pytest.mark.skipif(os.geteuid() != 0, reason=root.kwargs["reason"]))


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselect the tests of the longer runs, unless this is such a run."""
    for marker, wanted in (("nightly", NIGHTLY), ("long", LONG)):
        if not wanted:
            config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker(marker)])
            items[:] = [item for item in items if not item.get_closest_marker(marker)]


def pytest_asyncio_loop_factories() -> dict[str, Any]:
    return {"uvloop": uvloop.new_event_loop}


def pytest_make_collect_report(collector: pytest.Collector) -> None:
    random.seed(f"{SEED} {collector.nodeid}")


def pytest_runtest_setup(item: pytest.Item) -> None:
    random.seed(f"{SEED} {item.nodeid}")
    # Most slow tests kill or stop leaders. In the others, a busy machine must not cause an election.
    Server.performance_multiplier = None if _is_slow(item) else 5


def _is_slow(item: pytest.Item) -> bool:
    return any(marker.name in _SLOW_MARKERS for marker in item.iter_markers())


@pytest.fixture(scope="module", autouse=NIGHTLY)
def paused_at_random(request: pytest.FixtureRequest) -> Iterator[None]:
    with random_pauses(f"{SEED} {request.node.nodeid}"):
        yield


@pytest.fixture(scope="module")
def postgres() -> Iterator[Postgres]:
    """Yield a database server shared by the tests of one file."""
    if programs() is None:
        pytest.skip(Postgres.missing)
    found = Postgres(port=free_ports(1)[0])
    yield found
    found.close()


@pytest.fixture
def new_interpreters(monkeypatch: pytest.MonkeyPatch) -> None:
    """Start each server and command as a user would, instead of forking it."""
    monkeypatch.setattr(Server, "forks", False)


@pytest.fixture(scope="session", autouse=True)
def cheap_password_hashes() -> Iterator[None]:
    """Lower the cost of bcrypt in this process. Server processes keep the real cost."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(passwords, "_COST", 4)
        yield
