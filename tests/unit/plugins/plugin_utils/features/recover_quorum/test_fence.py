# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what keeps the lost members of a quorum recovery out: the fence, and the refusals of unseal and build."""

from __future__ import annotations

import json
import shlex
import types

import jinja2
import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_quorum.log import Peer
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.recover_quorum import fence
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.recover_quorum.recovery import Decision, Host
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import leaders
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import jobs, members
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import OVERRIDES, all_checks_except, expecting
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    JUDGED,
    URLS,
    Servers,
    run_inputs,
    step,
)

OLD_PEERS = tuple(Peer(name, f"{name}:8201", True) for name in ("n1", "n2", "n3"))
UNMOVED = types.MappingProxyType({"n2": "n2:8201", "n3": "n3:8201"})
MOVED = {"n2": "n2:8202", "n3": "n3:8202"}


def hosts_to_fence(addresses=UNMOVED, firewalled=(), cluster_id="", absent=("n1",), **variables):
    hosts = [Host(name, name, members=OLD_PEERS, cluster_id=cluster_id) for name in ("n2", "n3")]
    decision = Decision("recover", hosts[0], (hosts[1],), absent)
    inputs = run_inputs("recover_quorum", holdfast_remove="n1", **variables)
    return fence.hosts_to_fence(inputs, hosts, decision, addresses, firewalled)


def advice(**options):
    """Return the lines for hosts that may come back, and for destroyed ones."""
    with pytest.raises(RaftError, match="n3 back, and all writes since the recovery are lost") as refusal:
        hosts_to_fence(**options)
    return str(refusal.value).splitlines()[1:]


@pytest.mark.parametrize(
    "options",
    [
        {},
        {"addresses": {**UNMOVED, "n2": "n2:8301"}},
        {"addresses": {**MOVED, "n3": "n3.example.com:8201"}},
        {"firewalled": ["n2"]},
        {**OVERRIDES, "holdfast_force": False, "holdfast_override": all_checks_except("fencing")},
        {"check_mode": True, "holdfast_confirm": "prod"},
    ],
)
def test_every_survivor_of_openbao_needs_a_fence(options):
    assert len(advice(**options)) == 2


def test_a_dry_run_without_the_confirmation_ends_with_the_command_for_each_fence():
    fencing, lines = hosts_to_fence(check_mode=True)
    assert (fencing, lines[1:]) == ([], advice())


@pytest.mark.parametrize(
    ("options", "fencing"),
    [
        ({"firewalled": ["n2", "n3"]}, ["n2", "n3"]),
        ({"addresses": MOVED}, []),
        ({"holdfast_force": True}, []),
        ({"holdfast_override": "fencing"}, []),
        ({"absent": ()}, []),
        ({"cluster_id": "c1", "firewalled": ["n2", "n3"]}, []),
    ],
)
def test_the_fences_of_a_recovery(options, fencing):
    assert hosts_to_fence(**options) == (fencing, [])


def test_the_commands_repeat_the_run_with_a_fence_or_the_override():
    returning, destroyed = advice(addresses={**UNMOVED, "n2": "n2:8301"}, holdfast_leave_sealed=True)
    repeated = "recover_quorum.yml -e holdfast_confirm=holdfast -e holdfast_remove=n1 -e holdfast_leave_sealed=true -e "
    assert destroyed.endswith(f"{repeated}holdfast_override=fencing")
    (argument,) = shlex.split(returning.partition(repeated)[2])
    template = jinja2.Template(json.loads(argument)["holdfast_node_cluster_addr"])
    addresses = [template.render(inventory_hostname=host) for host in ("n1", "n2", "n3")]
    assert addresses == ["", "https://n2:8301", "https://n3:8202"]


