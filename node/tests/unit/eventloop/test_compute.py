# SPDX-License-Identifier: Apache-2.0
"""Tests of how many cores the pools for slow computations use."""

import asyncio
import threading
import types

import pytest

from holdfast.eventloop import compute

pytestmark = pytest.mark.real_clock


@pytest.fixture
def clock(monkeypatch):
    clock = types.SimpleNamespace(now=0.0, used=0.0)
    fake = types.SimpleNamespace(monotonic=lambda: clock.now, thread_time=lambda: clock.used)
    monkeypatch.setattr(compute, "time", fake)
    return clock


async def most_at_once(pools, expected):
    """Give each pool more work than it has threads. Return how much has begun shortly after `expected` has."""
    begun = []
    release = threading.Event()

    def work():
        begun.append(True)
        release.wait()

    running = asyncio.gather(*(pool.run(work) for pool in pools for _ in range(6)))
    try:
        async with asyncio.timeout(30):
            while len(begun) < expected:
                await asyncio.sleep(0.001)
        await asyncio.sleep(0.02)
        return len(begun)
    finally:
        release.set()
        await running


@pytest.mark.parametrize(
    ("count", "pools", "loop_share", "expected"),
    [(1, 1, 0.0, 1), (2, 1, 0.1, 2), (2, 1, 0.3, 1), (4, 1, 0.0, 4), (4, 1, 1.0, 2), (4, 2, 1.0, 4), (4, 2, 0.0, 6)],
)
async def test_pools_use_the_other_cores_only_while_the_event_loop_is_idle(clock, count, pools, loop_share, expected):
    cores = compute.Cores(count)
    clock.now, clock.used = 1.0, loop_share
    assert await most_at_once([compute.ComputePool("test", cores) for _ in range(pools)], expected) == expected


async def test_all_cores_are_used_again_after_load_and_after_an_error(clock):
    pool = compute.ComputePool("test", compute.Cores(2))
    with pytest.raises(ZeroDivisionError):
        await pool.run(lambda: 1 / 0)
    clock.now, clock.used = 1.0, 1.0
    assert await most_at_once([pool], 1) == 1
    clock.now = 2.0
    assert await most_at_once([pool], 2) == 2


def test_only_the_cores_of_the_process_count(monkeypatch):
    monkeypatch.setattr(compute.os, "cpu_count", lambda: 64)
    monkeypatch.setattr(compute.os, "sched_getaffinity", lambda _process: {2, 3})
    assert compute.usable_cores() == 2
    monkeypatch.delattr(compute.os, "sched_getaffinity")
    assert compute.usable_cores() == 64


async def test_the_capacity_leaves_out_the_cores_of_other_pools_and_of_a_busy_loop(clock):
    cores = compute.Cores(4)
    pool, other = compute.ComputePool("test", cores), compute.ComputePool("test", cores)
    assert await pool.run(pool.capacity) == 4
    assert await other.run(pool.capacity) == 3
    assert pool.capacity() == 4
    clock.now, clock.used = 1.0, 1.0
    assert pool.capacity() == 2
