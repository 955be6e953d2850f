# SPDX-License-Identifier: Apache-2.0
"""Tests that an unsealed server detects and reports an unavailable seal."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator
from typing import Any

import pytest

from holdfast.api.status import health_status, seal_status
from holdfast.core.seal import health as seal_health_module
from holdfast.seals.types import SEAL_CONFIG_KEY, SealConfig, SealUnavailable
from tests.pocket import Pocket, PocketSettings
from tests.polling import eventually

METRIC = "vault.seal.unreachable.time"


@pytest.fixture
async def node(pocket: Any, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Any]:
    monkeypatch.setattr(seal_health_module, "_HEALTHY_INTERVAL_S", 0.01)
    monkeypatch.setattr(seal_health_module, "_FAILING_INTERVAL_S", 0.01)
    found = await pocket("raft1")
    found.token = (await found.done("PUT", "sys/init", {}))["root_token"]
    yield found
    await found.core.shutdown()


async def milliseconds(node: Any) -> list[Any]:
    scrape = await node.core.metrics.scrape()
    return [value for family in scrape.families if family.name == METRIC for _, value in family.series]


@pytest.mark.parametrize("broken", ["open", "wrap", "unwrap"])
async def test_an_unavailable_seal_is_reported_until_it_works_again(
    node: Any, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, broken: str
) -> None:
    async def fail(*_: Any) -> None:
        raise SealUnavailable("/secret/place is away")

    caplog.set_level(logging.INFO)
    assert await milliseconds(node) == [0]
    with monkeypatch.context() as patch:
        patch.setattr(PocketSettings if broken == "open" else Pocket, broken, fail)
        await eventually(lambda: "warnings" in health_status(node.core))
        status, health = await node.call("GET", "sys/health")
        assert (status, health["sealed"]) == (200, False)
        assert health["warnings"] == [
            "the seal does not work: do not restart this server until it does; its log says why"
        ]
        assert (await milliseconds(node))[0] > 0
    await eventually(lambda: "warnings" not in health_status(node.core))
    assert caplog.text.count("would stay sealed after a restart: /secret/place is away") == 1
    assert "the seal works again" in caplog.text
    assert await milliseconds(node) == [0]


async def test_an_unsealed_server_shows_no_stale_unseal_warning(node: Any) -> None:
    node.core.unsealer.trouble = "left over from the last attempt"
    assert not node.core.sealed()
    assert "warnings" not in seal_status(node.core)


async def test_a_server_without_the_new_seal_block_warns(leader: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(seal_health_module, "_HEALTHY_INTERVAL_S", 0.01)
    leader.core.seal_health.start()
    await leader.storage.transaction({}, {SEAL_CONFIG_KEY: SealConfig(1, 1, "pocket").to_bytes()})
    await eventually(lambda: "warnings" in health_status(leader.core))


async def test_clients_share_a_test_that_they_ask_for(node: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    attempts = []

    async def fail(*_: Any) -> None:
        attempts.append("unwrap")
        raise SealUnavailable("away")

    monkeypatch.setattr(seal_health_module, "_HEALTHY_INTERVAL_S", 3600)
    monkeypatch.setattr(seal_health_module, "_FAILING_INTERVAL_S", 3600)
    monkeypatch.setattr(seal_health_module, "_MIN_INTERVAL_S", 0.01)
    node.core.seal_health.start()
    monkeypatch.setattr(Pocket, "unwrap", fail)
    await asyncio.gather(*(node.core.seal_health.check_now() for _ in range(10)))
    assert attempts == ["unwrap"]
    assert "warnings" in seal_status(node.core)


async def test_sealing_ends_the_wait_for_a_test(node: Any) -> None:
    waiting = asyncio.create_task(node.core.seal_health.check_now())
    await asyncio.sleep(0)
    node.core.seal_health.stop()
    await asyncio.wait_for(waiting, 10)
