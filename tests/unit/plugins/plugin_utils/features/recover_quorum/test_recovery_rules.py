# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the rules that decide whether a quorum recovery runs, and whose data it keeps."""

from __future__ import annotations

import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_quorum.log import Peer, Position
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.recover_quorum.recovery import (
    Host,
    decide,
    decide_among,
    table,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import first_error
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs


def log(name: str, term: int = 2, index: int = 100, members: str = "abc", **more: t.Any) -> Host:
    """Return a host with data. Each letter of `members` is a member, and a capital letter is a non-voter."""
    peers = tuple(Peer(letter.lower(), "", letter.islower()) for letter in members)
    return Host(name, name, position=Position(term, index), members=peers, **more)


def empty(name: str, **more: t.Any) -> Host:
    return Host(name, name, **more)


def lost(name: str) -> Host:
    return Host(name, name, lost=True, reached=False)


def record(absent: str = "", finished: bool = False) -> dict[str, t.Any]:
    return {"recovery": {"position": [2, 100], "absent": list(absent), "finished": finished}}


FIVE = "abcde"
# The hosts, the leader, and the expected stage, survivor, emptied hosts and absent members.
DECISIONS = {
    "two are lost": ([lost("a"), log("b"), lost("c")], "", "recover b - ac"),
    "two are empty": ([empty("a"), log("b"), empty("c")], "", "recover b ac -"),
    "two have left the inventory": ([log("b")], "", "recover b - ac"),
    "the longer log": ([log("a", 2, 100, FIVE), log("b", 2, 101, FIVE)], "", "recover b a cde"),
    "the term before the index": ([log("a", 2, 900, FIVE), log("b", 3, 101, FIVE)], "", "recover b a cde"),
    "half is no quorum": ([log("a", members="abcd"), log("b", members="abcd")], "", "recover a b cd"),
    "a non-voter has the longer log": (
        [log("a", members="abcD"), log("d", 2, 101, "abcD", non_voter=True)],
        "",
        "recover d a bc",
    ),
    "a voter among equals": (
        [log("d", members="abcD", non_voter=True), log("a", members="abcD")],
        "",
        "recover a d bc",
    ),
    "a removed server does not vote": ([log("a"), log("b", 2, 90, removed=True), lost("c")], "", "recover a b c"),
    "a member that only an older log knows": ([log("a", 3, 1, "acd"), log("b", members="abe")], "", "recover a b cde"),
    "an empty server listens": ([log("a", listening=("b",)), empty("b"), lost("c")], "", "recover a b c"),
    "a damaged log is given up": ([log("a"), empty("b", damage="broken", lost=True), lost("c")], "", "recover a b c"),
    "the copy exists": ([log("a", size=9, copied=True), lost("b"), lost("c")], "", "recover a - bc"),
    "killed before the command": ([log("a", **record("c")), empty("b"), lost("c")], "", "recover a b c"),
    "killed before the unseal": (
        [log("a", peers_pending=True, **record("c")), empty("b"), lost("c")],
        "",
        "continue a - c",
    ),
    "killed before the election": ([log("a", members="a", **record("c")), empty("b"), lost("c")], "", "continue a - c"),
    "killed during the joins": (
        [log("a", 3, 110, "ab", **record()), log("b", 3, 110, "ab"), empty("c")],
        "b",
        "continue a - -",
    ),
    "the old majority is back": (
        [log("a", 3, 110, "a", **record("bc")), log("b", 9, 500), log("c", 9, 500)],
        "",
        "continue a bc -",
    ),
    "finished": (
        [log("a", 3, 110, "ab", **record("c", True)), log("b", 3, 110, "ab"), lost("c")],
        "a",
        "finished a - c",
    ),
    "the old side's log was moved aside": (
        [log("a", 3, 110, **record("", True)), empty("b", old_position=Position(9, 500)), lost("c")],
        "",
        "recover a b c",
    ),
    "the survivor was wiped": ([empty("a", peers_pending=True, **record("b")), log("b")], "", "recover b a c"),
    "a second loss": ([log("a", 3, 110, **record("d", True)), lost("b"), lost("c")], "", "recover a - bc"),
    "a second loss after an interruption": (
        [log("a", 3, 110, FIVE, **record()), log("b", 4, 120, FIVE)],
        "",
        "recover b a cde",
    ),
}
REFUSALS = {
    "a leader": ([log("a"), log("b"), lost("c")], "a", "a is its leader"),
    "a leader outside the inventory": ([log("a")], "https://b:8200", "https://b:8200 is its leader"),
    "a quorum has data": ([log("a"), log("b"), lost("c")], "", "has data or is running: a, b"),
    "a quorum that joined in another order": (
        [log(name, members="acb") for name in "abc"],
        "",
        "has data or is running: a, b, c",
    ),
    "a quorum with a host to remove": ([log("a"), log("b", lost=True), lost("c")], "", "has data or is running: a, b"),
    "a quorum runs out of reach": (
        [log("a", listening=("b",)), lost("b"), lost("c")],
        "",
        "has data or is running: a, b",
    ),
    "unreachable": ([log("a"), empty("b", reached=False), lost("c")], "", "b cannot be reached"),
    "damaged": (
        [log("a"), empty("b", damage="broken"), lost("c")],
        "",
        "broken. To recover without it, add b to holdfast_remove",
    ),
    "no data": ([empty("a"), lost("b")], "", "No host that can be reached has Raft data"),
    "no service": ([log("a", installed=False)], "", "a has data, but no service"),
    "two clusters": ([log("a", cluster_id="x"), log("b", cluster_id="y")], "", "a of x, b of y"),
    "the best one would be removed": (
        [log("a", members=FIVE), log("b", 2, 101, FIVE, lost=True)],
        "",
        "Take it out of holdfast_remove",
    ),
    "a better log was moved aside": (
        [lost("a"), empty("b", old_position=Position(2, 101)), log("c")],
        "",
        "of b has newer writes than c",
    ),
    "no space for the copy": ([log("a", size=9, free=8)], "", "a needs 1 MiB more"),
    "no space to join": ([log("a", size=9, free=9), empty("b", free=8)], "", "b needs 1 MiB more"),
    "only the survivor's copy saves space": (
        [log("a", size=9, free=9), empty("b", free=8, copied=True)],
        "",
        "b needs 1 MiB more",
    ),
    "the old majority leads": (
        [log("a", 3, 110, "a", **record("bc")), log("b"), log("c")],
        "b",
        "b leads the old cluster",
    ),
    "a later loss of one": (
        [log("a", 3, 110, **record("", True)), log("b", 3, 110), lost("c")],
        "a",
        "a is its leader",
    ),
}


@pytest.mark.parametrize("case", DECISIONS)
def test_decisions(case: str) -> None:
    hosts, leader, expected = DECISIONS[case]
    found = decide(hosts, leader, despite_quorum=False)
    emptied, absent = "".join(host.name for host in found.emptied), "".join(found.absent)
    assert f"{found.stage} {found.survivor.name} {emptied or '-'} {absent or '-'}" == expected


@pytest.mark.parametrize("case", REFUSALS)
def test_refusals(case: str) -> None:
    """The override lifts only the refusals that are about a quorum."""
    hosts, leader, message = REFUSALS[case]
    with pytest.raises(Refused, match=message):
        decide(hosts, leader, despite_quorum=False)
    if case.startswith("a quorum"):
        assert decide(hosts, leader, despite_quorum=True).survivor.name == "a"
    else:
        with pytest.raises(Refused, match=message):
            decide(hosts, leader, despite_quorum=True)


def test_the_table_says_what_happens_to_each_host() -> None:
    hosts = [log("a", 2, 99, FIVE), log("b", 3, 100, FIVE), empty("c"), empty("d", installed=False), lost("e")]
    assert table(hosts, decide(hosts, "", despite_quorum=False)) == [
        "host  node_id  last_term  last_index  action",
        "a     a        2          99          data is moved aside, joins",
        "b     b        3          100         becomes the only voter",
        "c     c        -          -           joins",
        "d     d        -          -           has no server, and is left out",
        "e     e        -          -           cannot be reached, and is removed",
    ]


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"holdfast_confirm": "holdfast"}, ""),
        ({"holdfast_confirm": "holdfast", "holdfast_service": "vault"}, ""),
        ({"check_mode": True}, ""),
        ({}, "set holdfast_confirm=holdfast"),
        ({"holdfast_force": True}, "set holdfast_confirm=holdfast"),
        ({"check_mode": True, "holdfast_confirm": "other"}, "set holdfast_confirm=holdfast"),
        ({"holdfast_storage": "postgresql"}, "is in PostgreSQL"),
        ({"limit": ["n1"]}, "leaves out n2, n3"),
        ({"holdfast_remove": "n9"}, "n9"),
    ],
)
def test_the_run_is_validated(given: dict[str, t.Any], message: str) -> None:
    found = first_error(run_inputs("recover_quorum", holdfast_ca_cert=__file__, **given))
    assert (message in found, bool(found)) == (True, bool(message))


