# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what a recovery of secrets searches and writes, with a cluster that only records the writes."""

from __future__ import annotations

import json
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.action.secret_recovery import ActionModule
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import (
    ApiError,
    Forbidden,
    RaftError,
    Unreachable,
)
from ansible_collections.holdfast.raft.plugins.module_utils._cluster import module_base
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.recover_secrets import action as secret_recovery
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.recover_secrets.snapshot_search import Snapshot
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.values import RunVariables

DATA, METADATA, POLICY = "kv/data/app", "kv/metadata/app", "sys/policies/acl/app"
MOUNTS = {"kv/": {"type": "kv", "options": {"version": "2"}}, "v1/": {"type": "kv"}}
SECRET = {
    "versions": {"1": '{"v":"first"}', "2": '{"v":"saved"}'},
    "created": {"1": "Monday", "2": "Tuesday"},
    "expires": False,
    "settings": {"max_versions": 5},
}
ITEMS = {
    "kv/app": {"mount": {"path": "kv/", "entry": MOUNTS["kv/"], "settings": {}}, "secrets": {"kv/app": SECRET}},
    "v1/app": {"mount": {"path": "v1/", "entry": MOUNTS["v1/"], "settings": {}}, "secrets": {"v1/app": SECRET}},
    "kv/": {"mount": {"path": "kv/", "entry": MOUNTS["kv/"], "settings": {"max_versions": 5}}, "secrets": {}},
    POLICY: {"policies": {POLICY: {"policy": "saved"}}},
}
SAVED_AT = 1000


class Cluster:
    """A stand-in for LiveCluster.

    `meanwhile` is what another client writes between the comparison and the first write.
    """

    def __init__(self, home):
        self.home = home
        self.mounts = MOUNTS
        self.stored, self.meanwhile, self.errors = {}, {}, {}
        self.writes, self.time_limits = [], []
        self.written = {}  # What reads return until the next run begins.
        self.capabilities = ["root"]
        self.display = mock.Mock()
        self.leader = mock.Mock(get=lambda path: mock.Mock(data=self.mounts), put=self._check_capabilities)
        self.task = None
        self.older = []

    def _check_capabilities(self, path, body):
        self.stored = {**self.stored, **self.meanwhile}
        return mock.Mock(data=dict.fromkeys(body["paths"], self.capabilities))

    def _search(self, items, before):
        self.time_limits.append(before)
        return {item: Snapshot("a.snap", SAVED_AT - age, self.older, items=ITEMS) for age, item in enumerate(items)}

    def read(self, path, query=""):
        if path.startswith("sys/mounts/"):
            return self.mounts.get(f"{path.removeprefix('sys/mounts/')}/")
        return self.written.get(path + query, self.stored.get(path + query))

    def write(self, path, body):
        if path in self.errors:
            raise self.errors.pop(path)
        fields = json.loads(body) if isinstance(body, str) else body
        self.writes.append((path, fields))
        if path == DATA:
            path += f"?version={fields['options']['cas'] + 1}"
        self.written[path] = {name: value for name, value in fields.items() if name != "cas"}

    def absent(self, paths):
        return set()

    def each(self, work, objects, meter=None):
        for item in objects:
            work(item)

    def recover(self, items="kv/app", check_mode=False, **options):
        variables = {f"holdfast_items_{name}": value for name, value in options.items()}
        variables.update(holdfast_items=items, holdfast_plan={"home": str(self.home)})
        self.writes.clear()
        self.written.clear()
        self.task = secret_recovery.RecoveryTask(RunVariables(variables), check_mode, self._search, self.display)
        return self.task.recover(self)

    def interrupt_a_run(self, at=DATA, **options):
        self.errors[at] = Unreachable("no leader")
        with pytest.raises(Unreachable):
            self.recover(**options)

    @property
    def written_paths(self):
        return [path for path, _body in self.writes]


@pytest.fixture
def cluster(tmp_path):
    return Cluster(tmp_path)


def versioned(value, max_versions=5):
    """Return the paths of a secret with one version, which is destroyed if `value` is None."""
    metadata = {"current_version": 1, "versions": {"1": {"destroyed": value is None}}, "max_versions": max_versions}
    return {METADATA: metadata, f"{DATA}?version=1": value and {"data": {"v": value}}}


