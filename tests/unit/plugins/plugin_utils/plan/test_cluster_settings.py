# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of hosts that disagree about the variables of their cluster."""

from __future__ import annotations

import contextlib
import dataclasses

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible.as_written import Template
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import cluster_settings
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import PLAYBOOKS
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    JUDGED,
    Servers,
    run_inputs,
    run_step,
)

CHOICE = "-e holdfast_group=production or -e holdfast_group=test"


def two_clusters(playbook, with_data=("p1",), **options):
    hosts = {"p1": {"holdfast_cluster_name": "production"}, "s1": {"holdfast_cluster_name": "staging"}}
    for host, values in hosts.items():
        values["_holdfast_node_seen"] = {"has_data": host in with_data}
    groups = {"holdfast": ["p1", "s1"], "east": ["p1"], "production": ["p1"], "test": ["s1"]}
    return run_inputs(playbook, hosts=hosts, groups=groups, holdfast_cluster_name="production", **options)


@pytest.mark.parametrize("playbook", [name for name, playbook in PLAYBOOKS.items() if playbook.builds])
@pytest.mark.parametrize("options", [{}, {"with_data": ()}, {"limit": ["s1"]}, {"check_mode": True}])
def test_two_clusters_are_not_joined(playbook, options):
    with pytest.raises(RaftError, match=rf"production \(p1\) and staging \(s1\).*nothing was changed.*{CHOICE}"):
        run_step(two_clusters(playbook, **options), "plan", {"playbook": playbook}, Servers())


@pytest.mark.parametrize("playbook", ["rebuild", "recover_quorum"])
def test_a_playbook_that_always_joins_is_refused(playbook):
    with pytest.raises(RaftError, match=CHOICE):
        run_step(two_clusters(playbook, with_data=("p1", "s1")), "read", {}, Servers())


@pytest.mark.parametrize("options", [{"with_data": ("p1", "s1")}, {"limit": ["p1"]}, {"holdfast_remove": "s1"}])
def test_a_build_that_joins_no_other_cluster_goes_on(options):
    result = run_step(two_clusters("build", **options), "plan", {"playbook": "build"}, Servers(raft_preflight=JUDGED))
    assert result["name"] == "production"


@pytest.mark.parametrize("playbook", PLAYBOOKS)
def test_every_playbook_warns_even_if_it_then_fails(playbook):
    def fail(*_arguments, **_options):
        raise RaftError("no server responds")

    warnings = []
    with contextlib.suppress(RaftError):
        run_step(two_clusters(playbook), PLAYBOOKS[playbook].first_step, {}, fail, warn=warnings.append)
    assert [f"as the cluster production. Choose one with {CHOICE}" in warning for warning in warnings] == [True]


def with_values(name, first, second):
    return run_inputs(hosts={"n1": {name: first}, "n2": {name: second}})


@pytest.mark.parametrize(
    ("name", "first", "second", "warns"),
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
def test_other_differences_are_named_without_their_values(name, first, second, warns):
    expected = (
        f"This run takes the settings of the cluster holdfast from n1, and other hosts differ: {name} on n2. Set each "
        "for the whole group holdfast"
    )
    assert cluster_settings.warning(with_values(name, first, second)) == (expected if warns else "")


@pytest.mark.parametrize(("template", "warns"), [("{{ lookup('login') }}", False), ("{{ inventory_hostname }}", True)])
def test_a_shared_template_differs_only_if_it_depends_on_the_host(template, warns):
    run = dataclasses.replace(
        with_values("holdfast_token", "one", "two"),
        as_written=lambda host: {"holdfast_token": Template(template), "inventory_hostname": host},
    )
    assert bool(cluster_settings.warning(run)) == warns


@pytest.mark.parametrize(("name", "value"), [("holdfast_home", "/a"), ("holdfast_cluster_name", "production")])
def test_a_variable_of_the_import_applies_to_all_hosts(name, value):
    run = run_inputs(hosts={"n1": {name: value}, "n2": {}}, **{name: value})
    assert cluster_settings.warning(run)
    assert not cluster_settings.warning(dataclasses.replace(run, import_names=[name]))


def test_the_comparison_evaluates_nothing_again():
    reads = []

    class Counting(dict):
        def get(self, name, default=None):
            reads.append(name)
            return super().get(name, default)

    run_step(run_inputs(hosts={"n1": Counting(holdfast_token="one"), "n2": {}}), "read", {}, Servers())
    assert reads.count("holdfast_token") == 1
