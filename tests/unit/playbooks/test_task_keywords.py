# SPDX-License-Identifier: GPL-3.0-or-later
"""Rules for the keywords and options that make a task safe. They also apply to tasks that are added later."""

from __future__ import annotations

import functools
import posixpath
import re

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.overrides import CHECKS
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.role import role_options
from ansible_collections.holdfast.raft.tests.unit.playbooks.playbook_tasks import (
    FILES,
    does,
    evaluate,
    flattened,
    holds,
    inherited,
    load,
    module,
    planned,
    task,
    tasks,
)

HOST_MODULES = {
    "adoption_info",
    "firewall_rules",
    "holdfast_node",
    "port_check",
    "reboot",
    "raw",
    "snapshot_fetch",
    "snapshot_job",
    "snapshot_list",
    "systemd_service",
}
NODE_ROLE = "../roles/holdfast_node/tasks/server"
PKI_ROLE = "../roles/holdfast_pki/tasks/main"


def with_imports(file, outer):
    """Yield a file's tasks and those of its task files."""
    for own in tasks(file):
        entry = {**inherited(outer), **own}
        name, options = module(entry)
        if name.endswith("_tasks") and options.endswith(".yml"):
            path = posixpath.normpath(posixpath.join(posixpath.dirname(file), options))
            yield from with_imports(path.removesuffix(".yml"), entry)
        else:
            yield name, options, entry


@functools.cache
def all_tasks():
    files = [file for file in FILES if not file.startswith("tasks/")]
    return [one for file in (*files, NODE_ROLE, PKI_ROLE) for one in with_imports(file, {})]


def plays():
    return [play for file in FILES for play in load(file) if "hosts" in play]


def works_on_host(name, options):
    return name in HOST_MODULES or "location" in options


def test_a_preview_runs_in_check_mode_and_nothing_else_does():
    """A task that hides its changes must make none. Any other would report work that it has not done."""
    for name, _options, entry in all_tasks():
        is_preview = entry.get("changed_when") is False and name not in ("on_controller", "raw")
        # Outside check mode, raft_keys_info starts a rekey attempt.
        assert entry.get("check_mode", False) is (is_preview or name == "raft_keys_info"), entry["name"]


@pytest.mark.parametrize(
    ("file", "name"), [("restore", "raft_snapshot"), ("restore", "raft_dump"), ("rekey", "raft_rekey")]
)
def test_a_change_that_cannot_be_undone_is_previewed_and_then_made_once(file, name):
    preview, change = [entry for entry in tasks(file) if module(entry)[0] == name]
    assert (preview.get("check_mode"), change.get("check_mode")) == (True, None)
    assert module(preview) == module(change)


def test_a_task_that_handles_keys_as_text_is_not_logged():
    for name, options, entry in all_tasks():
        handles_keys = name == "on_controller" and re.search(r"shares_command|\.stdout", str(options))
        if handles_keys or name == "adoption_info":
            assert entry.get("no_log") is True, entry["name"]


def test_only_work_on_a_host_uses_become_and_the_inventory_decides():
    """Local clusters need no privileges, so their tests would not notice."""
    for name, options, entry in all_tasks():
        if works_on_host(name, options):
            assert re.fullmatch(r"(?s)\{\{ (lookup\(.*?\))?\S+become\b.*\}\}", str(entry.get("become"))), entry["name"]
        else:
            assert not entry.get("become"), entry["name"]


def test_hosts_never_work_on_the_whole_cluster_or_the_controller_in_parallel():
    """Three hosts would otherwise make three seal keys, rekeys or restores."""
    for name, options, entry in all_tasks():
        is_for_one_server = works_on_host(name, options) or "_hf_member" in str(options)
        is_shared = name in ("migration_step", "snapshot_fetch") or not is_for_one_server
        if f"holdfast.raft.{name}" in entry and is_shared:
            has_one_host = "planned='saving_" in entry.get("hosts", "") or "inventory_hostname ==" in str(entry["when"])
            takes_turns = 1 in (entry.get("serial"), entry.get("throttle"))
            assert entry.get("run_once") or has_one_host or takes_turns, entry["name"]
        elif is_for_one_server:
            assert not entry.get("run_once"), entry["name"]


def check_reaches_all_hosts(entries, directory):
    """Check the tasks of a play that runs once, and return whether any of them inspects the hosts."""
    inspects_any = False
    for entry in entries:
        name, options = module(entry)
        inspects = name == "raft_host_info"
        if name.endswith("_tasks"):
            path = posixpath.normpath(posixpath.join(directory, options))
            inspects = check_reaches_all_hosts(tasks(path.removesuffix(".yml")), posixpath.dirname(path))
        if inspects and name != "import_tasks":
            assert entry.get("run_once") is False, entry["name"]
        inspects_any |= inspects
    return inspects_any


