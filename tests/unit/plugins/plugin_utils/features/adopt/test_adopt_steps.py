# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the inventory that adopt writes, and of its decisions."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import re
import subprocess
import sys

import pytest
import yaml
from ansible.parsing.vault import VaultLib, VaultSecret
from ansible.release import __version__ as ansible_version

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._base.products import version_numbers
from ansible_collections.holdfast.raft.plugins.module_utils._base.symptoms import DENIED
from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible.written_values import Template, Withheld
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.adopt import steps as adopt
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.adopt.rules import check_adoption
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.options import request_of
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import check_limit
from ansible_collections.holdfast.raft.tests.unit.plugins import clusters
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import OVERRIDES, all_checks_except, expecting
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    JUDGED,
    Servers,
    members,
    run_inputs,
    step,
)

ALL = ["n1", "n2", "n3"]
SECRET = "s3cr3t {{ 6 * 7 }}"
TEMPLATE = "https://{{ GetPrivateIP }}:8200"
AUDIT = {"file/": {"type": "file", "options": {"file_path": "/var/log/vault/audit.log", "token": "hash"}}}
PROVEN = {"seal_type": "shamir", "shares": {"status": "proven", "reason": ""}}


def old_host(name, **variables):
    address = f"192.0.2.{name[1]}"
    server_variables = {
        "holdfast_node_id": name,
        "holdfast_node_api_addr": f"https://{address}:8200",
        "holdfast_node_listen_address": f"{address}:8200",
        "holdfast_node_settings": {"ui": True, "telemetry": None},
        "holdfast_seal": {"transit": {"token": f"{SECRET} {name}"}},
        **variables,
    }
    return {
        "ansible_host": address,
        "ansible_become_password": SECRET,
        "holdfast_service": "vault",
        "holdfast_config": [],
        "_hf_old_server": {"variables": server_variables, "obstacles": []},
    }


def export(path, hosts, written=None, keys=None, info=None):
    """Write the inventory. `written` has the variables that the old one does not have as plain values."""
    run = run_inputs("adopt", hosts=hosts, holdfast_service="vault", holdfast_export_file=str(path), **OVERRIDES)
    run = dataclasses.replace(run, as_written=lambda host: {**hosts[host], **(written or {})})
    servers = Servers(raft_info=info or members(*ALL), audit_devices={"present": AUDIT}, raft_keys_info=keys or PROVEN)
    return step("adopt", "write_inventory")(run, servers, {})


@pytest.mark.slow
def test_ansible_reads_each_value_as_the_server_has_it(tmp_path):
    settings = {"ui": True, "telemetry": None, "api_addr": TEMPLATE}
    hosts = {"n1": old_host("n1"), "n2": old_host("n2", holdfast_node_settings=settings)}
    export(tmp_path / "new.yml", hosts)
    values = "[holdfast_seal, holdfast_node_settings, holdfast_node_listen_address, ansible_become_password]"
    command = [str(pathlib.Path(sys.executable).with_name("ansible")), "-i", str(tmp_path / "new.yml"), "n2"]
    arguments = f"dest={tmp_path}/values.json content='{{{{ {values} | to_json }}}}'"
    command += ["-c", "local", "-e", json.dumps({"ansible_python_interpreter": sys.executable})]
    command += ["-m", "copy", "-a", arguments]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    seal = {"transit": {"token": f"{SECRET} n2"}}
    assert json.loads((tmp_path / "values.json").read_text()) == [seal, settings, "192.0.2.2:8200", SECRET]


def test_the_group_has_what_a_new_host_needs_and_no_secret(tmp_path):
    path = tmp_path / "new.yml"
    hosts = {name: old_host(name) for name in ALL}
    result = export(path, hosts)
    group = yaml.safe_load(path.read_text())["holdfast"]
    assert group["vars"]["holdfast_node_listen_address"] == "{{ ansible_host }}:8200"
    assert group["vars"]["holdfast_audit"] == [
        {"type": "file", "path": "file", "options": {"file_path": "/var/log/vault/audit.log"}, "declare": False}
    ]
    assert group["hosts"]["n1"] == {"ansible_host": "192.0.2.1", "holdfast_node_id": "n1"}
    assert "holdfast_service" not in group["vars"]
    assert "s3cr3t" not in path.read_text() + str(result)
    assert (tmp_path / "new.secrets.yml").stat().st_mode & 0o777 == 0o600
    assert "copy these variables yourself, if you still need them: holdfast_config" in result["summary"]

    assert not export(path, hosts)["changed"]
    path.write_text("edited")
    with pytest.raises(RaftError, match="was not replaced"):
        export(path, hosts)


