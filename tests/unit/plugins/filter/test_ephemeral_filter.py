# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of the filter `ephemeral`."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.filter.cluster import ephemeral
from ansible_collections.holdfast.raft.plugins.module_utils._base import ephemeral as ephemeral_paths


def test_a_path_is_reported_only_inside_a_job(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ephemeral_paths, "ENTRYPOINT", "/absent")
    for sign in ephemeral_paths.EPHEMERAL_SIGNS:
        monkeypatch.delenv(sign, raising=False)
    assert ephemeral("/tmp/a") == ""
    monkeypatch.setenv("AWX_PRIVATE_DATA_DIR", "/runner")
    assert "/tmp/a would be written inside an execution environment" in ephemeral("/tmp/a")
    assert ephemeral("") == ""
