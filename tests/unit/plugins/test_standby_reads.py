# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of OpenBao's disable_standby_reads: the value that a server gets, and the warning without it."""

from __future__ import annotations

import re

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._features.status import risks
from ansible_collections.holdfast.raft.plugins.modules import raft_info
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status.evidence import gather
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node import Host
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node_release import release
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    HOSTS,
    JUDGED,
    Servers,
    run_inputs,
    step,
)

SETTING = "disable_standby_reads"


@pytest.fixture
def host(tmp_path):
    new_host = Host(tmp_path)
    new_host.prefix = str(tmp_path / "bao")
    new_host.configuration = tmp_path / "config/a/openbao.hcl"
    return new_host


def written_values(host):
    return re.findall(rf"(?im)^{SETTING} = (.*)", host.configuration.read_text())


@pytest.mark.parametrize(
    ("version", "options", "expected"),
    [
        ("2.6.2", {}, ["true"]),
        ("2.5.0", {}, ["true"]),
        ("2.4.4", {}, []),
        ("2.6.2", {"settings": {SETTING: False}}, ["false"]),
        ("2.6.2", {"settings": {SETTING.upper(): "false"}}, ['"false"']),
        ("2.6.2", {"settings": {SETTING: None}}, []),
        ("2.6.2", {"hcl": f"{SETTING} = false"}, ["false"]),
        ("2.6.2", {"hcl": f"# {SETTING} = false"}, ["true"]),
    ],
)
def test_a_new_server_forwards_unless_the_user_chooses(host, version, options, expected):
    inputs = release(host, version)
    host.run(_given=inputs, **options)
    assert written_values(host) == expected
    again = host.run(_given=inputs, **options)
    assert (again["changed"], again["restart"]) == (False, False)


@pytest.mark.parametrize("value", ["", "true", "false"])
def test_a_server_keeps_its_value(host, value):
    inputs = release(host)
    host.run(_given={**inputs, "standby_setting": value})
    text = host.configuration.read_text()
    assert written_values(host) == value.split()

    for edited in (text, "", text[:90], re.sub(rf"{SETTING}.*", "", text)):
        host.configuration.write_text(edited)
        inspection = host.run("planned", _given=inputs)
        assert (inspection["restart"], inspection["standby_setting"]) == (False, value)

    host.configuration.write_text(text)
    other_cluster_value = "" if value else "true"
    host.run("restarted", _given={**release(host, "2.6.3"), "standby_setting": other_cluster_value})
    assert written_values(host) == value.split()


def test_a_choice_needs_a_restart_and_outlasts_its_variable(host):
    inputs = release(host)
    host.run(_given=inputs)
    assert host.run(_given=inputs, settings={SETTING: False})["restart"]
    host.run("restarted", _given=inputs, settings={SETTING: False})
    assert not host.run(_given=inputs)["restart"]
    assert written_values(host) == ["false"]


def test_standbys_still_forward_after_an_upgrade_from_2_4(host):
    host.run(_given=release(host, "2.4.4"))
    # Unlike the fake supervisor, the real one records the command.
    (host.root / "run/a/last.json").write_text(f'["{host.prefix}/openbao-2.4.4/bin/bao"]')
    inputs = release(host)
    assert host.run(_given=inputs)["restart"]
    host.run("restarted", _given=inputs)
    assert written_values(host) == ["true"]


def planned_value(member_values, servers, limit=()):
    hosts = {name: {"_holdfast_node_seen": {"server": "OpenBao 2.6.2"}} for name in HOSTS}
    for name, value in zip(HOSTS, member_values):
        hosts[name]["_holdfast_node_seen"].update(has_data=True, standby_setting=value)
    return step("build", "plan")(run_inputs(hosts=hosts, limit=limit), servers, {})["standby_setting"]


@pytest.mark.parametrize(
    ("member_values", "expected"),
    [
        ([], "true"),
        (["true", "true"], "true"),
        (["", ""], ""),
        (["false", "false"], "false"),
        (["true", ""], ""),
        (["false", "true"], "true"),
    ],
)
def test_a_new_member_follows_the_others(member_values, expected):
    servers = Servers(raft_preflight={**JUDGED, "initialized": bool(member_values)})
    assert planned_value(member_values, servers) == expected


def read_info(lab, standby_reads):
    """Return what raft_info reports without a token."""
    lab.cluster(*HOSTS).standby_reads = standby_reads
    return run_module(raft_info.main, {"url": [lab.nodes[name].url for name in HOSTS], "validate_certs": False})


@pytest.mark.parametrize(("standby_reads", "expected"), [(True, ""), (False, "true")])
def test_the_standbys_are_asked_if_a_limit_leaves_out_their_hosts(lab, standby_reads, expected):
    servers = Servers(raft_preflight=JUDGED, raft_info=read_info(lab, standby_reads))
    assert planned_value([], servers, limit=["n3"]) == expected


def remedies(lab, info, variables, **planned):
    hosts = {name: {"holdfast_node_api_addr": lab.nodes[name].url, **variables} for name in HOSTS}
    run = run_inputs("status", hosts=hosts)
    return [risk.remedy for risk in risks.standby_reads(gather(run, info, {**run.described(), **planned}))]


@pytest.mark.parametrize(
    ("variables", "remedy"),
    [
        ({}, f"`{SETTING}: true` to holdfast_node_settings"),
        ({"holdfast_node_settings": {SETTING: None}}, f"`{SETTING}: true` to holdfast_node_settings"),
        ({"holdfast_node_settings": {SETTING: True}}, "build has restarted them"),
        ({"holdfast_service": "openbao"}, f"`{SETTING} = true` to each server's configuration"),
        ({"holdfast_service": "openbao", "_hf_host": {"standby_setting": "true"}}, "several configuration files"),
        ({"holdfast_node_settings": {SETTING: False}}, ""),
        ({"holdfast_node_hcl": f'{SETTING} = "false"'}, ""),
        ({"_holdfast_node_seen": {"standby_setting": "false"}}, ""),
        ({"holdfast_service": "openbao", "_hf_host": {"standby_setting": "false"}}, ""),
    ],
)
def test_one_warning_unless_the_user_has_accepted_the_risk(lab, variables, remedy):
    texts = remedies(lab, read_info(lab, standby_reads=True), variables)
    assert [remedy in text for text in texts] == ([True] if remedy else [])


def test_no_warning_of_new_members_that_take_false_from_their_cluster(lab):
    new_member = {"_holdfast_node_seen": {"has_data": False}}
    assert remedies(lab, read_info(lab, standby_reads=True), new_member, standby_setting="false") == []


def test_no_warning_if_the_standbys_forward(lab):
    assert remedies(lab, read_info(lab, standby_reads=False), {}) == []
