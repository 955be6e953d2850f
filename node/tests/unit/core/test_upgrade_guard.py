# SPDX-License-Identifier: Apache-2.0
"""Tests of the features that stay disabled until an upgrade is finished."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from holdfast.core.upgrade_guard import FORMAT_MARKER_KEY, KEY_ROTATION_FORMAT, require_format
from holdfast.logical.response import ApiError


@pytest.mark.parametrize("written", [KEY_ROTATION_FORMAT, KEY_ROTATION_FORMAT + 1, None])
def test_features_are_allowed_after_an_upgrade_or_without_a_cluster(written: int | None) -> None:
    require_format(written and SimpleNamespace(format=written), KEY_ROTATION_FORMAT, "a new data key")


def test_refused_with_the_command_that_finishes_an_upgrade() -> None:
    with pytest.raises(
        ApiError, match=r"^a new data key has to wait .* 'holdfast operator raft finish-upgrade'"
    ) as refused:
        require_format(SimpleNamespace(format=2), KEY_ROTATION_FORMAT, "a new data key")
    assert refused.value.status == 400


@pytest.mark.parametrize(
    ("path", "body", "wrap"),
    [
        ("sys/auth/a", {"type": "approle"}, 0),
        ("sys/auth/a", {"type": "userpass"}, 0),
        ("sys/auth/token/tune", {"max_lease_ttl": "1h"}, 0),
        ("sys/mounts/auth/token/tune", {"max_lease_ttl": "1h"}, 0),
        ("sys/policies/acl/a", {"policy": 'path "a" { max_wrapping_ttl = 60 }'}, 0),
        ("auth/token/create", {}, 60),
        ("sys/wrapping/wrap", {"a": "b"}, 60),
    ],
)
async def test_features_that_an_earlier_version_would_not_enforce_are_refused(
    leader: Any, path: str, body: Any, wrap: int
) -> None:
    leader.cluster.format = 2
    before = await leader.stored()
    status, answer = await leader.call("POST", path, body, wrap=wrap)
    assert (status, "finish-upgrade" in answer["errors"][0]) == (400, True)
    assert await leader.stored() == before
    leader.cluster.format = 3
    await leader.done("POST", path, body, wrap=wrap)
    assert bool(await leader.stored(FORMAT_MARKER_KEY)) is ("/auth/" in path)


@pytest.mark.parametrize(
    ("path", "body"),
    [
        ("auth/token/roles/a", {}),
        ("sys/remount", {"from": "kv", "to": "new"}),
        ("sys/mounts/kv/tune", {"options": {"version": "2"}}),
    ],
)
async def test_features_of_format_4_are_refused_in_format_3(leader: Any, path: str, body: Any) -> None:
    leader.cluster.format = 3
    await leader.done("POST", "sys/mounts/kv", {"type": "kv"})
    before = await leader.stored()
    status, answer = await leader.call("POST", path, body)
    assert (status, "finish-upgrade" in answer["errors"][0]) == (400, True)
    assert await leader.stored() == before
    leader.cluster.format = 4
    await leader.done("POST", path, body)