# c and d were recovered without a and b, whose log has grown since.
RECOVERED = [log("c", 3, 110, "cd", **record("ab", finished=True)), log("d", 3, 110, "cd")]


def old(name: str, **more: t.Any) -> Host:
    return log(name, 9, 500, "abCD", **more)


@pytest.mark.parametrize(
    ("hosts", "leaders", "stage", "emptied", "absent"),
    [
        pytest.param([old("a"), old("b"), *RECOVERED], "ad", "rejoin", "ab", "", id="both sides lead"),
        pytest.param([old("a"), old("b"), *RECOVERED], "c", "rejoin", "ab", "", id="the old side is sealed"),
        pytest.param([old("a"), lost("b"), *RECOVERED], "c", "rejoin", "a", "b", id="one is still lost"),
        pytest.param([empty("a"), old("b"), *RECOVERED], "c", "rejoin", "b", "", id="an interrupted return"),
        pytest.param([empty("a", damage="broken"), old("b"), *RECOVERED], "c", "rejoin", "ab", "", id="damaged data"),
        pytest.param([empty("a"), empty("b"), *RECOVERED], "c", "rejoin", "", "", id="both are wiped"),
        pytest.param([log("a", members="abCD"), RECOVERED[0], lost("d")], "", "recover", "a", "bd", id="an older log"),
        pytest.param([old("a"), RECOVERED[0], log("d", 3, 111, "cd")], "d", "rejoin", "a", "b", id="a new leader"),
        pytest.param([old("a", lost=True), *RECOVERED], "ac", "rejoin", "a", "b", id="a retired host leads"),
        pytest.param([lost("a"), lost("b"), *RECOVERED], "c", "finished", "", "ab", id="none is back"),
        pytest.param([old("a", lost=True), RECOVERED[0], lost("d")], "", "recover", "a", "bd", id="a second recovery"),
    ],
)
def test_the_recovered_side_survives_the_old_members(hosts, leaders, stage, emptied, absent):
    decision = decide_among(hosts, list(leaders), despite_quorum=False)
    assert (decision.stage, decision.survivor.name) == (stage, "c")
    assert "".join(host.name for host in decision.emptied) == emptied
    assert "".join(decision.absent) == absent


