# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the zones, and of the checks before a switchover, a failover and a change with two leaders."""

from __future__ import annotations

import dataclasses

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_quorum.log import Peer
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.zones import lag_lines
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.recover_quorum import failover
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.recover_quorum.recovery import Decision, Host
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers import switchover
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import first_error
from ansible_collections.holdfast.raft.tests.unit.plugins import clusters
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import OVERRIDES, expecting
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    JUDGED,
    Servers,
    members,
    run_inputs,
    run_step,
    step,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import named

ZONES = {"n1": "east", "n2": "west", "n3": "west"}
EAST_VOTES = {"leader": "n1", "roles": {"n1": "voter", "n2": "non_voter", "n3": "non_voter"}}
RECOVERED = {"leader": "n2", "roles": {"n2": "voter", "n3": "voter"}}
CONFIRMED = {"holdfast_confirm": "holdfast"}


def sites(active="west", **changes):
    hosts = {}
    for host, zone in ZONES.items():
        hosts[host] = {
            "holdfast_zone": zone,
            "holdfast_active_zone": active,
            "holdfast_node_api_addr": clusters.URL[host],
        }
        hosts[host].update(changes.get(host, {}))
    return hosts


def inspected(**facts):
    network = {"firewalls": ["ufw"], "managed": True, "root": True, "listen": [":8200", ":8201"]}
    return {"_holdfast_node_seen": {"server": "OpenBao 2.6.2", "has_data": True, "network": network, **facts}}


def build(preflight, cluster=None, playbook="build", hosts=None, **variables):
    evidence = clusters.evidence(**(cluster or {}))
    info = {"nodes": [node.as_dict() for node in evidence.nodes], "observed": dataclasses.asdict(evidence.observed)}
    servers = Servers(preflight={**JUDGED, "urls_to_call": list(clusters.URL.values()), **preflight}, raft_info=info)
    return step(playbook, "plan")(run_inputs(playbook, hosts=hosts or sites(), **variables), servers, {})


@pytest.mark.parametrize(
    ("hosts", "variables", "error"),
    [
        (sites("", n2={"holdfast_zone": ""}), {}, "holdfast_zone is not set for n2"),
        ({"n1": {"holdfast_active_zone": "west"}}, {}, "holdfast_zone is not set for n1"),
        (sites("West"), {}, "Use one of these: east, west"),
        (sites(n1={"holdfast_active_zone": "east"}), {}, "must be the same for all hosts"),
        (sites(""), {"holdfast_active_zone": "west"}, "must be the same for all hosts"),
        (sites(n1={"holdfast_node_non_voter": False}), {}, "of n1 contradicts"),
        (sites(n2={"holdfast_node_non_voter": "yes"}), {}, "of n2 contradicts"),
        (sites(), {"holdfast_storage": "postgresql"}, "needs Raft storage"),
    ],
)
def test_unclear_zones_are_refused(hosts, variables, error):
    assert error in first_error(run_inputs(hosts=hosts, **variables))


def test_a_zone_may_be_a_number():
    run = run_inputs(hosts=sites("0", n1={"holdfast_zone": 0}, n2={"holdfast_node_non_voter": True}))
    assert first_error(run) == ""
    assert [member.non_voter for member in run.members.values()] == [False, True, True]


def test_a_new_cluster_begins_in_the_active_zone():
    assert build({"initialized": False})["first_url"] == clusters.URL["n2"]


@pytest.mark.parametrize("variables", [CONFIRMED, {"check_mode": True}])
def test_a_switchover_has_all_roles_in_one_plan(variables):
    result = build(EAST_VOTES, **variables)
    assert (result["voters"], result["non_voters"]) == (["n2", "n3"], ["n1"])
    assert result["switchover"] == "switchover: the votes of n1 move to the zone west"


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({}, "set holdfast_active_zone=east there"),
        ({"holdfast_confirm": "other"}, "holdfast_confirm=holdfast"),
        ({"holdfast_confirm": "other", "check_mode": True}, "holdfast_confirm=holdfast"),
        ({**CONFIRMED, "cluster": {"observed": {"view": None}}}, "the membership cannot be read"),
        ({**CONFIRMED, "cluster": {"hosts": ["n1", "n2"]}}, "the member n3 is not in this run"),
        ({**CONFIRMED, "cluster": {"n3": clusters.LOST}}, "n3 is sealed or stopped"),
        ({**CONFIRMED, "cluster": {"n1": {"member": {"healthy": None}}}}, "n1 is behind"),
        ({**CONFIRMED, "cluster": {"hosts": ["n1"]}}, "no host of the active zone"),
        ({**CONFIRMED, "playbook": "grow"}, "run the playbook build"),
        ({**CONFIRMED, "limit": ["n2", "n3"]}, "without --limit"),
        ({**CONFIRMED, "cluster": {"n3": clusters.SEALED}}, "n3 is sealed"),
        ({**CONFIRMED, "cluster": {"n3": {"probe": {"behind": True}}}}, "n3 is behind"),
        ({**CONFIRMED, "cluster": {"n3": {"member": None}}}, "n3 is not a member"),
        ({**CONFIRMED, "cluster": {"n3": {"member": {"healthy": False}}}}, "n3 is behind"),
        ({**CONFIRMED, "cluster": {"n3": {"member": {"healthy": None}}}}, "not known to be healthy"),
    ],
)
@pytest.mark.parametrize("force", [False, True])
def test_an_unsafe_switchover_is_refused(options, error, force, monkeypatch):
    monkeypatch.setattr(switchover, "AUTOPILOT_LAG_S", 0)
    with pytest.raises(RaftError, match=error):
        build(EAST_VOTES, holdfast_force=force, **options)


