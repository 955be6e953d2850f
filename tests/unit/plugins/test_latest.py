# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that `latest` means the newest snapshot of the side that clients use, through a cluster's whole lifecycle."""

from __future__ import annotations

import datetime
import json
import random
import re
import subprocess

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup import record
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.names import SnapshotName
from ansible_collections.holdfast.raft.plugins.module_utils._features.status import risks
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.snapshot import histories
from ansible_collections.holdfast.raft.tests.unit.plugins import fake_share
from ansible_collections.holdfast.raft.tests.unit.plugins.clusters import evidence
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_history_world import World
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_snapshot_site import HOUR, ID

FORKS = ("recover", "rebuild", "rehearse")
HOUSEKEEPING = ("snapshot", "snapshot", "prune", "copy_snapshots", "lose_controller", "restore_first_snapshot")
SEEDS = [*range(20), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(20, 150))]


@pytest.mark.parametrize("is_scheduled", [False, True])
@pytest.mark.parametrize("seed", SEEDS)
def test_the_live_sides_newest_snapshot_is_chosen_or_named(tmp_path, monkeypatch, seed, is_scheduled):
    chance = random.Random(seed)
    world = World(tmp_path, monkeypatch, is_scheduled, keep=chance.choice([0, 1, 3]))
    events = []
    for event in chance.choices([*HOUSEKEEPING, *(FORKS if seed % 5 else ())], k=10):
        events.append(event)
        if event == "prune":
            world.prune(chance.choice([1, HOUR + 10, 3 * HOUR]))
        else:
            getattr(world, event)()
        newest = world.live.newest
        assert newest in world.files(), events

        world.live.may_read_record = chance.random() < 0.5
        running_choice = world.latest_for_running_cluster()
        world.live.may_read_record = True
        for file, text in (running_choice, world.latest_for_rebuild()):
            assert file == newest or newest in text, events
            if "rehearse" not in events:
                assert file in (newest, ""), events
            if not set(FORKS) & set(events):
                assert (file, text) == (newest, ""), events
        if is_scheduled or "lose_controller" not in events:
            assert running_choice[0] == newest, events


@pytest.mark.parametrize("is_scheduled", [False, True])
@pytest.mark.parametrize("seed", SEEDS)
def test_failover_tests_and_restores_do_not_change_the_running_history(tmp_path, monkeypatch, seed, is_scheduled):
    chance = random.Random(seed)
    world = World(tmp_path, monkeypatch, is_scheduled, keep=chance.choice([0, 1, 3]))
    choices = [*FORKS, "try_failover", "discard_failover", "interrupt_restore", "restore_first_snapshot", "snapshot"]
    live_history = ""
    events = []
    for event in chance.choices(choices, k=10):
        events.append(event)
        getattr(world, event)()
        if event in ("recover", "rebuild"):
            live_history = history_of(world.live)
        assert history_of(world.live) == live_history, events
        assert world.live.newest in world.files(), events
        assert live_history not in descendants(world), events
        world.live.may_read_record = chance.random() < 0.5
        assert world.latest_for_running_cluster()[0] == world.live.newest, events
        world.live.may_read_record = True


@pytest.mark.parametrize("seed", SEEDS)
def test_two_controllers_save_under_the_live_history(tmp_path, monkeypatch, seed):
    chance = random.Random(seed)
    world = World(tmp_path, monkeypatch, is_scheduled=False, keep=chance.choice([0, 1, 3]))
    live_history = ""
    events = []
    for event in chance.choices([*FORKS, "rebuild_in_place", "snapshot", "snapshot", "lose_controller"], k=8):
        events.append(event)
        getattr(world, event)()
        if event in ("recover", "rebuild", "rebuild_in_place"):
            live_history = history_of(world.live)
        if chance.random() < 0.5:
            events.append("switch_controller")
            world.switch_controller()
        assert history_of(world.live) == live_history, events
        assert live_history not in descendants(world), events
        assert world.latest_for_running_cluster()[0] == world.live.newest, events
        file, text = world.latest_for_rebuild()
        assert file == world.live.newest or ("rehearse" in events and world.live.newest in text), events


@pytest.fixture
def manual(tmp_path, monkeypatch):
    return World(tmp_path, monkeypatch, is_scheduled=False)


@pytest.fixture
def scheduled(tmp_path, monkeypatch):
    return World(tmp_path, monkeypatch, is_scheduled=True)


@pytest.fixture(params=["manual", "scheduled"])
def world(request):
    return request.getfixturevalue(request.param)


def history_of(side):
    return SnapshotName.parse(side.newest).history


def forget_lineage(world):
    """Leave cluster.json as version 0.6.0 writes it."""
    path = world.live.home / "cluster.json"
    fields = json.loads(path.read_text())
    del fields["lineage"]
    path.write_text(json.dumps(fields))


