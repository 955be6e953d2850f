# SPDX-License-Identifier: GPL-3.0-or-later
"""The cases of the rule that decides the result of a run."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status.verdict import Run, State, find_errors

DEAD = State(leader_error="no leader", not_serving={"n1": "n1 is dead"})
SEALED = State(leader_error="no leader", sealed=["n2", "n3"])
NO_ELECTION = State(leader_error="no leader", sealed=["n3"], quorum_unsealed=True)
SPLIT = State(rival_leaders=["n1", "n3"])
ONE_DEAD = State(not_serving={"n3": "n3 is dead"})
ONE_SEALED = State(not_serving={"n3": "n3 is sealed"}, sealed=["n3"])
ONE_CUT_OFF = State(cut_off={"n3": "n3 gets no log"})
TWO_LEADERS = "n1 and n3 each lead a copy of the cluster, and accept writes that the other never gets"

SUCCESSES = {
    "a healthy cluster": (Run(started=["n1"], updated=["n2"]), State()),
    "check mode": (Run(check_mode=True, started=["n1"]), DEAD),
    "a restore into an unused database": (Run(unused_database=True), DEAD),
    "a cluster that is left sealed": (Run(leaves_sealed=True, started=["n2"], leaders_before=["n1"]), SEALED),
    "a server that is left sealed": (Run(leaves_sealed=True, started=["n3"]), ONE_SEALED),
    "a partial repair without a leader": (Run(is_partial=True, started=["n1"]), SEALED),
    "new files during a failing election": (Run(is_partial=True, only_files=True), NO_ELECTION),
    "a dead or removed server that was not changed": (Run(started=["n1"], updated=["n2"]), ONE_DEAD),
    "a repair beside a site that is cut off": (Run(started=["n1"], updated=["n3"]), ONE_CUT_OFF),
    "a repair beside an old site that leads": (Run(hosts=["n1", "n2"], leaders_before=["n1", "n3"]), SPLIT),
}
FAILURES = {
    "the leader is lost": (Run(leaders_before=["n1"]), DEAD, "no leader"),
    "a whole repair brings no leader": (Run(), SEALED, "no leader"),
    "a limited run loses the leader": (Run(is_partial=True, leaders_before=["n1"]), SEALED, "no leader"),
    "a partial repair completes a quorum in vain": (Run(is_partial=True), NO_ELECTION, "no leader"),
    "the key holders have nothing to unseal": (Run(leaves_sealed=True), DEAD, "no leader"),
    "the key holders have unsealed a quorum in vain": (Run(leaves_sealed=True), NO_ELECTION, "no leader"),
    "a second leader appears": (Run(hosts=["n2"], leaders_before=["n1"]), SPLIT, TWO_LEADERS),
    "two leaders stay in the run": (Run(hosts=["n1", "n3"], leaders_before=["n1", "n3"]), SPLIT, TWO_LEADERS),
    "a partial repair brings two leaders": (Run(is_partial=True, leaves_sealed=True), SPLIT, TWO_LEADERS),
    "a started server is dead": (Run(started=["n3"]), ONE_DEAD, "n3 is dead"),
    "a started server is cut off": (Run(started=["n3"]), ONE_CUT_OFF, "n3 gets no log"),
    "an updated server is sealed": (Run(updated=["n3"]), ONE_SEALED, "n3 is sealed"),
    "a server is dead instead of sealed": (Run(leaves_sealed=True, started=["n3"]), ONE_DEAD, "n3 is dead"),
    "a partial repair fails beside a leader": (Run(is_partial=True, started=["n3"]), ONE_DEAD, "n3 is dead"),
}


@pytest.mark.parametrize(("run", "state"), SUCCESSES.values(), ids=SUCCESSES)
def test_a_run_succeeds(run, state):
    assert find_errors(run, state) == []


@pytest.mark.parametrize(("run", "state", "error"), FAILURES.values(), ids=FAILURES)
def test_a_run_fails(run, state, error):
    assert find_errors(run, state) == [error]
