# SPDX-License-Identifier: Apache-2.0
"""Tests that writes which race with an unmount or a token revocation leave no data behind."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from holdfast.core.mounts.entry import DATA_PREFIX
from tests.polling import eventually
from tests.stores import Slow, keys_of

WRITERS = 20


@pytest.fixture
def backend() -> Any:
    """Return a storage backend that suspends at every call."""
    return Slow


async def write(node: Any, path: str, token: str | None) -> None:
    """Write repeatedly until a write is refused."""
    number = 0
    while (await node.call("POST", f"{path}-{number}", {"data": {"v": 1}}, token))[0] in (200, 204):
        number += 1


async def some(node: Any, before: set[str]) -> None:
    """Wait until the writers have stored some data."""

    async def all_have_written() -> bool:
        return len(set(await keys_of(node.storage, DATA_PREFIX)) - before) >= WRITERS

    await eventually(all_have_written, interval=0)


@pytest.mark.parametrize(("kind", "path"), [("kv", "m/a"), ("kv-v2", "m/data/a")])
async def test_writes_during_an_unmount_leave_no_data(dev: Any, kind: str, path: str) -> None:
    before = set(await keys_of(dev.storage, DATA_PREFIX))
    for _ in range(3):
        assert (await dev.call("POST", "sys/mounts/m", {"type": kind}))[0] == 204
        writers = [asyncio.create_task(write(dev, f"{path}{number}", None)) for number in range(WRITERS)]
        await some(dev, before)
        assert (await dev.call("DELETE", "sys/mounts/m"))[0] == 204
        await asyncio.gather(*writers)
        assert set(await keys_of(dev.storage, DATA_PREFIX)) == before


@pytest.mark.parametrize("limits", [{}, {"num_uses": 100_000}])
@pytest.mark.parametrize("own", [True, False])
async def test_cubbyhole_writes_during_a_revocation_leave_no_data(dev: Any, limits: dict[str, int], own: bool) -> None:
    """The token is revoked either directly or through its parent."""
    before = set(await keys_of(dev.storage, DATA_PREFIX))
    for _ in range(3):
        parent = (await dev.call("POST", "auth/token/create", {}))[1]["auth"]["client_token"]
        token = (await dev.call("POST", "auth/token/create", limits, parent))[1]["auth"]["client_token"]
        writers = [asyncio.create_task(write(dev, f"cubbyhole/{number}", token)) for number in range(WRITERS)]
        await some(dev, before)
        assert (await dev.call("POST", "auth/token/revoke", {"token": token if own else parent}))[0] == 204
        await asyncio.gather(*writers)
        assert set(await keys_of(dev.storage, DATA_PREFIX)) == before