def test_a_rebuild_lists_a_rehearsal_and_a_newer_snapshot_and_stops(world):
    copy = world.rehearse()
    assert world.latest_for_running_cluster()[0] == world.live.newest
    file, refusal = world.latest_for_rebuild()
    assert file == ""
    assert re.search(f"{copy.newest} of .* a rehearsal, and {world.live.newest} of .* is newer", refusal)


def test_a_rebuild_stops_although_the_rehearsal_has_the_newest_snapshot(world):
    copy = world.rehearse()
    copy.snapshots = world.live.snapshots
    world.snapshot(copy)
    assert world.latest_for_running_cluster()[0] == world.live.newest
    file, refusal = world.latest_for_rebuild()
    assert file == ""
    assert f"{world.live.newest} of 2027-01-15 11:00:" in refusal
    assert f"{copy.newest} of 2027-01-15" in refusal


def test_a_running_cluster_never_gets_a_descendants_snapshot(world):
    copy = world.rehearse()
    for file in world.files():
        if history_of(copy) not in file:
            world.delete(file)
    file, refusal = world.latest_for_running_cluster()
    assert (file, copy.newest in refusal) == ("", True)


def test_a_history_without_snapshots_gets_its_ancestors(world):
    of_ancestor = world.live.newest
    world.rebuild()
    world.delete(world.live.newest)
    assert world.latest_for_running_cluster() == (of_ancestor, "")


def test_a_newer_file_without_a_record_is_refused(world):
    copy = world.rehearse()
    world.copy_snapshots()
    file, refusal = world.latest_for_rebuild()
    assert file == ""
    assert re.search(f"{copy.newest} of .* and {world.live.newest} of .* is newer", refusal)


def test_a_cluster_whose_history_nothing_tells_is_refused_while_the_old_side_is_newer(scheduled):
    scheduled.recover()
    scheduled.live.may_read_record = False
    scheduled.lose_controller()
    scheduled.live.snapshots = scheduled.new_directory()
    scheduled.lose_job()
    file, refusal = scheduled.latest_for_running_cluster()
    assert (file, f"ambiguous: {scheduled.live.newest} of" in refusal) == ("", True)


@pytest.mark.parametrize("lost", ["controller", "job"])
def test_an_unreadable_record_is_not_the_original_history(scheduled, lost):
    scheduled.recover()
    scheduled.live.may_read_record = False
    if lost == "controller":
        scheduled.lose_controller()
        scheduled.live.snapshots = scheduled.new_directory()
    if lost == "job":
        scheduled.live.site.state = scheduled.new_directory() / "prod"
    for _restore in range(2):
        assert scheduled.latest_for_running_cluster()[0] == scheduled.live.newest
        scheduled.restore_first_snapshot()


def test_the_history_goes_on_in_another_directory(manual):
    manual.rebuild()
    history_id = history_of(manual.live)
    manual.live.snapshots = manual.new_directory()
    manual.snapshot()
    assert manual.files() == {manual.live.newest, f"prod-{ID[:8]}-{history_id}.from-original"}
    assert history_of(manual.live) == history_id


def test_the_history_is_recorded_on_a_share_with_fixed_modes(world, monkeypatch):
    fake_share.fix_modes(monkeypatch)
    world.rebuild()
    history_id = history_of(world.live)
    assert f"prod-{ID[:8]}-{history_id}.from-original" in world.files()
    assert history_id in (world.live.home / "cluster.json").read_text()


def forget_servers(world, content=b"A quorum recovery or a rebuild began prod. It descends from: original\n"):
    """Leave the records of the ancestors as version 0.6.0 writes them."""
    for path in world.live.snapshots.glob("*.from-*"):
        path.write_bytes(content)


@pytest.mark.parametrize("content", [b"", b"\xff", b"Servers: https://n"])
def test_a_missed_recovery_without_servers_deletes_nothing_until_they_are_recorded(manual, content):
    manual.recover()
    history_id = history_of(manual.live)
    forget_servers(manual, content)
    before = manual.files()
    manual.switch_controller()
    manual.keep = 1
    manual.snapshot()
    assert manual.files() > before
    assert history_id in manual.warnings[0]
    assert "delete" not in later_history(manual).remedy

    for _controller in range(2):
        manual.switch_controller()
        manual.snapshot()
        assert (history_of(manual.live), manual.warnings) == (history_id, [])


def test_a_cluster_that_moves_to_a_rehearsals_host_keeps_its_history(manual):
    manual.live.host = manual.rehearse().host
    path = manual.live.home / "cluster.json"
    fields = json.loads(path.read_text())
    path.write_text(json.dumps({**fields, "servers": [f"https://{manual.live.host}:8200"]}))
    manual.snapshot()
    assert history_of(manual.live) == ""


