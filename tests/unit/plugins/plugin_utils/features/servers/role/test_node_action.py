# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what the action of holdfast_node refuses, and what it asks of its host."""

from __future__ import annotations

import contextlib
import json
import pathlib
import time
from unittest import mock

import pytest
import yaml

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import lasting
from ansible_collections.holdfast.raft.plugins.module_utils._host.installation.release import Release
from ansible_collections.holdfast.raft.plugins.modules.holdfast_node import SPEC
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.release.package import Package
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.role import (
    node,
    node_options,
    node_package,
    node_secrets,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.role.role_options import ROLE_TASK
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.templates import role_defaults
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import find_playbook
from ansible_collections.holdfast.raft.tests.unit.plugins.certificates import issued
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import named, nodes_of

DEFAULTS = {name: option.get("default") for name, option in SPEC.items()}
HOLDFAST = Package("holdfast.tar", "0.4.0", [])
VAULT = Package("vault.zip", "2.0.1", [], Release("Vault", "2.0.1", "x86_64", ""))
OPENBAO = Package("bao.zip", "2.7.0", [], Release("OpenBao", "2.7.0", "x86_64", ""))
KEY, OLD_KEY = "ab" * 32, "cd" * 32
NEEDS_ARCHIVE = {"archive_for": "cp311"}


@pytest.fixture(autouse=True)
def packages(monkeypatch):
    provider = mock.Mock(described=lambda: HOLDFAST, built=lambda target: HOLDFAST)
    monkeypatch.setattr(node_package, "Packages", lambda *arguments: provider)


PLAIN = {"listener_settings": {"tls_disable": True}}


def new_task(response=(), check_mode=False, **variables):
    host = mock.Mock(spec=node.Host)
    host.execute.return_value = dict(response)
    templar = mock.Mock(template=lambda value: value)
    return node.NodeTask(host, {"inventory_hostname": "n1", **variables}, check_mode, templar, None, mock.Mock())


def run(task, **arguments):
    return task.run({**DEFAULTS, **arguments}, arguments)


def calls(task):
    return " ".join(call[0] for call in task.host.method_calls)


@pytest.mark.parametrize(
    ("response", "arguments", "real_run", "dry_run"),
    [
        ({}, {}, "execute", "execute"),
        (NEEDS_ARCHIVE, {}, "execute upload upload execute", "execute"),
        ({"archive_for": ""}, {}, "execute upload upload execute", "execute"),
        ({}, {"seen": NEEDS_ARCHIVE}, "upload upload execute", "execute"),
        (NEEDS_ARCHIVE, {"state": "planned"}, "execute", "execute"),
        ({}, {"state": "absent", "storage": "postgresql"}, "execute", "execute"),
        ({}, {"state": "previous", "storage": "postgresql"}, "execute", "execute"),
        ({"lacks_python": True}, {}, "execute offers install execute", "execute offers execute"),
        ({"lacks_python": True}, {"state": "planned"}, "execute offers execute", "execute offers execute"),
    ],
)
def test_only_a_real_run_copies_and_installs(response, arguments, real_run, dry_run):
    for check_mode, expected in ((False, real_run), (True, dry_run)):
        task = new_task(response, check_mode)
        run(task, **arguments)
        assert calls(task) == expected


def test_only_the_local_inventory_moves_its_ports_with_the_environment():
    inventory = pathlib.Path(node.__file__).parents[5] / "inventories" / "local.yml"
    local_variables = yaml.safe_load(inventory.read_text())["all"]["vars"]
    for variables, expected in ((local_variables, "HOLDFAST_BASE_PORT"), ({"holdfast_local_dir": "/tmp/test"}, "")):
        task = new_task(**variables)
        run(task)
        assert task.host.execute.call_args.args[0]["_given"]["port_variable"] == expected


@pytest.mark.parametrize(
    ("state", "arguments", "expected"),
    [
        ({}, {}, ""),
        ({"running": False}, {}, "execute"),
        ({"planned": ["config"]}, {}, "execute"),
        ({"restart": True}, {}, "execute"),
        ({}, {"log_level": "debug"}, "execute"),
        ({}, {"state": "restarted"}, "execute"),
    ],
)
def test_only_a_settled_host_is_skipped(state, arguments, expected):
    inspection = run(new_task({"running": True, **state}), state="planned")
    task = new_task()
    run(task, seen=inspection, **arguments)
    assert calls(task) == expected


@pytest.mark.parametrize(
    ("variables", "arguments", "message"),
    [
        ({"holdfast_release_checksum": f"sha256:{KEY}"}, {}, "no holdfast_release names"),
        ({"holdfast_release_checksum": f"sha256:{KEY}"}, {"archive": __file__}, KEY),
        ({"holdfast_pgp_keys": ["a"]}, {}, "needs the extra pgp"),
        ({"holdfast_auto_join": "provider=aws"}, {}, "List them in holdfast_extras"),
        ({}, {"storage": "postgresql"}, "holdfast_postgresql_url is missing"),
        ({}, {"hcl": "{"}, "holdfast_node_hcl"),
        ({}, {"retry_join": [{}]}, "holdfast_retry_join"),
        ({}, {"service_environment": '{"a b": "c"}'}, "holdfast_environment"),
        ({}, {"audit": "[{}]"}, "audit"),
        ({}, {"tls_cert_content": "no certificate"}, "tls_cert_content is damaged, or is not PEM"),
        ({}, {"tls_key_src": "/missing/key"}, "cannot be read"),
        ({}, {"seal": '{"static": {}}', "seal_key_src": "/missing/key"}, "cannot be read"),
        ({}, {"seal": '{"static": {}}', "seal_key_src": "/dev/null"}, "must have its seal key as text"),
    ],
)
def test_bad_input_never_reaches_the_host(variables, arguments, message):
    task = new_task(**variables)
    with pytest.raises(RaftError, match=message):
        run(task, **arguments)
    assert not calls(task)


@pytest.mark.parametrize(
    ("package", "options", "message"),
    [(VAULT, {"non_voter": True}, "Enterprise"), (OPENBAO, {"seal": '{"awskms": {"kms_key_id": "a"}}'}, "plugin")],
)
def test_a_release_needs_no_extras_but_has_its_own_limits(package, options, message):
    node_options.validate(DEFAULTS, package, "provider=aws", pgp=True)
    with pytest.raises(RaftError, match=message):
        node_options.validate({**DEFAULTS, **options}, package, "", pgp=False)


def test_a_cut_extra_variable_stops_a_users_play(monkeypatch):
    monkeypatch.setattr(node, "cut_value_errors", lambda: ["a value was cut"])
    new_task(_hf_member={}).check_role_variables({"state": "absent"})
    with pytest.raises(RaftError, match="a value was cut"):
        new_task().check_role_variables({"state": "absent"})


def test_a_download_gets_the_operators_checksum_mirror_and_key(monkeypatch):
    monkeypatch.setattr(node.download, "fetch", mock.Mock())
    checksum = f"sha256:{KEY}"
    task = new_task(holdfast_release_checksum=checksum, holdfast_release_mirror="file:///m", holdfast_release_key="key")
    run(
        task,
        archive="vault 2.0.1",
        archive_cache="/cache",
        seen={"installations": {"/opt/holdfast": "processor|aarch64"}},
    )
    node.download.fetch.assert_called_once_with(("vault 2.0.1", checksum, "file:///m", "key"), "aarch64", "/cache")


@pytest.mark.parametrize(
    ("state", "reboot", "only_inspects"),
    [("planned", "true", True), ("planned", "false", False), ("present", "true", False)],
)
def test_only_the_plan_of_a_reboot_ignores_conflicts(state, reboot, only_inspects):
    task = new_task(holdfast_reboot=reboot)
    run(task, state=state)
    assert task.host.execute.call_args[0][0]["_given"]["looks"] == only_inspects


def test_a_dry_run_needs_no_file_that_a_real_run_generates():
    task = new_task(check_mode=True)
    run(task, tls_cert_src="/missing/cert", seal='{"static": {}}', seal_key_src="/missing/key")
    assert task.host.execute.call_args[0][0]["_given"]["tls"]


@pytest.mark.parametrize(
    ("block", "previous_file", "expected"),
    [
        ({}, None, (KEY, None)),
        ({}, KEY, (KEY, None)),
        ({}, OLD_KEY, (KEY, OLD_KEY)),
        ({"previous_key": "env://OLD"}, OLD_KEY, (KEY, "env://OLD")),
        ({"current_key": "env://KEY"}, OLD_KEY, ("env://KEY", None)),
    ],
)
def test_key_files_complete_the_static_seal(tmp_path, block, previous_file, expected):
    (tmp_path / "key").write_text(f"{KEY}\n")
    if previous_file:
        (tmp_path / "old").write_text(previous_file)
    options = {"seal_key_src": f"{tmp_path}/key", "previous_seal_key_src": f"{tmp_path}/old"}
    options["seal"] = json.dumps({"static": {"current_key_id": "own", **block}})
    static = json.loads(node_secrets.seal_with_keys(None, options, False))["static"]
    assert (static["current_key"], static.get("previous_key")) == expected
    assert static["current_key_id"] == "own"


@pytest.mark.parametrize(
    ("playbook", "schedule", "checked"),
    [("build", "present", True), ("build", "absent", False), ("rolling_restart", "present", False)],
)
def test_rclone_must_be_available_only_if_the_job_follows(playbook, schedule, checked):
    plan = {"builds": find_playbook(playbook).builds, "schedule": schedule}
    task = new_task({"lacks_rclone": True}, holdfast_plan=plan, _hf_member={})
    run(task)
    assert task.host.check_offered.called == checked


@pytest.mark.parametrize(("variables", "applies"), [({}, False), ({"_hf_member": {}}, True)])
def test_a_users_play_ignores_the_plan_of_an_earlier_playbook(variables, applies):
    plan = {"builds": True, "schedule": "present"}
    task = new_task({"lacks_rclone": True}, holdfast_plan=plan, **variables)
    run(task)
    assert task.host.check_offered.called == applies


@pytest.mark.parametrize(("variables", "warned"), [({}, True), ({"_hf_member": {}}, False)])
def test_a_users_play_is_warned_of_a_pending_restart(variables, warned):
    task = new_task({"restart": True}, **variables)
    run(task)
    assert task.warn.called == warned


@pytest.mark.parametrize(("has_data", "empty"), [(True, []), (False, ["https://n1:8200"])])
def test_only_check_mode_predicts_a_start(monkeypatch, has_data, empty):
    predictions = []
    monkeypatch.setattr(node.forecast, "record", predictions.append)
    for check_mode in (False, True):
        run(new_task({"done": ["start"], "has_data": has_data}, check_mode), api_addr="https://n1:8200", **PLAIN)
    assert predictions == [{"started": ["https://n1:8200"], "empty": empty}]


@pytest.mark.parametrize("check_mode", [False, True])
def test_a_new_version_gets_the_mounts_and_the_archive_for_its_check(check_mode):
    task = new_task(check_mode=check_mode)
    task.host.execute.side_effect = [{"needs_mounts": True}, NEEDS_ARCHIVE, {}]
    task.host.ask_cluster.return_value = [{"name": "ldap"}]
    run(task, state="restarted", api_addr="https://127.0.0.1:8200", **PLAIN)
    assert calls(task) == "execute ask_cluster execute upload upload execute"
    assert task.host.execute.call_args.args[0]["_given"]["mounts"] == [{"name": "ldap"}]


@pytest.mark.parametrize("override", ["", "mount_types", "version_differences", "possible_differences"])
def test_a_new_release_is_checked_for_differences(override, monkeypatch):
    monkeypatch.setattr(node_package, "Packages", lambda *arguments: mock.Mock(described=lambda: VAULT))
    task = new_task(holdfast_override=override)
    task.host.execute.side_effect = [{"needs_mounts": True}, {}]
    task.host.ask_cluster.return_value = []
    run(task, state="restarted", api_addr="https://127.0.0.1:8200", **PLAIN)
    requests = dict(named(*call.args) for call in task.host.ask_cluster.call_args_list)
    assert requests["check_version"]["version"] == "2.0.1"
    assert requests["check_version"]["overridden"] == override.split()
    assert all(request["optional"] for request in requests.values())
    assert ("read_mounts" in requests) == (override != "mount_types")


def test_a_refused_version_is_not_installed(monkeypatch):
    monkeypatch.setattr(node_package, "Packages", lambda *arguments: mock.Mock(described=lambda: VAULT))
    task = new_task()
    task.host.execute.side_effect = [{"needs_mounts": True}]
    task.host.ask_cluster.side_effect = RaftError("a policy is invalid")
    with pytest.raises(RaftError, match="a policy is invalid"):
        run(task, state="restarted", api_addr="http://127.0.0.1:8200")
    assert calls(task) == "execute ask_cluster"


@pytest.mark.parametrize(
    ("address", "arguments", "expected"),
    [
        ("https://n1:8200", {}, "has no certificate"),
        ("n1", {}, "has no certificate"),
        ("n1", {"listener_settings": {"tls_disable": "false"}}, "has no certificate"),
        ("n1", {"listener_settings": {"tls_disable": True}}, ""),
        ("n1", {"listener_settings": {"tls_cert_file": "/own.pem"}}, ""),
        ("n1", {"tls_cert_src": "/not/issued/yet.pem"}, ""),
        ("n1", {"state": "absent"}, ""),
        ("n1", {"state": "renewed"}, ""),
        ("http://n1:8200", {}, ""),
        ("http://n1:8200", {"tls_cert_src": "/not/issued/yet.pem"}, "has a certificate"),
    ],
)
def test_an_address_with_another_protocol_than_the_listener_is_refused(address, arguments, expected):
    task = new_task(check_mode=True)
    with pytest.raises(RaftError, match=expected) if expected else contextlib.nullcontext():
        run(task, api_addr=address, **arguments)
    assert task.host.execute.called != bool(expected)


@pytest.mark.parametrize(
    ("other_offset", "override", "warning"),
    [(-3600, "", ""), (None, "", ""), (0, "", "NTP"), (-3600, "controller_clock", "overridden")],
)
def test_a_users_play_asks_the_other_servers_for_the_time(tmp_path, other_offset, override, warning):
    task = new_task(hostvars={"n1": {}, "n2": {}}, ansible_play_hosts_all=["n1", "n2"], holdfast_override=override)
    task.host.execute.side_effect = [{"needs_clock_check": True, "time": time.time() - 3600}, {}]
    task.host.ask_cluster.return_value = nodes_of([{"url": "https://n2:8200", "clock_offset": other_offset}])
    options = {**issued(tmp_path / "pki", "DNS:n1"), "api_addr": "https://n1:8200"}
    if warning:
        run(task, **options)
        assert warning in task.warn.call_args.args[0]
        assert calls(task) == "execute ask_cluster execute"
    else:
        with pytest.raises(RaftError, match="holdfast_override=controller_clock"):
            run(task, **options)


def controller_inputs(arguments, **variables):
    task = new_task(**variables)
    run(task, **arguments)
    return task.host.execute.call_args.args[0]["_given"]


ROLE = {ROLE_TASK: True, **role_defaults()}
NAMES = "holdfast_pki_subject_alt_names"
SERVER_NAME = "holdfast_tls_server_name"


@pytest.mark.parametrize(
    ("variables", "expected"),
    [
        ({}, {}),
        ({"holdfast_node_log_level": "debug"}, {}),
        ({"holdfast_audit": None}, {}),
        ({"holdfast_audit": ""}, {}),
        ({"holdfast_node_audit": []}, {"holdfast_audit": False}),
        ({"holdfast_node_service_environment": {"A": "b"}}, {"holdfast_environment": True}),
        ({"holdfast_node_settings": "{}"}, {"holdfast_node_settings": False}),
        ({"holdfast_node_hcl": "ui = true"}, {"holdfast_node_hcl": True}),
        ({"holdfast_firewall": "no"}, {"holdfast_firewall": True}),
        ({"holdfast_node_non_voter": "true"}, {"holdfast_node_non_voter": True}),
        ({"holdfast_active_zone": "east"}, {"holdfast_active_zone": True, "holdfast_node_non_voter": False}),
        ({"holdfast_seal": {"static": {}}}, {"holdfast_seal": True}),
        ({"holdfast_seal": {"static": {"disabled": True}}}, {"holdfast_seal": False}),
        ({SERVER_NAME: "bao.example.com"}, {SERVER_NAME: True}),
        ({SERVER_NAME: "localhost"}, {SERVER_NAME: False}),
        ({SERVER_NAME: "bao.example.com", NAMES: ["DNS:*.example.com"]}, {SERVER_NAME: False, NAMES: True}),
    ],
)
def test_the_role_tells_set_empty_and_undefined_variables_apart(variables, expected):
    assert controller_inputs({}, **{**ROLE, **variables})["variables"] == expected


@pytest.mark.parametrize("name", lasting.VARIABLES)
def test_the_printed_value_removes_a_setting(name):
    variables = yaml.safe_load(lasting.removal([name]).strip("`"))
    assert controller_inputs({}, **{**ROLE, **variables})["variables"] == {name: False}


def test_the_module_alone_reads_its_options():
    arguments = {"audit": "[]", "settings": {"ui": True}}
    states = controller_inputs(arguments, holdfast_environment={})["variables"]
    assert states == {"holdfast_audit": False, "holdfast_node_settings": True}


def test_a_users_play_accepts_no_loss_from_the_plan_of_an_imported_playbook():
    assert controller_inputs({}, holdfast_plan={"judged_losses": ["other_ca"]})["accepts"] == []


@pytest.mark.parametrize("playbook", ["build", "grow", "upgrade", "rolling_restart", "rotate_certificates", "rekey"])
def test_a_playbook_that_writes_the_files_accepts_no_missing_variable_but_the_seal(playbook):
    assert set(find_playbook(playbook).all_judged_losses) & set(lasting.VARIABLES) <= {lasting.SEAL}
