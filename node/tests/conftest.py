# SPDX-License-Identifier: Apache-2.0
"""Applies the markers `root` and `postgres`. All markers are described in pyproject.toml."""

from __future__ import annotations

import os

import pytest


def pytest_itemcollected(item: pytest.Item) -> None:
    if "postgres" in getattr(item, "fixturenames", ()):
        item.add_marker("postgres")
    if root := item.get_closest_marker("root"):
        item.add_marker(pytest.mark.skipif(os.geteuid() != 0, reason=root.kwargs["reason"]))
