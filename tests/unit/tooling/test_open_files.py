# SPDX-License-Identifier: GPL-3.0-or-later
"""A test that the sockets which tests leave open do not add up until the end of their file."""

from __future__ import annotations

import socket
import weakref

import pytest

LEFT_OPEN: weakref.WeakSet[socket.socket] = weakref.WeakSet()


@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.parametrize("turn", [1, 2])
def test_many_unused_sockets_are_closed_before_the_next_test(turn: int) -> None:
    assert not LEFT_OPEN
    sockets = [socket.socket() for _number in range(101)]
    LEFT_OPEN.update(sockets)
    cycle: list[object] = [sockets]
    cycle.append(cycle)