def test_a_sealed_cluster_does_not_switch_over_unconfirmed():
    earlier = build({})
    assert earlier["checks_switchover"]
    servers = Servers(raft_peer={"members": EAST_VOTES["roles"]})
    for limited in ({}, {"voters": []}, {"non_voters": []}):
        with pytest.raises(RaftError, match="their roles are unchanged"):
            step("build", "check_switchover")(run_inputs(hosts=sites()), servers, {**earlier, **limited})


def test_a_demotion_without_an_active_zone_is_no_switchover():
    assert build(EAST_VOTES, hosts=sites("", n1={"holdfast_node_non_voter": True}))["switchover"] == ""


def test_vault_community_has_no_active_zone():
    with pytest.raises(RaftError, match="only in its Enterprise edition"):
        build({"product": "Vault", "versions": ["2.0.1"]}, **OVERRIDES)
    assert build({"product": "Vault", "versions": ["2.0.1+ent"]})["non_voters"] == ["n1"]


@pytest.mark.parametrize(
    ("active", "preflight", "limit"),
    [("", RECOVERED, []), ("", {}, []), ("", EAST_VOTES, ["n2", "n3"]), ("west", RECOVERED, ["n1"])],
)
def test_build_neither_starts_nor_follows_an_old_member(active, preflight, limit):
    hosts = sites(active, n1=inspected(), n2=inspected(lost_members=["n1"]))
    with pytest.raises(RaftError, match="n1: no longer in the cluster"):
        build(preflight, hosts=hosts, limit=limit, **OVERRIDES, **CONFIRMED)


@pytest.mark.parametrize(("active", "limit"), [("", ["n2", "n3"]), ("west", ["n3"])])
def test_build_does_not_open_the_firewall_for_the_lost_site(active, limit):
    hosts = sites(active, n2=inspected(lost_members=["n1"]), n3=inspected())
    assert list(build(RECOVERED, hosts=hosts, limit=limit)["firewall"]["members"]) == ["n2", "n3"]


def leading(*names):
    urls = [f"https://{name}:8200" for name in names]
    return {"nodes": [{"url": url, "leader_address": url, "is_leader": True, "cluster_id": "c1"} for url in urls]}


@pytest.mark.parametrize(
    ("playbook", "name"), [("build", "plan"), ("rekey", "plan"), ("restore", "plan"), ("policies", "read")]
)
def test_nothing_is_changed_while_a_retired_host_leads_too(playbook, name):
    run = run_inputs(playbook, groups={"holdfast_retired": ["n1"]})
    with pytest.raises(RaftError, match="two leaders: n1 and n2"):
        run_step(run, name, {"playbook": playbook}, Servers(statuses=leading("n1", "n2")))


@pytest.mark.parametrize(("leaders", "warned"), [(("n1", "n2"), [True]), (("n2",), [])])
def test_a_restore_finishes_and_warns_if_it_has_made_a_copy_of_a_retired_cluster(leaders, warned):
    run = run_inputs("restore", groups={"holdfast_retired": ["n1"]})
    earlier = {"playbook": "restore", "source": {}}
    servers = Servers(statuses=leading(*leaders), raft_info=members("n2", "n3"))
    result = run_step(run, "plan_report", earlier, servers)
    assert result["has_token"]
    assert ["n1 and n2 each lead a copy" in warning for warning in result["warnings"]] == warned