def test_an_earlier_versions_controller_does_not_adopt_a_rehearsal(manual):
    manual.rehearse()
    forget_lineage(manual)
    assert manual.latest_for_running_cluster()[0] == manual.live.newest
    manual.snapshot()
    assert history_of(manual.live) == ""


def test_an_earlier_versions_files_leave_the_history_unknown(manual):
    copy = manual.rehearse()
    copy.snapshots = manual.live.snapshots
    manual.snapshot(copy)
    forget_lineage(manual)
    forget_servers(manual)
    of_production = manual.live.newest
    for _snapshot in range(2):
        assert of_production in manual.latest_for_running_cluster()[1]
        manual.snapshot()
    assert "lineage" not in (manual.live.home / "cluster.json").read_text()


def test_the_names_give_the_history_of_an_earlier_versions_files(manual):
    manual.rebuild()
    manual.recover()
    history_id = history_of(manual.live)
    forget_lineage(manual)
    manual.copy_snapshots()
    manual.snapshot()
    assert history_of(manual.live) == history_id
    assert manual.latest_for_rebuild() == (manual.live.newest, "")


@pytest.mark.parametrize("text", ["", "[]", '{"name": "prod", "cluster_id": "", "servers": [], "lineage": ["h1"]}'])
def test_the_controller_saves_and_deletes_nothing_with_a_damaged_record(manual, text):
    before = manual.files()
    (manual.live.home / "cluster.json").write_text(text)
    manual.keep = 1
    manual.snapshot()
    assert manual.files() > before
    assert "cluster.json cannot be read" in manual.warnings[0]


def test_the_job_saves_and_deletes_nothing_with_a_damaged_memory(scheduled):
    scheduled.recover()
    scheduled.restore_first_snapshot()
    before = scheduled.files()
    (scheduled.live.site.state / f"lineage-{ID[:8]}").write_text("\0\0")
    scheduled.keep = 1
    with pytest.raises(RaftError, match="is damaged"):
        scheduled.snapshot()
    assert scheduled.files() > before


def descendants_and_doubt(world):
    nodes = world.live.module("raft_info").nodes
    job_record = world.live.site.record if world.is_scheduled else None
    return histories.stored_descendants(world.plan(world.live, "status"), nodes, job_record)


def descendants(world):
    return descendants_and_doubt(world)[0]


def later_history(world):
    places, doubt = descendants_and_doubt(world)
    controller = {"descendants": places, "history_doubt": doubt}
    (finding,) = risks.later_history(evidence(observed={"cluster_id": ID}, controller=controller))
    return finding


def test_status_finds_only_a_descendant(world):
    world.recover()
    assert not descendants(world)
    copy = world.rehearse()
    assert list(descendants(world)) == [history_of(copy)]


def test_the_printed_command_removes_an_abandoned_history(manual, tmp_path):
    (tmp_path / "link").symlink_to(manual.live.snapshots)
    manual.live.snapshots = tmp_path / "link"
    manual.rebuild()
    copy = manual.rehearse()
    own_files = {file for file in manual.files() if history_of(copy) not in file}
    subprocess.run(later_history(manual).remedy.partition("its files: ")[2], shell=True, check=True)
    assert manual.files() == own_files
    assert manual.latest_for_rebuild() == (manual.live.newest, "")


def remembered(world):
    return json.loads((world.live.home / "cluster.json").read_text())["lineage"]


def saved_by_controller(world):
    """Return the history and the `keep` with which the playbook snapshot would save."""
    planned = world.run(world.live, "snapshot", "plan", holdfast_snapshot_keep=1)
    return SnapshotName.parse(planned["snapshot_file"].rpartition("/")[2]).history, planned["retention"]["keep"]


@pytest.mark.parametrize("has_job", [False, True])
@pytest.mark.parametrize("end", [{}, {"joins_by_hand": True}, {"keeps_host": False}], ids=str)
def test_a_discarded_failover_is_forgotten(scheduled, end, has_job):
    test = scheduled.discard_failover(**end)
    scheduled.snapshot()
    if not has_job:
        scheduled.lose_job()
    assert list(descendants(scheduled)) == [history_of(test)]
    assert scheduled.latest_for_running_cluster()[0] == scheduled.live.newest
    assert saved_by_controller(scheduled) == ("", 1)
    assert remembered(scheduled) == []


def test_the_job_decides_between_the_record_and_the_controller(scheduled):
    scheduled.discard_failover(joins_by_hand=True)
    assert scheduled.latest_for_running_cluster()[0] == scheduled.live.newest