def test_the_export_says_what_it_leaves_unencrypted(tmp_path):
    summary = "\n".join(export(tmp_path / "new.yml", {name: old_host(name) for name in ALL})["summary"])
    assert "new.secrets.yml is not encrypted" in summary


@pytest.mark.parametrize(
    "variables",
    [
        {"holdfast_audit": [{"type": "file", "path": "a", "options": {"note": SECRET}}]},
        {"holdfast_retry_join": [{"leader_api_addr": "https://a", "note": SECRET}]},
        {"holdfast_retry_join": [{"auto_join": f"provider=os login={SECRET}"}]},
        {"holdfast_node_listener_settings": {"telemetry": {"note": SECRET}}},
        {"holdfast_node_storage_settings": {"note": SECRET}},
        {"holdfast_node_unit_settings": {"ExecStartPost": SECRET}},
    ],
)
def test_a_variable_with_an_unknown_setting_is_private(tmp_path, variables):
    export(tmp_path / "new.yml", {"n1": old_host("n1", **variables)})
    assert "s3cr3t" not in (tmp_path / "new.yml").read_text()


@pytest.mark.parametrize(
    ("name", "value", "is_copied"),
    [
        ("holdfast_token", Template("{{ lookup('env', 'MY_TOKEN') | trim }}"), True),
        ("holdfast_token", Template("{{ lookup('env', 'MY_TOKEN') | default('s3cr3t') }}"), False),
        ("holdfast_token", Template("{{ 's3cr3t' }}"), False),
        ("holdfast_proxy", Template("http://ann:s3cr3t@{{ inventory_hostname }}"), False),
        ("holdfast_snapshot_schedule", {"to": Template("{{ inventory_hostname }}"), "a": "s3cr3t"}, False),
        ("holdfast_home", Template("/srv/{{ holdfast_service }}"), False),
        ("holdfast_node_api_addr", Template("https://{{ inventory_hostname }}:8200"), True),
        ("holdfast_node_api_addr", Withheld(), False),
        ("holdfast_cluster_name", Withheld(), False),
    ],
)
def test_an_expression_is_copied_or_named(tmp_path, name, value, is_copied):
    path = tmp_path / "new.yml"
    result = export(path, {name: old_host(name) for name in ALL}, {name: value})
    copied = yaml.safe_load(path.read_text())["holdfast"]["vars"].get(name)
    assert copied == (value.text if is_copied else None)
    assert (name in "".join(result["summary"])) != is_copied
    assert "s3cr3t" not in path.read_text()


def test_the_run_names_left_out_files_and_a_changed_inventory_dir(tmp_path):
    hosts = {"n1": old_host("n1")}
    hosts["n1"]["_hf_old_server"]["notes"] = ["init.json was left out"]
    written = {"holdfast_home": Template("{{ inventory_dir }}/a"), "inventory_dir": "/elsewhere"}
    summary = export(tmp_path / "new.yml", hosts, written)["summary"]
    assert "WARNING: n1: init.json was left out" in summary
    assert "its templates use inventory_dir" in "".join(summary)


def test_the_first_run_names_what_the_next_would_refuse(tmp_path):
    hosts = {"n1": old_host("n1")}
    hosts["n1"]["_hf_old_server"]["differences"] = report("entropy")["differences"]
    keys = {**PROVEN, "shares": {"status": "wrong"}}
    warnings = "\n".join(export(tmp_path / "new.yml", hosts, keys=keys)["summary"])
    assert "WARNING: n1: entropy would change" in warnings
    assert "WARNING: the inventory lacks the members n2, n3" in warnings
    assert "are not this cluster's" in warnings


