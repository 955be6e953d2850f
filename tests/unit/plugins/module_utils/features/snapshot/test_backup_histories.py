# SPDX-License-Identifier: GPL-3.0-or-later
"""The jobs of several hosts and sides at one target, and what the readers make of the files that they wrote."""

from __future__ import annotations

import re
import types

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError, Refused
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup import choice, history, record
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.names import SnapshotName
from ansible_collections.holdfast.raft.plugins.module_utils._features.drill.selection import Selection
from ansible_collections.holdfast.raft.plugins.module_utils._features.snapshot import job
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_snapshot_site import HOUR, ID, NOW, Site

# The pattern with which the versions 0.3.0 to 0.5.0 find the snapshots to choose from, and to delete.
RELEASED_NAME = re.compile(r"(?P<cluster>.+)-(?P<id>[0-9a-f]{8})-(?P<time>\d{8}T\d{6}Z)\.snap")


class World:
    """Hosts that share a target and a clock. The hosts of one side share the cluster's data."""

    def __init__(self, directory, monkeypatch):
        self.directory = directory
        self.files = set()
        self.now = NOW
        self.running = None
        self.hosts = 0
        monkeypatch.setattr(job, "Api", lambda *_settings: self.running)
        monkeypatch.setattr(job, "Target", lambda _schedule: self.running)
        monkeypatch.setattr(job, "time", types.SimpleNamespace(time=lambda: self.now))
        monkeypatch.setattr(job.shutil, "disk_usage", lambda _path: types.SimpleNamespace(free=10**12, total=10**12))
        monkeypatch.setattr(job.durable, "sync", lambda _path: None)

    def host(self, beside=None):
        """Return a host of a new cluster, or one that has joined the cluster of `beside`."""
        self.hosts += 1
        host = Site(self.directory / str(self.hosts))
        host.state.mkdir()
        host.stored = self.files
        if beside:
            host.answers = beside.answers
        return host

    def recover(self, old_host):
        """Return a host with a copy of the data of `old_host`, and a new history."""
        host = self.host()
        host.answers = dict(old_host.answers)
        self.now += 1
        host.history = history.new_id(self.now)
        (host.state / job.STARTED_HISTORY).write_text(host.history)
        return host

    def store(self, host, keep=2):
        """Let an interval pass and the host's job run, and return the name of its snapshot."""
        self.now += HOUR
        self.running = host
        host.run(keep)
        return host.record.file

    def choose(self, wanted="latest", running=None):
        """Return the snapshot for a rebuild, or for the cluster of the host `running`."""
        lineage = history.parse(running.record.lineage) if running else None
        return choice.choose(self.files, "prod", wanted, self.now, ID if running else "", lineage=lineage).file


@pytest.fixture
def world(tmp_path, monkeypatch):
    return World(tmp_path, monkeypatch)


@pytest.fixture
def old(world):
    host = world.host()
    world.store(host)
    return host


def history_of(file):
    return SnapshotName.parse(file).history


def test_a_cluster_that_never_forked_has_the_released_names_and_no_other_files(world, old):
    assert world.files == {"prod-0123abcd-20270115T090000Z.snap", "prod-0123abcd-20270115T090000Z.snap.sha256"}
    assert old.record.lineage == ""


@pytest.mark.parametrize("keep", [1, 2])
def test_neither_side_deletes_or_counts_the_files_of_the_other(world, old, keep):
    recovered = world.recover(old)
    world.running = recovered
    assert recovered.run(keep).startswith("stored"), "the old side's fresh snapshot is not its own"
    of_recovered = {file for file in world.files if recovered.history in file}
    for _interval in range(3):
        newest_of_old = world.store(old, keep)
    assert of_recovered <= world.files
    for wanted in ("latest", ID, ID[:8]):
        assert world.choose(wanted, running=recovered) == recovered.record.file
        with pytest.raises(Refused, match=f"{recovered.record.file} of .* and {newest_of_old} of .* is newer"):
            world.choose(wanted)
    assert world.choose(recovered.history) == recovered.record.file
    notes = choice.passed_over(world.files, SnapshotName.parse(recovered.record.file), world.now)
    assert list(notes) == [newest_of_old]
    assert notes[newest_of_old].startswith(newest_of_old)
    assert world.choose(newest_of_old) == newest_of_old

    of_old = world.files - of_recovered
    for _interval in range(3):
        world.store(recovered, keep)
    assert of_old <= world.files
    assert sum(file.endswith(".snap") for file in world.files) == 2 * keep


def test_a_target_that_refuses_the_record_still_gets_the_snapshot(world, old):
    def refuse(_name, _text):
        raise job.RaftError("denied")

    child = world.recover(old)
    child.write = refuse
    with pytest.raises(job.RaftError, match=r"from-original: denied"):
        world.store(child)
    assert history_of(world.choose()) == child.history


def test_released_versions_recognise_no_file_of_a_new_history(world, old):
    before = set(world.files)
    child = world.recover(old)
    world.store(child)
    world.store(world.recover(child))
    new_files = world.files - before
    assert len(new_files) == 7
    assert not [file for file in new_files if RELEASED_NAME.fullmatch(file) or file.endswith(".replaced")]


def test_a_second_fork_follows_the_first_also_after_that_is_removed(world, old):
    child = world.recover(old)
    world.store(child)
    grandchild = world.recover(child)
    of_child = world.store(child)
    of_old = world.store(old)
    newest = world.store(grandchild)
    assert (world.choose(running=grandchild), world.choose(child.history)) == (newest, of_child)
    with pytest.raises(Refused):  # The ancestors went on, as they would after a rehearsal.
        world.choose()
    world.files -= {file for file in world.files if file.startswith((of_old, f"prod-0123abcd-{child.history}"))}
    assert world.choose() == newest


