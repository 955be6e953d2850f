# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the wait for the servers that a run has started or unsealed."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers import returned
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import URLS, run_inputs, step

LEADER = {"sealed": False, "is_leader": True, "leader_address": URLS[0]}
STANDBY = {"sealed": False, "leader_address": URLS[0]}
ALONE = {"sealed": False}


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch):
    monkeypatch.setattr(returned, "POLL_INTERVAL_S", 0.01)


def wait(rounds, playbook="build", unsealed=("n1", "n2"), **variables):
    """Run the step for the servers' states in each round. Return its result and the number of rounds."""
    polls = []

    def run_module(_name, **_options):
        states = rounds[min(len(polls), len(rounds) - 1)]
        polls.append(states)
        return [Node(url, initialized=True, **state) for url, state in zip(URLS, states)]

    plan = {"before": {"unsealed": list(unsealed)}}
    return step(playbook, "wait_for_returned")(run_inputs(playbook, **variables), run_module, plan), len(polls)


@pytest.mark.parametrize("playbook", ["build", "grow", "upgrade", "rotate_certificates"])
@pytest.mark.parametrize("state", [ALONE, {**ALONE, "leader_address": URLS[2]}])
def test_a_run_waits_until_a_former_leader_knows_its_successor(playbook, state):
    rounds = [(LEADER, STANDBY, state), (LEADER, STANDBY, state), (LEADER, STANDBY, STANDBY)]
    assert wait(rounds, playbook) == ({}, 3)


@pytest.mark.parametrize(
    "states",
    [
        (ALONE, {"sealed": True}, ALONE),
        (LEADER, STANDBY, {"sealed": True}),
        (LEADER, STANDBY, {"error": "timed out"}),
        (LEADER, STANDBY, {**ALONE, "removed": True}),
        (LEADER, ALONE, STANDBY),
    ],
)
def test_no_wait_that_cannot_help_or_is_for_another_server(states):
    assert wait([states]) == ({}, 1)


@pytest.mark.parametrize("options", [{"check_mode": True}, {"limit": ["n1"]}, {"unsealed": ("n1", "n2", "n3")}])
def test_no_request_unless_a_server_has_returned(options):
    assert wait([(LEADER, STANDBY, ALONE)], **options) == ({}, 0)


def test_a_timeout_names_the_server():
    result, _polls = wait([(LEADER, STANDBY, ALONE)], holdfast_wait_timeout=1)
    assert result["warnings"][0].startswith("n3: unsealed, but not reached by the leader within 1 s")