@pytest.mark.parametrize(
    ("release", "warns"),
    [("vault 9.1.0-1.el9", False), ("vault 9.2.0", True), ("/srv/vault_9.2.0_linux_amd64.zip", True)],
)
def test_the_first_run_judges_the_release_that_it_copies_from_the_old_inventory(tmp_path, release, warns):
    info = {**members(*ALL), "nodes": [{"version": "9.1.0"}]}
    hosts = {name: old_host(name, holdfast_release="vault 9.1.0") for name in ALL}
    summary = export(tmp_path / "new.yml", hosts, {"holdfast_release": release}, info=info)["summary"]
    assert ("An adoption keeps the version" in "".join(summary)) == warns


# Reads the variables in a process of its own, because Ansible keeps the passwords and -e in global state.
READER = """
import pathlib, sys
from ansible.cli.inventory import InventoryCLI
from ansible.plugins.loader import init_plugin_loader
from ansible.vars.hostvars import HostVars
from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible import as_written
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.adopt import adopted, carried

cli = InventoryCLI(["ansible-inventory", "--list", *sys.argv[1:]])
cli.parse()
init_plugin_loader()
loader, inventory, manager = cli._play_prereqs()
written = as_written.variables_of(HostVars(inventory, manager, loader), loader, "n1")
copied, _withheld = carried.split(written)
inventory_text, secrets_text = adopted.render("vault", {"n1": copied}, "'secrets.yml'")
pathlib.Path("new.yml").write_text(inventory_text)
pathlib.Path("secrets.yml").write_text(secrets_text)
print(*sorted(carried.missing_names(written, copied)))
"""
VARS_PLUGIN = """
from ansible.plugins.vars import BaseVarsPlugin

class VarsModule(BaseVarsPlugin):
    def get_vars(self, loader, path, entities):
        values = {"n1": "holdfast_proxy", "vault": "ansible_ssh_common_args"}
        return {values[entity.name]: "s3cr3t" for entity in entities if entity.name in values and path.endswith("old")}
"""
VARS_PLUGINS = {"get_vars": VARS_PLUGIN}
if version_numbers(ansible_version) < (2, 20):  # Later versions do not call these methods.
    VARS_PLUGINS["get_host_vars"] = """
class VarsModule:
    def get_host_vars(self, name):
        return {"holdfast_proxy": "s3cr3t"}

    def get_group_vars(self, name):
        return {"ansible_ssh_common_args": "s3cr3t"}
"""


