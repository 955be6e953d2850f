# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the conditions and the order of the tasks that delete data, save keys or fail a run. No playbook is run."""

from __future__ import annotations

import collections

import pytest
import yaml
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._features.drill.report import VERDICTS, Report
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status.show import NEED_TASKS
from ansible_collections.holdfast.raft.tests.unit.playbooks.playbook_tasks import (
    FILES,
    does,
    evaluate,
    fails,
    flattened,
    holds,
    load,
    module,
    planned,
    runs,
    task,
    tasks,
)


def test_no_task_that_can_be_skipped_replaces_the_plan():
    """Ansible registers a skipped result too.

    Later plays would then find no hosts in the plan, and the run would succeed without them.
    """
    every = [one for file in FILES for one in tasks(file)]
    assert [one["name"] for one in every if one.get("register") == "holdfast_plan" and one["when"]] == []


def test_a_play_ends_after_reading_the_state_only_if_it_would_skip_all_its_other_tasks():
    """A condition on any other key of the summary or the plan is an error here, because that key is undefined."""
    variables = {**planned(), "_hf_summary": dict.fromkeys(NEED_TASKS, "")}
    shown = list(flattened(load("tasks/show"), []))
    later_tasks = shown[shown.index(task("tasks/show", "meta")) + 1 :]
    plays = [play for file in FILES for play in load(file) if "_hf_may_end_play" in str(play.get("tasks"))]
    assert plays
    for play in plays:
        first, *others = flattened([play], [])
        assert does(first, "show.yml _hf_may_end_play")
        assert [entry["name"] for entry in (*later_tasks, *others) if runs(entry, variables)] == []


@pytest.mark.parametrize("verdict", VERDICTS)
def test_a_drill_succeeds_only_with_a_good_verdict(verdict):
    result = {"failed": not Report(verdict).is_good, "report": {"verdict": verdict}}
    variables = {**planned(drilling="n1"), "_hf_drill": result}
    drill = task("drill", "raft_drill")
    assert not holds(drill["failed_when"], variables, drill), "the report is shown first"
    assert fails(task("drill", "fail"), variables) is (verdict not in ("passed", "archive_only"))


def test_a_drill_without_a_report_fails_unless_it_was_skipped():
    drill = task("drill", "raft_drill")
    assert holds(drill["failed_when"], {"_hf_drill": {"failed": True}}, drill)
    assert not fails(task("drill", "fail"), {**planned(drilling="n1"), "_hf_drill": {"skipped": True}})


@pytest.mark.parametrize("status", ["proven", "unproven", "wrong"])
def test_the_old_seal_key_is_kept_until_the_new_one_is_proven(status):
    until = task("steps/rotate_seal_key", "raft_keys_info")["until"]
    assert holds(until, {"_hf_new_key": {"seal_key": {"status": status}}}) is (status == "proven")


KEPT, REMOVED = (
    {"_holdfast_node_seen": {"kept": "it belongs to another cluster"}},
    {"_holdfast_node_seen": {"kept": ""}},
)
ROTATION = "steps/rotate_seal_key"
GROUP = {**planned(group="holdfast"), "groups": {"holdfast": ["n1"]}}
LEAVING = {**planned(service="", removed=["n1"]), "_hf_reached": {}}


