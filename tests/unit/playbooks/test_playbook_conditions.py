# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the conditions and the order of the tasks that delete data, save keys or fail a run. No playbook is run."""

from __future__ import annotations

import pytest
import yaml
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._features.drill.report import VERDICTS, Report
from ansible_collections.holdfast.raft.tests.unit.playbooks.playbook_tasks import (
    FILES,
    JINJA,
    fails,
    flattened,
    holds,
    planned,
    task,
    tasks,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import all_checks_except


def test_no_task_that_can_be_skipped_replaces_the_plan():
    """Ansible registers a skipped result too.

    Later plays would then find no hosts in the plan, and the run would succeed without them.
    """
    every = [one for file in FILES for one in tasks(file)]
    assert [one["name"] for one in every if one.get("register") == "holdfast_plan" and one["when"]] == []


@pytest.mark.parametrize("verdict", VERDICTS)
def test_a_drill_succeeds_only_with_a_good_verdict(verdict):
    result = {"failed": not Report(verdict).is_good, "report": {"verdict": verdict}}
    variables = {**planned(drilling="n1"), "_hf_drill": result}
    assert not holds(task("drill", "Restore the snapshot")["failed_when"], variables), "the report is shown first"
    assert fails(task("drill", "Fail unless"), variables) is (verdict not in ("passed", "archive_only"))


def test_a_drill_without_a_report_fails_unless_it_was_skipped():
    assert holds(task("drill", "Restore the snapshot")["failed_when"], {"_hf_drill": {"failed": True}})
    assert not fails(task("drill", "Fail unless"), {**planned(drilling="n1"), "_hf_drill": {"skipped": True}})


@pytest.mark.parametrize("status", ["proven", "unproven", "wrong"])
def test_the_old_seal_key_is_kept_until_the_new_one_is_proven(status):
    until = task("steps/rotate_seal_key", "Wait until")["until"]
    assert holds(until, {"_hf_new_key": {"seal_key": {"status": status}}}) is (status == "proven")


KEPT, REMOVED = (
    {"_holdfast_node_seen": {"kept": "it belongs to another cluster"}},
    {"_holdfast_node_seen": {"kept": ""}},
)
ROTATION = "steps/rotate_seal_key"
GROUP = {**planned(group="holdfast"), "groups": {"holdfast": ["n1"]}}
LEAVING = {**planned(service="", removed=["n1"]), "_hf_reached": {}}


@pytest.mark.parametrize(
    ("playbook", "name", "good", "bad"),
    [
        ("migrate", "Refuse the move", {"_hf_reasons": []}, {"_hf_reasons": ["it differs"]}),
        ("migrate", "Fail if the run had to go back", planned(), planned(fault="it differs")),
        ("restore", "Fail, unless", {"_hf_restored": {}}, {"_hf_restored": {"msg": "timed out"}}),
        (
            "restore",
            "Fail, unless",
            {"_hf_restored": {"msg": "timed out", "opened": True}},
            {"_hf_restored": {"msg": "timed out"}},
        ),
        ("tasks/restore/report", "Fail if no token", planned(lost_token=False), planned(lost_token=True)),
        ("seal", "Fail if", {"_hf_report": {"fault": ""}}, {"_hf_report": {"fault": "n3 serves"}}),
        ("shrink", "Fail if a server was", planned(removal_error=""), planned(removal_error="n3 runs")),
        ("steps/check_standbys", "Fail if", planned(standby_error=""), planned(standby_error="n3 is stale")),
        ("tasks/contended_lock", "Refuse", {"_hf_restart_lock": {"rc": 1}}, {"_hf_restart_lock": {"rc": 75}}),
        ("status", "Fail when", {"_hf_summary": {"fault": ""}}, {"_hf_summary": {"fault": "n3 is sealed"}}),
        (ROTATION, "Keep the old key", {"_hf_new_key": {"failed": False}}, {"_hf_new_key": {"failed": True}}),
        (
            "tasks/show",
            "Fail when the stored keys",
            {"_hf_summary": {"key_fault": ""}},
            {"_hf_summary": {"key_fault": "wrong"}},
        ),
        (
            "rekey",
            "Fail if the stored keys",
            {"_hf_key_proof": {"key_fault": ""}},
            {"_hf_key_proof": {"key_fault": "wrong"}},
        ),
        (
            "decommission",
            "Stop if the stored keys",
            {"_hf_key_trial": {}},
            {"_hf_key_trial": {"failed": False, "msg": "wrong keys"}},
        ),
        ("clean", "Stop if a server", {**GROUP, **REMOVED}, {**GROUP, **KEPT}),
        ("clean", "Stop if a server", {**GROUP, **KEPT, "inventory_hostname": "retired"}, {**GROUP, **KEPT}),
        ("shrink", "Fail if a removed server", {**LEAVING, **REMOVED}, {**LEAVING, **KEPT}),
        (
            "shrink",
            "Fail if a removed server",
            {**LEAVING, **KEPT, "inventory_hostname": "retired"},
            {**LEAVING, **KEPT},
        ),
    ],
)
def test_a_fault_fails_the_run(playbook, name, good, bad):
    assert [fails(task(playbook, name), variables) for variables in (good, bad)] == [False, True]


RECOVERY = planned(
    stopping=["best", "other", "lost"],
    recovering=["best"],
    emptied=["other", "lost"],
    starting=["best", "other", "joined"],
    ours=["best"],
)


@pytest.mark.parametrize(
    ("name", "state", "hosts"),
    [
        ("Stop and disable", "stopped", ["best", "other", "lost"]),
        ("Copy the survivor's data", "copied", ["best"]),
        ("Move the data", "moved", ["other", "lost"]),
        ("Make the survivor", "recovered", ["best"]),
        ("Record that", "finished", ["best", "other", "joined"]),
    ],
)
def test_each_step_of_a_recovery_acts_on_its_own_hosts(name, state, hosts):
    found = task("recover_quorum", name)
    assert found["holdfast.raft.raft_data"]["state"] == state
    everybody = ("best", "other", "lost", "joined", "unreachable")
    assert [host for host in everybody if holds(found["when"], {**RECOVERY, "inventory_hostname": host})] == hosts


@pytest.mark.parametrize(
    ("playbook", "name", "variable"),
    [
        ("recover_quorum", "Read the Raft log", "_hf_data"),
        ("recover_quorum", "Stop and disable", "_hf_stopped"),
        ("recover_quorum", "Choose the survivor", "holdfast_plan"),
        ("recover_quorum", "Read the node IDs", "_hf_started"),
        ("recover_quorum", "Connect to the members", "_hf_started"),
        ("migrate", "Find the server", "_hf_data"),
        ("steps/stop_and_start", "Stop and disable", "_hf_stopped"),
        ("drill", "Find the hosts", "_hf_host"),
        ("restore", "Find a token that the restored", "holdfast_plan"),
    ],
)
def test_results_are_registered_under_the_names_that_the_plan_reads(playbook, name, variable):
    assert task(playbook, name)["register"] == variable


CHECK = {"ansible_check_mode": True}
REST = {"saved": [{}], "certified": [{}]}
OTHER_KEYS = planned(other_shares="/old.json")


@pytest.mark.parametrize(
    ("playbook", "name", "runs", "skips"),
    [
        ("drill", "End without", planned(no_drill="PostgreSQL"), planned(no_drill="")),
        ("clean", "Remove the tables", planned(in_database=True), planned(in_database=False)),
        ("clean", "Copy the keys", {"_hf_controller_files": REST}, {"_hf_controller_files": REST, **CHECK}),
        (
            "clean",
            "Remove the keys",
            {"_hf_controller_files": REST},
            {"_hf_controller_files": {**REST, "kept": "of another cluster"}},
        ),
        (
            "clean",
            "Remove the certificates",
            {"_hf_controller_files": REST},
            {"_hf_controller_files": {**REST, "kept": "of another cluster"}},
        ),
        ("decommission", "Save a last snapshot", {}, {"holdfast_backup": "false"}),
        (
            "decommission",
            "Try the keys",
            planned(in_database=False, leave_sealed=False),
            planned(in_database=False, leave_sealed=True),
        ),
        ("decommission", "Save the keys", {}, CHECK),
        ("restore", "Replace the stored keys", OTHER_KEYS, planned(other_shares="")),
        ("restore", "Replace the stored keys", OTHER_KEYS, {**OTHER_KEYS, **CHECK}),
        ("tasks/restore/replace_keys", "Save the key file", planned(replaces_keys=True), planned(replaces_keys=False)),
        ("restore", "Plan the repair", {"_hf_restored": {"opened": True}}, {"_hf_restored": {}}),
        ("steps/rejoin", "Move its data", planned(emptied=["n1"]), planned(emptied=["n2"], reopened=["n1"])),
        ("migrate", "Replace the stored keys", planned(keys_due=True), planned(keys_due=False)),
        (ROTATION, "Keep the current key", planned(resumed=False), planned(resumed=True)),
        (ROTATION, "Write the new key", planned(resumed=False), planned(resumed=True)),
        ("shrink", "Remove the node", LEAVING, {**LEAVING, **planned(service="bao")}),
        ("shrink", "Remove the node", LEAVING, {**LEAVING, "_hf_reached": {"unreachable": True}}),
        (
            "snapshot",
            "Save the snapshot",
            planned(in_database=False, can_save=True),
            planned(in_database=True, can_save=True),
        ),
        (
            "snapshot",
            "Save both tables",
            planned(in_database=True, can_save=True),
            planned(in_database=False, can_save=True),
        ),
    ],
)
def test_a_task_runs_only_when_it_is_due(playbook, name, runs, skips):
    assert [holds(task(playbook, name)["when"], variables) for variables in (runs, skips)] == [True, False]


@pytest.mark.parametrize(
    ("playbook", "name", "option", "on", "off"),
    [
        ("tasks/configure", "Apply", "allow_unmount", {"holdfast_confirm": "prod"}, {"holdfast_confirm": "test"}),
        ("tasks/configure", "Apply", "allow_unmount", {"holdfast_confirm": "prod"}, {}),
        ("recover_quorum", "Make the survivor", "ignore_quorum", {"holdfast_recover_despite_quorum": "true"}, {}),
        (
            "tasks/restore/fetch",
            "Fetch",
            "rebuilt",
            planned(source={"rebuilt": True}),
            planned(source={"rebuilt": False}),
        ),
        *(
            (
                "tasks/configure",
                "Apply",
                "allow_unmount",
                {"holdfast_confirm": "prod"},
                {"holdfast_confirm": "prod", **other_purpose},
            )
            for other_purpose in ({"_hf_rebuilt": True}, planned(name="prod", switchover="to zone b"))
        ),
        ("restore", "Restore", "leave_sealed", {"holdfast_leave_sealed": "true"}, {}),
        ("restore", "Restore", "convert", {"holdfast_convert": "true"}, {}),
        *(
            (playbook, name, option, planned(**{key: True}), planned(**{key: False}))
            for playbook, name, option, key in (
                ("restore", "Restore both", "force", "allows_newer_token"),
                ("tasks/check_differences", "Find the policies", "overridden", "accepts_differences"),
                ("tasks/check_differences", "Find the policies", "optional", "differences_optional"),
                ("tasks/check_program", "Find the policies", "overridden", "accepts_differences"),
                ("tasks/check_types", "List the mounts", "optional", "mounts_optional"),
            )
        ),
        ("restore", "Restore", "force", planned(forced=True), planned(forced=False)),
        ("restore", "Restore", "backup", planned(backup=True), planned(backup=False)),
        ("restore", "Restore", "take_over", {"_hf_take_over": True}, {"_hf_take_over": False}),
        (
            "restore",
            "Restore",
            "allow_newer_token",
            planned(allows_newer_token=True),
            planned(allows_newer_token=False, forced=True),
        ),
        *(
            (playbook, task, option, planned(overrides=[check]), planned(overrides=all_checks_except(check)))
            for playbook, task, option, check in (
                ("shrink", "Remove, one safe step", "force", "unhealthy_voters"),
                ("snapshot", "Save the snapshot", "force", "overwrite_file"),
                ("snapshot", "Save both tables", "force", "overwrite_file"),
                ("tasks/gate", "Wait until this server can restart", "allow_damage", "damaged_files"),
                ("rekey", "Run the rekey", "force", "running_rekey"),
                ("tasks/check_differences", "Find the policies", "accepts_possible", "possible_differences"),
                ("tasks/check_program", "Find the policies", "accepts_possible", "possible_differences"),
            )
        ),
    ],
)
def test_a_dangerous_option_follows_the_operators_choice(playbook, name, option, on, off):
    found = next(one for one in tasks(playbook) if one["name"].startswith(name))
    (options,) = [value for key, value in found.items() if key.startswith("holdfast.raft.")]
    template = JINJA.from_string(str(options[option]))
    assert [template.render({**planned(name="prod"), **variables}) for variables in (on, off)] == [True, False]


@pytest.mark.parametrize(
    ("playbook", "names"),
    [
        (
            "recover_quorum",
            "Plan and check; Stop and disable; Choose the survivor; Copy the survivor; Move the data; Make the "
            "survivor; Compare the membership; Join the other; Check that every; Save a snapshot; Record that",
        ),
        (
            "migrate",
            "Plan and check; Refuse the move; Start the servers; Create the canaries; Stop the old; Convert and "
            "restore; Restart servers; Unseal the new; Replace the stored; Compare the two; Choose the new servers; "
            "Join the servers; Stop the new; Release the old; Start the old; Remove the canaries; Fail if the run",
        ),
        ("restore", "Restore both; Replace the stored keys; Plan the repair; Repair the followers; Report the result"),
        (
            "clean",
            "Find out which; Remove the tables; Remove the node; Stop if a server; Check that no; Copy the keys; "
            "Remove the keys",
        ),
        ("decommission", "Save a last; Try the keys; Stop if the stored; Save the keys; Remove everything"),
        (
            "tasks/restore/replace_keys",
            "Save the key file; Save the command's; Keep the keys that are valid from now on, in",
        ),
        ("rekey", "Refuse a rekey; Create the dir; Replace the seal key; Run the rekey; Prove the new keys; Fail if"),
        (
            ROTATION,
            "Save the old key; Keep the current key; Write the new key; Wait until; Keep the old key; Remove the old "
            "key",
        ),
        ("recover_quorum", "Stop the old members; Open and check the ports; Keep the lost hosts; Start the managed"),
        ("shrink", "Determine the members; Remove, one safe step; Remove the node"),
        ("snapshot", "Save the snapshot; Save both tables; Read the outcome; Remove the snapshots"),
        (
            "build",
            "Plan and check; Open and check; Manage the CA; Generate the static; Install, configure; Initialize the "
            "first; Unseal the members; Check whether the votes; Join the servers; Restart the server once; Check the"
            " differences; Check the types; Save the snapshot; Check the successors; Wait until this; Restart this; "
            "Try what; Roll back; Prune; Enable the audit; Apply; Schedule; Read the cluster's",
        ),
        (
            "rolling_restart",
            "Plan and check; Check a program; Check the successors; Check that this; Run the restart check; Let a "
            "server; Prepare the host; Restart the server; Reboot; Run the tasks; Try what; Roll back; Read the "
            "cluster's",
        ),
        (
            "steps/plan",
            "Inspect the hosts; Inspect the service; Plan and check; Try the seal; Refuse a restart; Check that the "
            "standbys; Check the differences; Check the types; Save the snapshot",
        ),
        ("upgrade", "Refuse another; Refuse a token; Save a snapshot; Install the new; Enable the data format"),
        ("rotate_certificates", "Check that the token; Issue and load; Rotate the cluster"),
        ("renew_certificates", "Issue; Load"),
        ("migrate", "Give the old; Find the server; Plan and check"),
        ("rebuild", "Build an empty; Return to the plan; Check that the cluster is"),
        ("recover_quorum", "Read the Raft log; Inspect; Plan and check; Join the other; Connect; Check that every"),
        ("shrink", "Remove the node; Fail if a removed"),
        ("status", "Inspect; Show; Fail when"),
        ("steps/check_result", "Wait until; Show the changes"),
        ("tasks/show", "Read the state; Add what; Fail when"),
        ("../roles/holdfast_node/tasks/main", "Manage; Set holdfast_node_restart_pending"),
        ("tasks/reboot", "Reboot; Reinstall; Bring it back into service after"),
        ("tasks/restore/check_standbys", "Find; Inspect; Warn"),
        ("tasks/restore/plan_repair", "Inspect; Plan"),
        ("tasks/restore/report", "Read the cluster's; Fail if"),
        ("tasks/rollback_snapshot", "Create; Save a snapshot; Warn"),
        ("tasks/show_with_logs", "Read the logs; Try what; Read the state"),
        (
            "rebuild",
            "Look for data; Check that the old; Fetch; Try the saved; Remove the files; Keep the snapshot jobs; Load "
            "the data; Check the standbys; Build an empty; Check that the cluster is; Keep them; Restore the "
            "snapshot; Prove the saved; Record the new; Remove the temporary; Check the rebuilt",
        ),
        (
            "restore",
            "Fetch; Prepare; Name the backup; Finish the unsealing; Check that the standbys; Restore; Fail, unless; "
            "Repair the followers; Keep the history; Give the members; Load the restored; Report the result; Run the "
            "snapshot job; Check the standbys",
        ),
        ("rekey", "Fail if; Run the snapshot job"),
        (
            "migrate",
            "Try the old; Refuse the move; Prepare the controller; Replace the stored; Fail if the run; Find a token;"
            " Run the snapshot job; Read the cluster's",
        ),
        (
            "recover_quorum",
            "Install and configure; Keep the snapshot jobs; Make the survivor; Start the unmanaged; Unseal; Check "
            "that every; Record the new; Save a snapshot; Close the cluster port; Schedule; Read the recovered",
        ),
        (
            "shrink",
            "Try what; Refuse a successor; Remove, one; Stop the scheduled; Stop and disable; Fail if a removed; "
            "Close the server's; Keep the error; Seal the removed; Prune; Read the cluster's; Fail if a server was",
        ),
        ("clean", "Remove the tables; Stop the scheduled; Stop if a server; Close the server's"),
        ("steps/check_successors", "Try what; Refuse"),
        ("steps/rejoin", "Stop; Move its data; Start; Unseal; Remove the members; Join"),
        ("steps/reload_standbys", "Seal and unseal; Inspect; Choose; Restart; Unseal; Wait"),
        ("steps/roll_back", "Restart; Find; Unseal; Wait for the key; Wait until; Fail"),
        ("steps/stop_and_start", "Stop; Start"),
        ("tasks/before_host", "Run the tasks; Check a program; Repeat"),
        ("tasks/check_types", "List; Ask"),
        ("tasks/fail", "Find; Read; Report"),
        ("tasks/gate", "Wait until; Take; Check a restart lock"),
        ("tasks/hand_over", "Run the restart check; Check that; Find out; Leave"),
        ("tasks/join", "Let every; Try what; Check the successors; Wait until"),
        ("tasks/load_data_key", "Check whether; Restart; Unseal; Wait"),
        ("tasks/open_ports", "Open; Listen; Connect; Stop listening; Check"),
        (
            "tasks/restart",
            "Name the backup; Restart; Remember; Roll back; Find; Bring it back into service after; Fail",
        ),
        ("tasks/serve", "Unseal; Let a server; Wait"),
        ("tasks/yield", "Run the restart check; Move; Take"),
    ],
)
def test_checks_and_copies_come_before_the_steps_that_need_them(playbook, names):
    places = [tasks(playbook).index(task(playbook, name)) for name in names.split("; ")]
    assert places == sorted(places)


def test_every_rekey_is_checked_before_its_first_change():
    check = task("rekey", "Refuse a rekey")
    assert (check["when"], check["check_mode"]) == ([], True)


def restart_events(items, directory, variables):
    """Yield the checks, restarts and hooks that the tasks run on one host, if none of them fails."""
    for item in flattened(items, []):
        file = item.get("ansible.builtin.import_tasks") or item.get("ansible.builtin.include_tasks")
        if file and "holdfast_before_host" in file:
            events = ["hook"]
        elif file and file.endswith(".yml"):
            path = directory / JINJA.from_string(file).render(variables)
            events = list(restart_events(yaml.load(path.read_text(), yaml.CSafeLoader), path.parent, variables))
        elif "holdfast.raft.raft_gate" in item:
            events = [item["holdfast.raft.raft_gate"]["state"]]
        elif "holdfast.raft.standby_reload" in item:
            events = ["serving"]
        else:
            events = ["restart"] if "ansible.builtin.reboot" in item or "state': 'restarted'" in str(item) else []
        if events and holds(item["when"], variables):
            assert not {"ignore_errors", "failed_when", "run_once"} & set(item)
            yield from events


@pytest.mark.parametrize(
    ("playbook", "plan", "options"),
    [
        ("build", {}, {}),
        ("build", {"handing_over": ["n1"]}, {}),
        ("build", {}, {"_hf_leave_sealed": True}),
        ("rolling_restart", {}, {}),
        ("rolling_restart", {"handing_over": ["n1"]}, {}),
        ("rolling_restart", {"service": "vault", "restart_tasks": "restart_service"}, {}),
        ("rolling_restart", {}, {"_hf_reboot": True}),
        ("rolling_restart", {}, {"holdfast_before_host": "update.yml"}),
        (ROTATION, {}, {}),
        ("steps/reload_standbys", {"restarts_all": False}, {}),
    ],
)
def test_a_server_restarts_alone_after_its_check_and_serves_before_the_next(playbook, plan, options):
    usual_plan = {"handing_over": [], "members": ["n1", "n2", "n3"], "service": "", "restart_tasks": "restart"}
    variables = {"_hf_reboot": False, "_hf_restart_lock": {}, "_hf_stepped": {}, **planned(**usual_plan | plan)}
    path = ROOT / f"playbooks/{playbook}.yml"
    plays = [play for play in yaml.load(path.read_text(), yaml.CSafeLoader) if "='restarting" in play.get("hosts", "")]
    assert plays
    for play in plays:
        assert (play["serial"], play["any_errors_fatal"]) == (1, True)
        events = list(restart_events(play["tasks"], path.parent, variables | options))
        check = [] if playbook == "steps/reload_standbys" else ["dispensable"]  # A restore may remove the token.
        assert events[-3:] == [*check, "restart", "serving"]


@pytest.mark.parametrize(("restarts", "events"), [(True, ["dispensable", "restart", "serving"]), (False, [])])
def test_the_restart_for_the_data_key_has_its_own_check(restarts, events):
    variables = {"_hf_data_key": {"restarts": restarts}, "_hf_restart_lock": {}}
    assert list(restart_events(tasks("tasks/load_data_key"), ROOT / "playbooks/tasks", variables)) == events


def test_a_build_loads_the_data_key_before_it_can_move_the_leadership():
    plays = yaml.load((ROOT / "playbooks/build.yml").read_text(), yaml.CSafeLoader)
    keys = [play.get("hosts", "").partition("planned='")[2].partition("'")[0] for play in plays]
    assert keys.index("unsettled") < keys.index("returning") < keys.index("restarting")
    assert plays[keys.index("returning")]["serial"] == 1


@pytest.mark.parametrize(
    ("lock", "checks"),
    [({"rc": 0, "stdout": ""}, 1), ({"rc": 0, "stdout": "waited\r\n"}, 2), ({"unreachable": True}, 2)],
)
def test_the_restart_check_is_repeated_if_the_lock_took_time(lock, checks):
    """Another controller may have stopped a server meanwhile."""
    events = restart_events(tasks("tasks/gate"), ROOT / "playbooks/tasks", {"_hf_restart_lock": lock})
    assert list(events) == ["dispensable"] * checks