def test_a_restore_finishes_and_warns_if_the_check_for_a_second_leader_fails():
    servers = Servers(raft_info=members("n2", "n3"))

    def run_module(module, **options):
        if named(module, options)[0] == "statuses":
            raise RaftError("the proxy has closed the connection")
        return servers(module, **options)

    run = run_inputs("restore", groups={"holdfast_retired": ["n1"]})
    result = run_step(run, "plan_report", {"playbook": "restore", "source": {}}, run_module)
    assert result["has_token"]
    (warning,) = result["warnings"]
    assert warning.endswith("(the proxy has closed the connection). Run the playbook status afterwards")


def test_shrink_removes_only_the_old_side():
    servers = Servers(statuses=leading("n1", "n2"), raft_info=members("n2", "n3"))
    result = step("shrink", "plan")(run_inputs("shrink", holdfast_remove="n1"), servers, {})
    assert (result["urls_to_call"], result["leaving"], result["wiped"]) == (["https://n2:8200"], [], ["n1"])

    servers = Servers(statuses=leading("n1", "n2"), raft_info=members("n1", "n2", "n3"))
    with pytest.raises(RaftError, match="two leaders"):
        step("shrink", "plan")(run_inputs("shrink", holdfast_remove="n2,n3", **CONFIRMED), servers, {})


def survivors(**facts):
    peers = tuple(Peer(name, f"{name}:8201", name == "n1") for name in ZONES)
    hosts = [Host(name, name, members=peers, **facts) for name in ("n2", "n3")]
    return hosts, Decision("recover", hosts[0], (hosts[1],), ("n1",))


@pytest.mark.parametrize(
    ("hosts", "edit"),
    [
        (sites("east"), "set holdfast_active_zone to west"),
        (
            {host: {"holdfast_node_non_voter": host != "n1"} for host in ZONES},
            "holdfast_node_non_voter to false for n2, n3",
        ),
    ],
)
def test_a_recovery_from_non_voters_says_how_to_promote_them(hosts, edit):
    (warning,) = failover.role_warnings(run_inputs(hosts=hosts, holdfast_remove="n1"), *survivors(non_voter=True))
    assert warning.startswith("Only n2 will vote")
    assert f"{edit} in the inventory, and run the playbook build with -e holdfast_remove=n1" in warning


def test_a_survivor_of_the_old_zone_gives_up_its_vote():
    assert failover.voters(run_inputs(hosts=sites()), list(ZONES), "n1") == ["n2", "n3"]


def test_the_lag_of_each_standby_is_shown():
    evidence = clusters.evidence(
        controller={"active_zone": "east"},
        n1={"expected": {"zone": "east"}, "node": {"applied_index": 50}},
        n2={"expected": {"zone": "west"}, "node": {"applied_index": 47}},
        n3={"expected": {"zone": "west"}, **clusters.LOST},
    )
    assert lag_lines(evidence) == ["active zone: east; standby lag in log entries: n2 3, n3 unknown"]


def test_the_lost_site_is_not_unsealed():
    result = run_step(run_inputs("unseal", hosts=sites(), holdfast_remove="n1"), "read", {}, Servers())
    assert result["play_urls"] == [clusters.URL["n2"], clusters.URL["n3"]]


@pytest.mark.parametrize(
    ("active", "stage", "leader", "non_voter", "error"),
    [
        ("east", "rejoin", "n2", True, "Set it to west"),
        ("west", "rejoin", "n2", False, ""),
        ("east", "rejoin", "n3", True, ""),  # It leads the old side.
        ("east", "continue", "n2", True, ""),
        ("", "rejoin", "n2", True, ""),
    ],
)
def test_an_outdated_inventory_does_not_take_the_old_site_back(active, stage, leader, non_voter, error):
    hosts, decision = survivors(non_voter=non_voter)
    decision = dataclasses.replace(decision, stage=stage)
    for overrides in ({}, OVERRIDES):
        with expecting(error):
            failover.check_return(run_inputs(hosts=sites(active), **overrides), hosts, decision, [leader])


@pytest.mark.parametrize("removed", ["n3", "n1,n2"])
def test_shrink_needs_exactly_one_leader_that_stays(removed):
    run = run_inputs("shrink", holdfast_remove=removed, **CONFIRMED, **OVERRIDES)
    with expecting("two leaders"):
        step("shrink", "plan")(run, Servers(statuses=leading("n1", "n2")), {})


@pytest.mark.parametrize(
    ("active", "preflight", "has_data", "lost"),
    [("west", RECOVERED, False, ["n1"]), ("west", {}, True, []), ("", RECOVERED, True, [])],
    ids=["wiped", "the cluster is sealed", "an unfinished join"],
)
def test_a_host_that_is_not_known_to_have_old_data_may_start(active, preflight, has_data, lost):
    hosts = sites(active, n1=inspected(has_data=has_data), n2=inspected(lost_members=lost))
    assert "n1" in build(preflight, hosts=hosts)["joining"]
