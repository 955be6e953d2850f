# SPDX-License-Identifier: Apache-2.0
"""Settings and fixtures for all of the server's tests. The markers are described in pyproject.toml."""

from __future__ import annotations

import os
from collections.abc import Iterator

import pytest
from hypothesis import HealthCheck, settings

from tests.integration.harness import Server
from tests.postgres import Postgres, programs

# Hypothesis fails a test whose inputs or examples take long. That depends on the machine's load.
settings.register_profile("untimed", deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("untimed")

Server.forks = True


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
