# SPDX-License-Identifier: GPL-3.0-or-later
"""Shared fixtures for the module tests."""

from __future__ import annotations

import pathlib
import tempfile

import pytest
from ansible.module_utils import basic

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft import membership
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers import preflight
from ansible_collections.holdfast.raft.plugins.module_utils._host.node import host_setup
from ansible_collections.holdfast.raft.tests.unit.plugins.building import IDS, Build
from ansible_collections.holdfast.raft.tests.unit.plugins.direct_requests import with_direct_requests
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab


@pytest.fixture(autouse=True)
def prompt_autopilot(monkeypatch: pytest.MonkeyPatch) -> None:
    """Accept autopilot's report of an unhealthy voter at once, even if that voter responds."""
    monkeypatch.setattr(membership, "AUTOPILOT_LAG_S", 0.0)


@pytest.fixture
def lab(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> Lab:
    return with_direct_requests(lab, monkeypatch)


@pytest.fixture
def build(lab: Lab, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Build:
    monkeypatch.setattr(preflight, "ELECTION_WAIT_S", 0.3)
    return Build(lab, lab.cluster(*IDS), tmp_path)


@pytest.fixture(scope="session")
def command_directories(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Provide one parent for them, because pytest lists all its directories whenever it creates one."""
    return tmp_path_factory.mktemp("commands")


@pytest.fixture(autouse=True)
def no_command_of_this_machine(command_directories: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Link the server's command into a temporary directory instead of /usr/local/bin."""
    monkeypatch.setattr(host_setup, "COMMANDS", tempfile.mkdtemp(dir=command_directories))


@pytest.fixture
def warnings(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Collect the warnings of modules."""
    texts: list[str] = []
    monkeypatch.setattr(basic.AnsibleModule, "warn", lambda _module, text: texts.append(text))
    return texts
