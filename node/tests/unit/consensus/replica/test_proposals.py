# SPDX-License-Identifier: Apache-2.0
"""Tests of concurrent configuration changes."""

from __future__ import annotations

from typing import Any

import pytest

from holdfast.consensus.raft.pysyncobj_adapter import REQUEST_DENIED, SUCCESS
from holdfast.consensus.replica.proposals import Proposals
from holdfast.consensus.types import RefusedError


class Busy:
    """A leader that finds out only when it logs the change that another one is under way."""

    is_leader = True

    def __init__(self, denied: int) -> None:
        self.denied = denied

    def propose_change(self, change: Any, done: Any) -> bool:
        self.denied -= 1
        done(None, REQUEST_DENIED) if self.denied >= 0 else done(1, SUCCESS)
        return True


async def test_a_change_waits_for_a_pending_change_whenever_it_is_detected() -> None:
    raft: Any = Busy(3)
    assert await Proposals(raft, lambda: None).change(lambda old: old)
    assert raft.denied == -1


async def test_waiting_for_a_pending_change_times_out() -> None:
    raft: Any = Busy(10**6)
    with pytest.raises(RefusedError, match="under way"):
        await Proposals(raft, lambda: None).change(lambda old: old, timeout=0.1)
