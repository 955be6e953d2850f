# SPDX-License-Identifier: Apache-2.0
"""Tests of request metrics and of access to them."""

from __future__ import annotations

import time
from types import SimpleNamespace
from typing import Any

import pytest

from holdfast.api.table import router
from holdfast.core.lifecycle.unsealed import UnsealedState
from holdfast.core.mounts.entry import MountEntry
from holdfast.core.mounts.table import Mount
from holdfast.core.pipeline import metrics
from holdfast.core.pipeline.metrics import RequestMetrics
from holdfast.core.request import AuthRequirement, Request
from holdfast.logical.response import ApiError, Operation
from holdfast.logical.ttl import TtlLimits
from holdfast.telemetry.metrics import INTERVAL, ORIGIN, Tally, flat
from tests.unit.conftest import Node, make_node

_MOUNTS = router().mounts


def counts(traffic: RequestMetrics) -> dict[str, int]:
    """Return the count of every series that is not zero."""
    return {
        flat(family.name) + "".join(labels.values()): tally.count
        for family in traffic.figures()
        for labels, tally in family.series
        if isinstance(tally, Tally) and tally.count
    }


def note(
    traffic: RequestMetrics, path: str, table: str = "mounts", asks: AuthRequirement = AuthRequirement.REQUIRED
) -> None:
    request = Request(Operation.READ, f"{path}x", route=_MOUNTS, auth_requirement=asks)
    request.mount = Mount(MountEntry(path, "kv", table=table), 0, TtlLimits())
    traffic.note(request, 200, time.perf_counter())


@pytest.fixture
def audit() -> Any:
    return SimpleNamespace(request_failures=0, response_failures=0)


async def running() -> Node:
    node = make_node()
    await node.init(1, 1)
    await node.unseal()
    await node.followed()
    return node


async def scrape(node: Node) -> str:
    answer = await node.pipeline.run(
        Request(Operation.READ, "sys/metrics", token=node.token, query=b"format=prometheus")
    )
    assert answer is not None
    assert answer.raw is not None
    assert isinstance(answer.raw[1], bytes)
    return answer.raw[1].decode()


def test_names_of_mounts_and_logins(audit: Any) -> None:
    traffic = RequestMetrics(audit)
    for path in ("a-b/", "a/b/", "a_b/", 'ü"{/', "x" * 30_000 + "/"):
        note(traffic, path)
    note(traffic, "approle/", "auth", AuthRequirement.NONE)
    assert counts(traffic) == {
        "holdfast_responses_total200": 6,
        "vault_core_handle_request": 5,
        "vault_core_handle_login_request": 1,
        "vault_route_read_a_b_": 3,
        "vault_route_read_____": 1,
        f"vault_route_read_{'x' * 200}_": 1,
        "vault_route_read_auth_approle_": 1,
    }


def test_per_mount_summaries_are_bounded_and_removed(audit: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(metrics, "MAX_ROUTES", 3)
    traffic = RequestMetrics(audit)
    for number in range(10):
        note(traffic, f"m{number}/")
    assert sum("route" in name for name in counts(traffic)) == 3
    monkeypatch.setattr(metrics, "perf_counter", lambda: time.perf_counter() + 90_000)
    assert counts(traffic) == {"holdfast_responses_total200": 10, "vault_core_handle_request": 10}
    note(traffic, "m0/")
    assert counts(traffic)["vault_route_read_m0_"] == 1


def test_requests_count_in_the_interval_in_which_they_ended(audit: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    traffic = RequestMetrics(audit)
    for end, milliseconds in ((-0.003, 2), (-0.002, 6), (-0.001, 4), (0.001, 8)):
        now = ORIGIN + INTERVAL + end
        monkeypatch.setattr(metrics, "perf_counter", lambda now=now: now)
        traffic.note(Request(Operation.READ, "a", route=_MOUNTS), 200, now - milliseconds / 1000)
    tally = next(family for family in traffic.figures() if family.name == "vault.core.handle_request").series[0][1]
    assert isinstance(tally, Tally)
    found = [(i.number, i.count, i.sum, i.squares, i.least, i.most) for i in (tally.before, tally.last)]
    assert found == [pytest.approx((0, 3, 12, 56, 2, 6)), pytest.approx((1, 1, 8, 64, 8, 8))]


def test_a_request_during_a_scrape_keeps_an_idle_summary(audit: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    traffic = RequestMetrics(audit)
    note(traffic, "a/")
    monkeypatch.setattr(metrics, "perf_counter", lambda: time.perf_counter() + 90_000)
    scraping = traffic.figures()
    next(scraping)
    note(traffic, "a/")
    list(scraping)
    assert counts(traffic)["vault_route_read_a_"] == 2


def test_audit_failures(audit: Any) -> None:
    traffic = RequestMetrics(audit)
    audit.request_failures, audit.response_failures = 2, 1
    expected = {"vault_audit_log_request_failure": 2, "vault_audit_log_response_failure": 1}
    assert counts(traffic) == counts(traffic) == expected


async def test_clients_cannot_create_new_series() -> None:
    node = await running()
    assert (await node.call("PUT", "sys/mounts/kv", {"type": "kv"}))[0] == 204
    await node.call("GET", "auth/token/lookup-self")
    for number in range(5):
        for path in (f"kv/{number}", f"none{number}/a", f"sys/none{number}"):
            assert (await node.call("GET", path))[0] == 404
            assert (await node.call("GET", path, token=f"wrong{number}"))[0] == 403
        await node.call("GET", "sys/health")
    assert counts(node.pipeline.traffic) == {
        "holdfast_responses_total200": 3,  # init, unseal, lookup-self
        "holdfast_responses_total204": 1,
        "holdfast_responses_total403": 15,
        "holdfast_responses_total404": 15,
        "vault_core_handle_request": 32,
        "vault_route_read_auth_token_": 1,
        "vault_route_read_kv_": 5,
        "vault_route_update_sys_": 1,
    }


async def test_a_standby_loads_nothing_for_a_scrape(monkeypatch: pytest.MonkeyPatch) -> None:
    node = await running()
    assert node.cluster is not None
    monkeypatch.setattr(node.cluster, "is_leader", lambda: False)
    monkeypatch.setattr(UnsealedState, "read", None)
    assert 'vault_core_active{cluster="' in await scrape(node)
    assert not node.core.sealed()


async def test_a_scrape_admitted_while_sealed_is_refused_after_an_unseal() -> None:
    node = await running()
    await node.core.seal()

    async def unseal(_: Request) -> None:
        node.pipeline.audit.devices.clear()
        await node.unseal()

    device: Any = SimpleNamespace(request=unseal)
    node.pipeline.audit.devices.append(device)
    with pytest.raises(ApiError, match="Vault is sealed"):
        await node.pipeline.run(Request(Operation.READ, "sys/metrics"))
    assert not node.core.sealed()


async def test_failing_to_record_a_snapshot_is_only_logged(caplog: pytest.LogCaptureFixture) -> None:
    node = await running()
    await node.core.seal()
    await node.core.metrics.snapshot_saved(1.0)
    assert "metrics may not show it" in caplog.text
