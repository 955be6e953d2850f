# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the steps that move mounts to the plugins of holdfast_plugins, against a model of a leader."""

from __future__ import annotations

import types
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import (
    Forbidden,
    NotFound,
    RaftError,
    Sealed,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers import plugin_change

HOSTS = ["a", "b", "c"]
OLD, NEW = "v0.1.0", "v0.2.0"


class Cluster:
    """A cluster with one LDAP mount in a namespace, whose inventory names the version NEW of its plugin."""

    url = "https://a"

    def __init__(self, monkeypatch, version, pinned, new_version=None):
        self.version = version
        self.mount = {"type": "ldap", "plugin_version": pinned, "running_plugin_version": pinned and OLD}
        self.registered = [OLD] if pinned else []
        self.from_api = []
        self.capabilities = ["root"]
        self.denied = ""
        self.is_sealed = False
        inspection = {
            "has_data": True,
            "changes_plugins": True,
            "previous_version": f"openbao-{version}",
            "version": f"openbao-{new_version or version}",
        }
        self.inputs = mock.Mock(
            wanted=HOSTS,
            play_hosts=HOSTS,
            check_mode=False,
            hostvars={host: {"holdfast_plugins": ["auth-ldap 0.2.0"]} for host in HOSTS},
            registered=lambda _host: mock.Mock(inspection={**inspection, "registered_plugins": self._declared()}),
            use_override=lambda _check: False,
        )
        monkeypatch.setattr(plugin_change.module_base, "cluster_of", lambda _caller: mock.Mock(leader=lambda: self))
        monkeypatch.setattr(plugin_change.command_line, "for_this_inventory", lambda name, _variables: f"run {name}")
        monkeypatch.setattr(plugin_change.leaders, "read_nodes", lambda *_arguments: self._nodes())

    def _declared(self):
        return [["auth", "ldap", version] for version in self.registered]

    def _nodes(self):
        return {host: mock.Mock(version=self.version, is_leader=host == "a") for host in HOSTS}

    def get(self, path):
        entries = [{"type": "auth", "name": "ldap", "version": version} for version in self.registered + self.from_api]
        data = {
            "sys/plugins/catalog": {"detailed": entries},
            "sys/namespaces?list=true": {"keys": ["team/"]},
            "team/sys/auth": {"staff/": dict(self.mount)},
        }
        if path == self.denied:
            raise Forbidden("", 403, "")
        if self.is_sealed and path.startswith("team/"):
            raise Sealed("", 503, "")
        if path not in data:
            raise NotFound("", 404, "")
        return types.SimpleNamespace(data=data[path])

    def put(self, path, body):
        if path == "sys/capabilities-self":
            return types.SimpleNamespace(data=dict.fromkeys(body["paths"], self.capabilities))
        if path == self.denied:
            raise Forbidden("", 403, "")
        if path == "team/sys/mounts/auth/staff/tune":
            assert body["plugin_version"] in (*self.registered, *(["latest"] if self.version >= "2.7" else []))
            self.mount.update(body)
        else:
            assert (path, body["mounts"]) == ("team/sys/plugins/reload/backend", ["auth/staff/"])
            self.elect(*self.registered)
        return None

    def elect(self, *declared):
        """Let a server with these versions lead. The mount must work there."""
        self.registered = list(declared)
        pinned = self.mount["plugin_version"]
        assert pinned in ("latest", *declared) or (not pinned and self.version < "2.7")
        self.mount["running_plugin_version"] = max(declared) if pinned == "latest" else pinned

    def plan(self):
        preflight = {
            "initialized": True,
            "postponed_restarts": [],
            "token": True,
            "has_leader": True,
            "versions": [self.version],
        }
        return {"restarting": HOSTS, **plugin_change.plan_change(self.inputs, _call, preflight, [], HOSTS)}


def _call(function):
    return function(None)


@pytest.mark.parametrize(
    ("version", "pinned", "new_version", "restarts_twice", "pinned_afterwards"),
    [
        ("2.6.6", "", "2.7.4", True, "latest"),
        ("2.6.6", OLD, "2.7.4", True, "latest"),
        ("2.6.6", OLD, "2.6.6", True, NEW),
        ("2.6.6", "", "2.6.6", False, NEW),
        ("2.7.4", OLD, "2.7.4", False, "latest"),
        ("2.7.4", "latest", "2.7.5", False, "latest"),
    ],
)
def test_a_mount_works_under_every_leader(monkeypatch, version, pinned, new_version, restarts_twice, pinned_afterwards):
    cluster = Cluster(monkeypatch, version, pinned and OLD, new_version)
    cluster.mount["plugin_version"] = pinned
    plan = {**cluster.plan(), "retried_successors": ["a", "b"]}
    assert bool(plan.get("adding_plugins")) == restarts_twice
    if restarts_twice:
        cluster.elect(*cluster.registered, NEW)
    plan.update(plugin_change.prepare_mounts(cluster.inputs, _call, plan)["entries"])
    assert plan["restarting"][-1] == ("a" if restarts_twice else "c")
    assert plan["retried_successors"] == plan["restarting"][:-1]
    assert not cluster.plan().get("adding_plugins")  # An interrupted run goes on from here.

    cluster.version = new_version
    cluster.elect(NEW)
    assert not plugin_change.move_mounts(cluster.inputs, _call, plan)["error"]
    assert (cluster.mount["plugin_version"], cluster.mount["running_plugin_version"]) == (pinned_afterwards, NEW)
    assert not plugin_change.move_mounts(cluster.inputs, _call, {})["changed"]


@pytest.mark.parametrize(("version", "pinned"), [("2.6.6", ""), ("2.7.4", OLD), ("2.7.4", "latest")])
def test_a_dry_run_names_the_mounts_that_would_move(monkeypatch, version, pinned):
    cluster = Cluster(monkeypatch, version, pinned and OLD, "2.7.4")
    cluster.mount["plugin_version"] = pinned
    cluster.inputs.check_mode = True
    before = dict(cluster.mount)
    result = plugin_change.move_mounts(cluster.inputs, _call, cluster.plan())
    assert (result["changed"], result["moved"], cluster.mount) == (True, ["team/auth/staff/"], before)


@pytest.mark.parametrize(
    ("version", "pinned", "new_version", "sealed_from", "named"),
    [
        ("2.6.6", "", "2.7.4", "plan", "team/"),
        ("2.6.6", "", "2.7.4", "prepare", "team/auth/staff/"),
        ("2.6.6", "", "2.7.4", "move", ""),
        ("2.6.5", "", "2.6.6", "plan", ""),
        ("2.7.4", OLD, "2.7.4", "plan", "team/"),
        ("2.7.4", OLD, "2.7.4", "move", ""),
    ],
)
def test_a_mount_that_a_sealed_namespace_has_kept_from_moving_fails_the_run(
    monkeypatch, version, pinned, new_version, sealed_from, named
):
    cluster = Cluster(monkeypatch, version, pinned, new_version)
    cluster.is_sealed = sealed_from == "plan"
    plan = cluster.plan()
    cluster.registered = [*cluster.registered, NEW] if plan.get("adding_plugins") else cluster.registered
    cluster.is_sealed = sealed_from != "move"
    plan.update(plugin_change.prepare_mounts(cluster.inputs, _call, plan)["entries"])
    cluster.version, cluster.registered, cluster.is_sealed = new_version, [NEW], True
    error = plugin_change.move_mounts(cluster.inputs, _call, plan)["error"]
    if not named:
        assert not error
        return
    assert f": {named}. Unseal" in error
    assert error.endswith("run build")
    cluster.is_sealed = False
    assert plugin_change.move_mounts(cluster.inputs, _call, {})["moved"] == ["team/auth/staff/"]
    assert cluster.mount["running_plugin_version"] == NEW


def test_another_file_for_the_same_version_needs_no_permission(monkeypatch):
    cluster = Cluster(monkeypatch, "2.7.4", NEW)
    cluster.registered, cluster.denied = [NEW], "team/sys/auth"
    assert not plugin_change.move_mounts(cluster.inputs, _call, cluster.plan())["error"]


def test_a_new_plugin_leaves_the_mounts_of_the_others_alone(monkeypatch):
    cluster = Cluster(monkeypatch, "2.7.4", NEW)
    cluster.mount["running_plugin_version"] = NEW
    cluster.registered, cluster.capabilities = [NEW], ["read"]
    for variables in cluster.inputs.hostvars.values():
        variables["holdfast_plugins"].append("auth-radius 0.2.0")
    plan = cluster.plan()
    plugin_change.prepare_mounts(cluster.inputs, _call, plan)
    assert not plugin_change.move_mounts(cluster.inputs, _call, plan)["changed"]
    assert (cluster.mount["plugin_version"], plan["plugin_versions"]) == (NEW, [])


def test_the_report_gets_the_old_and_the_new_version(monkeypatch):
    assert Cluster(monkeypatch, "2.7.4", OLD).plan()["plugin_versions"] == ["auth-ldap: 0.1.0 -> 0.2.0"]


@pytest.mark.parametrize("denied", ["team/sys/auth", "team/sys/mounts/auth/staff/tune"])
def test_a_denied_move_is_left_to_the_end_of_the_run(monkeypatch, denied):
    cluster = Cluster(monkeypatch, "2.7.4", OLD)
    plan = cluster.plan()
    cluster.registered, cluster.denied = [NEW], denied
    result = plugin_change.move_mounts(cluster.inputs, _call, plan)
    assert (result["moved"], result["error"].endswith("run build")) == ([], True)


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"denied": "team/sys/auth"}, "may not read team/sys/auth"),
        ({"capabilities": ["read"]}, "allows to update team/sys/mounts/auth/staff/tune"),
        ({"from_api": [NEW]}, "registered through the API"),
        ({"version": "2.5.5"}, "First upgrade to 2.6"),
        ({"play_hosts": HOSTS[:2]}, "without --limit"),
        ({"hostvars": {"a": {"holdfast_plugins": ["auth-ldap 0.2.0"]}, "b": {}}}, "other plugins or versions for b"),
    ],
)
def test_a_move_that_could_not_be_finished_is_refused(monkeypatch, changes, message):
    cluster = Cluster(monkeypatch, "2.6.6", "", "2.7.4")
    for name, value in changes.items():
        setattr(cluster if hasattr(cluster, name) else cluster.inputs, name, value)
    with pytest.raises(RaftError, match=message):
        cluster.plan()
    assert cluster.mount["plugin_version"] == ""
