# SPDX-License-Identifier: Apache-2.0
"""Tests of the clock, the ports and the timeouts that make the other tests repeatable."""

from __future__ import annotations

import asyncio
import runpy
import socket
import time
from pathlib import Path

import pytest
import uvloop

from tests import ports
from tests.integration import harness


async def test_an_hour_passes_without_waiting_for_it() -> None:
    assert isinstance(asyncio.get_running_loop(), uvloop.Loop)
    start = time.time()
    await asyncio.sleep(3600)
    assert time.time() - start == pytest.approx(3600, abs=0.01)


async def test_a_stall_lets_no_timeout_expire() -> None:
    async with asyncio.timeout(0.01):
        time.sleep(0.02)
        await asyncio.sleep(0.001)


async def test_the_clock_does_not_jump_while_a_thread_works() -> None:
    async with asyncio.timeout(3600):
        await asyncio.to_thread(time.sleep, 0.6)


@pytest.mark.real_clock
async def test_a_test_can_have_the_real_clock() -> None:
    start = time.monotonic()
    time.sleep(0.02)
    assert time.monotonic() - start > 0.01


def test_an_unused_port_is_not_handed_out_again() -> None:
    other_allocator = runpy.run_path(ports.__file__)  # It shares only the kernel's reservations, like another process.
    allocated = ports.free_ports(60) + other_allocator["free_ports"](60) + ports.free_ports(60)
    for reservation in other_allocator["_RESERVATIONS"]:
        reservation.close()
    assert len(set(allocated)) == 180


def test_a_silent_server_is_a_timeout_unless_expected(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(harness, "_RESPONSE_TIMEOUT_S", 0.05)
    server = harness.Server(tmp_path, "n1")
    assert server.get("sys/health").status == 0
    with socket.create_server(("127.0.0.1", server.api_port)):
        assert server.get("sys/health", timeout=0.05).status == 0
        with pytest.raises(AssertionError, match="n1 did not respond"):
            server.get("sys/health")