@pytest.mark.parametrize(
    ("item", "stored", "without_consent", "with_consent"),
    [
        ("kv/app", {}, [METADATA, DATA, DATA], [METADATA, DATA, DATA]),
        ("kv/app", versioned("saved"), [], []),
        ("kv/app", versioned("newer"), [], [DATA]),
        ("kv/app", versioned("first"), [], [DATA]),
        ("kv/app", versioned("saved", max_versions=50), [], [METADATA]),
        ("kv/app", versioned(None, max_versions=50), [DATA], [METADATA, DATA]),
        ("kv/app", {METADATA: versioned("newer, and deleted")[METADATA]}, [], [DATA]),
        ("kv/", {}, [], ["kv/config"]),
        ("v1/app", {}, ["v1/app"], ["v1/app"]),
        ("v1/app", {"v1/app": {"v": "saved"}}, [], []),
        ("v1/app", {"v1/app": {"v": "newer"}}, [], ["v1/app"]),
        (POLICY, {POLICY: {"policy": "newer"}}, [], [POLICY]),
        (f"{POLICY},v1/app", {}, ["v1/app", POLICY], ["v1/app", POLICY]),
    ],
)
def test_only_consent_replaces_what_the_cluster_has(cluster, item, stored, without_consent, with_consent):
    cluster.stored = stored
    for options, paths in (({}, without_consent), ({"overwrite": True}, with_consent)):
        assert cluster.recover(item, check_mode=True, **options)["changed"] == bool(paths)
        assert not cluster.writes
        assert cluster.recover(item, **options)["changed"] == bool(paths)
        assert cluster.written_paths == paths


def test_writes_use_check_and_set(cluster):
    cluster.recover(f"kv/app,{POLICY}")
    assert [body for _path, body in cluster.writes] == [
        {"max_versions": 5, "metadata_cas": 0},
        {"options": {"cas": 0}, "data": {"v": "first"}},
        {"options": {"cas": 1}, "data": {"v": "saved"}},
        {"policy": "saved", "cas": -1},
    ]


@pytest.mark.parametrize("item", ["kv/app", "v1/app", POLICY])
def test_a_concurrent_write_is_left_alone(cluster, item):
    cluster.meanwhile = {**versioned("newer"), "v1/app": {"v": "newer"}, POLICY: {"policy": "newer"}}
    result = cluster.recover(item, overwrite=True)
    assert (cluster.writes, result["changed"], result["counts"]["conflicts"]) == ([], False, 1)


@pytest.mark.parametrize(("value", "recovered"), [("saved", 1), ("newer", 0)])
def test_a_refused_write_counts_only_if_the_value_is_stored(cluster, value, recovered):
    cluster.stored = versioned(None)
    cluster.meanwhile = {f"{DATA}?version=2": {"data": {"v": value}}}
    cluster.errors[DATA] = ApiError("refused", 400, "", ["check-and-set parameter did not match"])
    assert cluster.recover()["counts"]["recovered"] == recovered


@pytest.mark.parametrize(("before", "limit"), [("", SAVED_AT + 1), ("1970-01-01T01:00Z", 3600)])
def test_a_resumed_run_searches_no_newer_snapshot_unless_asked(cluster, before, limit):
    cluster.interrupt_a_run()
    cluster.recover(check_mode=True, before=before)
    assert "This continues an interrupted run" in cluster.recover(before=before)["lines"]
    cluster.recover()
    assert cluster.time_limits == [0, limit, limit, 0]


@pytest.mark.parametrize(("value", "paths"), [("first", [DATA]), ("newer", [])])
def test_a_resumed_run_completes_only_its_own_history(cluster, value, paths):
    cluster.interrupt_a_run()
    cluster.stored = versioned(value)
    cluster.recover()
    assert cluster.written_paths == paths


def test_a_resumed_run_reaches_the_snapshots_of_all_items(cluster):
    cluster.interrupt_a_run(items="kv/app,v1/app")
    cluster.recover("kv/app,v1/app")
    assert cluster.time_limits == [0, SAVED_AT + 1]


def test_consent_does_not_outlast_an_interrupted_run(cluster):
    cluster.stored = versioned("first")
    cluster.interrupt_a_run(overwrite=True)
    assert not cluster.recover()["changed"]


@pytest.mark.parametrize(("settings", "paths"), [({}, ["kv/config"]), ({"max_versions": 50}, [])])
def test_a_resumed_run_configures_only_an_untouched_mount(cluster, settings, paths):
    cluster.mounts = {}
    cluster.interrupt_a_run(at="kv/config", items="kv/")
    cluster.mounts = MOUNTS
    cluster.stored = {"kv/config": settings}
    cluster.recover("kv/")
    assert cluster.written_paths == paths


@pytest.mark.parametrize(
    ("mounts", "message"),
    [({"kv/": {"type": "pki"}}, "is a pki mount"), ({"kv/inner/": {"type": "kv"}}, "is a mount now"), ({}, "taken")],
)
def test_nothing_is_written_into_another_mount(cluster, mounts, message):
    cluster.mounts = mounts
    cluster.meanwhile = {"sys/mounts/kv": MOUNTS["v1/"]}
    cluster.errors["sys/mounts/kv"] = ApiError("taken", 400, "", ["path is already in use"])
    with pytest.raises(RaftError, match=message):
        cluster.recover()
    assert not cluster.writes