@pytest.mark.parametrize("file", ["restore", "migrate"])
def test_a_play_that_runs_once_still_inspects_every_host(file):
    """The task and each include above it must switch run_once off."""
    assert check_reaches_all_hosts(flattened([play for play in load(file) if play.get("run_once")], []), "")


def test_each_variable_that_a_playbook_gives_the_role_reaches_its_option():
    calls = [entry for _name, _options, entry in all_tasks() if does(entry, "holdfast_node")]
    variables = {variable for entry in calls for variable in entry["vars"]}
    options = {variable: variable.lstrip("_").removeprefix("holdfast_node_") for variable in variables}
    assert "backup_id" in options.values()
    for variable, option in options.items():
        if option in role_options.VARIABLES:
            arguments = role_options.of_variables({"inventory_hostname": "n1", variable: "given"})
            assert arguments[option] == "given", variable


def test_the_key_of_the_ca_stays_on_the_controller():
    assert task(PKI_ROLE, "holdfast_pki")["delegate_to"] == "localhost"


def test_servers_join_one_at_a_time_unless_the_plan_allows_more():
    throttle = task("tasks/join", "raft_join")["throttle"]
    assert [evaluate(throttle, plan) for plan in (planned(), planned(joins_at_once=True))] == [1, 0]


def test_every_restart_is_in_a_play_that_takes_one_host_at_a_time():
    for name, options, entry in all_tasks():
        if name == "reboot" or re.search(r"state': '(restarted|previous)'", str([options, entry.get("vars")])):
            assert entry.get("serial") == 1, entry["name"]


def test_a_failure_on_one_host_stops_all_hosts():
    """The exceptions clean up, manage snapshot jobs, or read hosts that may be lost."""
    schedule = load("snapshot_schedule")[0]
    for play in plays():
        goes_on = re.search(r"planned='(pruning|scheduled|wiped)'", play["hosts"]) or play == schedule
        only_reads = all(entry.get("ignore_unreachable") for entry in play["tasks"])
        assert play.get("any_errors_fatal", False) is not bool(goes_on or only_reads), play["name"]
        assert play["strategy"] == "linear", "other strategies ignore run_once and any_errors_fatal"


def test_a_serial_play_that_must_end_after_a_lost_host_checks_that_first():
    for play in plays():
        if "serial" in play and "max_fail_percentage" in play:
            assert module(play["tasks"][0])[1].removeprefix("../") == "tasks/check_earlier_hosts.yml", play["name"]


def test_a_task_that_ignores_a_lost_host_leaves_all_errors_to_a_later_one():
    for _name, _options, entry in all_tasks():
        if entry.get("ignore_unreachable"):
            assert entry.get("failed_when") is False or entry.get("ignore_errors"), entry["name"]


def test_the_restart_lock_is_on_the_leader_whose_loss_does_not_end_the_play_silently():
    lock = task("tasks/gate", "raw")
    variables = {**planned(host_of={"id2": "n2"}), "_hf_gate": {"leader": "id2"}}
    assert evaluate(lock["delegate_to"], variables, lock) == "n2"
    assert (lock["ignore_unreachable"], lock["any_errors_fatal"]) == (True, False)


def rescues(entries):
    for entry in entries:
        if "rescue" in entry:
            yield entry
        for section in ("tasks", "block", "rescue", "always"):
            yield from rescues(entry.get(section, ()))


def test_no_rescue_turns_a_failure_into_success():
    """It fails itself, or leaves the failure to a later play."""
    for file in FILES:
        for block in rescues(load(file)):
            assert re.search(r"fail\.yml|builtin\.fail|end_play|_hf_wipe_failure", str(block["rescue"][-1])), block[
                "name"
            ]


# The options that lift a refusal, each with the override, variable or key of the plan that may set it.
DANGEROUS = re.compile(r"force|take_over|convert|partial|overridden|optional|rebuilt|(allow|accepts|ignore)_\w+")
CONSENTS = {
    "allow_damage": "damaged_files",
    "allow_ephemeral": "holdfast_allow_ephemeral",
    "allow_missing_plugins": "missing_plugins",
    "allow_newer_token": "allows_newer_token",
    "allow_older_version": "older_version",
    "allow_unmount": "holdfast_confirm",
    "convert": "holdfast_convert",
    "ignore_quorum": "holdfast_recover_despite_quorum",
    "partial": "holdfast_partial",
    "rebuilt": "rebuilt",
    "take_over": "holdfast_take_over",
    "holdfast_pki allow_ephemeral": "holdfast_pki_allow_ephemeral",
    "raft_dump force restored": "allows_newer_token",
    "raft_dump force": "overwrite_file",
    "raft_peer force": "unhealthy_voters",
    "raft_rekey force": "running_rekey",
    "raft_snapshot force restored": "allows_other_keys",
    "raft_snapshot force": "overwrite_file",
}


