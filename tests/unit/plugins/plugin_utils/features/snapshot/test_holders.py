# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that `latest` is the newest snapshot or a refusal, if the hosts may not share the target's directory.

Each case runs a playbook's step on the controller, and then the choice on the host that the step has named.
"""

from __future__ import annotations

import json
import time
import types

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.elsewhere import Elsewhere
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.names import SnapshotName
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.record import Record
from ansible_collections.holdfast.raft.plugins.module_utils._features.drill.selection import Selection
from ansible_collections.holdfast.raft.plugins.modules import snapshot_fetch, snapshot_list
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.snapshot import holders
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    HOSTS,
    URLS,
    Servers,
    run_inputs,
    step,
)

ID = "1a2b3c4d"
SCHEDULE = {"to": "/backups"}
OLD, MIDDLE, NEW = (f"holdfast-{ID}-2020010{day}T000000Z.snap" for day in (1, 2, 3))
DOWN = {"error": "no route to host"}


def has(*files, is_network=False):
    return {"sizes": {file + ending: 1 for file in files for ending in ("", ".sha256")}, "is_network": is_network}


def record(file, begun=None, target="/backups"):
    newest = {"file": file, "begun": SnapshotName.parse(begun or file).time, "target": target}
    return {"update_record": Record(**newest)}


def inputs_of(playbook, listings, **variables):
    hosts = dict(HOSTS)
    for host, listing in listings.items():
        result = {**listing, "sizes": json.dumps(listing["sizes"])} if "sizes" in listing else listing
        hosts[host] = {**HOSTS[host], "_hf_listed": result}
    return run_inputs(playbook, holdfast_snapshot_schedule=SCHEDULE, hosts=hosts, **variables)


def opened(playbook, listings, wanted="latest", answers=None, **variables):
    """Return the host and the snapshot of a drill or a recovery of secrets. n3 leads."""
    nodes = [{"reachable": True, "is_leader": url == URLS[2], "cluster_id": ID, "url": url} for url in URLS]
    inputs = inputs_of(playbook, listings, holdfast_drill_from=wanted, **variables)
    inspecting = [variables["holdfast_drill_host"]] if "holdfast_drill_host" in variables else list(listings)
    plan = step(playbook, "plan")(
        inputs, Servers(raft_info={"nodes": nodes}, **answers or {}), {"inspecting": inspecting}
    )
    files = listings[plan["drilling"]]["sizes"]
    elsewhere = Elsewhere(**plan["drill"]["elsewhere"])
    return plan["drilling"], Selection.of(files, "/backups", "holdfast", wanted, ID, time.time(), 0, (), elsewhere)


@pytest.fixture(params=["restore", "rebuild", "drill", "recover_secrets"])
def choose(request, tmp_path, monkeypatch):
    """Provide a function that returns the host and the file that a playbook takes."""

    def run(listings, wanted="latest", answers=None):
        if request.param in ("drill", "recover_secrets"):
            host, selection = opened(request.param, listings, wanted, answers)
            return host, selection.name.file
        source = {"snapshot": wanted, "hosts": list(listings), "cluster_id": ID, "lineage": "", "rebuilt": False}
        find_holder = step(request.param, "find_holder")
        holder = find_holder(inputs_of(request.param, listings), Servers(**answers or {}), {"source": source})
        files = listings[holder["host"]]["sizes"]
        target = types.SimpleNamespace(place="/backups", files=lambda: files, download=lambda *_arguments: "")
        monkeypatch.setattr(snapshot_fetch, "Target", lambda _schedule: target)
        params = {**source, **holder, "cluster_name": "holdfast", "schedule": SCHEDULE}
        action_data = {"environment": {}, "now": time.time(), "directory": str(tmp_path)}
        return holder["host"], snapshot_fetch.download(params, action_data)["file"]

    return run


@pytest.mark.parametrize(
    ("listings", "wanted", "answers", "expected"),
    [
        pytest.param((has(OLD), has(), has(NEW)), "latest", record(NEW), ("n3", NEW), id="the leader's"),
        pytest.param((has(OLD), has(NEW), has(MIDDLE)), ID, record(MIDDLE, NEW), ("n2", NEW), id="a former leader's"),
        pytest.param((has(NEW), has(OLD), DOWN), OLD, record(NEW), ("n2", OLD), id="named"),
        pytest.param((DOWN, has(OLD, NEW), has(OLD, NEW)), "latest", {}, ("n2", NEW), id="shared"),
        pytest.param((DOWN, DOWN, has(NEW, is_network=True)), "latest", {}, ("n3", NEW), id="NFS"),
        pytest.param((DOWN, has(OLD), has(NEW)), "latest", record(NEW), ("n3", NEW), id="confirmed by the record"),
        pytest.param((has(OLD), has(), has()), "latest", record(NEW, target="/b"), ("n1", OLD), id="another target"),
    ],
)
def test_the_snapshot_comes_from_the_host_that_has_it(choose, listings, wanted, answers, expected):
    assert choose(dict(zip(("n1", "n2", "n3"), listings)), wanted, answers) == expected


@pytest.mark.parametrize(
    ("listings", "answers", "error"),
    [
        ((has(OLD), has(), has()), record(NEW), f"record names {NEW}, but the newest that was found is {OLD}"),
        ((has(OLD), has(OLD), has(OLD)), record(NEW), "A mount may be missing"),
        ((has(OLD), has(), DOWN), record(NEW), r"on a host that cannot be listed \(n3: no route"),
        ((has(OLD), has(MIDDLE), DOWN), {}, r"may have a newer one \(n3: no route"),
        ((has(OLD), has(OLD, MIDDLE), DOWN), record(MIDDLE, begun=NEW), "may have a newer one"),
        ((has(), has(), DOWN), {}, r"may have some \(n3: no route"),
        ((has(OLD), has(MIDDLE)), {}, "n3: this run leaves it out"),
    ],
)
def test_latest_is_refused_if_a_newer_snapshot_may_exist(choose, listings, answers, error):
    with pytest.raises(RaftError, match=error):
        choose(dict(zip(("n1", "n2", "n3"), listings)), answers=answers)


def test_a_time_needs_no_missing_snapshot_from_after_a_later_one(choose):
    listings = dict.fromkeys(("n1", "n2", "n3"), has(OLD, MIDDLE))
    assert choose(listings, "2020-01-01T12:00Z", record(NEW))[1] == OLD
    with pytest.raises(RaftError, match=f"record names {NEW}"):
        choose(listings, "2020-01-02T12:00Z", record(NEW))


def test_a_chosen_host_does_not_drill_with_its_older_snapshot():
    with pytest.raises(RaftError, match=f"only n2 has {NEW}"):
        opened("drill", {"n1": has(OLD), "n2": has(NEW), "n3": has()}, holdfast_drill_host="n1")


def test_a_search_does_not_skip_the_snapshots_of_other_hosts():
    _host, selection = opened("recover_secrets", {"n1": has(OLD, NEW), "n2": has(MIDDLE), "n3": has()})
    assert selection.older == [MIDDLE, OLD]


@pytest.mark.parametrize(("to", "hosts"), [("/a", ["n1", "n2"]), (":local:/a", ["n1", "n2"]), (":s3:bucket/a", [])])
def test_only_a_directory_is_listed_on_each_host(to, hosts):
    inputs = run_inputs("restore", limit=["n1", "n2"], holdfast_snapshot_schedule={"to": to})
    assert holders.listing(inputs, uses_target=True)["hosts"] == hosts


def test_a_host_without_rclone_lists_its_directory(tmp_path):
    (tmp_path / OLD).write_text("data")
    (tmp_path / f"{OLD}.sha256").touch()
    assert snapshot_list.list_files(str(tmp_path), has_rclone=False) == {OLD: 4}
    assert snapshot_list.list_files(str(tmp_path / "missing"), has_rclone=False) == {}
