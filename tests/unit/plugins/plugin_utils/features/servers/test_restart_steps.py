# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the handover to a server with a new configuration, and of its rollback."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers import restarts
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import URLS, Servers, run_inputs, step

PENDING, DONE, UNRELATED = {"restart": True, "change": "a"}, {"change": "a"}, {"change": "b"}
UPGRADE = {"restart": True, "change": ""}


@pytest.mark.parametrize(
    ("seen", "restarting", "last", "undoable"),
    [
        pytest.param([PENDING] * 3, "n2 n3 n1", "n1", "n2 n3", id="a new configuration"),
        pytest.param(
            [PENDING, PENDING, {**PENDING, "change": "c"}], "n2 n3 n1", "n1", "n2 n3", id="with a value for each host"
        ),
        pytest.param([PENDING, DONE, DONE], "n1", "n1", "n2 n3", id="after an interruption"),
        pytest.param([PENDING, UNRELATED, {}], "n1", "", "", id="for one host"),
        pytest.param([UPGRADE] * 3, "n2 n3 n1", "", "", id="a new version or seal"),
        pytest.param([PENDING, UPGRADE, PENDING], "n2 n3 n1", "", "", id="a new version on one host"),
        pytest.param([DONE] * 3, "n2 n3 n1", "", "", id="a restart without a change"),
        pytest.param([DONE, PENDING, PENDING], "n2 n3 n1", "", "", id="the leader has the change already"),
        pytest.param([DONE] * 3, "", "", "", id="no restart"),
    ],
)
def test_which_server_hands_over(seen, restarting, last, undoable):
    hosts = {f"n{number}": {"_holdfast_node_seen": one} for number, one in enumerate(seen, 1)}
    assert restarts.hand_over(run_inputs(hosts=hosts), restarting.split()) == {
        "handing_over": last.split(),
        "rollback_candidates": undoable.split(),
    }
    assert not restarts.hand_over(run_inputs(hosts=hosts, check_mode=True), restarting.split())["handing_over"]


def test_leadership_is_not_handed_to_a_non_voter():
    hosts = {
        "n1": {"_holdfast_node_seen": PENDING},
        "n2": {"_holdfast_node_seen": PENDING, "holdfast_node_non_voter": True},
    }
    assert not restarts.hand_over(run_inputs(hosts=hosts), ["n2", "n1"])["handing_over"]


SERVING = {"members": [{}], "sealed": [], "not_answering": [], "observed": {"membership_status": 0}}
STEP_DOWN = {"msg": "timed out", "stepping_down": True, "denied": False}


@pytest.mark.parametrize(
    ("playbook", "failure", "info", "undoing"),
    [
        pytest.param("build", STEP_DOWN, {"members": []}, ["n2"], id="no server is active"),
        pytest.param(
            "rolling_restart", {**STEP_DOWN, "stepping_down": False}, {"members": []}, ["n2"], id="already at the check"
        ),
        pytest.param(
            "build",
            {**STEP_DOWN, "msg": "500"},
            {"members": [], "observed": {"membership_status": 500}},
            ["n2"],
            id="it fails",
        ),
        pytest.param("build", STEP_DOWN, {}, ["n2"], id="leadership comes back"),
        pytest.param("build", STEP_DOWN, {"not_answering": URLS[2:]}, None, id="a rollback would cost the quorum"),
        pytest.param("build", {**STEP_DOWN, "stepping_down": False}, {}, None, id="the restart check refuses"),
        pytest.param(
            "build",
            {**STEP_DOWN, "msg": "403"},
            {"members": [], "observed": {"membership_status": 403}},
            None,
            id="no token",
        ),
        pytest.param(
            "build", {**STEP_DOWN, "msg": "403", "denied": True}, {}, [], id="build goes on without sys/step-down"
        ),
        pytest.param(
            "rolling_restart",
            {**STEP_DOWN, "msg": "403", "denied": True},
            {},
            None,
            id="a restart has always needed it",
        ),
    ],
)
def test_when_the_change_is_undone(playbook, failure, info, undoing):
    symptoms = [["timed_out", ""]] if failure["msg"] == STEP_DOWN["msg"] else []
    # The leader restarts last, so it is not the first host of the play.
    hosts = {"n2": {}, "n3": {}, "n1": {"ansible_failed_result": {"symptoms": symptoms}}}

    def run():
        inputs = run_inputs(playbook, hosts=hosts, result=failure)
        return step(playbook, "plan_rollback")(
            inputs, Servers(raft_info={**SERVING, **info}), {"rollback_candidates": ["n2"]}
        )

    if undoing is None:
        with pytest.raises(RaftError, match=f"^{failure['msg']}$"):
            run()
    else:
        assert run()["rolling_back"] == undoing
