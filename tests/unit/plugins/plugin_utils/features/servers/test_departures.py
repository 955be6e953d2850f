# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what shrink does about the server n3 after its removal. The real modules run on a fake OpenBao cluster."""

from __future__ import annotations

import itertools

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.controller import with_api_defaults
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import steps as status
from ansible_collections.holdfast.raft.tests.unit.plugins.direct_requests import with_direct_requests
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import expecting
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    HOSTS,
    Servers,
    members,
    run_inputs,
    step,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import run_target, state_of

NO_LOGIN = {"_hf_reached": {"unreachable": True, "msg": "ada@n3: Permission denied (publickey)."}}
LOGIN = {"_hf_reached": {"ping": "pong"}}
NOT_FOUND = {**LOGIN, "_holdfast_node_seen": {"storage": "", "kept": "", "done": []}}
WIPED = {**LOGIN, "_holdfast_node_seen": {"storage": "raft", "kept": "", "done": ["stop"]}}
KEPT = {**LOGIN, "_holdfast_node_seen": {"storage": "raft", "kept": "it belongs to the cluster other"}}
FAILED = {**LOGIN, "_hf_wipe_failure": {"msg": "Missing sudo password"}}
STOP = "systemctl disable --now openbao"


@pytest.fixture
def cluster(lab, monkeypatch):
    new_cluster = with_direct_requests(lab, monkeypatch).cluster(*HOSTS)
    new_cluster.standby_reads = True
    return new_cluster


class Shrink:
    """A run that has removed n3. `retired` has the variables of its host, or is None if the inventory lacks it."""

    def __init__(self, lab, cluster, retired, **variables):
        self.token = cluster.token
        hosts = {host: {"holdfast_node_api_addr": lab.nodes[host].url} for host in HOSTS}
        groups = {}
        if retired is None:
            del hosts["n3"]
        else:
            hosts["n3"].update(retired)
            groups["holdfast_retired"] = ["n3"]
        variables.update(holdfast_ca_cert=str(lab.tls / "ca.pem"), holdfast_token=self.token)
        self.run = run_inputs("shrink", hosts=hosts, groups=groups, **variables)
        self.planned = {**self.run.described(), **step("shrink", "plan")(self.run, self.module, {})}
        self.module("raft_peer", node_ids=["n3"], state="absent")

    def module(self, name, **options):
        arguments = with_api_defaults(name, options, {**self.run.api(), "token": self.token})
        return run_target(name, arguments, self.run.check_mode)

    def finish(self):
        """Return the error and the warnings."""
        self.report = step("shrink", "plan_report")(self.run, self.module, self.planned)
        return self.report["removal_error"], "\n".join(self.report["removal_warnings"])


def sealed(lab):
    return [name for name in HOSTS if lab.nodes[name].sealed]


KEEPS_RUNNING = [
    pytest.param(NO_LOGIN, {}, id="failed login"),
    pytest.param({}, {"holdfast_wipe": False}, id="no wipe"),
    pytest.param({}, {}, id="limit"),
]


@pytest.mark.parametrize(("retired", "variables"), KEEPS_RUNNING)
def test_a_server_that_keeps_running_is_sealed(lab, cluster, retired, variables):
    shrink = Shrink(lab, cluster, retired, **variables)
    error, warnings = shrink.finish()
    assert (sealed(lab), error, STOP in warnings) == (["n3"], "", True)
    stop, wipe = shrink.report["removal_steps"]
    assert stop == {"command": STOP, "note": "", "host": "n3"}
    assert ("holdfast_remove=n3" in wipe["command"], "holdfast_wipe=true" in wipe["command"]) == (True, bool(variables))
    assert shrink.report["wiped_urls"] == []


@pytest.mark.parametrize(("retired", "variables"), KEEPS_RUNNING)
@pytest.mark.parametrize("cause", ["may not seal", "may forward"])
def test_an_unsealed_server_fails_only_a_run_that_should_stop_it(lab, cluster, retired, variables, cause):
    cluster.denied.add("sys/seal")
    cluster.standby_reads = cause == "may not seal"
    error, warnings = Shrink(lab, cluster, retired, **variables).finish()
    assert (sealed(lab), bool(error)) == ([], retired is NO_LOGIN)
    assert cause in (error or warnings)
    assert STOP in (error or warnings)


@pytest.mark.parametrize("check_mode", [False, True])
def test_a_failed_login_is_announced_with_its_error(lab, cluster, check_mode):
    shrink = Shrink(lab, cluster, NO_LOGIN, check_mode=check_mode)
    (warning,) = step("shrink", "warn_of_logins")(shrink.run, None, shrink.planned)["warnings"]
    assert "Permission denied (publickey). Its server runs" in warning
    assert not shrink.finish()[0]
    assert lab.nodes["n3"].sealed is not check_mode


def test_the_failed_login_to_a_dead_host_is_reported_once(lab, cluster):
    lab.nodes["n3"].stop()
    shrink = Shrink(lab, cluster, NO_LOGIN)
    assert step("shrink", "warn_of_logins")(shrink.run, None, shrink.planned)["warnings"] == []
    _error, warnings = shrink.finish()
    assert "the login has failed: ada@n3: Permission denied (publickey). " in warnings
    assert "If it still has its disk, its data (/var/lib/holdfast/default)" in warnings
    assert "Skip that if the host was reinstalled or has joined again" in warnings
    assert shrink.report["removal_steps"][0]["note"].endswith("unless it has joined again")


