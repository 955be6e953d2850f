# SPDX-License-Identifier: GPL-3.0-or-later
"""Rules for the keywords and options that make a task safe. They also apply to tasks that are added later."""

from __future__ import annotations

import functools
import posixpath
import re

import pytest

from ansible_collections.holdfast.raft.tests.unit.playbooks.playbook_tasks import (
    FILES,
    JINJA,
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
            assert re.fullmatch(r"\{\{ \S+become\b.*\}\}", str(entry.get("become"))), entry["name"]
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


@pytest.mark.parametrize("option", ["state", "restart", "remove_only", "way_back", "backup_id", "non_voter"])
def test_the_role_passes_on_what_the_playbooks_ask_for(option):
    (entry,) = tasks(NODE_ROLE)
    assert f"holdfast_node_{option}" in module(entry)[1][option]


def test_the_key_of_the_ca_stays_on_the_controller():
    assert task(PKI_ROLE, "Manage")["delegate_to"] == "localhost"


def test_servers_join_one_at_a_time_unless_the_plan_allows_more():
    throttle = JINJA.from_string(task("tasks/join", "Let every")["throttle"])
    assert [throttle.render(plan) for plan in (planned(), planned(joins_at_once=True))] == [1, 0]


def test_every_restart_is_in_a_play_that_takes_one_host_at_a_time():
    for name, options, entry in all_tasks():
        if name == "reboot" or re.search(r"state': '(restarted|previous)'", str([options, entry.get("vars")])):
            assert entry.get("serial") == 1, entry["name"]


def test_a_failure_on_one_host_stops_all_hosts():
    """The exceptions clean up, manage snapshot jobs, or read hosts that may be lost."""
    for play in plays():
        goes_on = (
            re.search(r"planned='(pruning|scheduled|wiped)'", play["hosts"]) or play["name"] == "Schedule snapshots"
        )
        only_reads = all(entry.get("ignore_unreachable") for entry in play["tasks"])
        assert play.get("any_errors_fatal", False) is not bool(goes_on or only_reads), play["name"]
        assert play["strategy"] == "linear", "other strategies ignore run_once and any_errors_fatal"


def test_a_serial_play_that_must_end_after_a_lost_host_checks_that_first():
    for play in plays():
        if "serial" in play and "max_fail_percentage" in play:
            assert module(play["tasks"][0])[1] == "tasks/check_earlier_hosts.yml", play["name"]


def test_a_task_that_ignores_a_lost_host_leaves_all_errors_to_a_later_one():
    for _name, _options, entry in all_tasks():
        if entry.get("ignore_unreachable"):
            assert entry.get("failed_when") is False or entry.get("ignore_errors"), entry["name"]


def test_the_restart_lock_is_on_the_leader_whose_loss_does_not_end_the_play_silently():
    lock = task("tasks/gate", "Take")
    assert "_hf_leader_host" in lock["delegate_to"]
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


def test_only_the_operator_allows_keys_and_backups_on_a_disk_that_vanishes():
    for _name, options, entry in all_tasks():
        if "allow_ephemeral" in options:
            assert re.fullmatch(r"\{\{ \S+allow_ephemeral \}\}", str(options["allow_ephemeral"])), entry["name"]


def test_new_directories_on_the_controller_are_private():
    files = [options["file"] for name, options, _entry in all_tasks() if name == "on_controller" and "file" in options]
    assert {file.get("mode") for file in files if file["state"] == "directory"} == {"0700"}


def test_only_a_rotation_overwrites_the_seal_key():
    writers = [entry for _name, options, entry in all_tasks() if "seal_key" in options and "force" in str(options)]
    assert ["planned='rotating'" in entry["hosts"] for entry in writers] == [True]


@pytest.mark.parametrize(
    ("file", "name"),
    [
        ("decommission", "Save the keys"),
        ("tasks/restore/replace_keys", "Save the key file"),
        ("tasks/restore/replace_keys", "Save the command's"),
    ],
)
def test_saved_keys_do_not_overwrite_earlier_ones(file, name):
    assert module(task(file, name))[1]["write"]["backup"] is True


# The defaults would install a server that is to be inspected, or save a snapshot that is to be restored.
STATES = {
    "planned": [
        "steps/plan: Inspect the hosts",
        "recover_quorum: Inspect",
        "rebuild: Check the hosts",
        "tasks/check_types: Ask",
    ],
    "checked": ["decommission: Try the keys", "policies: Warn if"],
    "configured": ["recover_quorum: Install"],
    "renewed": ["renew_certificates: Load"],
    "previous": ["steps/roll_back: Restart", "tasks/restart: Roll back"],
    "restored": ["restore: Restore", "restore: Restore both"],
    "stopped": [
        "recover_quorum: Stop the old",
        "shrink: Stop and disable",
        "steps/rejoin: Stop",
        "steps/stop_and_start: Stop",
    ],
    "started": ["recover_quorum: Start the unmanaged", "steps/rejoin: Start", "steps/stop_and_start: Start"],
    "serving": ["steps/roll_back: Wait for the key", "steps/roll_back: Wait until"],
    "moved": ["steps/rejoin: Move"],
    "forked": ["tasks/fork_history: Tell"],
    "pruned": ["tasks/prune_rules: Remove"],
    "absent": [
        "clean: Remove the tables",
        "clean: Remove the node",
        "shrink: Remove, one",
        "shrink: Remove the node",
        "steps/rejoin: Remove",
        "tasks/close_ports: Remove",
        "tasks/unschedule: Remove",
    ],
}


@pytest.mark.parametrize(("state", "place"), [(state, place) for state, places in STATES.items() for place in places])
def test_a_task_asks_for_the_state_that_its_name_promises(state, place):
    entry = task(*place.split(": "))
    assert (module(entry)[1].get("state") or entry["vars"]["holdfast_node_state"]) == state


@pytest.mark.parametrize(
    ("file", "name", "settings"),
    [
        # Without these, keys or data would not be saved, or not be encrypted for their holders.
        ("build", "Initialize the first", "pgp_key_files share_dir peers"),
        ("build", "Generate the static", "like"),
        ("build", "Unseal the members", "old_keys_dir"),
        ("unseal", "Unseal", "old_keys_dir"),
        ("tasks/serve", "Unseal", "old_keys_dir"),
        ("rekey", "Run the rekey", "pgp_key_files share_dir backup_dir members"),
        ("restore", "Restore", "backup_dir backup_name first_backup"),
        ("restore", "Restore both", "backup_dir backup_name"),
        ("rebuild", "Build an empty", "_hf_replaced"),
        ("rebuild", "Restore the snapshot", "_hf_replaced _hf_history"),
        ("rebuild", "Prove the saved", "_hf_rebuilt _hf_history"),
        ("restore", "Run the snapshot job", "_hf_snapshot_now _hf_history"),
        ("rekey", "Run the snapshot job", "_hf_snapshot_now"),
        ("migrate", "Run the snapshot job", "_hf_snapshot_now"),
        ("build", "Store a snapshot with the new seal", "_hf_snapshot_now"),
        ("rolling_restart", "Store a snapshot with the new seal", "_hf_snapshot_now"),
        ("recover_quorum", "Schedule", "_hf_history"),
        ("tasks/schedule", "Schedule", "state snapshot_now history"),
        ("tasks/restore/fetch", "Fetch", "cluster_id lineage delegate_to"),
        # Without these, a member would be locked out, get a vote, or be rolled back to data that it cannot use.
        ("tasks/open_ports", "Open", "keep"),
        ("tasks/prune_rules", "Remove", "keep"),
        ("tasks/join", "Let every", "non_voter keep_role"),
        ("tasks/join", "Wait until", "non_voters"),
        ("restore", "Give the members", "non_voters"),
        ("tasks/restart", "Restart", "holdfast_node_way_back _holdfast_node_backup_id"),
        ("tasks/restart", "Roll back", "holdfast_node_way_back _holdfast_node_backup_id"),
    ],
)
def test_a_task_passes_the_optional_settings_that_protect_the_cluster(file, name, settings):
    assert set(settings.split()) <= set(re.findall(r"'(\w+)': (?!False)", str(task(file, name))))


@pytest.mark.parametrize(
    ("file", "name", "variable", "plan", "value"),
    [
        ("build", "Install, configure", "holdfast_node_restart", {"fresh": ["n1"]}, True),
        ("build", "Install, configure", "holdfast_node_restart", {"fresh": ["n2"]}, False),
        ("recover_quorum", "Start the managed", "holdfast_node_restart", {}, False),
        ("recover_quorum", "Keep the lost", "_hf_must_prune", {"overrides": []}, True),
        ("clean", "Remove the node", "holdfast_node_remove_only", {}, "cluster"),
        ("shrink", "Remove the node", "holdfast_node_remove_only", {"leaving_hosts": ["n1"]}, "removed"),
        ("shrink", "Remove the node", "holdfast_node_remove_only", {"leaving_hosts": []}, "left"),
    ],
)
def test_an_import_gets_the_limits_of_the_plan(file, name, variable, plan, value):
    template = JINJA.from_string(str(task(file, name)["vars"][variable]))
    assert template.render(planned(**plan), inventory_hostname="n1") == value


def test_a_restore_seals_no_standby_before_the_keys_are_stored():
    assert module(task("restore", "Restore"))[1]["reseal_standbys"] is False


@pytest.mark.parametrize(
    ("file", "name", "details", "stops"),
    [
        # The data has changed, so the keys must still be stored.
        ("restore", "Restore", {"changed": True}, False),
        ("restore", "Restore", {"changed": False}, True),
        ("restore", "Give the members", {}, False),
        ("seal", "Seal", {}, False),
        # The run may be a repair of a cluster without a leader.
        ("steps/roll_back", "Wait for the key", {}, False),
        ("tasks/rollback_snapshot", "Save a snapshot", {}, False),
        ("tasks/rollback_snapshot", "Create", {}, False),
        ("tasks/check_policies", "Ask", {"status": 403}, False),
        *(
            (file, name, details, stops)
            for file, name in (("upgrade", "Refuse a token"), ("rotate_certificates", "Check that the token"))
            for details, stops in (({"status": 403}, True), ({"missing": "token"}, True), ({"status": 503}, False))
        ),
    ],
)
def test_a_failure_stops_the_run_unless_the_next_tasks_are_needed(file, name, details, stops):
    entry = task(file, name)
    result = {entry.get("register", "unregistered"): {"failed": True, **details}}
    assert holds(entry.get("failed_when", True), result) is stops