@pytest.mark.parametrize(
    ("playbook", "work", "good", "bad"),
    [
        ("migrate", "fail", {"_hf_reasons": []}, {"_hf_reasons": ["it differs"]}),
        ("migrate", "fail.yml", planned(), planned(rollback_reason="it differs")),
        ("restore", "fail.yml", {"_hf_restored": {}}, {"_hf_restored": {"msg": "timed out"}}),
        (
            "restore",
            "fail.yml",
            {"_hf_restored": {"msg": "timed out", "opened": True}},
            {"_hf_restored": {"msg": "timed out"}},
        ),
        ("seal", "fail", {"_hf_report": {"fault": ""}}, {"_hf_report": {"fault": "n3 serves"}}),
        ("shrink", "fail", planned(removal_error=""), planned(removal_error="n3 runs")),
        ("steps/check_result", "fail", {"_hf_moved": {"error": ""}}, {"_hf_moved": {"error": "own/ is sealed"}}),
        ("steps/check_result", "fail", {}, {"_hf_mounts": {"error": "own/ is sealed"}, "_hf_moved": {"error": ""}}),
        ("steps/check_standbys", "fail", planned(standby_error=""), planned(standby_error="n3 is stale")),
        ("tasks/contended_lock", "assert", {"_hf_restart_lock": {"rc": 1}}, {"_hf_restart_lock": {"rc": 75}}),
        ("status", "assert", {"_hf_summary": {"fault": ""}}, {"_hf_summary": {"fault": "n3 is sealed"}}),
        (ROTATION, "fail", {"_hf_new_key": {"failed": False}}, {"_hf_new_key": {"failed": True}}),
        (
            "tasks/show",
            "fail",
            {"_hf_summary": {"key_fault": ""}},
            {"_hf_summary": {"key_fault": "wrong"}},
        ),
        (
            "rekey",
            "fail",
            {"_hf_key_proof": {"key_fault": ""}},
            {"_hf_key_proof": {"key_fault": "wrong"}},
        ),
        (
            "decommission",
            "assert",
            {"_hf_key_trial": {}},
            {"_hf_key_trial": {"failed": False, "msg": "wrong keys"}},
        ),
        ("clean", "assert", {**GROUP, **REMOVED}, {**GROUP, **KEPT}),
        ("clean", "assert", {**GROUP, **KEPT, "inventory_hostname": "retired"}, {**GROUP, **KEPT}),
        ("shrink", "assert", {**LEAVING, **REMOVED}, {**LEAVING, **KEPT}),
        (
            "shrink",
            "assert",
            {**LEAVING, **KEPT, "inventory_hostname": "retired"},
            {**LEAVING, **KEPT},
        ),
    ],
)
def test_a_fault_fails_the_run(playbook, work, good, bad):
    assert [fails(task(playbook, work), variables) for variables in (good, bad)] == [False, True]


@pytest.mark.parametrize(
    ("playbook", "work", "key"),
    [
        ("adopt", "holdfast_node", "restoring_units"),
        ("recover_quorum", "raft_data stopped _hf_stopped", "stopping"),
        ("recover_quorum", "raft_data copied", "recovering"),
        ("recover_quorum", "raft_data moved", "emptied"),
        ("recover_quorum", "raft_data recovered", "recovering"),
        ("shrink", "holdfast_node absent", "wiped"),
        ("steps/rejoin", "raft_data moved", "emptied"),
        ("steps/roll_back", "holdfast_node previous", "rolling_back"),
        ("steps/stop_and_start", "raft_data stopped", "stopping"),
    ],
)
def test_a_server_is_stopped_or_loses_data_only_if_the_plan_has_chosen_it(playbook, work, key):
    entry = task(playbook, work)

    def reaches(plan):
        def lookup(_plugin, _group, planned="wanted"):
            return plan[planned]

        plan.update(service="", all_hosts=["n1"], rejoining=["n1"])
        variables = {"holdfast_plan": plan, "lookup": lookup, "_hf_reached": {}}
        return "n1" in evaluate(entry["hosts"], variables) and runs(entry, variables)

    assert reaches(collections.defaultdict(list, {key: ["n1"]}))
    assert not reaches(collections.defaultdict(lambda: ["n1"], {key: ["n2"]}))


OTHER_CLUSTER = {"_hf_controller_files": {"saved": [{}], "certified": [{}], "kept": "of another cluster"}}


@pytest.mark.parametrize(
    ("playbook", "work", "variables"),
    [
        ("clean", "on_controller file", OTHER_CLUSTER),
        ("clean", "on_controller pki", OTHER_CLUSTER),
        ("restore", "replace_keys.yml", {**planned(other_shares="/old.json"), "ansible_check_mode": True}),
        ("migrate", "replace_keys.yml", planned(keys_due=False)),
        (ROTATION, "on_controller copy_key", planned(resumed=True)),
        (ROTATION, "on_controller seal_key force", planned(resumed=True)),
        ("shrink", "holdfast_node absent", {**LEAVING, **planned(service="bao")}),
    ],
)
def test_keys_and_files_stay_while_they_are_needed(playbook, work, variables):
    assert not runs(task(playbook, work), variables)


