# SPDX-License-Identifier: Apache-2.0
"""Tests of deciding which of two servers with the same name is the clone."""

from __future__ import annotations

from types import SimpleNamespace

import msgpack
import pytest

from holdfast.consensus.transport import clone_guard
from holdfast.consensus.transport.clone_guard import CloneGuard
from holdfast.consensus.transport.codec import WireError


def test_the_server_connected_for_longer_wins(monkeypatch: pytest.MonkeyPatch) -> None:
    time = SimpleNamespace(now=100.0)
    monkeypatch.setattr(clone_guard, "clock", SimpleNamespace(now=lambda: time.now))
    known = CloneGuard()
    assert not known.other("n2", 1)
    known.heard("n3", clone_guard.pack({"n2": (1, 60.0), "n4": (7, 1.0)}))
    assert known.other("n2", 2)
    assert known.other("n2", 2, 59)
    assert not known.other("n2", 2, 61)
    assert not known.other("n2", 1)
    assert not known.other("n5", 2)
    time.now += clone_guard.REPORT_TTL_S  # the reporting server may be paused, so its report may be stale
    assert not known.other("n2", 2)
    known.heard("n3", clone_guard.pack({"n2": (1, 60.0)}))
    known.forget("n3")
    assert not known.other("n2", 2)


@pytest.mark.parametrize(
    "said",
    [
        b"",
        b"\xc1",
        *map(msgpack.packb, (1, ["n1"], {"n1": 1}, {"n1": [1]}, {"n1": [1, -1]}, {1: [1, 1]}, {"n1": [1, "a"]})),
    ],
)
def test_malformed_frames_are_refused(said: bytes) -> None:
    with pytest.raises(WireError):
        CloneGuard().heard("n3", said)