def test_a_failure_after_a_write_is_reported_as_a_change(cluster):
    cluster.interrupt_a_run()
    result = cluster.task.failure(Unreachable("no leader"), "")
    assert result == {"failed": True, "changed": True, "msg": "no leader. Repeat the run to recover the rest"}


def test_missing_permissions_stop_the_run_before_any_write(cluster):
    cluster.capabilities = ["read"]
    cluster.recover(check_mode=True)
    cluster.display.warning.assert_called_once()
    with pytest.raises(Forbidden) as error:
        cluster.recover()
    assert not cluster.writes
    assert cluster.task.failure(error.value, "")["msg"].endswith("Nothing was written")


def test_an_unwritable_home_does_not_prevent_a_recovery(tmp_path):
    cluster = Cluster(tmp_path / "missing")
    assert cluster.recover()["counts"]["recovered"] == 1
    cluster.display.warning.assert_called_once()


@pytest.mark.parametrize(("file", "tried"), [("", ["now"]), ("now", ["now"]), ("old", ["old", "now"])])
@pytest.mark.parametrize(("path", "schedule"), [("a.snap", None), ("", {"to": "/backups"})])
def test_the_sources_of_snapshots_and_keys(monkeypatch, file, tried, path, schedule):
    monkeypatch.setattr(secret_recovery.inputs, "keys", lambda loader, options: {"shares": options["shares_file"]})
    api = {"shares_file": "now", "shares_command": []}
    variables = {
        "holdfast_plan": {"name": "prod", "api": api, "drill": {"path": path, "shares_file": file or "now"}},
        "holdfast_restore_shares_file": file,
        "holdfast_snapshot_schedule": {"to": "/backups"},
    }
    options, keys = secret_recovery.search_inputs(RunVariables(variables), None)
    assert options["schedule"] == schedule
    assert [entry["shares"] for entry in keys] == tried


@pytest.mark.parametrize(("older", "hinted"), [([], []), (["old.snap"], ["kv/", "v1/app"])])
def test_each_item_that_may_be_incomplete_points_to_older_snapshots(cluster, older, hinted):
    cluster.older = older
    cluster.stored = {"v1/app": {"v": "saved"}}
    lines = cluster.recover(f"kv/,v1/app,{POLICY}", overwrite=True)["lines"]
    hints = [line for line in lines if "holdfast_items_before=1970-01-01T00:16:" in line]
    assert [hint.partition(". To look")[0].split()[-1] for hint in hints] == hinted


def test_a_refused_secret_fails_the_run_after_the_rest_is_written(cluster):
    cluster.errors["v1/app"] = ApiError("bad name", 400, "")
    result = cluster.recover(f"v1/app,{POLICY}")
    assert (result["failed"], result["changed"], cluster.written_paths) == (True, True, [POLICY])
    assert "  failed: v1/app (bad name)" in result["msg"].splitlines()
    assert not list(cluster.home.iterdir())


def test_a_half_written_secret_is_completed_after_a_refusal(cluster):
    cluster.interrupt_a_run()
    cluster.stored = versioned("first")
    cluster.errors[DATA] = ApiError("too large", 413, "")
    assert cluster.recover()["failed"]
    assert cluster.recover()["counts"]["recovered"] == 1


def test_metadata_in_a_folder_does_not_hide_the_value_from_an_older_snapshot(cluster, monkeypatch):
    monkeypatch.setitem(ITEMS["kv/"], "secrets", {"kv/app": {**SECRET, "versions": {}, "created": {}}})
    assert "only its metadata" in str(cluster.recover("kv/")["lines"])
    cluster.recover("kv/,kv/app")
    assert cluster.written_paths == [METADATA, DATA, DATA]


def test_the_action_reaches_the_cluster_without_a_module(lab, tmp_path, monkeypatch):
    monkeypatch.setattr(module_base, "register_secrets", (registered := []).extend)
    monkeypatch.setattr("resource.setrlimit", mock.Mock())
    monkeypatch.setattr(secret_recovery.RecoveryTask, "recover", lambda _task, live: live.leader.get("sys/mounts"))
    token_file = tmp_path / "token"
    token_file.write_text("revoked-token")
    api = lab.params(lab.cluster("n1"), token_file=str(token_file))
    task = mock.Mock(async_val=0, check_mode=False, args={})
    templar = mock.Mock(template=lambda value: value)
    action = ActionModule(task, mock.Mock(), mock.Mock(), mock.Mock(), templar, mock.Mock())
    monkeypatch.setattr("ansible_collections.holdfast.raft.plugins.action.secret_recovery.vault_files", mock.Mock())
    result = action.run(task_vars={"holdfast_plan": {"home": str(tmp_path)}, "holdfast_api": api})
    assert result["failed"]
    assert f"in {token_file}" in result["msg"]
    assert registered == [api["token"], "revoked-token"]