# Each entry has work of one file in its order. `does` explains the words.
ORDERS = [
    (
        "build",
        "plan.yml; open_ports.yml; install.yml; form_cluster.yml; load_data_key.yml; check_differences.yml; "
        "check_types.yml; rollback_snapshot.yml; update.yml; roll_back.yml; prune_rules.yml; audit_devices; "
        "configure.yml; schedule.yml; show.yml; schedule.yml _hf_snapshot_now",
    ),
    (
        "clean",
        "plan; raft_dump; unschedule.yml; holdfast_node absent; assert; close_ports.yml; list_controller_files; "
        "on_controller write; on_controller file",
    ),
    ("decommission", "snapshot.yml; raft_snapshot checked; assert; on_controller write; clean.yml"),
    (
        "migrate",
        "set_fact; raft_data _hf_data; plan; raft_data _hf_audit; fail; stop_and_start.yml; save; stop_and_start.yml; "
        "restore; stop_and_start.yml; unseal; prepare.yml; replace_keys.yml; prove; settle; rejoin.yml; "
        "stop_and_start.yml; release; stop_and_start.yml; end; fail.yml; plan_token; schedule.yml; show.yml",
    ),
    (
        "rebuild",
        "raft_data; holdfast_node planned; plan; fetch.yml; plan_phases; on_controller file; fork_history.yml; "
        "reload_standbys.yml; check_standbys.yml; build.yml _hf_replaced; set_fact holdfast_plan; check_empty; "
        "on_controller write; restore.yml; build.yml _hf_rebuilt; start_history; on_controller file; status.yml",
    ),
    (
        "recover_quorum",
        "raft_data _hf_data; holdfast_node planned; plan; raft_data stopped; open_ports.yml; prune_rules.yml; "
        "raft_data stopped _hf_stopped; plan; holdfast_node configured; fork_history.yml; raft_data copied; "
        "raft_data moved; raft_data recovered; holdfast_node starting; raft_data started; raft_unseal; "
        "raft_data _hf_started; plan_joins; join.yml; raft_data _hf_started; check_members; start_history; "
        "snapshot.yml; raft_data finished; prune_rules.yml; schedule.yml; show.yml",
    ),
    (
        "rekey",
        "raft_rekey preview; create_directories.yml; rotate_seal_key.yml; raft_rekey real; prove_keys; fail; "
        "schedule.yml",
    ),
    ("renew_certificates", "on_controller pki; holdfast_node renewed"),
    (
        "restore",
        "fetch.yml; prepare.yml; begin_restore; raft_unseal; check_standbys.yml; raft_snapshot real; fail.yml; "
        "raft_dump real; replace_keys.yml; plan_repair.yml; rejoin.yml; keep_history; raft_peer; "
        "reload_standbys.yml; report.yml; schedule.yml; check_standbys.yml",
    ),
    (
        "rolling_restart",
        "plan.yml; check_program.yml; raft_gate serving; yield.yml; hand_over.yml; before_host.yml; restart.yml; "
        "reboot.yml; try_successor.yml; roll_back.yml; show.yml; schedule.yml _hf_snapshot_now",
    ),
    ("rotate_certificates", "raft_tls preview; build.yml; raft_tls real"),
    (
        "shrink",
        "plan; try_successor.yml; check_successors; raft_peer absent; unschedule.yml; systemd_service stopped; "
        "holdfast_node absent; assert; close_ports.yml; plan_report; prune_rules.yml; show.yml; fail",
    ),
    ("snapshot", "raft_snapshot; raft_dump; report_snapshot; on_controller file"),
    ("status", "raft_host_info; show; debug; assert"),
    ("upgrade", "check_product; raft_upgrade preview; snapshot.yml; build.yml; raft_upgrade real"),
    ("steps/check_result", "check_result; debug _hf_report"),
    ("steps/check_successors", "try_successor.yml; check_successors"),
    (
        "steps/plan",
        "holdfast_node planned; systemd_service preview; plan; raft_host_info; check_seals; check_successors.yml; "
        "check_differences.yml; check_types.yml; rollback_snapshot.yml",
    ),
    ("steps/rejoin", "raft_data stopped; raft_data moved; raft_data started; raft_unseal; raft_peer absent; join.yml"),
    (
        "steps/reload_standbys",
        "reseal_standbys; raft_host_info; plan_standby_restarts; raft_data restarted; raft_unseal; wait_for_standby",
    ),
    (
        "steps/roll_back",
        "holdfast_node previous; locate_rolled_back; raft_unseal; raft_gate serving; raft_gate serving; fail.yml",
    ),
    (
        ROTATION,
        "on_controller write; on_controller copy_key; on_controller seal_key; restart.yml; raft_keys_info; fail; "
        "on_controller file; restart.yml",
    ),
    ("steps/stop_and_start", "raft_data stopped; raft_data started"),
    ("tasks/before_host", "check_program.yml; yield.yml"),
    ("tasks/check_types", "list_mounts; holdfast_node planned"),
    ("tasks/fail", "find_logs; raft_host_info; fail"),
    ("tasks/form_cluster", "raft_bootstrap; raft_unseal; check_switchover; join.yml"),
    ("tasks/gate", "raft_gate dispensable; raw; contended_lock.yml"),
    ("tasks/hand_over", "yield.yml; check_mounts; plan_rollback; meta end_play"),
    ("tasks/install", "on_controller pki; on_controller seal_key; holdfast_node"),
    ("tasks/join", "raft_join; try_successor.yml; check_successors_again.yml; raft_peer"),
    ("tasks/load_data_key", "check_data_key; raft_data restarted; raft_unseal; raft_gate serving"),
    ("tasks/open_ports", "firewall_rules; port_check listen; port_check connect; port_check end; check_ports"),
    ("tasks/reboot", "reboot; serve.yml; holdfast_node; serve.yml"),
    (
        "tasks/restart",
        "set_fact _hf_backup_id; holdfast_node restarted; serve.yml; set_fact _hf_reason; holdfast_node previous; "
        "locate_rolled_back; serve.yml; fail.yml",
    ),
    ("tasks/restore/check_standbys", "preview_reseal preview; raft_host_info; warn_of_standbys"),
    ("tasks/restore/plan_repair", "raft_host_info; plan_repair"),
    ("tasks/restore/replace_keys", "on_controller write; on_controller write; on_controller copy_key"),
    ("tasks/restore/report", "require_token; show.yml"),
    ("tasks/rollback_snapshot", "on_controller file; raft_snapshot; report_rollback_snapshot"),
    ("tasks/serve", "raft_unseal; load_data_key.yml; raft_gate serving"),
    ("tasks/show", "show; show_with_logs.yml; fail"),
    ("tasks/show_with_logs", "raft_host_info; try_successor.yml; show"),
    ("tasks/update", "restart.yml; try_successor.yml"),
    ("tasks/yield", "gate.yml; raft_step_down; gate.yml"),
]


