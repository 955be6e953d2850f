# SPDX-License-Identifier: Apache-2.0
"""The engines that earlier versions lack must wait for the end of an upgrade."""

from __future__ import annotations

from typing import Any

import pytest

from tests.mounts import Mounted


@pytest.mark.parametrize("kind", ["pki", "ssh", "transit"])
async def test_a_mount_needs_format_5_and_marks_its_snapshots(leader: Any, kind: str) -> None:
    leader.cluster.format = 4
    status, answer = await leader.call("POST", "sys/mounts/new", {"type": kind})
    assert (status, "finish-upgrade" in answer["errors"][0]) == (400, True)
    assert not await leader.stored("core/format-5")
    leader.cluster.format = 5
    await leader.done("POST", "sys/mounts/new", {"type": kind})
    assert await leader.stored("core/format-5")


@pytest.mark.parametrize(
    ("path", "field", "value"),
    [
        ("config/urls", "ocsp_servers", "http://a"),
        ("issuer/default", "ocsp_servers", "http://a"),
    ],
)
async def test_a_later_pki_setting_needs_format_6(leader: Any, path: str, field: str, value: Any) -> None:
    leader.cluster.format = 5
    pki = await Mounted.new(leader, "pki")
    await pki.write("root/generate/internal", common_name="Root", key_type="ec")
    await pki.write("config/crl", ocsp_disable=True, ocsp_expiry="1h")
    await pki.write(path, **{field: ""})
    before = await leader.stored("logical/")
    assert "finish-upgrade" in await pki.refusal(path, **{field: value})
    assert await leader.stored("logical/") == before
    assert not await leader.stored("core/format-6")
    leader.cluster.format = 6
    assert (await pki.write(path, **{field: value}))[field]
    assert await leader.stored("core/format-6")