@pytest.mark.parametrize(
    ("hosts", "leaders", "error"),
    [
        ([old("a"), old("b"), *RECOVERED], "a", "a leads the cluster from before the recovery of c"),
        ([lost("a"), lost("b"), *RECOVERED], "ac", "a leads the cluster from before the recovery of c"),
        ([old("a"), empty("b", reached=False), *RECOVERED], "c", "holdfast_remove=b"),
        ([old("a"), log("c", members="c")], "ac", "no record of a recovery shows"),
        ([log("a", members="a", **record("cd", finished=True)), *RECOVERED], "ac", "no record of a recovery shows"),
        ([old("a"), old("b"), RECOVERED[0], lost("d")], "", "An earlier recovery has left out a, b"),
        ([old("a", initializes_itself=True), *RECOVERED], "c", "of a has an initialize block"),
        ([old("a", free=-1), *RECOVERED], "c", "a needs 1 MiB more"),
        ([old("a"), *RECOVERED], "cd", "no record of a recovery shows"),
        ([old("a"), *RECOVERED], "cx", "no record of a recovery shows"),
        ([old("a"), *RECOVERED], "x", "x is its leader"),
        ([log("a", 3, 110, "abCD"), RECOVERED[0], lost("d")], "", "An earlier recovery has left out a"),
        ([log("a", members="a", **record()), empty("b", initializes_itself=True)], "a", "an initialize block"),
        ([log("c", members="c", **record("a")), old("a", initializes_itself=True)], "c", "an initialize block"),
        ([old("a"), RECOVERED[0], log("d", members="d")], "d", "needs no recovery"),
        ([old("a"), log("c", 3, 110, "cd", lost=True, **record("a", True)), RECOVERED[1]], "d", "needs no recovery"),
        ([old("a"), empty("c", **record("a", True)), RECOVERED[1]], "d", "needs no recovery"),
        ([old("a", cluster_id="other"), *RECOVERED], "c", "data of different clusters"),
        ([log("a", members="acd"), RECOVERED[0], log("d", members="acd")], "d", "needs no recovery"),
    ],
)
def test_no_data_is_moved_unless_the_old_side_is_certain(hosts, leaders, error):
    for despite_quorum in (False, True):
        with pytest.raises(Refused, match=error):
            decide_among(hosts, list(leaders), despite_quorum)


def test_the_override_does_not_repeat_a_recovery_that_has_a_leader():
    hosts, leader, _expected = DECISIONS["killed during the joins"]
    assert decide(hosts, leader, despite_quorum=True).stage == "continue"