@pytest.mark.slow
@pytest.mark.parametrize("entry_point", VARS_PLUGINS)
def test_templates_and_encrypted_values_are_never_evaluated(tmp_path, entry_point):
    def encrypted(text):
        return VaultLib().encrypt(text, VaultSecret(b"password")).decode()

    ciphertext = encrypted("s3cr3t")
    files = {
        "password": "password",
        "old/hosts": encrypted("[vault]\nn1 ansible_port=2222"),
        "old/host_vars/n1.yml": encrypted("ansible_password: s3cr3t"),
        "plugins/decrypting.py": VARS_PLUGINS[entry_point],
        "extra.yml": encrypted('{"holdfast_token_command": "echo s3cr3t"}'),
        "old/group_vars/vault.yml": f"""
ansible_become_password: !vault {json.dumps(ciphertext)}
ansible_user: "{{{{ admin }}}}"
admin: "{{{{ first_name }}}}"
first_name: ann
holdfast_token: "{{{{ lookup('env', 'HOME') }}}}"
holdfast_pgp_keys: ["{{{{ inventory_dir }}}}/a.asc", !unsafe "{{{{ text }}}}"]
""",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    command = [sys.executable, "-c", READER, "-i", "old", "-e", "@extra.yml", "--vault-password-file", "password"]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path), "ANSIBLE_VARS_PLUGINS": "plugins"}
    done = subprocess.run(
        command, cwd=tmp_path, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    left_out = {"admin", "ansible_password", "ansible_port", "first_name", "holdfast_token_command"}
    assert set(done.stdout.split()) == left_out | {"ansible_ssh_common_args", "holdfast_proxy"}
    inventory = (tmp_path / "new.yml").read_text()
    assert yaml.load(inventory, yaml.BaseLoader)["vault"]["vars"] == {
        "ansible_become_password": ciphertext,
        "ansible_user": "{{ admin }}",
        "holdfast_token": "{{ lookup('env', 'HOME') }}",
        "holdfast_pgp_keys": ["{{ inventory_dir }}/a.asc", "{{ text }}"],
    }
    assert re.findall(r"![a-z]+ \S+", inventory) == ["!vault |", "!unsafe '{{"]
    assert (tmp_path / "secrets.yml").read_text() == ""


def test_no_inventory_is_written_for_servers_that_were_not_understood(tmp_path):
    hosts = {name: old_host(name) for name in ALL}
    hosts["n2"]["_hf_old_server"] = {"variables": {}, "obstacles": ["a container"]}
    hosts["n3"]["_hf_old_server"] = {"msg": "no Python"}
    with pytest.raises(RaftError, match=r"n2: a container\nn3: it was not read: no Python"):
        export(tmp_path / "new.yml", hosts)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    ("variables", "error"),
    [
        ({"holdfast_service": "vault"}, "holdfast_export_file=FILE"),
        ({"holdfast_service": "vault", "holdfast_export_file": "/new.yml"}, ""),
        ({"holdfast_service": "vault", "holdfast_export_file": "/a", "holdfast_undo_adoption": True}, "before their"),
        ({}, "neither holdfast_service nor holdfast_release"),
        ({"holdfast_release": "vault 2.0.1"}, "holdfast_confirm=holdfast"),
        ({"holdfast_release": "vault 2.0.1", "check_mode": True}, ""),
        ({"holdfast_release": "vault 2.0.1", "check_mode": True, "holdfast_confirm": "other"}, "holdfast_confirm="),
        ({"holdfast_release": "vault 2.0.1", "holdfast_confirm": "holdfast"}, ""),
        ({"holdfast_release": "vault 2.0.1", "holdfast_confirm": "holdfast", "limit": ["n1"]}, "without --limit"),
    ],
)
def test_each_run_needs_its_inventory_and_its_confirmation(variables, error):
    for overrides in ({}, OVERRIDES):
        run = run_inputs("adopt", **variables, **overrides)
        message = check_limit(run) or check_adoption(run)
        assert error in message if error else not message


def report(*names, stage="old", obstacles=(), outdated=False):
    differences = [{"name": name, "old": "1", "new": "2"} for name in names]
    return {"stage": stage, "obstacles": list(obstacles), "differences": differences, "outdated": outdated}


@pytest.mark.parametrize(
    ("name", "direction", "accepted", "is_allowed"),
    [
        ("ui", "adopt", [], False),
        ("ui", "adopt", ["ui"], True),
        ("ui_path", "adopt", ["ui"], False),
        ("telemetry.disable_hostname", "adopt", ["telemetry"], True),
        ("seal.transit.key_name", "adopt", ["seal"], False),
        ("storage.raft.path", "adopt", ["storage"], False),
        ("audit.file.a.options.file_path", "adopt", ["audit"], False),
        ("storage.raft.node_id", "adopt", ["storage"], False),
        ("unit.User", "adopt", ["unit"], False),
        ("unit.Group", "undo", ["unit"], False),
        ("audit.file.a.options.file_path", "undo", [], True),
        ("listener.[::]:8200.tls_disable", "undo", [], False),
        ("api_addr", "undo", ["api_addr"], True),
        ("ui", "undo", [], True),
        ("api_addr", "undo", [], False),
        ("listener.[::]:8200.address", "undo", [], False),
        ("cluster_addr", "undo", ["cluster_addr"], False),
        ("seal.static.current_key", "undo", [], False),
    ],
)
def test_only_some_differences_can_be_accepted(name, direction, accepted, is_allowed):
    errors, notes = adopt.judge(report(name), direction, accepted)
    assert (len(errors), len(notes)) == ((0, 1) if is_allowed else (1, 0))


def serving(*dead_mounts):
    observed = {"dead_mounts": [{"path": path, "type": "kv", "error": ""} for path in dead_mounts]}
    return {**members(*ALL), "observed": observed, "not_answering": []}


