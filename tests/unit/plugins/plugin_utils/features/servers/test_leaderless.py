# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a cluster without a leader keeps its programs, unless it shows that it cannot lead with them."""

from __future__ import annotations

import itertools

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers.request import Request
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers import leaderless
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.features.servers.test_version_change import (
    ALL,
    NEW,
    OLD,
    host,
    planned,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs

LOSS = "n1 has run Vault 2.0.1"
NO_LEADER = {"has_leader": False, "lacks_leader": True, "keeps_programs": True, "restarting": [], "versions": []}


def stopped(previous=OLD, version=NEW, server="Vault 2.0.1", **more):
    inspection = host(previous, version, running=False, server=server)["_holdfast_node_seen"]
    return {"_holdfast_node_seen": {**inspection, **more}}


DOWNGRADED = dict.fromkeys(ALL, stopped(NEW, OLD, version_loss=LOSS))


@pytest.mark.parametrize(
    ("hosts", "variables", "changes", "checks_later"),
    [
        (dict.fromkeys(ALL, stopped()), {}, True, False),
        (dict.fromkeys(ALL, host()), {}, True, True),
        (dict.fromkeys(ALL, stopped(NEW, running=True, changes_plugins=True)), {}, True, False),
        (DOWNGRADED, {}, True, False),
        (DOWNGRADED, {"holdfast_override": "older_version"}, False, False),
        ({**DOWNGRADED, "n3": stopped(OLD, OLD)}, {}, False, False),
        (dict.fromkeys(ALL, stopped("0.9.0-aa", "0.12.0-bb", "holdfast")), {}, False, False),
        (dict.fromkeys(ALL, stopped("0.11.0-aa", "0.12.0-bb", "holdfast")), {}, True, False),
    ],
    ids=["stopped", "sealed", "plugin", "older", "overridden", "half an upgrade", "old format", "holdfast"],
)
def test_which_changes_need_a_leader(hosts, variables, changes, checks_later):
    request = leaderless.for_build(run_inputs(hosts=hosts, **variables), Request([]))
    assert request.changes_program is changes
    assert (changes and request.checks_after_unseal) is checks_later


@pytest.mark.parametrize("restarting", [[], ["n1"]])
@pytest.mark.parametrize("playbook", ["build", "rolling_restart"])
def test_stopped_servers_keep_their_programs(playbook, restarting):
    plan = planned(playbook, dict.fromkeys(ALL, stopped()), {**NO_LEADER, "restarting": restarting})
    assert plan["keeping_programs"] == ALL
    assert "rollback_snapshot" not in plan


def test_no_empty_host_joins_with_an_unchecked_version():
    hosts = {**dict.fromkeys(ALL, stopped()), "n3": stopped(previous="")}
    with pytest.raises(RaftError, match="--limit n1,n2"):
        planned("build", hosts, {**NO_LEADER, "joining": ["n3"]})


@pytest.mark.parametrize("playbook", ["build", "rolling_restart"])
def test_an_older_version_is_accepted_only_while_a_server_has_it(playbook):
    assert planned(playbook, DOWNGRADED, {"versions": ["1.19.0", "2.0.1"]})["accepted_losses"] == ["older_version"]
    with pytest.raises(RaftError, match=LOSS):
        planned(playbook, DOWNGRADED, {"versions": ["2.0.1"]})


def test_a_restart_that_installs_no_version_is_not_refused_for_an_older_one():
    assert planned("rolling_restart", DOWNGRADED, NO_LEADER)["keeping_programs"] == ALL
    rebooting = run_inputs("rolling_restart", hosts=DOWNGRADED, holdfast_reboot=True)
    assert leaderless.plan_restarts(rebooting, {"has_leader": True, "versions": ["2.0.1"]}) == {"keeping_programs": []}


def judged(monkeypatch, hosts, failed=(), step=0, **status):
    """Return the verdict on unsealed servers with this `status`, whose log grows by `step` between two readings."""
    plan = {**planned("build", hosts, NO_LEADER), "voters": ALL}
    indexes = itertools.count(10, step)

    def read_nodes(*_arguments):
        fields = {"sealed": False, "committed_index": next(indexes), **status}
        return {name: Node(f"https://{name}:8200", **fields) for name in ALL}

    monkeypatch.setattr(leaderless.leaders, "read_nodes", read_nodes)
    monkeypatch.setattr(leaderless, "POLL_INTERVAL_S", 0.05)
    hosts = {**hosts, **{name: {"_holdfast_node_seen": {"failed": True}} for name in failed}}
    return leaderless.judge_installed(run_inputs(hosts=hosts, holdfast_wait_timeout=1), None, plan)


@pytest.mark.parametrize("hosts", [dict.fromkeys(ALL, stopped()), DOWNGRADED], ids=["newer", "older"])
def test_only_failed_attempts_to_lead_permit_a_repair(monkeypatch, hosts):
    entries = judged(monkeypatch, hosts, step=1)["entries"]
    assert (entries["keeping_programs"], entries["restarting_at_once"]) == ([], ALL)
    assert judged(monkeypatch, hosts, step=1, sealed=True)["entries"] == {}
    with pytest.raises(RaftError, match="finds no leader"):
        judged(monkeypatch, hosts)


def test_a_leader_ends_the_trial(monkeypatch):
    assert judged(monkeypatch, dict.fromkeys(ALL, stopped()), is_leader=True)["entries"] == {}
    with pytest.raises(RaftError, match=LOSS):
        judged(monkeypatch, DOWNGRADED, is_leader=True)


def test_failed_starts_permit_no_older_version(monkeypatch):
    hosts = dict.fromkeys(ALL, stopped())
    assert judged(monkeypatch, hosts, failed=ALL)["entries"]["keeping_programs"] == []
    assert judged(monkeypatch, hosts, failed=["n1"]) == {"entries": {}, "repeat": ["n1"]}
    assert judged(monkeypatch, DOWNGRADED, failed=ALL) == {"entries": {}, "repeat": ALL}
