# SPDX-License-Identifier: Apache-2.0
"""Tests of token lifetimes under `default_lease_ttl` and `max_lease_ttl`."""

from __future__ import annotations

from typing import Any

import pytest

from holdfast.logical.response import ApiError
from holdfast.logical.ttl import TtlLimits, time_to_live

LIMITS = TtlLimits(default=3600, longest=86400)


@pytest.mark.parametrize(
    ("asked", "seconds", "warning"),
    [
        ({}, 3600, None),
        ({"wanted": 60}, 60, None),
        (
            {"wanted": 90000},
            86400,
            'TTL of "25h" exceeded the effective max_ttl of "24h"; TTL value is capped accordingly',
        ),
        (
            {"wanted": 7200, "explicit_max": 5400},
            5400,
            'TTL of "2h" exceeded the effective max_ttl of "1h30m"; TTL value',
        ),
        ({"wanted": 90000, "explicit_max": 900000}, 86400, 'TTL of "25h" exceeded the effective max_ttl of "24h"'),
        ({"age": 85000}, 1400, 'TTL of "1h" exceeded the effective max_ttl of "23m20s"'),
        ({"period": 600, "age": 900000}, 600, None),
        ({"period": 90000}, 86400, 'period of "25h" exceeded the effective max_ttl of "24h"; period value is capped'),
        (
            {"period": 600, "explicit_max": 6000, "age": 5700},
            300,
            'TTL of "10m" exceeded the effective max_ttl of "5m"',
        ),
    ],
)
def test_time_to_live(asked: dict[str, float], seconds: float, warning: str | None) -> None:
    found, warnings = time_to_live(LIMITS, **asked)
    assert found == seconds
    assert [text.startswith(warning or "?") for text in warnings] == ([True] if warning else [])


@pytest.mark.parametrize(
    "asked", [{"age": 86400}, {"explicit_max": 60, "age": 61}, {"period": 5, "explicit_max": 60, "age": 60}]
)
def test_a_lease_past_its_max_ttl_is_refused(asked: dict[str, float]) -> None:
    with pytest.raises(ApiError, match="past the max TTL"):
        time_to_live(LIMITS, **asked)


async def test_tokens_keep_to_the_limits_of_the_server(dev: Any) -> None:
    dev.core.change_limits(LIMITS.default, LIMITS.longest)

    async def lease(path: str, body: dict[str, Any]) -> int:
        status, answer = await dev.call("POST", path, body)
        assert status == 200
        return int(answer["auth"]["lease_duration"])

    assert await lease("auth/token/create", {"policies": ["default"]}) == 3600
    assert await lease("auth/token/create", {"policies": ["default"], "ttl": "48h"}) == 86400
    _, answer = await dev.call("POST", "auth/token/create", {"policies": ["default"], "period": "48h"})
    assert answer["auth"]["lease_duration"] == 86400
    assert await lease("auth/token/renew", {"token": answer["auth"]["client_token"], "increment": "99h"}) == 86400
    _, answer = await dev.call("GET", "sys/mounts/secret/tune")
    assert (answer["data"]["default_lease_ttl"], answer["data"]["max_lease_ttl"]) == (3600, 86400)


async def test_the_lease_of_kv_1_is_that_of_its_mount(dev: Any) -> None:
    for path, config in (("plain", {}), ("own", {"default_lease_ttl": "5m"})):
        await dev.call("POST", f"sys/mounts/{path}", {"type": "kv", "config": config})
        await dev.call("POST", f"{path}/a", {"v": 1})
    leases = [(await dev.call("GET", f"{path}/a"))[1]["lease_duration"] for path in ("plain", "own")]
    assert leases == [2764800, 300]
    await dev.call("POST", "sys/mounts/own/tune", {"default_lease_ttl": "1h"})
    assert (await dev.call("GET", "own/a"))[1]["lease_duration"] == 3600
