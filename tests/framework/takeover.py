# SPDX-License-Identifier: GPL-3.0-or-later
"""The test of a report's promise that each voter which it counts can take over. It does not use the collection.

No API chooses the successor. OpenBao and Vault take the first of the members with the longest log, so plain step-downs
can alternate between two servers. The unwanted standbys are therefore paused during a step-down, and miss a write.
"""

from __future__ import annotations

import contextlib
import re
import signal
import typing as t

import requests

from framework.oracle import Oracle, Servers
from framework.single_server import Api, leader_of
from framework.waiting import until

MEMBER_TABLE = re.compile(r"node_id +state +voter +healthy")
COUNTED_VOTER = re.compile(r"([\w.-]+) +(?:leader|follower) +True +True\b")
HANDOVER_SECONDS = 30  # The time for a successor to become active, and then for the standbys to find it.
SPARE_STEP_DOWNS = 2  # For those that reach no new voter.
SendSignal = t.Callable[[str, signal.Signals], object]


class CannotLead(AssertionError):
    """An error for a counted voter that does not become the leader, or does not serve as such."""


def counted_voters(output: str) -> list[str]:
    """Return the voters that the last table of members in a playbook's output calls healthy."""
    _before, *tables = MEMBER_TABLE.split(output)
    return COUNTED_VOTER.findall(tables[-1]) if tables else []


def each_voter_leads(oracle: Oracle, voters: Servers, counted: t.Collection[str], send_signal: SendSignal) -> list[str]:
    """Make each counted voter lead, and return their order. No server is restarted, because that would hide faults.

    Under each leader, all counted voters must agree with the model, before and after it has changed.
    `send_signal` sends a signal to the named server.
    Only a minority can be paused, which limits OpenBao and Vault to three voters.
    """
    servers = {name: voters[name] for name in counted}
    led: list[str] = []
    step_downs_left = len(counted) + SPARE_STEP_DOWNS
    while True:
        leader = _leader(voters)
        if leader in counted and leader not in led:
            with _noting(f"{leader} leads"):
                oracle.compare(servers, lag=HANDOVER_SECONDS)
                oracle.advance(servers)
            if _is_active(voters[leader]):
                led.append(leader)
        waiting = [name for name in counted if name not in led]
        if not waiting:
            return led
        if not step_downs_left:
            raise CannotLead(f"{', '.join(waiting)} did not lead in {len(counted) + SPARE_STEP_DOWNS} step-downs")
        step_downs_left -= 1
        _step_down(oracle, voters, waiting, send_signal)


def _step_down(oracle: Oracle, voters: Servers, successors: list[str], send_signal: SendSignal) -> None:
    """Offer the leadership to one of `successors`, and wait for a new leader. Fail if that seals a successor."""
    leader = _leader(voters)
    standbys = [name for name in voters if name != leader]
    paused = [name for name in standbys if name not in successors][: len(standbys) // 2]
    running = {name: voters[name] for name in standbys if name not in paused}
    with contextlib.ExitStack() as stack:
        for name in paused:
            send_signal(name, signal.SIGSTOP)
            stack.callback(send_signal, name, signal.SIGCONT)
        oracle.write(voters[leader])
        voters[leader].call("sys/step-down")
        with contextlib.suppress(TimeoutError):
            until(lambda: any(map(_is_active, running.values())), seconds=HANDOVER_SECONDS)
    for name in successors:
        if (health := _health(voters[name])) not in (200, 429):
            raise CannotLead(f"{name} is out of service after {leader} has stepped down: sys/health gives {health}")


def _leader(voters: Servers) -> str:
    leader = leader_of(voters.values())
    return next(name for name, server in voters.items() if server is leader)


def _is_active(server: Api) -> bool:
    return _health(server) == 200


def _health(server: Api) -> int | str:
    try:
        return server.request("GET", "sys/health").status_code
    except requests.RequestException:
        return "no response"


@contextlib.contextmanager
def _noting(situation: str) -> t.Iterator[None]:
    """Add the situation to a failure's message."""
    try:
        yield
    except AssertionError as error:
        raise CannotLead(f"while {situation}: {error}") from error
