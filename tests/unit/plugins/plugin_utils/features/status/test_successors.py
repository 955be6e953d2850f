# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the checks before a run moves the leadership, and of the same facts in its closing report."""

from __future__ import annotations

import contextlib
import dataclasses
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Forbidden, RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.status import namespace_probe
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.mounts import MountProbe
from ansible_collections.holdfast.raft.plugins.module_utils._host.probing import Check, Probes, denied
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client, Settings
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import show, successors
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status.host_info import without_failure
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status.summary import not_checked_lines
from ansible_collections.holdfast.raft.tests.unit.plugins.clusters import (
    CONNECTED,
    NO_LEADER,
    REFUSED,
    STOPPED,
    UNWRITABLE,
    URL,
    WRITABLE,
    evidence,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import Servers, run_inputs, step
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import state_of

ALL = ["n2", "n3", "n1"]
SOCKET = {"audit_devices": {"a/": {"type": "socket", "options": {}}}}
FILE = {"audit_devices": {"a/": {"type": "file", "options": {}}}}
PLUGIN = {"audit_devices": {}, "plugins": {"otp/": "1"}}
PLUGIN_DIRECTORY = {"plugin_directory": "/plugins"}
NAMESPACE = {"audit_devices": {}, "own_seals": {"team/": False}}
READS = {"probe": {"serves_reads": True}}


def tried(*trials, plugins=("1",), **inspection):
    """Return the registered results of a host that has tried the devices a/ and b/."""
    next_start = {"audit_devices": dict(zip(("a/", "b/"), trials)), "plugins": list(plugins)}
    return {"_hf_successor": {"next_start": next_start}, "_holdfast_node_seen": inspection}


class Run:
    """A run against three servers, of which n1 leads. n3 has the given results."""

    def __init__(self, playbook, observed, n3, restarting=tuple(ALL), facts=None, **variables):
        hosts = {"n1": tried(CONNECTED), "n2": tried(CONNECTED), "n3": n3}
        hosts = {name: {"holdfast_node_api_addr": URL[name], **values} for name, values in hosts.items()}
        if observed.get("plugins"):
            hosts["n1"]["holdfast_node_settings"] = PLUGIN_DIRECTORY
        self.warnings = []
        self.inputs = dataclasses.replace(run_inputs(playbook, hosts=hosts, **variables), warn=self.warnings.append)
        state = evidence("OpenBao", observed=observed, **(facts or {}))
        self.info = {
            "nodes": [node.as_dict() for node in state.nodes],
            "observed": dataclasses.asdict(state.observed),
            "initialized": True,
            "members": [],
            "leader": URL["n1"],
        }
        self.servers = Servers(raft_info=self.info)
        before = {"leaders": ["n1"], "sealed": []}
        self.plan = {**self.inputs.described(), "before": before, "restarting": list(restarting)}
        self.plan.update(run_hosts=list(hosts), leaving=[], wiped=[], pruning=[])
        self.plan["removes_leader"] = playbook == "shrink"

    def prepare(self):
        self.plan.update(successors.plan_check(self.inputs, self.servers, self.plan))
        return self

    def check(self, is_last=False):
        inputs = dataclasses.replace(self.inputs, result={"is_last": is_last})
        step(inputs.playbook.name, "check_successors")(inputs, self.servers, self.plan)
        return "\n".join(self.warnings)

    def show(self, tried_hosts=()):
        inputs = dataclasses.replace(self.inputs, result={"tried_hosts": list(tried_hosts)})
        with mock.patch.object(show, "as_message", list):
            return show.show(inputs, self.servers, self.plan)[0]


@pytest.mark.parametrize("playbook", ["build", "grow", "rolling_restart", "upgrade", "adopt", "shrink"])
@pytest.mark.parametrize(
    ("observed", "n3", "words"),
    [(SOCKET, tried(REFUSED), "n3 .* audit device a/"), (PLUGIN, tried(CONNECTED, plugins=()), "n3 .* otp/")],
)
def test_planned_maintenance_is_refused_before_the_first_change(playbook, observed, n3, words):
    run = Run(playbook, observed, n3, restarting=[] if playbook == "shrink" else ALL).prepare()
    with pytest.raises(RaftError, match=f"{words}.*\\nNothing was changed.*holdfast_override=takeover"):
        run.check()


@pytest.mark.parametrize(
    ("playbook", "variables"),
    [
        ("rekey", {}),
        ("rotate_certificates", {}),
        ("build", {"_hf_rebuilt": True}),
        ("rolling_restart", {"holdfast_override": "takeover"}),
        ("rolling_restart", {"holdfast_force": True}),
    ],
)
def test_a_remedy_or_an_override_only_warns(playbook, variables):
    run = Run(playbook, SOCKET, tried(REFUSED), **variables).prepare()
    assert "n3 at" in run.check()
    run.check(is_last=True)


@pytest.mark.parametrize(
    ("playbook", "observed", "n3", "variables"),
    [
        ("build", SOCKET, tried(REFUSED, changes_leader_setup=True), {}),
        ("build", FILE, tried(UNWRITABLE, planned=["directory /var/log/audit"]), {}),
        ("rolling_restart", SOCKET, tried(REFUSED), {"holdfast_reboot": True}),
        ("rolling_restart", SOCKET, tried(REFUSED), {"holdfast_before_host": "update.yml"}),
    ],
)
def test_a_fault_that_the_run_may_repair_is_decided_before_the_leader_restarts(playbook, observed, n3, variables):
    run = Run(playbook, observed, n3, **variables).prepare()
    assert (run.plan["departing_leader"], run.plan["retried_successors"]) == ("n1", ["n2", "n3"])
    assert "n3 at" in run.check()
    with pytest.raises(RaftError, match="n1 still leads"):
        run.check(is_last=True)
    run.inputs.hostvars["n3"].update(tried(CONNECTED))
    run.check(is_last=True)


@pytest.mark.parametrize("leaving", [["n1"], ["n1", "n3"]])
def test_the_host_of_a_removed_leader_shows_what_its_successors_need(leaving):
    run = Run("shrink", PLUGIN, tried(plugins=()), restarting=[], holdfast_remove=leaving)
    run.inputs.hostvars["n2"].update(tried(plugins=()))
    run.plan.update(leaving_hosts=leaving, before={"leaders": []})
    with pytest.raises(RaftError, match="n2 at") as refusal:
        run.prepare().check()
    assert ("n3 at" in str(refusal.value)) == ("n3" not in leaving)


def test_another_change_does_not_postpone_the_refusal():
    with pytest.raises(RaftError, match="Nothing was changed"):
        Run("build", SOCKET, tried(REFUSED, planned=["file holdfast.hcl"])).prepare().check()


def test_a_failing_device_beside_a_working_one_is_a_warning():
    assert "could not use every audit device" in Run("build", SOCKET, tried(REFUSED, WRITABLE)).prepare().check()


def test_a_non_voter_is_no_successor():
    n3 = {**tried(CONNECTED, plugins=()), "holdfast_node_non_voter": True}
    assert "otp/" in Run("build", PLUGIN, n3, facts={"n3": {"member": {"voter": False}}}).prepare().check()


def test_devices_that_the_token_may_not_list_cause_no_refusal():
    audit = [{"type": "socket", "path": "a", "options": {"address": "127.0.0.1:1"}}]
    run = Run("build", {"is_audit_denied": True}, tried(REFUSED), holdfast_audit=audit).prepare()
    assert list(run.plan["audit_devices"]) == ["a/"]
    warnings = run.check()
    assert "n3 at" in warnings
    assert "not checked" not in warnings
    report = Run("rolling_restart", {"is_audit_denied": True}, tried()).show()["summary"]
    assert "not checked: the audit devices that no inventory" in "\n".join(report)


@pytest.mark.parametrize(
    ("n3", "variables", "reason"),
    [
        ({"_hf_successor": without_failure({"failed": True, "msg": "no login"})}, {}, "n3: no login"),
        ({"_hf_successor": without_failure({"failed": True, "msg": "it crashed", "rc": 137})}, {}, "n3: it crashed"),
        (tried(REFUSED), {"limit": ["n1", "n2"]}, "n3: not in this run"),
        (tried(REFUSED), {"limit": ["n1"]}, "n2, n3: not in this run"),
        (tried(REFUSED), {"holdfast_status_hosts": False}, "n2, n3: holdfast_status_hosts is false"),
    ],
)
def test_a_host_that_was_not_tried_is_named(n3, variables, reason):
    run = Run("rolling_restart", SOCKET, n3, **variables).prepare()
    if run.plan["successor_hosts"]:
        run.check()
    assert f"not checked: the audit devices and plugins of {reason}" in "\n".join(run.warnings)


def test_a_stopped_server_is_not_said_to_be_left_out():
    run = Run("build", SOCKET, {}, facts={"n3": STOPPED}, limit=["n1", "n2"]).prepare()
    assert "plugins of n3: its server does not respond" in run.check()


def test_a_run_that_leaves_the_leader_alone_sends_no_request():
    run = Run("build", SOCKET, tried(REFUSED), restarting=["n3"]).prepare()
    assert not run.servers.asked
    assert "successor_hosts" not in run.plan


def test_a_leader_that_loses_its_vote_departs():
    run = Run("build", SOCKET, tried(REFUSED), restarting=[])
    run.plan["members"]["n1"]["non_voter"] = True
    assert run.prepare().plan["departing_leader"] == "n1"


@pytest.mark.parametrize("observed", [{"audit_devices": {}}, {**SOCKET, **NO_LEADER, "membership_status": 500}])
def test_no_host_is_tried_without_a_need_or_a_serving_leader(observed):
    run = Run("rolling_restart", observed, tried(REFUSED)).prepare()
    assert not run.plan.get("successor_hosts")
    assert not run.warnings


UNMANAGED = {"holdfast_service": "bao"}


@pytest.mark.parametrize(
    ("playbook", "n3", "variables", "is_tried"),
    [
        ("build", tried(has_plugin_directory=True), {}, True),
        ("build", tried(has_plugin_directory=False), {}, False),
        ("build", tried(has_plugin_directory=True), {"holdfast_status_hosts": False}, False),
        ("shrink", {"holdfast_node_settings": PLUGIN_DIRECTORY}, {}, True),
        ("shrink", {"holdfast_node_hcl": 'plugin_directory = "/plugins"'}, {}, True),
        ("shrink", {"holdfast_node_hcl": '# plugin_directory = "/plugins"'}, {}, False),
        ("shrink", {}, UNMANAGED, True),
        ("rolling_restart", {"_hf_program": {"has_plugin_directory": True}}, UNMANAGED, True),
        ("rolling_restart", {"_hf_program": {"has_plugin_directory": False}}, UNMANAGED, False),
    ],
)
def test_the_hosts_are_tried_if_one_may_have_a_plugin_directory(playbook, n3, variables, is_tried):
    run = Run(playbook, {"audit_devices": {}, "has_all_mounts": False}, n3, **variables)
    for host in ("n1", "n2"):
        run.inputs.hostvars[host]["_hf_program"] = {"has_plugin_directory": False}
    assert bool(run.prepare().plan["successor_hosts"]) == is_tried
    assert bool(run.warnings) == ("holdfast_status_hosts" in variables)


def test_an_unused_plugin_directory_is_tried_without_a_warning():
    run = Run("rolling_restart", {"audit_devices": {}}, tried(has_plugin_directory=True)).prepare()
    assert not run.check()
    report = run.show(run.show()["successor_hosts"])["summary"]
    assert report[0].endswith("failure tolerance: 1")
    assert not [line for line in report if line.startswith(("WARNING", "not checked"))]


def test_a_leader_that_does_not_send_the_membership_is_not_taken_for_a_passed_check():
    run = Run("rolling_restart", {**SOCKET, "view": None, "membership_error": "timed out"}, tried(REFUSED)).prepare()
    assert "not checked: whether the standbys can take over" in run.warnings[0]


@pytest.mark.parametrize("check_mode", [False, True])
@pytest.mark.parametrize(
    ("facts", "settings", "is_named"),
    [
        ({}, {}, True),
        ({"n2": READS}, {}, True),
        ({"n2": READS}, {"disable_standby_reads": False}, False),
        ({"n2": READS, "n3": READS}, {}, True),
        ({"n2": READS, "n3": READS}, {"disable_standby_reads": False}, False),
        ({"n2": READS, "n3": READS}, {"disable_standby_reads": True}, True),
    ],
)
def test_the_namespaces_that_a_run_seals_are_named_first(facts, settings, is_named, check_mode):
    run = Run("build", NAMESPACE, {"holdfast_node_settings": settings}, facts=facts, check_mode=check_mode)
    run.inputs.hostvars["n2"]["holdfast_node_settings"] = settings
    assert ("seals the namespace team/" in "".join(run.prepare().warnings)) == is_named


@pytest.mark.parametrize(("limit", "is_named"), [(["n1"], True), (["n2"], False), ([], False)])
def test_seal_names_the_namespaces_if_another_server_takes_over(limit, is_named):
    run = Run("seal", NAMESPACE, {}, limit=limit, check_mode=True)
    run.servers.answers["statuses"] = {
        "nodes": [node for node in run.info["nodes"] if node["url"] == URL[(limit or ["n1"])[0]]]
    }
    step("seal", "read")(run.inputs, run.servers, {})
    assert ("seals the namespace team/" in "".join(run.warnings)) == is_named


@pytest.mark.parametrize(
    ("playbook", "restarting", "is_refused"), [("shrink", [], True), ("rolling_restart", ALL, False)]
)
def test_a_successor_without_the_data_key_must_restart_first(playbook, restarting, is_refused):
    facts = {"n3": {"node": {"lacks_data_key": True}}}
    run = Run(playbook, {"audit_devices": {}}, tried(), restarting=restarting, facts=facts).prepare()
    assert run.plan["successor_hosts"]
    with pytest.raises(RaftError, match="missed a new data key") if is_refused else contextlib.nullcontext():
        run.check()


def test_a_data_key_that_the_token_cannot_read_is_not_checked():
    checks = [Check("the data key", "denied", URL["n3"], "data_key"), Check("the metrics", "denied")]
    observed = {"audit_devices": {}, "not_checked": checks}
    run = Run("rolling_restart", observed, {}).prepare()
    assert not run.warnings
    assert f"not checked: the data key of {URL['n3']}: denied" in run.show()["summary"]


def probe_namespaces(denied_path):
    """Probe a cluster with the namespaces team/ and team/web/, and return the checks that were not possible."""
    children = {"sys/namespaces": ["team/"], "team/sys/namespaces": ["web/"]}

    def get(client, path, ok=(200,)):
        full_path = (client.settings.namespace or "") + path.partition("?")[0]
        if full_path == denied_path:
            raise Forbidden("denied", 403, f"{client.url}/v1/{path}", [])
        return mock.Mock(data={"keys": children.get(full_path), "sealed": False, "sys/": {"type": "system"}})

    state = evidence("OpenBao", n1={"node": {"version": "2.6.0"}})
    client = Client(URL["n1"], Settings())
    probes = Probes()
    mount_probe = MountProbe(probes, "tables")
    with mock.patch.object(Client, "get", get):
        mount_probe.try_namespaces(client)
        namespace_probe.examine(state.observed, state.nodes[0], client, mount_probe, probes)
    return probes.not_checked


@pytest.mark.parametrize(
    ("denied_path", "subject", "is_reported"),
    [
        ("sys/namespaces", "the namespaces", True),
        ("sys/namespaces/team/seal-status", "the seal of team/", True),
        ("team/sys/namespaces/web/seal-status", "the seal of team/web/", True),
        # Only status names a namespace's mounts.
        ("team/sys/mounts", "the secrets engines of team/", False),
        ("team/sys/namespaces", "the namespaces in team/", False),
    ],
)
def test_namespaces_that_the_token_cannot_see_cause_no_warning(denied_path, subject, is_reported):
    (check,) = probe_namespaces(denied_path)
    assert str(check).startswith(f"{subject}: the token may not read")
    run = Run("rolling_restart", {"audit_devices": {}, "has_all_seals": False, "not_checked": [check]}, {}).prepare()
    assert not run.warnings
    report = "\n".join(run.show()["summary"])
    assert (f"not checked: {check}" in report) == is_reported
    assert report.count("playbook policies") == is_reported
    assert len(not_checked_lines([check])) == 2  # The playbook policies adds rules for each namespace.


@pytest.mark.parametrize(
    "checks", [[], [dataclasses.replace(denied("the namespaces", "sys/namespaces"), kind="namespace_seal")]]
)
def test_a_released_policy_gets_one_line_that_names_policies(checks):
    observed = {"audit_devices": {}, "has_all_seals": not checks, "not_checked": checks}
    run = Run("rolling_restart", observed, {"_hf_data_key": {"restarts": True, "is_denied": True}})
    report = "\n".join(run.show()["summary"])
    assert "not checked: the data key of n3: the token may not read sys/key-status" in report
    assert report.count("playbook policies") == 1


def test_a_token_that_may_not_read_the_membership_causes_no_warning():
    assert not Run("rolling_restart", {"view": None, "membership_status": 403}, {}).prepare().warnings


@pytest.mark.parametrize(("observed", "n3"), [(SOCKET, tried(REFUSED)), (PLUGIN, tried(CONNECTED, plugins=()))])
def test_the_closing_report_does_not_count_a_host_that_cannot_lead(observed, n3):
    run = Run("rolling_restart", observed, n3, restarting=["n3"])
    hosts = run.show()["successor_hosts"]
    assert hosts == ["n1", "n2", "n3"]
    lines = run.show(hosts)["summary"]
    assert lines[0] == "cluster holdfast, failure tolerance: 0"
    assert any(line.startswith("problem: n3 at") for line in lines)


def test_the_closing_report_adds_the_hosts_trials_without_reading_the_cluster_again() -> None:
    run = Run("rolling_restart", SOCKET, tried(REFUSED), restarting=["n3"])
    first = run.show()
    run.inputs.hostvars["n1"]["_hf_summary"] = first
    with mock.patch.object(show, "read_cluster", return_value=state_of(run.info)) as read_cluster:
        lines = run.show(first["successor_hosts"])["summary"]
        assert not read_cluster.called
        assert any(line.startswith("problem: n3 at") for line in lines)
        run.show()  # A later report of the same run follows other changes.
        assert read_cluster.called


@pytest.mark.parametrize(("observed", "is_tried"), [(FILE, False), (SOCKET, True), (PLUGIN, True)])
def test_an_unchanged_run_tries_only_what_it_does_not_install(observed, is_tried):
    run = Run("rolling_restart", observed, {}, restarting=[])
    run.plan.update(nothing_due=True, info=dataclasses.asdict(state_of(run.info)))
    assert bool(run.show()["successor_hosts"]) == is_tried


def test_seal_asks_nothing_before_it_seals_and_names_the_namespaces_afterwards():
    result = {"check_follows": True, "sealed": [URL["n3"]], "members": []}
    for name, url in URL.items():
        result["members"].append({"node_id": name, "address": "", "api_address": url, "voter": name in ALL})
    run = Run("seal", {"own_seals": {"team/": True}}, {}, limit=["n3"], result=result)
    run.servers.answers["statuses"] = {"nodes": run.info["nodes"]}
    step("seal", "read")(run.inputs, run.servers, {})
    assert run.servers.asked == []
    with mock.patch.object(show, "as_message", list):
        step("seal", "report_seal")(run.inputs, run.servers, {})
    assert "sealed, and not serving: the namespace team/" in "".join(run.warnings)


def test_the_tables_of_the_namespaces_are_read_once_and_their_plugins_still_count():
    run = Run("rolling_restart", {**PLUGIN, "plugins": {"team/otp/": "1"}}, tried(CONNECTED, plugins=())).prepare()
    run.info["observed"]["plugins"] = {}
    with pytest.raises(RaftError, match="team/otp/"):
        run.check()
    assert [options["mount_scope"] for _module, options in run.servers.asked] == ["tables", "root_tables"]