@pytest.mark.parametrize(("playbook", "order"), ORDERS, ids=[playbook for playbook, _order in ORDERS])
def test_checks_and_copies_come_before_the_steps_that_need_them(playbook, order):
    later_tasks = iter(tasks(playbook))
    for work in order.split("; "):
        assert any(does(entry, work) for entry in later_tasks), f"{work} is missing, or comes too early"


def test_every_rekey_is_checked_before_its_first_change():
    assert runs(task("rekey", "raft_rekey preview"), {})


def restart_events(items, directory, variables):
    """Yield the checks, restarts and hooks that the tasks run on one host, if none of them fails."""
    for entry in flattened(items, []):
        name, options = module(entry)
        events = []
        if name.endswith("_tasks") and options.endswith(".yml"):
            path = directory / options
            events = list(restart_events(yaml.load(path.read_text(), yaml.CSafeLoader), path.parent, variables))
        elif name == "include_tasks" and "holdfast_before_host" in options:
            events = ["hook"]
        elif name == "raft_gate":
            events = [options["state"]]
        elif does(entry, "wait_for_standby"):
            events = ["serving"]
        elif does(entry, "check_successors"):
            events = ["refusal" if evaluate(options.get("result", {}).get("is_last"), variables) else "warning"]
        elif restarts(entry):
            events = ["restart"]
        if events and runs(entry, variables):
            assert not {"ignore_errors", "failed_when", "run_once"} & set(entry)
            yield from events