def with_consents(consents):
    """Return the variables of a run in which the operator has agreed to exactly these risks."""
    flags = {name: name in consents for name in CONSENTS.values()}
    plan = {**flags, "name": "prod", "overrides": [name for name in CHECKS if name in consents]}
    plan["source"] = {"rebuilt": flags["rebuilt"]}
    plan["new_cluster"] = {"allow_ephemeral": flags["holdfast_allow_ephemeral"]}
    variables = {name: True for name in consents if name.startswith("holdfast_")}
    variables["holdfast_pki_allow_ephemeral"] = flags["holdfast_pki_allow_ephemeral"]  # A role has defaults.
    if flags["holdfast_confirm"]:
        variables["holdfast_confirm"] = "prod"
    return {**variables, "holdfast_plan": plan}


def test_a_dangerous_option_is_set_by_its_own_consent_and_by_no_other():
    unused = set(CONSENTS)
    for name, options, entry in all_tasks():
        for option in filter(DANGEROUS.fullmatch, options if isinstance(options, dict) else ()):
            keys = [f"{name} {option} {options.get('state')}", f"{name} {option}", option]
            key = next((key for key in keys if key in CONSENTS), None)
            assert key, f"{entry['name']}: add {option} to CONSENTS"
            unused.discard(key)
            all_others = {*CHECKS, *CONSENTS.values()} - {CONSENTS[key]}
            for consents, is_set in (((), False), (all_others, False), ([CONSENTS[key]], True)):
                assert evaluate(options[option], with_consents(consents), entry) is is_set, f"{entry['name']}: {option}"
    assert not unused


@pytest.mark.parametrize(
    "variables", [{"holdfast_confirm": "test"}, {"_hf_rebuilt": True}, planned(name="prod", switchover="to zone b")]
)
def test_a_confirmation_for_something_else_removes_no_mount(variables):
    template = module(task("tasks/configure", "api_objects"))[1]["allow_unmount"]
    assert evaluate(template, {**with_consents(["holdfast_confirm"]), **variables}) is False


@pytest.mark.parametrize("is_wanted", [True, False])
def test_a_restore_saves_a_backup_and_unseals_unless_the_operator_declines(is_wanted):
    options = module(task("restore", "raft_snapshot real"))[1]
    variables = {**planned(backup=is_wanted), "holdfast_leave_sealed": not is_wanted}
    assert evaluate(options["backup"], variables) is is_wanted
    assert evaluate(options["leave_sealed"], variables) is not is_wanted


def test_new_directories_on_the_controller_are_private():
    files = [options["file"] for name, options, _entry in all_tasks() if name == "on_controller" and "file" in options]
    assert {file.get("mode") for file in files if file["state"] == "directory"} == {"0700"}


def test_only_a_rotation_overwrites_the_seal_key():
    writers = [entry for _name, options, entry in all_tasks() if "seal_key" in options and "force" in str(options)]
    assert ["planned='rotating'" in entry["hosts"] for entry in writers] == [True]


@pytest.mark.parametrize("file", ["decommission", "tasks/restore/replace_keys"])
def test_saved_keys_do_not_overwrite_earlier_ones(file):
    writers = [entry for entry in tasks(file) if does(entry, "on_controller write")]
    assert {module(entry)[1]["write"].get("backup") for entry in writers} == {True}


@pytest.mark.parametrize(
    ("file", "work", "settings"),
    [
        # Without these, keys or data would not be saved, or not be encrypted for their holders.
        ("tasks/form_cluster", "raft_bootstrap", "pgp_key_files share_dir peers"),
        ("tasks/form_cluster", "raft_unseal", "old_keys_dir"),
        ("unseal", "raft_unseal", "old_keys_dir"),
        ("tasks/serve", "raft_unseal", "old_keys_dir"),
        ("rekey", "raft_rekey real", "pgp_key_files share_dir backup_dir members"),
        ("restore", "raft_snapshot real restored", "backup_dir backup_name first_backup"),
        ("restore", "raft_dump real restored", "backup_dir backup_name"),
        ("rebuild", "restore.yml", "_hf_replaced _hf_history"),
        ("rebuild", "build.yml _hf_rebuilt", "_hf_history"),
        ("restore", "schedule.yml", "_hf_snapshot_now _hf_history"),
        ("rekey", "schedule.yml", "_hf_snapshot_now"),
        ("migrate", "schedule.yml", "_hf_snapshot_now"),
        ("recover_quorum", "schedule.yml", "_hf_history"),
        ("tasks/schedule", "snapshot_job", "state snapshot_now history"),
        ("tasks/restore/fetch", "snapshot_fetch", "cluster_id lineage delegate_to"),
        # Without these, a member would be locked out, get a vote, or be rolled back to data that it cannot use.
        ("tasks/open_ports", "firewall_rules", "keep"),
        ("tasks/prune_rules", "firewall_rules pruned", "keep"),
        ("tasks/join", "raft_join", "non_voter keep_role"),
        ("tasks/join", "raft_peer", "non_voters"),
        ("restore", "raft_peer", "non_voters"),
        ("tasks/restart", "holdfast_node restarted", "holdfast_node_way_back _holdfast_node_backup_id"),
        ("tasks/restart", "holdfast_node previous", "holdfast_node_way_back _holdfast_node_backup_id"),
    ],
)
def test_a_task_passes_the_optional_settings_that_protect_the_cluster(file, work, settings):
    entry = task(file, work)
    options = module(entry)[1]
    values = {**entry, **entry["vars"], **(options if isinstance(options, dict) else {})}
    assert [name for name in settings.split() if not values.get(name)] == []


