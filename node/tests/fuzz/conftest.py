# SPDX-License-Identifier: Apache-2.0
"""Prints the table of flood results after the tests."""

from __future__ import annotations

import pytest

from tests.integration.conftest import never_held, watched  # noqa: F401  # no attack holds a server's event loop either

TABLE: list[str] = []


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    for line in TABLE:
        terminalreporter.write_line(line)
