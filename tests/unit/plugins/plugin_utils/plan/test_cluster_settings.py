# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of hosts that disagree about the variables of their cluster."""

from __future__ import annotations

import dataclasses
import types

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible.written_values import Template
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import cluster_settings
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.task_variables import TaskVariables
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import all_playbooks, find_playbook
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    Servers,
    run_inputs,
    run_step,
)

CHOICE = "-e holdfast_group=production or -e holdfast_group=test"


EMERGENCIES = ["seal", "snapshot", "status", "unseal"]


def two_clusters(playbook, **options):
    hosts = {"p1": {"holdfast_cluster_name": "production"}, "s1": {"holdfast_cluster_name": "staging"}}
    groups = {"holdfast": ["p1", "s1"], "east": ["p1"], "production": ["p1"], "test": ["s1"]}
    return run_inputs(playbook, hosts=hosts, groups=groups, holdfast_cluster_name="production", **options)


@pytest.mark.parametrize("playbook", sorted(set(all_playbooks()) - set(EMERGENCIES)))
@pytest.mark.parametrize("options", [{}, {"limit": ["p1"]}, {"check_mode": True}])
def test_a_group_with_two_clusters_is_refused(playbook, options):
    with pytest.raises(RaftError, match=rf"production \(p1\) and staging \(s1\).*{CHOICE}"):
        run_step(two_clusters(playbook, **options), find_playbook(playbook).first_step, {}, Servers())


def test_hosts_with_different_settings_are_refused():
    with pytest.raises(RaftError, match="holdfast_home on n2"):
        run_step(with_values("holdfast_home", "/a", "/b"), "read", {}, Servers())


def test_a_host_that_is_being_removed_does_not_count():
    assert not cluster_settings.disagreement(two_clusters("shrink", holdfast_remove="s1"))


@pytest.mark.parametrize("playbook", EMERGENCIES)
def test_a_playbook_for_emergencies_only_warns(playbook):
    warnings = []
    cluster_settings.check(dataclasses.replace(two_clusters(playbook), warn=warnings.append))
    assert [CHOICE in warning for warning in warnings] == [True]


def with_values(name, first, second):
    return run_inputs(hosts={"n1": {name: first}, "n2": {name: second}})


@pytest.mark.parametrize(
    ("name", "first", "second", "differs"),
    [
        ("holdfast_home", "/a", "/b", True),
        ("holdfast_home", "/a", "/a/", False),
        ("holdfast_token", "s.secret", None, True),
        ("holdfast_pki_dir", None, "/b", True),
        ("holdfast_config", [{"path": "a"}], [{"path": "secret"}], True),
        ("holdfast_secret_shares", None, 3, True),
        ("holdfast_secret_shares", None, 5, False),
        ("holdfast_restart", None, False, True),
        ("holdfast_restart", "yes", None, False),
        ("holdfast_override", "a,b", ["a", "b"], False),
        ("holdfast_cluster_name", "holdfast", "", False),
        ("holdfast_service", "vault", "vault@2", False),
        ("holdfast_service", "", "vault", True),
        ("holdfast_zone", "east", "west", False),
        ("holdfast_drill_host", "n1", "n2", False),  # build does not read it.
    ],
)
def test_other_differences_are_named_without_their_values(name, first, second, differs):
    expected = (
        f"These settings of the cluster holdfast differ from those of n1: {name} on n2. Set each for the whole group "
        "holdfast"
    )
    assert cluster_settings.disagreement(with_values(name, first, second)) == (expected if differs else "")


@pytest.mark.parametrize(("template", "differ"), [("{{ lookup('login') }}", False), ("{{ inventory_hostname }}", True)])
def test_a_shared_template_differs_only_if_it_depends_on_the_host(template, differ):
    run = dataclasses.replace(
        with_values("holdfast_token", "one", "two"),
        as_written=lambda host: {"holdfast_token": Template(template), "inventory_hostname": host},
    )
    assert bool(cluster_settings.disagreement(run)) == differ


@pytest.mark.parametrize(("name", "value"), [("holdfast_home", "/a"), ("holdfast_cluster_name", "production")])
def test_a_variable_of_the_import_applies_to_all_hosts(name, value):
    run = run_inputs(hosts={"n1": {name: value}, "n2": {}}, **{name: value})
    assert cluster_settings.disagreement(run)
    assert not cluster_settings.disagreement(dataclasses.replace(run, import_names=[name]))


def test_the_comparison_evaluates_nothing_again():
    reads = []

    class Counting(dict):
        def get(self, name, default=None):
            reads.append(name)
            return super().get(name, default)

    hosts = {"n1": Counting(holdfast_token="one"), "n2": {"holdfast_token": "one"}}
    run_step(run_inputs(hosts=hosts), "read", {}, Servers())
    assert reads.count("holdfast_token") == 1


def test_a_shared_configuration_is_not_evaluated_for_each_host():
    class Refusing(dict):
        def get(self, name, default=None):
            assert name != "holdfast_config"
            return super().get(name, default)

    run = run_inputs(hosts={"n1": {"holdfast_config": []}, "n2": Refusing(holdfast_config=[])})
    run_step(dataclasses.replace(run, shares_config=lambda _host: True), "read", {}, Servers())


@pytest.mark.parametrize(
    ("own_variables", "shares"),
    [
        ({}, True),
        ({"unused": "b"}, True),
        ({"holdfast_config": [{"path": "other"}]}, False),
        ({"mount": "other"}, False),
        ({"team": "b"}, False),
    ],
)
def test_a_host_shares_the_configuration_only_with_all_that_it_uses(own_variables, shares):
    group = {"holdfast_config": [{"path": "sys/mounts/{{ mount }}"}], "mount": "kv-{{ team }}", "team": "a"}
    hostvars = types.SimpleNamespace(raw_get={"n1": group, "n2": {**group, **own_variables}}.get)
    variables = TaskVariables({**group, "inventory_hostname": "n1", "hostvars": hostvars}, {}, None, None, print)
    assert variables.shares_config("n2") is shares