def test_an_awx_job_is_told_what_to_launch():
    returning, destroyed = advice(awx_job_id=7)
    launch = "launch 'holdfast - recover quorum' with holdfast_confirm=holdfast and holdfast_remove=n1"
    assert returning.endswith(f"https://n3:8202 for n3 in the inventory, and then {launch}")
    assert destroyed.endswith(f"{launch} and holdfast_override=fencing")


def test_unmanaged_servers_get_the_port_in_their_own_configuration():
    returning, _destroyed = advice(holdfast_service="bao")
    assert "cluster_address in the configuration to https://n2:8202 for n2" in returning
    assert "holdfast_node_cluster_addr" not in returning


@pytest.mark.parametrize("stage", ["continue", "rejoin"])
@pytest.mark.parametrize(("address", "error"), [("n2:8202", ""), ("n2:8201", "as https://n2:8202 for n2 in the inv")])
def test_a_later_run_keeps_the_new_port(stage, address, error):
    survivor = Host("n2", "n2", members=(Peer("n2", "n2:8202", True),))
    decision = Decision(stage, survivor, (), ())
    with expecting(error):
        fence.hosts_to_fence(run_inputs("recover_quorum"), [survivor], decision, {"n2": address}, [])


@pytest.fixture
def home(tmp_path):
    """Provide the variables of a controller whose recovery has left out n2 and n3."""
    variables = {"holdfast_home": str(tmp_path)}
    jobs.record_lost_hosts(run_inputs("recover_quorum", **variables), ["n2", "n3"], emptied=["n1"])
    return variables


def test_unseal_opens_the_lost_hosts_last_unless_they_are_removed(home):
    plan = step("unseal", "read")(run_inputs("unseal", **home), Servers(), {})
    assert (plan["play_urls"], plan["lost_urls"]) == (URLS, URLS[1:])
    plan = step("unseal", "read")(run_inputs("unseal", **home, holdfast_remove="n1,n2"), Servers(), {})
    assert (plan["play_urls"], plan["lost_urls"]) == ([URLS[0], URLS[2]], URLS[2:])


@pytest.mark.parametrize(("roles", "watched"), [([], URLS), (["n1"], URLS), (["n1", "n2", "n3"], [])])
def test_build_unseals_only_known_members_without_waiting_for_them_to_follow(roles, watched):
    hosts = {peer.node_id: {"_holdfast_node_seen": {"has_data": True, "storage": "raft"}} for peer in OLD_PEERS}
    servers = Servers(preflight={**JUDGED, "roles": dict.fromkeys(roles, "voter")})
    assert step("build", "plan")(run_inputs(hosts=hosts), servers, {})["watched_urls"] == watched


@pytest.mark.parametrize(
    ("is_recorded", "preflight"), [(True, {}), (False, {"leader": "n1", "roles": {"n1": "voter"}})]
)
def test_build_does_not_start_the_lost_hosts_without_the_survivor(home, is_recorded, preflight):
    hosts = {
        peer.node_id: {"_holdfast_node_seen": {"has_data": True, "raft_address": peer.address}} for peer in OLD_PEERS
    }
    inputs = run_inputs(hosts=hosts, limit=["n2", "n3"], **(home if is_recorded else {}))
    with pytest.raises(RaftError, match="n2, n3: no longer in the cluster"):
        leaders.check_former_members(inputs, {**JUDGED, **preflight})


def test_a_host_is_lost_until_a_recovery_empties_it_or_a_build_joins_it(home):
    path = run_inputs(**home).paths.mark
    jobs.record_members(run_inputs("shrink", **home), Servers(raft_info={"nodes": []}))
    jobs.record_lost_hosts(run_inputs("recover_quorum", **home), [], emptied=["n2"])
    jobs.record_members(run_inputs("build", limit=["n1"], **home), Servers(raft_info={"nodes": []}))
    assert members.lost_hosts(path) == ["n3"]
    jobs.record_members(run_inputs("build", **home), Servers(raft_info={"nodes": []}))
    assert members.lost_hosts(path) == []
