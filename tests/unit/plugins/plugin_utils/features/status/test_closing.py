# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the closing check of each playbook, from the cluster's state before and after a run."""

from __future__ import annotations

import dataclasses
from unittest import mock

import pytest
from framework.next_steps import steps_in

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._base.next_steps import NextStep, printed
from ansible_collections.holdfast.raft.plugins.module_utils._host.pki.certificate import KEY_MODE
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.adopt.steps import ADVICE
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.changes import of_build
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import closing, leaders, show
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import restore_record
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.playbook import Stage, Step
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.run_inputs import old_inputs
from ansible_collections.holdfast.raft.tests.unit.plugins.clusters import (
    FOLLOWER,
    NO_LEADER,
    SEALED,
    STOPPED,
    URL,
    evidence,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import Servers, run_inputs, run_step
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import state_of

NAMES = ["n1", "n2", "n3"]
CHANGED = {"changed": True}
NO_WORK = {
    **{
        key: []
        for key in ("installing", "forming_cluster", "postponed_restarts", "connecting", "leaving", "wiped", "pruning")
    },
    "new_members": [],
    "initialized": True,
    "switchover": "",
    "rotating": [],
    "urls_to_call": list(URL.values()),
}


def cluster(**changes):
    """Return the result of raft_info for three servers, with any facts changed."""
    facts = evidence(**changes)
    nodes = [dataclasses.replace(node, leader_address=facts.observed.leader).as_dict() for node in facts.nodes]
    return {"nodes": nodes, "observed": dataclasses.asdict(facts.observed)}


HEALTHY = cluster()
DEAD = cluster(observed=NO_LEADER, n1=STOPPED, n2=STOPPED, n3=STOPPED)
ALL_SEALED = cluster(observed=NO_LEADER, n1=SEALED, n2=SEALED, n3=SEALED)
ONE_UNSEALED = cluster(observed=NO_LEADER, n1=FOLLOWER, n2=SEALED, n3=SEALED)
NO_ELECTION = cluster(observed=NO_LEADER, n1=FOLLOWER)
SPLIT = cluster(n3={"node": {"is_leader": True, "active_time": "later"}})
N3_DEAD = cluster(n3=STOPPED)
N3_STALE = cluster(n3={"probe": {"client_error": "it lacks the mount kv/"}})
N3_CUT_OFF = cluster(n3={"probe": {"behind": True}})
RESTARTS = {"planned": {"restarting": NAMES}}
RENEWS = {"planned": {"installing": NAMES}, "registered": {"_holdfast_node_seen": CHANGED}}
STARTED = {"_holdfast_node_seen": {"storage": "raft", "done": ["start"]}}
UPDATED = {"_holdfast_node_seen": {"storage": "raft", "done": ["file /etc/holdfast.hcl", "reload"]}}
INSTALLED = {"_holdfast_node_seen": {"storage": "", "done": ["file /etc/holdfast.hcl", "start"]}}
GROWS = {"installing": ["n3"], "forming_cluster": ["n3"], "new_members": ["n3"]}
RECOVERS = {"planned": {"starting": ["n1", "n2"], "survivor": {"node_id": "n1"}}}
UNUSED_DATABASE = {"planned": {"restored_file": "dump"}, "registered": {"_hf_outcome": {"unused_database": True}}}


def responding(status):
    return cluster(observed={"view": None, "membership_status": status})


def unsealed(*hosts):
    return {"_hf_unsealed": {"changed": True, "unsealed": [URL[host] for host in hosts]}}


@pytest.fixture(autouse=True)
def output_settings(monkeypatch):
    """Replace the settings of Ansible's output, which exist only in a playbook run."""
    monkeypatch.setattr(show, "constants", mock.Mock())


@pytest.fixture(autouse=True)
def pauses(clock):
    return clock.pauses


def begin(playbook, before, planned=None, registered=None, **variables):
    """Return the inventory and the last plan of a run that has begun in the state `before`."""
    hosts = {name: {"holdfast_node_api_addr": URL[name], **(registered or {})} for name in NAMES}
    for name in (planned or {}).get("restarting", ()):
        hosts[name]["_hf_was_restarted"] = True
    run = run_inputs(playbook, hosts=hosts, holdfast_wait_timeout=2, **variables)
    nodes = leaders.read_nodes(run, Servers(statuses=before), NAMES)
    return run, {**run.described(), **closing.plan_check(run, nodes), **NO_WORK, **(planned or {})}


@pytest.mark.parametrize(("leader", "is_retired"), [("n1", False), ("old", True), ("", False)])
def test_the_plan_says_whether_a_retired_host_leads(leader, is_retired):
    run, _plan = begin("build", HEALTHY)
    standby = leaders.read_nodes(run, Servers(statuses=HEALTHY), NAMES)["n2"]
    nodes = {host: dataclasses.replace(standby, is_leader=host == leader) for host in (*NAMES, "old")}
    assert closing.plan_check(run, nodes)["before"]["has_retired_leader"] is is_retired


def check(playbook, before, after, **options):
    run, planned = begin(playbook, before, **options)
    servers = Servers(raft_info=after)
    run_step(run, "check_result", planned, servers)
    return [arguments for _module, arguments in servers.asked]


@pytest.mark.parametrize(
    ("playbook", "before", "after", "options"),
    [
        ("build", DEAD, DEAD, {"check_mode": True}),
        ("build", DEAD, ALL_SEALED, {"holdfast_leave_sealed": True, "planned": {"installing": NAMES}}),
        ("build", DEAD, ONE_UNSEALED, {"limit": ["n1"], "planned": {"installing": NAMES}}),
        ("build", N3_DEAD, N3_DEAD, {"limit": ["n1", "n2"], "planned": {"installing": NAMES}}),
        ("unseal", ALL_SEALED, ALL_SEALED, {"holdfast_partial": True}),
        ("unseal", ALL_SEALED, ONE_UNSEALED, {"limit": ["n1"]}),
        ("unseal", SPLIT, SPLIT, {"limit": ["n2"]}),
        ("shrink", HEALTHY, N3_DEAD, {"holdfast_remove": "n3"}),
        ("recover_quorum", DEAD, SPLIT, {"holdfast_remove": "n3", **RECOVERS}),
        ("restore", N3_DEAD, N3_DEAD, {}),
        ("restore", HEALTHY, N3_DEAD, {"registered": {"_hf_restored": {"lost": [URL["n3"]]}}}),
        ("restore", HEALTHY, N3_DEAD, {"registered": {"_hf_standbys": {"lost": [URL["n3"]]}}}),
        ("restore", HEALTHY, ALL_SEALED, {"holdfast_leave_sealed": True}),
        ("restore", DEAD, DEAD, UNUSED_DATABASE),
        ("rolling_restart", N3_STALE, HEALTHY, RESTARTS),
        ("rolling_restart", N3_STALE, N3_STALE, {"limit": ["n2"], **RESTARTS}),
        ("renew_certificates", ALL_SEALED, ALL_SEALED, RENEWS),
        ("renew_certificates", N3_DEAD, N3_DEAD, RENEWS),
        ("snapshot_schedule", NO_ELECTION, NO_ELECTION, {}),
        ("rekey", HEALTHY, responding(403), {}),
        ("configure", HEALTHY, responding(404), {}),
        ("configure", HEALTHY, responding(429), {}),
    ],
)
def test_a_run_succeeds_at_once(playbook, before, after, options, pauses):
    assert len(check(playbook, before, after, **options)) <= 1
    assert pauses == []


@pytest.mark.parametrize(
    ("playbook", "before", "after", "options", "error"),
    [
        ("shrink", HEALTHY, DEAD, {"planned": {"leaving": ["n4"]}}, "finds no leader.*This run removed n4"),
        ("shrink", HEALTHY, SPLIT, {}, "n1 and n3 each lead.*This run changed nothing"),
        ("shrink", HEALTHY, DEAD, {"holdfast_remove": "n1", "limit": ["n1"]}, "finds no leader"),
        ("shrink", HEALTHY, ALL_SEALED, {"holdfast_leave_sealed": True}, "n1 is sealed"),
        (
            "build",
            DEAD,
            N3_DEAD,
            {"planned": {"installing": NAMES}, "registered": STARTED},
            "n3 does not respond.*started n1, n2, n3",
        ),
        ("build", HEALTHY, N3_DEAD, {"planned": {"installing": ["n3"]}, "registered": UPDATED}, "the files of n3"),
        ("build", HEALTHY, N3_DEAD, {"planned": {"installing": ["n3"]}}, "n3 does not respond.*changed nothing"),
        ("build", HEALTHY, N3_STALE, {"_hf_rebuilt": True}, "restored the snapshot on new servers"),
        ("upgrade", HEALTHY, N3_DEAD, {"registered": {"_hf_finished": CHANGED}}, "enabled the new data format"),
        ("rotate_certificates", HEALTHY, N3_DEAD, {"registered": {"_hf_rotated": CHANGED}}, "replaced the CA"),
        (
            "unseal",
            ALL_SEALED,
            ONE_UNSEALED,
            {"limit": ["n1", "n2"], "registered": unsealed("n1", "n2")},
            "n2 is sealed.*unsealed n1, n2",
        ),
        ("unseal", ONE_UNSEALED, NO_ELECTION, {"limit": ["n2"]}, "no leader that is active"),
        ("restore", HEALTHY, N3_STALE, {"limit": ["n1"]}, "n3 fails its clients: it lacks.*replaced the data"),
        ("restore", ALL_SEALED, N3_DEAD, {}, "n3 does not respond"),
        ("rolling_restart", HEALTHY, N3_CUT_OFF, RESTARTS, "does not receive the Raft log.*restarted n1, n2, n3"),
        ("recover_quorum", DEAD, DEAD, RECOVERS, "brought n1, n2 back into service, with the data of n1"),
        ("renew_certificates", HEALTHY, N3_DEAD, RENEWS, "renewed the certificates"),
        ("rekey", HEALTHY, cluster(n3=SEALED), {}, "n3 is sealed.*replaced the keys in"),
        ("migrate", HEALTHY, N3_STALE, {"holdfast_migrate_from": "old"}, "stopped the servers of the group old"),
        ("configure", HEALTHY, responding(500), {"registered": {"_hf_configured": CHANGED}}, "audit.*holdfast_config"),
        ("policies", HEALTHY, responding(0), {}, "the leader does not serve a read"),
    ],
)
def test_a_run_fails_after_the_wait(playbook, before, after, options, error, pauses):
    with pytest.raises(RaftError, match=error):
        check(playbook, before, after, **options)
    assert sum(pauses) == 2


SERVES = "cluster prod is in service, leader: n1"
SUMMARY = {"made_at": float("inf"), "summary": "cluster prod is healthy\nnext:", "seal_type": "shamir"}
SHOWN = SUMMARY["summary"].splitlines()
ADOPTS = {"adoption": "adopt", "restarting": NAMES}
RECOVERS = {"stage": "recover", "survivor": {"node_id": "n1"}, "starting": [], "fence_choices": ["a choice"]}
MOVED = {"was_finished": True, "migrated_hosts": NAMES}
FETCHED = {"_hf_fetched": {"file": "stored.snap", "path": "/saved/holdfast-prod.fetched"}}


@pytest.mark.parametrize(
    ("playbook", "before", "options", "lines"),
    [
        ("build", HEALTHY, {"registered": {"_hf_summary": SUMMARY}}, ["nothing changed", *SHOWN]),
        ("build", HEALTHY, {"check_mode": True}, ["nothing would change"]),
        (
            "recover_quorum",
            HEALTHY,
            {"check_mode": True, "planned": RECOVERS},
            ["would have brought the cluster back into service, with the data of n1", "a choice"],
        ),
        (
            "recover_secrets",
            HEALTHY,
            {"registered": {"_hf_items": {**CHANGED, "recovered": True}}},
            ["recovered the items as listed above", SERVES],
        ),
        (
            "recover_secrets",
            HEALTHY,
            {"registered": {"_hf_items": {**CHANGED, "recovered": False}}},
            ["installed the programs that open snapshots on n1, n2, n3", SERVES],
        ),
        (
            "build",
            HEALTHY,
            {"registered": {"_hf_summary": {**SUMMARY, "shell": "text", "shell_file": "/env"}}},
            ["updated /env", *SHOWN],
        ),
        (
            "build",
            HEALTHY,
            {"registered": {"_hf_summary": {**SUMMARY, "seal_type": "static"}}, **RESTARTS},
            ["restarted n1, n2, n3", "migrated the seal from shamir to static", *SHOWN],
        ),
        (
            "build",
            N3_DEAD,
            {"planned": {"installing": ["n3"], "forming_cluster": NAMES}, "registered": {**STARTED, **unsealed("n3")}},
            ["started n3", "unsealed n3", SERVES],
        ),
        (
            "grow",
            N3_DEAD,
            {"planned": GROWS, "registered": {**INSTALLED, "_hf_joined": CHANGED, "_hf_votes": CHANGED}},
            ["installed n3", "joined n3", SERVES],
        ),
        # The server has retry_join.
        (
            "grow",
            N3_DEAD,
            {"planned": GROWS, "registered": {**INSTALLED, "_hf_votes": CHANGED}},
            ["installed n3", "joined n3", SERVES],
        ),
        (
            "grow",
            N3_DEAD,
            {"planned": {**GROWS, "leave_sealed": True}, "registered": INSTALLED},
            ["installed n3", SERVES],
        ),
        (
            "grow",
            N3_DEAD,
            {"planned": GROWS, "registered": INSTALLED, "check_mode": True},
            ["would have installed n3", "would have joined n3"],
        ),
        (
            "build",
            HEALTHY,
            {"planned": {"forming_cluster": NAMES}, "registered": {"_hf_votes": {**CHANGED, "steps": ["wait n3"]}}},
            ["waited until n3 had a vote", SERVES],
        ),
        (
            "build",
            HEALTHY,
            {"planned": {"forming_cluster": NAMES}, "registered": {"_hf_votes": CHANGED}},
            ["changed the members' roles", SERVES],
        ),
        (
            "build",
            HEALTHY,
            {"planned": {"connecting": ["n3"]}, "registered": {"_hf_firewall": CHANGED}},
            ["changed firewall rules", SERVES],
        ),
        (
            "build",
            HEALTHY,
            {"planned": {"connecting": NAMES, "pruning": NAMES}, "registered": {"_hf_pruned": CHANGED}},
            ["changed firewall rules", SERVES],
        ),
        (
            "migrate",
            HEALTHY,
            {"holdfast_migrate_from": "old", "planned": MOVED, "registered": {"_hf_job": CHANGED}},
            ["updated the snapshot job", SERVES],
        ),
        # These results are from a playbook that was imported earlier.
        (
            "build",
            HEALTHY,
            {"planned": {"connecting": NAMES}, "registered": {"_hf_pruned": CHANGED}},
            ["nothing changed", SERVES],
        ),
        (
            "migrate",
            HEALTHY,
            {"holdfast_migrate_from": "old", "planned": {"was_finished": True}, "registered": {"_hf_job": CHANGED}},
            ["nothing changed", SERVES],
        ),
        (
            "build",
            HEALTHY,
            {"registered": {"_hf_votes": CHANGED, "_hf_summary": {**SUMMARY, "made_at": 1}, **unsealed("n1")}},
            ["nothing changed", SERVES],
        ),
        (
            "restore",
            HEALTHY,
            {"planned": {"restored_file": "/saved/given.snap"}, "registered": {"_hf_fetched": {"skipped": True}}},
            ["replaced the data with that of given.snap", SERVES],
        ),
        (
            "restore",
            HEALTHY,
            {"planned": {"restored_file": ""}, "registered": FETCHED},
            ["replaced the data with that of stored.snap", SERVES],
        ),
        # An earlier job of an AWX workflow has saved a snapshot, but holdfast_restore_from names another.
        (
            "restore",
            HEALTHY,
            {"planned": {"restored_file": "/saved/earlier.snap"}, "registered": FETCHED},
            ["replaced the data with that of stored.snap", SERVES],
        ),
        (
            "snapshot_schedule",
            HEALTHY,
            {"planned": {"schedule": "ended"}, "registered": {"_hf_job": CHANGED}},
            ["removed the snapshot job", SERVES],
        ),
        ("adopt", HEALTHY, {"planned": ADOPTS}, ["adopted n1, n2, n3", *ADVICE, SERVES]),
        (
            "adopt",
            HEALTHY,
            {"planned": {**ADOPTS, "restarting": []}},
            [
                "nothing changed",
                "all servers are adopted already. The playbook build applies changes of the inventory",
                *ADVICE,
                SERVES,
            ],
        ),
        (
            "adopt",
            HEALTHY,
            {"planned": {"adoption": "undo", "restarting": ["n1", "n2"], "restoring_units": ["n1", "n2"]}},
            [
                "restored the old unit of n1, n2",
                "added after the adoption, and still managed: n3",
                "use the old inventory again, with holdfast_service",
                SERVES,
            ],
        ),
        ("upgrade", HEALTHY, {}, ["saved a snapshot, and changed no server", SERVES]),
        ("rolling_restart", HEALTHY, {"holdfast_reboot": True, **RESTARTS}, ["rebooted n1, n2, n3", SERVES]),
        ("shrink", HEALTHY, {"planned": {"leaving": ["n4", "n5"]}}, ["removed n4, n5 from the cluster", SERVES]),
        (
            "migrate",
            HEALTHY,
            {"holdfast_migrate_from": "old", "planned": {"was_finished": True}},
            ["nothing changed", SERVES],
        ),
        ("unseal", HEALTHY, {}, ["nothing changed", "already unsealed: n1, n2, n3", SERVES]),
        (
            "unseal",
            ONE_UNSEALED,
            {"holdfast_partial": True, "registered": unsealed("n2")},
            ["unsealed n2", "submitted a key to n3", "already unsealed: n1", SERVES],
        ),
    ],
)
def test_a_run_reports_its_changes_and_then_the_state(playbook, before, options, lines):
    run, planned = begin(playbook, before, holdfast_cluster_name="prod", **options)
    assert run_step(run, "check_result", planned, Servers(raft_info=HEALTHY))["summary"] == lines


def summary_with(steps):
    said = ["cluster prod is healthy", *(["next:"] if steps else []), *printed(steps)]
    return {**SUMMARY, "summary": said, "reported": {"next": [step._asdict() for step in steps]}}


@pytest.mark.parametrize("shown", [[], [NextStep(". env")]])
def test_the_check_of_an_adoption_ends_with_its_command(shown):
    registered = {"_holdfast_node_seen": {"adoption": {"differences": []}}, "_hf_summary": summary_with(shown)}
    run, planned = begin("adopt", HEALTHY, ADOPTS, registered, check_mode=True, holdfast_cluster_name="prod")
    lines = run_step(run, "check_result", planned, Servers())["summary"]
    assert lines[:4] == ["would have adopted n1, n2, n3", "no setting changes", "cluster prod is healthy", "next:"]
    assert lines.count("next:") == 1
    assert lines[-1].endswith("ansible-playbook adopt.yml -e holdfast_confirm=prod")


def test_the_command_after_the_check_of_an_adoption_accepts_the_same_differences():
    registered = {"_holdfast_node_seen": {"adoption": {"differences": [{"name": "ui"}]}}}
    run, planned = begin("adopt", HEALTHY, ADOPTS, registered, check_mode=True, holdfast_accept_differences="ui,unit")
    lines = run_step(run, "check_result", planned, Servers())["summary"]
    assert lines[-1].endswith(" -e holdfast_accept_differences=ui,unit")


@pytest.mark.parametrize("was_finished", [False, True])
def test_the_check_of_a_move_says_which_name_confirms_it(was_finished):
    hosts = {"n1": {}, "n2": {"holdfast_cluster_name": "legacy"}}
    groups = {"holdfast": ["n1"], "old": ["n2"]}
    run = run_inputs("migrate", hosts=hosts, groups=groups, holdfast_migrate_from="old", check_mode=True)
    planned = {**run.described(), **closing.plan_check(run, {}), "was_finished": was_finished}
    lines = run_step(run, "check_result", planned, Servers())["summary"]
    assert lines[-1].endswith("-e holdfast_confirm=legacy") != was_finished


def test_a_run_that_went_on_without_a_host_says_that_it_has_failed():
    run, planned = begin("snapshot_schedule", HEALTHY, holdfast_cluster_name="prod")
    run = dataclasses.replace(run, play_hosts=["n1", "n2"])
    lines = run_step(run, "check_result", planned, Servers(raft_info=HEALTHY))["summary"]
    assert lines == ["nothing changed", "this run has failed on n3: see the error above", SERVES]


def test_shrink_does_not_call_a_host_wiped_on_which_files_remain():
    run, planned = begin("shrink", HEALTHY, planned={"wiped": ["n4", "n5"]})
    removed = {"n4": {"_holdfast_node_seen": CHANGED}, "n5": {"_holdfast_node_seen": {**CHANGED, "failed": True}}}
    run = dataclasses.replace(run, hostvars={**run.hostvars, **removed})
    assert run_step(run, "check_result", planned, Servers(raft_info=HEALTHY))["summary"][0] == "wiped n4"


def test_a_run_that_leaves_the_cluster_sealed_says_so():
    run, planned = begin("unseal", ALL_SEALED, limit=["n1"], registered=unsealed("n1"), holdfast_cluster_name="prod")
    lines = run_step(run, "check_result", planned, Servers(raft_info=ONE_UNSEALED))["summary"]
    assert lines[:2] + lines[-2:] == ["unsealed n1", "cluster prod is not in service", "n2 is sealed", "n3 is sealed"]


@pytest.mark.parametrize(("before", "is_compared"), [(N3_DEAD, True), (HEALTHY, False), (DEAD, False)])
def test_the_policies_and_keys_of_a_server_that_was_down_are_compared(before, is_compared):
    (arguments,) = check("rolling_restart", before, HEALTHY, holdfast_service="openbao", **RESTARTS)
    assert arguments.get("read_metrics", True) == is_compared


def test_an_election_may_end_during_the_wait():
    assert len(check("shrink", HEALTHY, [DEAD, NO_ELECTION, SPLIT, HEALTHY])) == 4


def test_the_wait_of_the_summary_is_not_repeated(pauses):
    with pytest.raises(RaftError):
        check("shrink", HEALTHY, NO_ELECTION, planned={"made_at": 1}, registered={"_hf_summary": {"timed_out_at": 2}})
    assert len(pauses) == 1


def test_the_summary_leaves_an_outage_to_the_closing_check():
    run, planned = begin("restore", HEALTHY, result={"check_follows": True})
    assert show._serving(run, Servers(raft_info=NO_ELECTION), planned) == state_of(NO_ELECTION)
    with pytest.raises(RaftError, match=r"no leader.*replaced the data"):
        show._serving(dataclasses.replace(run, result={}), Servers(raft_info=NO_ELECTION), planned)


def test_a_state_that_cannot_be_read_is_a_failure():
    def run_module(_module, **_options):
        raise RaftError("the token command has failed")

    run, planned = begin("restore", HEALTHY)
    with pytest.raises(RaftError, match=r"the token command has failed.*replaced the data"):
        closing.check_result(run, run_module, planned)


@pytest.mark.parametrize("playbook", ["unseal", "renew_certificates", "snapshot_schedule", "policies"])
def test_only_a_playbook_that_needs_a_token_sends_one(playbook):
    (arguments,) = check(playbook, HEALTHY, HEALTHY, holdfast_ca_cert=__file__)
    assert (arguments.get("token_file") == "") == (playbook != "policies")


def test_a_migration_that_is_rolled_back_checks_the_old_cluster():
    hosts = {name: {"holdfast_node_api_addr": url} for name, url in URL.items()}
    run = run_inputs("migrate", hosts=hosts, groups={"old": NAMES}, holdfast_migrate_from="old", holdfast_back=True)
    planned = {**run.described(), **closing.plan_check(run, {}), "old_plan": old_inputs(run).described()}
    servers = Servers(raft_info=[N3_DEAD, HEALTHY])
    closing.check_result(run, servers, planned)
    assert [arguments["url"] for _module, arguments in servers.asked] == [[URL[name] for name in NAMES]] * 2


def test_later_plans_keep_the_state_before_the_run_and_the_next_import_does_not():
    run, planned = begin("unseal", ALL_SEALED)
    steps = {**run.playbook.steps, "revise": Step(lambda *_arguments: {}, Stage.REVISE)}
    run = dataclasses.replace(run, playbook=dataclasses.replace(run.playbook, steps=steps))
    assert run_step(run, "revise", planned, Servers(statuses=HEALTHY))["before"]["leaders"] == []
    assert run_step(run, "read", planned, Servers(statuses=HEALTHY))["before"]["leaders"] == ["n1"]


@pytest.mark.parametrize(("playbook", "waits"), [("restore", True), ("build", False)])
def test_the_summary_of_a_change_waits_for_autopilot(playbook, waits):
    lagging = cluster(n3={"member": {"healthy": False}})
    run, planned = begin(playbook, HEALTHY)
    servers = Servers(raft_info=[lagging, lagging, HEALTHY])
    assert show._serving(run, servers, planned) == state_of(HEALTHY if waits else lagging)
    assert show._serving(run, Servers(raft_info=lagging), planned) == state_of(lagging)


@pytest.mark.parametrize(
    ("playbook", "before", "planned", "remains"),
    [
        ("build", HEALTHY, {}, True),
        ("build", DEAD, {"initialized": False}, False),
        ("rolling_restart", HEALTHY, {"restarting": ["n2"]}, True),
        ("rolling_restart", HEALTHY, {"restarting": ["n2", "n3"]}, False),
        ("rolling_restart", N3_DEAD, {"restarting": NAMES}, True),
    ],
)
def test_runs_that_end_the_warning_of_an_unfinished_restore(tmp_path, playbook, before, planned, remains):
    run, planned = begin(playbook, before, planned, holdfast_snapshot_dir=str(tmp_path))
    restore_record.write(run, restore_record.Attempt("a.snap", "", "", [], needs_warning=True))
    assert bool(show.gather(run, state_of(HEALTHY), planned).controller.unfinished_restore) is remains
    run_step(run, "check_result", planned, Servers(raft_info=HEALTHY))
    assert restore_record.is_unfinished(run) is remains


@pytest.mark.parametrize(
    ("registered", "check_mode", "line"),
    [(unsealed("n2", "n3"), False, "unsealed n1, n2, n3"), ({}, True, "would have unsealed n1, n2, n3")],
)
def test_build_counts_the_first_server_among_the_unsealed(registered, check_mode, line):
    work = {"forming_cluster": NAMES, "first_url": URL["n1"]}
    run, planned = begin("build", ALL_SEALED, work, {"_hf_bootstrap": CHANGED, **registered}, check_mode=check_mode)
    assert run_step(run, "check_result", planned, Servers(raft_info=HEALTHY))["summary"][0] == line


@pytest.mark.parametrize(
    ("outcomes", "line"),
    [
        ({"n1": True, "n2": False, "n3": True}, "restarted n1, n3"),  # meta: end_host
        ({"n1": True, "n2": False}, "restarted n1"),  # meta: end_play
        ({"n1": False}, "nothing changed"),
    ],
)
def test_only_the_servers_that_were_restarted_are_listed(outcomes, line):
    run, planned = begin("rolling_restart", HEALTHY, **RESTARTS)
    for host in NAMES:
        run.hostvars[host]["_hf_was_restarted"] = outcomes.get(host)
    assert run_step(run, "check_result", planned, Servers(raft_info=HEALTHY))["summary"][0] == line


@pytest.mark.parametrize(
    ("shown", "expected"),
    [
        ([], ["# soon:", "wipe n4", "# on n4:", "stop", "wipe n5"]),
        ([NextStep("wipe n4")], ["wipe n4", "# on n4:", "stop", "wipe n5"]),
        ([NextStep("stop", host="n4")], ["# on n4:", "stop", "# soon:", "wipe n4", "wipe n5"]),
        ([NextStep("stop", host="n5")], ["# on n5:", "stop", "# soon:", "wipe n4", "# on n4:", "stop", "wipe n5"]),
    ],
)
def test_the_report_ends_with_each_command_that_is_left_to_do(shown, expected):
    steps = [NextStep("wipe n4", "soon"), NextStep("stop", host="n4"), NextStep("wipe n5")]
    registered = {"_hf_summary": summary_with(shown)}
    run, planned = begin("shrink", HEALTHY, {"removal_steps": [step._asdict() for step in steps]}, registered)
    lines = run_step(run, "check_result", planned, Servers(raft_info=HEALTHY))["summary"]
    assert lines[2:] == ["next:", *expected]


OFF = {"unreachable": True, "msg": "No route to host"}
FULL = {"failed": True, "msg": "No space left on device"}
RESTORED = {"_hf_restored": CHANGED}


def restore_with_jobs(**jobs):
    run, planned = begin("restore", N3_DEAD, {"scheduled": NAMES, "schedule": "present"}, RESTORED)
    for host, result in jobs.items():
        run.hostvars[host]["_hf_job"] = result
    return run, planned


@pytest.mark.parametrize(("leader", "is_stored"), [({"leader": True}, True), (OFF, False)])
def test_a_host_that_is_off_does_not_fail_a_restore(leader, is_stored):
    run, planned = restore_with_jobs(n1=leader, n3=OFF)
    lines = run_step(run, "check_result", planned, Servers(raft_info=N3_DEAD))["summary"]
    assert "n3, where the login has failed" in lines[1]
    assert ("no snapshot of the restored data was stored" in lines[1]) != is_stored
    assert lines[-3:-1] == ["next:", f"# once the login to {'n3' if is_stored else 'n1, n3'} works:"]
    assert "snapshot_schedule" in lines[-1]


def test_a_failed_snapshot_job_does_not_ask_for_a_second_restore():
    run, planned = restore_with_jobs(n2=FULL)
    with pytest.raises(RaftError, match=r"n2: No space left on device. The data is restored.*\n.*snapshot_schedule"):
        run_step(run, "check_result", planned, Servers(raft_info=N3_DEAD))


@pytest.mark.parametrize(
    ("restored", "variables", "is_restored"),
    [
        (CHANGED, {}, True),
        (CHANGED, {"_hf_nested": True}, False),
        ({**CHANGED, "msg": "the leader has sealed itself"}, {}, False),
        ({"failed": True, "msg": "the file is damaged"}, {}, False),
    ],
)
def test_a_later_error_says_whether_the_data_is_restored(restored, variables, is_restored):
    result = {"fault": "n2 does not respond", "inspecting": []}
    run, planned = begin("restore", HEALTHY, registered={"_hf_restored": restored}, result=result, **variables)
    with pytest.raises(RaftError) as caught:
        run_step(run, "fail", planned, Servers())
    assert ("do not restore again" in str(caught.value), "rolling_restart" in str(caught.value)) == (is_restored,) * 2
    assert steps_in(str(caught.value).splitlines())[-1].endswith("   # then finishes the restore") == is_restored


@pytest.mark.parametrize(
    ("playbook", "registered", "command"),
    [
        ("restore", {"_hf_outcome": {"retired_keys": True}}, "rekey.yml"),
        ("restore", {"_hf_outcome": {"unused_database": True}}, "build.yml"),
        ("restore", {"_hf_unstored": {"msg": "WARNING"}}, "snapshot_schedule.yml"),
        ("build", {"_hf_unstored": {"msg": "WARNING"}}, "snapshot_schedule.yml"),
        ("build", {"_hf_unstored": {"skipped": True}}, ""),
    ],
)
def test_an_earlier_warning_has_its_command_in_the_last_lines(playbook, registered, command):
    run, planned = begin(playbook, HEALTHY, {"schedule": "present"}, registered)
    lines = run_step(run, "check_result", planned, Servers(raft_info=HEALTHY))["summary"]
    assert ("next:" in lines, command in steps_in(lines)[-1]) == (bool(command), True)


@pytest.mark.parametrize(
    ("issued", "descriptions"),
    [
        ({"ca.pem": [KEY_MODE], "n1.pem": [KEY_MODE]}, ["corrected the mode of keys"]),
        ({"ca.pem": ["expires soon"], "n1.pem": ["other names"]}, ["changed the CA", "issued certificates for n1"]),
        (
            {"n1.pem": [KEY_MODE], "n2.pem": [KEY_MODE, "expires soon"]},
            ["issued certificates for n2", "corrected the mode of keys"],
        ),
    ],
)
def test_a_corrected_file_mode_is_no_new_certificate(issued, descriptions):
    run, planned = begin("build", HEALTHY, {"certificates_due": True}, {"_hf_issued": {"issued": issued}})
    changes = [change.description for change in of_build(run, planned) if change.description]
    assert [change.partition(" in ")[0] for change in changes] == descriptions


@pytest.mark.parametrize(
    ("done", "description"), [("daemon-reload", "reloaded systemd on n1"), ("enable", "enabled the service of n1")]
)
def test_a_running_server_is_not_reported_as_started(done, description):
    registered = {"_holdfast_node_seen": {"storage": "raft", "done": [done]}}
    run, planned = begin("build", HEALTHY, {"installing": ["n1"]}, registered)
    assert [change.description for change in of_build(run, planned) if change.description] == [description]
