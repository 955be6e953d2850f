# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of OpenBao's disable_standby_reads: the value that a server gets, and the warning without it."""

from __future__ import annotations

import contextlib
import re

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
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
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import state_of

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
        ("2.6.2", {"settings": {SETTING: None}}, ["true"]),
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


@pytest.mark.parametrize("value", [False, True])
def test_a_server_keeps_only_the_value_of_its_inventory(host, value):
    inputs = release(host)
    assert not host.run(_given=inputs, settings={SETTING: value})["gains_standby_default"]
    inspection = host.run("planned", _given=inputs)
    assert inspection["restart"] == inspection["gains_standby_default"] == (not value)
    host.run("restarted", _given=inputs)
    assert written_values(host) == ["true"]


def test_standbys_still_forward_after_an_upgrade_from_2_4(host):
    host.run(_given=release(host, "2.4.4"))
    # Unlike the fake supervisor, the real one records the command.
    (host.root / "run/a/last.json").write_text(f'["{host.prefix}/openbao-2.4.4/bin/bao"]')
    inputs = release(host)
    assert host.run(_given=inputs)["restart"]
    host.run("restarted", _given=inputs)
    assert written_values(host) == ["true"]


def read_info(lab, standby_reads):
    """Return what raft_info reports without a token."""
    lab.cluster(*HOSTS).standby_reads = standby_reads
    return run_module(raft_info.main, {"url": [lab.nodes[name].url for name in HOSTS], "validate_certs": False})


@pytest.mark.parametrize("playbook", ["build", "upgrade", "rolling_restart"])
@pytest.mark.parametrize(
    ("inspection", "standby_reads", "seals", "error"),
    [
        ({}, True, {}, ""),
        ({}, True, {"own_seals": {"team/": False}}, "seal of its own in the namespace team/"),
        ({}, False, {"own_seals": {"team/": True}}, "seal of its own in the namespace team/"),
        ({}, True, {"has_all_seals": False}, "could not read"),
        ({}, True, {"view": None}, "could not read"),
        ({"gains_standby_default": False}, True, {"own_seals": {"team/": False}}, ""),
        ({"has_data": False}, True, {"own_seals": {"team/": False}}, "seal of its own"),
        ({"has_data": False}, False, {"own_seals": {"team/": False}}, ""),
    ],
)
def test_the_operator_chooses_if_a_namespace_has_its_own_seal(lab, playbook, inspection, standby_reads, seals, error):
    cluster = lab.cluster(*HOSTS)
    cluster.standby_reads = standby_reads
    info = run_module(raft_info.main, lab.params(cluster))
    info["observed"].update(seals)
    seen = {"server": "OpenBao 2.6.2", "has_data": True, "gains_standby_default": True, **inspection}
    servers = Servers(preflight={**JUDGED, "versions": ["2.6.2"]}, raft_info=info)
    with pytest.raises(RaftError, match=error) if error else contextlib.nullcontext():
        step(playbook, "plan")(run_inputs(playbook, hosts={"n3": {"_holdfast_node_seen": seen}}), servers, {})


def remedies(lab, info, variables):
    hosts = {name: {"holdfast_node_api_addr": lab.nodes[name].url, **variables} for name in HOSTS}
    run = run_inputs("status", hosts=hosts)
    return [risk.remedy for risk in risks.standby_reads(gather(run, state_of(info), run.described()))]


@pytest.mark.parametrize(
    ("variables", "remedy"),
    [
        ({}, "Run the playbook build"),
        ({"holdfast_node_settings": {SETTING: None}}, "Run the playbook build"),
        ({"holdfast_node_settings": {SETTING: True}}, "Run the playbook build"),
        ({"holdfast_service": "openbao"}, f"`{SETTING} = true` to each server's configuration"),
        ({"holdfast_service": "openbao", "_hf_host": {"standby_setting": "true"}}, "several configuration files"),
        ({"holdfast_node_settings": {SETTING: False}}, ""),
        ({"holdfast_node_hcl": f'{SETTING} = "false"'}, ""),
        ({"_hf_host": {"standby_setting": "false"}}, "Run the playbook build"),
        ({"holdfast_service": "openbao", "_hf_host": {"standby_setting": "false"}}, ""),
    ],
)
def test_one_warning_unless_the_user_has_accepted_the_risk(lab, variables, remedy):
    texts = remedies(lab, read_info(lab, standby_reads=True), variables)
    assert [remedy in text for text in texts] == ([True] if remedy else [])


def test_no_warning_if_the_standbys_forward(lab):
    assert remedies(lab, read_info(lab, standby_reads=False), {}) == []
