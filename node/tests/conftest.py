# SPDX-License-Identifier: Apache-2.0
"""Settings and fixtures for all of the server's tests. The markers are described in pyproject.toml."""

from __future__ import annotations

import gc
import os
from collections.abc import Iterator

import pytest
from hypothesis import HealthCheck, settings

from holdfast.auth import passwords
from tests.integration.harness import Server
from tests.postgres import Postgres, programs

# Hypothesis fails a test whose inputs or examples take long. That depends on the machine's load.
# The examples are the same in each run, so that the result depends only on the commit.
settings.register_profile("untimed", derandomize=True, deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.register_profile("thorough", settings.get_profile("untimed"), derandomize=False, max_examples=2000)
settings.load_profile("untimed")

Server.forks = True


def pytest_configure() -> None:
    gc.set_threshold(20_000, 20, 20)  # As in the server.


def pytest_collection_finish() -> None:
    gc.freeze()  # Otherwise each full collection would walk through all modules and tests.


def pytest_itemcollected(item: pytest.Item) -> None:
    if "postgres" in getattr(item, "fixturenames", ()):
        item.add_marker("postgres")
    if root := item.get_closest_marker("root"):
        item.add_marker(pytest.mark.skipif(os.geteuid() != 0, reason=root.kwargs["reason"]))


@pytest.fixture(scope="module")
def postgres() -> Iterator[Postgres]:
    """Yield a database server shared by the tests of one file."""
    if programs() is None:
        pytest.skip(Postgres.missing)
    found = Postgres()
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
