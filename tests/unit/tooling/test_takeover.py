# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the operation that makes each counted voter lead, on a cluster that picks successors as OpenBao does."""

from __future__ import annotations

import signal
import types

import pytest
from framework import takeover
from framework.oracle import Mismatch, Probe
from framework.takeover import CannotLead, counted_voters, each_voter_leads

TABLE = """
    - node_id  state     voter  healthy  version  api_address
    - n1       leader    True   True     0.7.0    https://127.0.0.1:18200
    - n2       follower  True   False    0.7.0    https://127.0.0.1:18210
    - n3       follower  True   True     0.7.0    https://127.0.0.1:18220
    - n4       follower  False  True     0.7.0    https://127.0.0.1:18230
    - n5       follower  True   None     0.7.0    https://127.0.0.1:18240
"""
HOSTS = ["n1", "n2", "n3"]


class Cluster:
    """Three servers and their oracle. `fault` is what happens when n3 is chosen: `seals`, `declines` or `fails`."""

    def __init__(self, fault=""):
        self.fault = fault
        self.leader = "n1"
        self.paused, self.sealed, self.lagging = set(), set(), set()
        self.comparisons = []

    def lead(self, counted):
        return each_voter_leads(self, {name: self.server(name) for name in HOSTS}, counted, self.send_signal)

    def server(self, name):
        def request(_method, _path):
            assert name not in self.paused, "the request would hang"
            health = 200 if name == self.leader else 429
            return types.SimpleNamespace(status_code=503 if name in self.sealed else health)

        return types.SimpleNamespace(request=request, call=self.step_down)

    def send_signal(self, name, number):
        (self.paused.add if number == signal.SIGSTOP else self.paused.remove)(name)

    def step_down(self, _path):
        successor = next(name for name in HOSTS if name != self.leader and name not in self.lagging)
        if successor == "n3" and self.fault == "seals":
            self.sealed.add(successor)
        elif successor != "n3" or self.fault != "declines":
            self.leader = successor

    def write(self, _server):
        assert len(self.paused) < len(HOSTS) / 2, "the quorum is lost"
        self.lagging = set(self.paused)

    def compare(self, servers, lag):
        self.comparisons.append((self.leader, list(servers)))
        if self.leader == "n3" and self.fault == "fails":
            raise Mismatch({"n1": [Probe("secrets", "a read", 500, 200)]})

    def advance(self, _servers):
        pass


@pytest.mark.parametrize(
    ("output", "counted"),
    [
        (TABLE, ["n1", "n3"]),
        (" ".join(TABLE.split()), ["n1", "n3"]),
        (TABLE.replace("- ", '"'), ["n1", "n3"]),
        (TABLE.replace("False", "True") + TABLE, ["n1", "n3"]),
        ("cluster local is in service", []),
    ],
    ids=["YAML", "one line", "JSON", "two tables", "no table"],
)
def test_the_healthy_voters_of_the_last_table_are_counted(output, counted):
    assert counted_voters(output) == counted


@pytest.mark.parametrize("counted", [HOSTS, ["n1", "n3"], ["n2", "n3"], ["n3"], ["n1"]])
def test_the_counted_voters_are_compared_under_each_of_them(counted):
    cluster = Cluster()
    assert cluster.lead(counted) == counted
    assert cluster.comparisons == [(leader, counted) for leader in counted]
    assert not cluster.paused


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        ("seals", "n3 is out of service after n2 has stepped down: sys/health gives 503"),
        ("declines", "n3 did not lead in 5 step-downs"),
        ("fails", "while n3 leads: servers differ from the model"),
    ],
)
def test_a_voter_that_cannot_take_over_is_named(monkeypatch, fault, message):
    monkeypatch.setattr(takeover, "HANDOVER_SECONDS", 0)
    cluster = Cluster(fault)
    with pytest.raises(CannotLead, match=message):
        cluster.lead(HOSTS)
    assert not cluster.paused
