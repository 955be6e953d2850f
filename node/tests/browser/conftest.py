# SPDX-License-Identifier: Apache-2.0
"""Fixtures of the browser tests: Chromium, and real servers with `ui = true`."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from playwright.sync_api import Browser, Page

from tests.browser.chromium import AT_TLS_STANDBY, chromium, tab
from tests.browser.servers import cluster_with_ui
from tests.integration.harness import Server


# Playwright keeps an event loop running, so it has to stop before the tests of another file begin.
@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with chromium() as found:
        yield found


@pytest.fixture
def page(browser: Browser) -> Iterator[Page]:
    with tab(browser) as found:
        yield found


@pytest.fixture(scope="module")
def server(browser: Browser, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with cluster_with_ui(tmp_path_factory.mktemp("ui"), 2 if AT_TLS_STANDBY else 1) as cluster:
        leader = cluster.leader()
        yield next((one for one in cluster.running() if one is not leader), leader)