def test_a_history_in_doubt_is_refused_with_both_commands(scheduled):
    test = scheduled.discard_failover(joins_by_hand=True)
    scheduled.lose_job()
    file, refusal = scheduled.latest_for_running_cluster()
    _cause, if_discarded, if_restored = refusal.splitlines()
    assert file == ""
    assert if_discarded.endswith(f"restore.yml -e holdfast_restore_from={scheduled.live.newest}")
    assert if_restored.endswith(f"restore.yml -e holdfast_restore_from={test.newest}")
    assert saved_by_controller(scheduled) == (history_of(test), 0)
    scheduled.live.site.answers[record.PATH]["data"]["descendants"] = history_of(test)
    assert "delete" not in later_history(scheduled).remedy

    source = scheduled.run(scheduled.live, "restore", "plan", holdfast_restore_from=test.newest)["source"]
    assert scheduled._fetch(source)["file"] == test.newest


@pytest.mark.parametrize(
    ("restore", "has_grown"),
    [("restore_first_snapshot", False), ("interrupt_restore", False), ("interrupt_restore", True)],
)
def test_the_controller_remembers_a_history_that_a_restore_has_rewound(scheduled, restore, has_grown):
    scheduled.recover()
    if has_grown:
        scheduled.live.standbys = ("new",)
        scheduled.build(scheduled.live)
    getattr(scheduled, restore)()
    scheduled.lose_job()
    assert scheduled.latest_for_running_cluster()[0] == scheduled.live.newest
    assert saved_by_controller(scheduled) == (history_of(scheduled.live), 1)


@pytest.mark.parametrize("has_job", [False, True])
def test_restoring_the_old_sides_snapshot_by_hand_does_not_look_like_a_discarded_failover(scheduled, has_job):
    scheduled.recover()
    scheduled.live.site.answers[record.PATH] = {"data": {"every": HOUR, "stored": int(scheduled.now), "lineage": ""}}
    if not has_job:
        scheduled.lose_job()
    file, text = scheduled.latest_for_running_cluster()
    assert file == (scheduled.live.newest if has_job else "")
    assert has_job or scheduled.live.newest in text
    assert remembered(scheduled) == [history_of(scheduled.live)]


def at(file, seconds=0, zone=datetime.timezone.utc):
    """Return the time of a snapshot, or so many seconds after it, as an operator would type it."""
    return datetime.datetime.fromtimestamp(SnapshotName.parse(file).time + seconds, zone).isoformat()


def saved(world, count):
    files = []
    for _number in range(count):
        world.snapshot()
        files.append(world.live.newest)
    return files


def test_a_time_means_the_newest_snapshot_up_to_then(world):
    first, second, _third = saved(world, 3)
    east = datetime.timezone(datetime.timedelta(hours=5, minutes=30))
    for wanted, file in ((at(second), second), (at(second, -1), first), (at(second, 60, east), second)):
        assert world.latest_for_running_cluster(wanted) == (file, "")
        assert world.latest_for_rebuild(holdfast_restore_from=wanted) == (file, "")


def test_a_time_before_a_fork_is_not_in_doubt(world):
    (before,) = saved(world, 1)
    world.rehearse()
    assert world.latest_for_rebuild(holdfast_restore_from=at(before)) == (before, "")
    assert world.latest_for_rebuild(holdfast_restore_from=at(world.live.newest))[0] == ""
    world.recover()
    assert world.latest_for_running_cluster(at(before)) == (before, "")


@pytest.mark.parametrize("wanted", ["2027-01-15T11:00", "2027-01-15", "02:40", "2027-01-15T25:00Z", "2027-01-15Z"])
def test_an_incomplete_time_chooses_nothing(world, wanted):
    for file, error in (
        world.latest_for_running_cluster(wanted),
        world.latest_for_rebuild(holdfast_restore_from=wanted),
    ):
        assert (file, "2026-03-01T02:40Z" in error) == ("", True)


def test_a_time_before_the_oldest_snapshot_chooses_nothing(world):
    oldest = min(file for file in world.files() if file.endswith(".snap"))
    file, error = world.latest_for_running_cluster(at(oldest, -1))
    assert (file, f"{oldest} of {at(oldest)[:19].replace('T', ' ')} UTC" in error) == ("", True)


def test_a_dry_run_lists_the_neighbours_of_its_choice(manual):
    files = saved(manual, 9)
    lines = manual.dry_run_of_rebuild(holdfast_restore_from=at(files[4]), holdfast_take_over=True)["summary"]
    assert [line.split()[3] for line in lines[:7]] == files[1:8]
    assert [line.split()[3] for line in lines if line.endswith("chosen")] == [files[4]]
    assert "holdfast_confirm=prod" in lines[-1]
    assert "holdfast_take_over=True" in lines[-1]
    assert "holdfast_restore_from" not in lines[-1]