def planned(reports=None, answers=None, restarting=tuple(ALL), **variables):
    hosts = {}
    for name in ALL:
        inspection = {"server": "Vault 2.0.1", "running": True, "restart": name in restarting, "change": "adopt"}
        hosts[name] = {"_holdfast_node_seen": {**inspection, "adoption": (reports or {}).get(name, report())}}
    run = run_inputs("adopt", hosts=hosts, holdfast_release="vault 2.0.1", **{**OVERRIDES, **variables})
    defaults = {
        "raft_info": serving(),
        "raft_keys_info": PROVEN,
        "audit_devices": {"present": {}},
        "preflight": {**JUDGED, "restarting": list(restarting)},
    }
    return step("adopt", "plan")(run, Servers(**{**defaults, **(answers or {})}), {})


def test_a_snapshot_comes_first_and_an_adopted_server_leads_before_the_last_one_is_switched():
    result = planned()
    assert (result["saving_first"], result["handing_over"], result["rollback_candidates"]) == (
        ["n1"],
        ["n3"],
        ["n1", "n2"],
    )
    with pytest.raises(RaftError, match="the snapshot was not saved: denied"):
        step("adopt", "report_rollback_snapshot")(run_inputs("adopt", result={"msg": "denied"}), Servers(), result)


@pytest.mark.parametrize(
    ("playbook", "undoes", "is_compared"), [("adopt", False, True), ("adopt", True, False), ("build", True, True)]
)
def test_an_undo_does_not_compare_the_audit_devices_that_it_does_not_apply(playbook, undoes, is_compared):
    hosts = {name: {"_holdfast_node_seen": {"server": "OpenBao 2.6.2"}} for name in ALL}
    run = run_inputs(playbook, hosts=hosts, holdfast_audit=[{"type": "file"}], holdfast_undo_adoption=undoes)
    assert bool(request_of(run, []).audit_devices) == is_compared


def test_a_repeated_run_can_also_roll_back_the_servers_of_the_first():
    result = planned({"n1": report(stage="adopted")}, restarting=["n2", "n3"])
    assert (result["rollback_candidates"], "saving_first" in result) == (["n1", "n2"], False)
    with pytest.raises(RaftError, match="n1: it was adopted with other settings"):
        planned({"n1": report(stage="adopted", outdated=True)})


def test_all_go_back_if_the_adopted_leader_does_not_serve_a_mount():
    earlier = planned(answers={"raft_info": serving("old/")})
    step("adopt", "check_mounts")(run_inputs("adopt"), Servers(raft_info=serving("old/")), earlier)
    servers = Servers(raft_info=serving("old/", "plugin/"))
    with pytest.raises(RaftError, match=r"does not serve plugin/$") as error:
        step("adopt", "check_mounts")(run_inputs("adopt"), servers, earlier)
    failure = {"msg": str(error.value), "stepping_down": False, "checking_mounts": True}
    assert step("adopt", "plan_rollback")(run_inputs("adopt", result=failure), servers, earlier)["rolling_back"] == [
        "n1",
        "n2",
    ]


def test_one_error_has_all_reasons():
    answers = {
        "raft_info": {**serving(), **members(*ALL, "n4"), "nodes": [{"version": "1.21.4"}]},
        "raft_keys_info": {**PROVEN, "shares": {"status": "unproven", "reason": "no file"}},
        "audit_devices": {"present": AUDIT},
    }
    with pytest.raises(RaftError) as error:
        planned({"n1": report("ui"), "n2": report("ui", obstacles=["a drop-in"])}, answers)
    beginnings = [
        "Nothing was changed",
        "n1, n2: ui would change from 1 to 2",
        "n2: a drop-in",
        "the inventory lacks the members n4",
        "the servers run 1.21.4, and holdfast_release is 2.0.1",
        "n1, n2, n3: holdfast_audit lacks the audit device file/",
        "the unseal keys are not proven: no file",
    ]
    for line, beginning in zip(str(error.value).splitlines(), beginnings, strict=True):
        assert line.startswith(beginning)