def restarts(entry):
    name, options = module(entry)
    state = options.get("state") if isinstance(options, dict) else None
    return name == "reboot" or "restarted" in (state, entry["vars"].get("holdfast_node_state"))


def events_of_restarts(playbook, plan, options):
    """Return the events on one host for each play that restarts the servers in the plan's list."""
    usual_plan = {"handing_over": [], "members": ["n1", "n2", "n3"], "service": "", "restart_tasks": "restart"}
    usual_plan["voting_hosts"] = usual_plan["members"]
    variables = {"_hf_restart_lock": {}, "_hf_stepped": {}, **planned(**usual_plan | plan), **options}
    plays = [play for play in load(playbook) if "='restarting" in play.get("hosts", "")]
    assert plays
    assert all(play["serial"] == 1 and play["any_errors_fatal"] for play in plays)
    directory = (ROOT / "playbooks" / playbook).parent
    return [list(restart_events(play["tasks"], directory, variables)) for play in plays]


RESTARTS = [
    ("build", {}, {}),
    ("build", {"handing_over": ["n1"]}, {}),
    ("build", {}, {"holdfast_leave_sealed": True}),
    ("rolling_restart", {}, {}),
    ("rolling_restart", {"handing_over": ["n1"]}, {}),
    ("rolling_restart", {"service": "vault", "restart_tasks": "restart_service"}, {}),
    ("rolling_restart", {}, {"holdfast_reboot": True}),
    ("rolling_restart", {}, {"holdfast_before_host": "update.yml"}),
]


@pytest.mark.parametrize(
    ("playbook", "plan", "options"),
    [*RESTARTS, (ROTATION, {}, {}), ("steps/reload_standbys", {"restarts_all": False}, {})],
)
def test_a_server_restarts_alone_after_its_check_and_serves_before_the_next(playbook, plan, options):
    check = [] if playbook == "steps/reload_standbys" else ["dispensable"]  # A restore may remove the token.
    for events in events_of_restarts(playbook, plan, options):
        assert events[-3:] == [*check, "restart", "serving"]
        assert events.count("restart") == 1


@pytest.mark.parametrize(("playbook", "plan", "options"), RESTARTS)
def test_a_successor_that_is_still_unfit_stops_the_run_before_the_leader_yields(playbook, plan, options):
    successors = {"departing_leader": "n1", "retried_successors": ["n2"]}
    (events,) = events_of_restarts(playbook, plan | successors, options)
    assert events[0] == "refusal"


def test_no_restart_escapes_these_tests():
    files = {file for file in FILES for entry in tasks(file) if restarts(entry)}
    rolling_files = {"tasks/restart", "tasks/restart_service", "tasks/reboot", "steps/reload_standbys"}
    assert files == {*rolling_files, "tasks/load_data_key"}


@pytest.mark.parametrize(("is_due", "events"), [(True, ["dispensable", "restart", "serving"]), (False, [])])
def test_the_restart_for_the_data_key_has_its_own_check(is_due, events):
    variables = {"_hf_data_key": {"restarts": is_due}, "_hf_restart_lock": {}}
    assert list(restart_events(tasks("tasks/load_data_key"), ROOT / "playbooks/tasks", variables)) == events


@pytest.mark.parametrize(
    ("lock", "checks"),
    [({"rc": 0, "stdout": ""}, 1), ({"rc": 0, "stdout": "waited\r\n"}, 2), ({"unreachable": True}, 2)],
)
def test_the_restart_check_is_repeated_if_the_lock_took_time(lock, checks):
    """Another controller may have stopped a server meanwhile."""
    events = restart_events(tasks("tasks/gate"), ROOT / "playbooks/tasks", {"_hf_restart_lock": lock})
    assert list(events) == ["dispensable"] * checks