def test_the_running_cluster_is_no_other_side_of_its_own_past(world, old):
    def other_sides(file):
        lineage = history.parse(recovered.record.lineage)
        return list(choice.passed_over(world.files, SnapshotName.parse(file), world.now, ID, lineage))

    before_recovery = old.record.file
    recovered = world.recover(old)
    after_recovery = world.store(old)
    of_recovered = world.store(recovered)
    assert (other_sides(before_recovery), other_sides(after_recovery)) == ([], [of_recovered])


def test_a_time_does_not_hide_that_the_old_side_went_on(world, old):
    earlier, of_old = f"@{world.now}", old.record.file
    rehearsal = world.recover(old)
    of_rehearsal = world.store(rehearsal)
    wanted = f"@{world.now + 60}"
    world.store(rehearsal, keep=5)
    assert world.choose(wanted) == of_rehearsal

    world.store(old)
    with pytest.raises(Refused, match="ambiguous"):
        world.choose(wanted)
    assert world.choose(earlier) == of_old


@pytest.mark.parametrize("wanted", ["latest", ID])
def test_siblings_are_refused_with_their_ids(world, old, wanted):
    east, west = world.recover(old), world.recover(old)
    newest = {side.history: world.store(side) for side in (east, west)}
    with pytest.raises(Refused, match=f"histories {east.history} and {west.history}.*Choose the ID"):
        world.choose(wanted)
    assert all(map(choice.is_valid, newest))
    assert {history_id: world.choose(history_id) for history_id in newest} == newest


def test_lost_records_make_a_refusal_until_the_job_writes_them_again(world, old):
    child = world.recover(old)
    world.store(child)
    grandchild = world.recover(child)
    world.store(grandchild)
    world.files -= {file for file in world.files if ".from-" in file}
    with pytest.raises(Refused, match="ambiguous"):
        world.choose()
    assert world.store(grandchild) == world.choose()


def test_a_history_without_a_complete_snapshot_hides_none(world, old):
    recovered = world.recover(old)
    recovered.faults["read back"] = RaftError("it differs")
    with pytest.raises(RaftError):
        world.store(recovered)
    assert world.choose() == old.record.file
    assert choice.passed_over(world.files, SnapshotName.parse(world.choose()), world.now) == {}
    assert choice.old_side_notes(world.files, SnapshotName.parse(world.choose())) == []
    world.store(old)
    (note,) = choice.old_side_notes(world.files, SnapshotName.parse(world.choose()))
    assert "is from the old side" in note


def test_new_and_returning_hosts_learn_the_history_from_the_cluster(world, old):
    recovered = world.recover(old)
    world.store(recovered)
    old.answers = recovered.answers
    for host in (world.host(beside=recovered), old):
        assert history_of(world.store(host)) == recovered.history


def test_a_repeated_recovery_continues_its_history(world, old):
    recovered = world.recover(old)
    world.store(recovered)
    (recovered.state / job.STARTED_HISTORY).write_text(recovered.history)
    world.store(recovered)
    assert recovered.record.lineage == recovered.history


def test_a_standby_remembers_the_history_across_the_restore_of_an_older_snapshot(world, old):
    recovered = world.recover(old)
    world.store(recovered)
    standby = world.host(beside=recovered)
    standby.answers["sys/leader"] = {"is_self": False}
    world.store(standby)
    standby.answers.update({"sys/leader": {"is_self": True}, record.PATH: old.answers[record.PATH]})
    assert history_of(world.store(standby)) == standby.record.lineage == recovered.history


def test_the_data_of_a_sibling_starts_a_child_of_both(world, old):
    east, west = world.recover(old), world.recover(old)
    world.store(east)
    world.store(west)
    west.answers[record.PATH] = east.answers[record.PATH]
    newest = world.store(west)
    assert history_of(newest) not in ("", east.history, west.history)
    assert world.choose() == newest
    world.store(east)
    assert world.choose(running=west) == newest
    assert history_of(world.store(west)) == history_of(newest)


def test_the_history_does_not_pass_to_another_clusters_data(world, old):
    recovered = world.recover(old)
    world.store(recovered)
    recovered.answers = {**old.answers, "sys/seal-status": {"sealed": False, "cluster_id": "ffffffff-0"}}
    assert world.store(recovered).startswith("prod-ffffffff-2")


def test_a_search_goes_back_through_the_ancestors_but_not_along_the_old_side(world, old):
    before_fork = old.record.file
    recovered = world.recover(old)
    first = world.store(recovered, keep=0)
    world.store(old, keep=0)
    second = world.store(recovered, keep=0)
    of_old_side = world.store(old, keep=0)
    selection = Selection.of(dict.fromkeys(world.files, 1), "there", "prod", "", ID, world.now, 0, (recovered.history,))
    assert (selection.name.file, selection.older) == (second, [first, before_fork])
    assert [warning.rpartition(" ")[2] for warning in selection.warnings] == [f"holdfast_drill_from={of_old_side}"]


def test_keep_spares_a_snapshot_for_a_rollback(world, old):
    rollback = SnapshotName(NOW, "prod", ID[:8], occasion="upgrade").file
    world.files |= {rollback, f"{rollback}.sha256"}
    world.store(old, keep=1)
    assert rollback in world.files


def test_nothing_is_deleted_unless_the_remaining_snapshots_are_synced(world, old):
    old.faults["sync"] = RaftError("input/output error")
    with pytest.raises(RaftError, match="input/output error"):
        world.store(old, keep=1)
    assert old.deleted == []