def test_no_playbook_lets_an_empty_server_replace_a_voter():
    assert "replace" not in module(task("tasks/join", "raft_join"))[1]


def test_a_new_seal_key_is_protected_like_the_key_file():
    template = module(task("tasks/install", "on_controller seal_key"))[1]["seal_key"]["like"]
    assert evaluate(template, planned(api={"shares_file": "/keys.json"})) == "/keys.json"


@pytest.mark.parametrize(
    ("file", "work", "variable", "plan", "value"),
    [
        ("tasks/install", "holdfast_node", "holdfast_node_restart", {"restarting_at_once": ["n1"]}, True),
        ("tasks/install", "holdfast_node", "holdfast_node_restart", {"restarting_at_once": ["n2"]}, False),
        ("recover_quorum", "holdfast_node starting", "holdfast_node_restart", {}, False),
        ("recover_quorum", "prune_rules.yml _hf_must_prune", "_hf_must_prune", {"overrides": []}, True),
        ("clean", "holdfast_node", "holdfast_node_remove_only", {}, "cluster"),
        ("shrink", "holdfast_node", "holdfast_node_remove_only", {"leaving_hosts": ["n1"]}, "removed"),
        ("shrink", "holdfast_node", "holdfast_node_remove_only", {"leaving_hosts": []}, "left"),
    ],
)
def test_an_import_gets_the_limits_of_the_plan(file, work, variable, plan, value):
    assert evaluate(task(file, work)["vars"][variable], planned(**plan)) == value


@pytest.mark.parametrize(
    ("file", "work", "state"),
    [
        ("policies", "snapshot_token checked", "checked"),
        ("tasks/fork_history", "snapshot_job", "forked"),
        ("tasks/close_ports", "firewall_rules", "absent"),
        ("tasks/unschedule", "snapshot_job", "absent"),
        ("clean", "raft_dump", "absent"),
    ],
)
def test_a_task_does_not_fall_back_to_a_state_that_installs_or_saves(file, work, state):
    entry = task(file, work)
    assert module(entry)[1].get("state") == state


def test_a_restore_seals_no_standby_before_the_keys_are_stored():
    assert module(task("restore", "raft_snapshot real"))[1]["reseal_standbys"] is False


@pytest.mark.parametrize(
    ("file", "work", "details", "stops"),
    [
        # The data has changed, so the keys must still be stored.
        ("restore", "raft_snapshot real", {"changed": True}, False),
        ("restore", "raft_snapshot real", {"changed": False}, True),
        ("restore", "raft_peer", {}, False),
        ("seal", "raft_seal", {}, False),
        # The run may be a repair of a cluster without a leader.
        ("steps/roll_back", "raft_gate serving", {}, False),
        ("tasks/rollback_snapshot", "raft_snapshot", {}, False),
        ("tasks/rollback_snapshot", "on_controller file", {}, False),
        ("tasks/check_policies", "raft_upgrade", {"status": 403}, False),
        *(
            (file, work, details, stops)
            for file, work in (("upgrade", "raft_upgrade preview"), ("rotate_certificates", "raft_tls preview"))
            for details, stops in (({"status": 403}, True), ({"missing": "token"}, True), ({"status": 503}, False))
        ),
    ],
)
def test_a_failure_stops_the_run_unless_the_next_tasks_are_needed(file, work, details, stops):
    outcomes = set()
    for entry in tasks(file):
        if does(entry, work):
            result = {entry.get("register", "unregistered"): {"failed": True, **details}}
            outcomes.add(holds(entry.get("failed_when", True), result, entry))
    assert outcomes == {stops}
