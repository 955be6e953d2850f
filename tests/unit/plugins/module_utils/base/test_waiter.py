# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the waiter with a fake clock."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import (
    RaftError,
    TimedOut,
    Unreachable,
    Untrusted,
)
from ansible_collections.holdfast.raft.plugins.module_utils._base.waiter import LONGEST_PAUSE, Waiter


@pytest.fixture(autouse=True)
def exact_pauses(clock):
    clock.shortest_pause = 0


def test_returns_the_first_value_that_is_done(clock) -> None:
    values = iter(range(10))
    waiter = Waiter(60)
    assert waiter.until(lambda: next(values), lambda value: value == 3, "three") == 3
    assert len(clock.pauses) == 3
    assert clock.pauses == sorted(clock.pauses)


def test_gives_up_at_the_deadline_with_what_was_seen_last(clock) -> None:
    with pytest.raises(TimedOut, match=r"timed out after 5 s waiting for rain \(last state: sun\)"):
        Waiter(5).until(lambda: "sun", lambda value: value == "rain", "rain", describe=str)
    assert clock.elapsed == pytest.approx(5)
    assert max(clock.pauses) <= LONGEST_PAUSE


def refuse() -> str:
    raise RaftError("no")


def test_tolerates_only_what_it_is_told_to() -> None:
    answers = iter([Unreachable("not yet"), None])

    def read() -> str:
        error = next(answers)
        if error:
            raise error
        return "here"

    assert Waiter(5).until(read, bool, "it", tolerate=(Unreachable,)) == "here"
    answers = iter([Untrusted("a certificate", "expired")])
    with pytest.raises(Untrusted):
        Waiter(5).until(read, bool, "it", tolerate=(Unreachable,))
    with pytest.raises(RaftError, match="no"):
        Waiter(5).until(refuse, bool, "it", tolerate=(Unreachable,))


def test_one_deadline_for_all_waits() -> None:
    waiter = Waiter(3)
    with pytest.raises(TimedOut):
        waiter.until(lambda: 0, bool, "it")
    assert waiter.left() == 0
    with pytest.raises(TimedOut):
        waiter.until(lambda: 0, bool, "it again")
    assert waiter.until(lambda: 1, bool, "what is there already") == 1


@pytest.mark.parametrize(("timeout", "times"), [(0, [0]), (4, [0, 2, 4]), (5, [0, 2, 4, 5])])
def test_the_first_round_is_immediate_and_the_last_is_at_the_deadline(clock, timeout, times) -> None:
    assert [clock.elapsed for _round in Waiter(timeout).rounds(2)] == times


@pytest.mark.parametrize(("wanted", "result"), [(2, 2), (9, 5)])
def test_poll_returns_the_wanted_or_the_last_value(clock, wanted, result) -> None:
    clock.shortest_pause = 1
    assert Waiter(5).poll(lambda: clock.elapsed, lambda now: now == wanted) == result


@pytest.mark.parametrize(("seconds", "left"), [(1, 1), (4, 2)])
def test_a_shorter_wait_keeps_the_deadline(clock, seconds, left) -> None:
    waiter = Waiter(5)
    clock.sleep(3)
    assert waiter.at_most(seconds).left() == left