@pytest.mark.parametrize(
    ("seal_type", "status", "error"),
    [
        ("shamir", "proven", ""),
        ("shamir", "wrong", "are not this cluster's"),
        ("shamir", "unproven", "are not proven"),
        ("transit", "wrong", "are not this cluster's"),
        ("transit", "unproven", ""),
    ],
)
def test_the_keys_must_be_valid_unless_others_unseal(seal_type, status, error):
    answers = {"raft_keys_info": {"seal_type": seal_type, "shares": {"status": status, "reason": ""}}}
    with expecting(error):
        planned(answers=answers)
    planned(answers=answers, holdfast_leave_sealed=True)


@pytest.mark.parametrize(
    ("answers", "error", "stops_a_repeated_run"),
    [
        ({"raft_info": {**serving(), **members()}}, "the members cannot be read", False),
        ({"raft_info": {**serving(), **members(*ALL, "n4")}}, "lacks the members n4", True),
        ({"raft_info": {**serving(), "nodes": [{"version": "2.0.2"}]}}, "keeps the version", True),
        (
            {"audit_devices": {"present": {"a/": {"type": "file", "options": {"file_path": "a"}}}}},
            "relative path",
            True,
        ),
        ({"preflight": {**JUDGED, "postponed_restarts": ALL}}, "holdfast_restart is false", True),
    ],
)
def test_which_clusters_cannot_be_adopted(answers, error, stops_a_repeated_run):
    with expecting(error):
        planned(answers=answers, holdfast_leave_sealed=True)
    with expecting(error if stops_a_repeated_run else ""):
        planned({"n1": report(stage="switching")}, answers)


@pytest.mark.parametrize(("server", "error"), [({}, ""), (clusters.SEALED, "n3"), (clusters.LOST, "n3")])
def test_a_cluster_with_a_problem_is_adopted_only_with_force(monkeypatch, server, error):
    monkeypatch.setattr(adopt, "gather", lambda *_arguments: clusters.evidence("Vault", n3=server))
    with expecting(error):
        planned(holdfast_force=False)
    with expecting(error and "holdfast_override=status_problems"):
        planned(holdfast_force=False, holdfast_override=all_checks_except("status_problems"))
    planned(holdfast_force=False, holdfast_override="status_problems")
    planned(holdfast_force=True)


def test_hosts_that_were_added_later_are_not_given_back():
    reports = {"n1": report(stage="adopted"), "n2": report(stage="old"), "n3": report(stage="managed")}
    result = planned(reports, restarting=["n1"], holdfast_undo_adoption=True)
    assert (result["adoption"], result["restoring_units"]) == ("undo", ["n1", "n2"])


@pytest.mark.parametrize(
    ("variables", "listener", "is_own"),
    [
        ({"holdfast_pki": False}, {"tls_cert_file": "/a"}, True),
        ({"holdfast_pki": False}, {"tls_disable": "true"}, True),
        ({"holdfast_pki": False}, {"tls_disable": False}, False),
        ({}, {"tls_cert_file": "/a"}, False),
    ],
)
def test_a_host_with_its_own_certificate_gets_none(variables, listener, is_own):
    values = {"holdfast_node_listener_settings": listener}
    hosts = {"n1": values, "n2": {**values, "holdfast_tls_cert": "/n2.pem"}}
    assert run_inputs(hosts=hosts, **variables).own_certificates == (["n1"] if is_own else [])


def test_a_token_that_may_not_read_the_members_gets_the_advice_about_policies():
    info = {**serving(), **members(), "observed": {"membership_status": 403}}
    with pytest.raises(RaftError) as raised:
        planned(answers={"raft_info": info})
    assert DENIED in raised.value.symptoms


@pytest.mark.parametrize("check_mode", [False, True])
def test_a_ci_job_adopts_no_server_with_a_snapshot_that_it_may_lose(monkeypatch, check_mode):
    monkeypatch.setenv("CI", "true")
    plan = planned(holdfast_allow_ephemeral=False)
    with pytest.raises(RaftError, match="outside holdfast_persistent_paths"):
        step("adopt", "report_rollback_snapshot")(run_inputs("adopt", check_mode=check_mode), Servers(), plan)
