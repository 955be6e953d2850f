# SPDX-License-Identifier: GPL-3.0-or-later
"""The hosts for the tests of adoption."""

from __future__ import annotations

import pytest
from framework import layouts

from ansible_collections.holdfast.raft.tests.unit.plugins.old_hosts import OldHost


@pytest.fixture(params=layouts.LAYOUTS)
def any_host(request, tmp_path, monkeypatch):
    return OldHost(request.param, tmp_path, monkeypatch)


@pytest.fixture
def host(tmp_path, monkeypatch):
    return OldHost("vault_package", tmp_path, monkeypatch)
