# SPDX-License-Identifier: Apache-2.0
"""A test of the wait for a leader that follows an unseal."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from holdfast.core.seal.unseal import leader_known


async def test_a_cancellation_that_coincides_with_a_change_is_not_lost() -> None:
    ha: Any = SimpleNamespace(leader=lambda: None, is_leader=lambda: False, can_elect=lambda: True)
    changed = asyncio.Event()
    waiting = asyncio.create_task(leader_known(ha, changed, lambda: True))
    for _ in range(3):
        await asyncio.sleep(0)
    changed.set()
    await asyncio.sleep(0)
    waiting.cancel()
    with pytest.raises(asyncio.CancelledError):
        await waiting
