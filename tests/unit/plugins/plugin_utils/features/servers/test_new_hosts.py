# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the lasting variables that a new host needs."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import NothingChanged
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers import new_hosts
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import jobs, members
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import JUDGED, Servers, run_inputs

LISTENER = "holdfast_node_listener_settings"
JOINING = {**JUDGED, "joining": ["n3"]}


def inspected(*names, has_data=True, server="OpenBao 2.7.4"):
    inspection = {"has_data": has_data, "server": server, "set_variables": names, "defined_variables": names}
    return {"_holdfast_node_seen": inspection}


def new(*names, **facts):
    return inspected(*names, has_data=False, **facts)


def check(home, hosts, devices=(), limit=()):
    inputs = run_inputs("grow", limit, hosts=hosts, holdfast_home=str(home))
    new_hosts.check_variables(inputs, Servers(_audit_devices=tuple(devices)), JOINING)


def record(home, hosts, limit=()):
    inputs = run_inputs("build", limit, hosts=hosts, holdfast_home=str(home))
    jobs.record_members(inputs, Servers(raft_info={}))
    return members.read(inputs.paths.mark).variables


def test_a_new_host_needs_the_variables_that_all_members_have(tmp_path):
    own = ("holdfast_node_listen_address", LISTENER)
    old = {"n1": inspected(*own, "holdfast_node_hcl"), "n2": inspected(*own)}
    with pytest.raises(NothingChanged, match=f"set `{LISTENER}: {{}}` for it"):
        check(tmp_path, {**old, "n3": new()})
    check(tmp_path, {**old, "n3": new(LISTENER)})


def test_the_home_stands_in_for_the_members_outside_the_limit(tmp_path):
    assert record(tmp_path, {"n1": inspected(LISTENER), "n2": inspected(LISTENER)}) == [LISTENER]
    with pytest.raises(NothingChanged, match=LISTENER):
        check(tmp_path, {"n1": {}, "n2": {}, "n3": new()}, limit=["n3"])
    check(tmp_path, {"n1": {}, "n2": {}, "n3": new(LISTENER)}, limit=["n3"])


def test_a_run_with_a_limit_adds_no_variable_to_the_home(tmp_path):
    record(tmp_path, {"n1": inspected(LISTENER), "n2": inspected(LISTENER)})
    assert record(tmp_path, {"n1": inspected(LISTENER, "holdfast_node_hcl"), "n2": {}}, ["n1"]) == [LISTENER]
    assert record(tmp_path, {"n1": inspected(), "n2": {}}, ["n1"]) is None


def test_without_a_record_the_leader_tells_whether_audit_devices_are_needed(tmp_path):
    def check_new(host, devices):
        check(tmp_path, {"n1": {}, "n2": {}, "n3": host}, devices, limit=["n3"])

    with pytest.raises(NothingChanged, match="audit device file/"):
        check_new(new(), ["file/"])
    check_new(new(), [])
    check_new(new("holdfast_audit"), ["file/"])
    check_new(new(server="Vault 2.0.1"), ["file/"])  # Its devices are in its data.
