# SPDX-License-Identifier: Apache-2.0
"""The engines that earlier versions lack must wait for the end of an upgrade."""

from __future__ import annotations

from typing import Any

import pytest


@pytest.mark.parametrize("kind", ["pki", "ssh", "transit"])
async def test_a_mount_needs_format_5_and_marks_its_snapshots(leader: Any, kind: str) -> None:
    leader.cluster.format = 4
    status, answer = await leader.call("POST", "sys/mounts/new", {"type": kind})
    assert (status, "finish-upgrade" in answer["errors"][0]) == (400, True)
    assert not await leader.stored("core/format-5")
    leader.cluster.format = 5
    await leader.done("POST", "sys/mounts/new", {"type": kind})
    assert await leader.stored("core/format-5")