def test_a_host_that_has_lost_its_address_is_asked_at_the_advertised_one(lab, cluster):
    nobody = lab.node("nobody")
    nobody.stop()
    Shrink(lab, cluster, {**NO_LOGIN, "holdfast_node_api_addr": nobody.url}).finish()
    assert sealed(lab) == ["n3"]


@pytest.mark.parametrize(
    ("retired", "is_alive", "fails", "text"),
    [
        (NO_LOGIN, False, False, "nothing was removed from it"),
        (NOT_FOUND, True, True, "does not get the variables of the group holdfast"),
        (NOT_FOUND, False, False, "no server was found"),
        (KEPT, True, True, "belongs to the cluster other"),
        (KEPT, False, False, "belongs to the cluster other"),
        (FAILED, False, True, "has failed on n3: Missing sudo password"),
    ],
)
def test_a_host_that_was_not_wiped_is_named(lab, cluster, retired, is_alive, fails, text):
    if not is_alive:
        lab.nodes["n3"].stop()
    error, warnings = Shrink(lab, cluster, retired).finish()
    assert bool(error) == fails
    assert text in (error or warnings)


def test_a_wiped_host_needs_no_word_then_or_later(lab, cluster):
    shrink = Shrink(lab, cluster, WIPED)
    lab.nodes["n3"].stop()
    assert shrink.finish() == ("", "")
    assert (shrink.report["removal_steps"], shrink.report["wiped_urls"]) == ([], [lab.nodes["n3"].url])
    assert Shrink(lab, cluster, NOT_FOUND).finish() == ("", "")


def test_a_server_that_has_sealed_itself_causes_no_failure(lab, cluster):
    cluster.holdfast = True
    shrink = Shrink(lab, cluster, NO_LOGIN)
    lab.nodes["n3"].sealed = lab.nodes["n3"].removed = True
    error, warnings = shrink.finish()
    assert (error, "sealed" in warnings) == ("", False)


@pytest.mark.parametrize("backends", [["n1"], ["n2"], ["n1", "n2", "n3"], ["n3"] * 9 + ["n1"]])
@pytest.mark.parametrize("lags", [False, True])
def test_nothing_is_sealed_through_a_load_balancer(lab, cluster, backends, lags):
    shrink = Shrink(lab, cluster, {})
    if lags:
        lab.nodes["n2"].stuck_at = cluster.index
    responders = itertools.cycle([lab.nodes[name].respond for name in backends])

    def respond_in_turn(*request):
        return next(responders)(*request)

    lab.nodes["n3"].respond = respond_in_turn
    assert STOP in shrink.finish()[1]
    assert sealed(lab) == []


def test_the_request_to_seal_follows_no_redirect(lab, cluster):
    lab.nodes["n3"].is_direct = False
    lab.nodes["n3"].responses["sys/seal"] = (307, f"{lab.nodes['n1'].url}/v1/sys/seal")
    assert STOP in Shrink(lab, cluster, NO_LOGIN).finish()[0]
    assert sealed(lab) == []


def test_a_standby_of_a_restored_copy_is_not_sealed(lab, cluster):
    shrink = Shrink(lab, cluster, {}, holdfast_wipe=False)
    lab.nodes["n3"].responses["sys/leader"] = (200, {"leader_address": "https://127.0.0.1:1", "raft_applied_index": 3})
    assert "not proven" in shrink.finish()[1]
    assert sealed(lab) == []


@pytest.mark.parametrize(("is_member", "expected"), [(True, {}), (False, {"n3": "reading"})])
def test_status_asks_a_retired_host_that_is_no_member(lab, cluster, is_member, expected):
    shrink = Shrink(lab, cluster, {}, check_mode=is_member)
    info = state_of(shrink.module("raft_info", probe=False))
    assert status._retired_states(shrink.run, shrink.module, info, ["n3"]) == expected
    assert sealed(lab) == []


@pytest.mark.parametrize("is_sealed", [False, True])
def test_a_running_member_that_the_inventory_lacks_stays(lab, cluster, is_sealed):
    lab.nodes["n3"].sealed = is_sealed
    with expecting("n3: not in the inventory group holdfast, and not known to be dead"):
        Shrink(lab, cluster, None)


def test_a_dead_member_adds_no_empty_address():
    info = members("n1", "n2", "n3", "n4")
    info["members"][-1].update(api_address="", healthy=False)
    planned = step("shrink", "plan")(run_inputs("shrink"), Servers(raft_info=info), {})
    assert planned["departures"]["member_urls"] == [f"https://n{number}:8200" for number in (1, 2, 3)]


def plan_shrink(is_healthy, **variables):
    rows = [{"node_id": name, "address": f"{name}:8201", "api_address": "", "voter": True} for name in HOSTS]
    members = [{**row, "healthy": is_healthy or row["node_id"] != "n3"} for row in rows]
    info = {"members": members, "nodes": [], "leader": "", "sealed": []}
    return step("shrink", "plan")(run_inputs("shrink", **variables), Servers(raft_info=info), {})


def test_the_next_step_after_a_replacement_under_the_same_name_is_build():
    planned = plan_shrink(False, holdfast_remove="n3", holdfast_wipe=False)
    assert (planned["leaving"], planned["removal_warnings"], planned["still_listed"]) == (["n3"], [], "")
    (next_step,) = planned["removal_steps"]
    assert "build" in next_step["command"]


def test_a_retired_host_that_is_still_in_the_group_is_named():
    planned = plan_shrink(True, groups={"holdfast": list(HOSTS), "holdfast_retired": ["n3"]})
    assert planned["leaving"] == []
    assert planned["still_listed"].startswith("n3: in holdfast_retired, but not removed")
