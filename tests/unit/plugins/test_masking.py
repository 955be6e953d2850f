# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a user's play with a seal, audit devices and an environment hides their secrets, and nothing else.

ansible-core 2.22 masks a value of a `no_log` option for the rest of the run, and earlier versions in the module's
result. The gate `core` runs these tests with each version.
"""

from __future__ import annotations

import json
import os
import pathlib
import subprocess
import sys
import typing as t

import ansible_runner
import pytest
from framework import COLLECTIONS

from ansible_collections.holdfast.raft.plugins.module_utils._base.masking import ON_CONTROLLER
from ansible_collections.holdfast.raft.plugins.module_utils._cluster import module_base
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab

pytestmark = pytest.mark.slow

Values = dict[str, t.Any]
ROLE = "holdfast.raft.holdfast_node"
SECRET = "planted"  # Every secret contains this word.
WORDS = 'the file of production has 2 keys, "sealed": false, {static: {}} and [] in /srv/audit/requests.log'
SEAL = {
    "transit": {
        "address": "https://127.0.0.1:1",
        "token": "planted-token",
        "key_name": "production",
        "mount_path": "transit",
        "disable_renewal": "false",
    }
}
ENVIRONMENT = {"GOMAXPROCS": 2, "AWS_SECRET_ACCESS_KEY": "planted-variable"}
FILE_DEVICE = {"type": "file", "options": {"file_path": "/srv/audit/requests.log", "log_raw": "false"}}
HTTP_DEVICE = {
    "type": "http",
    "options": {"uri": "https://127.0.0.1:1/?key=planted-query", "headers": '{"X-Key": ["planted-header"]}'},
}
VARIABLES = {
    "seal": SEAL,
    "variables": ENVIRONMENT,
    "file_device": FILE_DEVICE,
    "http_device": HTTP_DEVICE,
    "devices": [FILE_DEVICE, HTTP_DEVICE],
    "text": "planted-text",
}
NODE_OPTIONS = {"seal": "{{ seal }}", "audit": ["{{ file_device }}"], "service_environment": "{{ variables }}"}
ROLE_VARIABLES = {f"holdfast_node_{name}": value for name, value in NODE_OPTIONS.items()}
SHARED_VARIABLES = {"holdfast_release": "openbao 2.6.2", "holdfast_seal": "{{ seal }}", "holdfast_audit": ""}
MASKS_ON_CONTROLLER = module_base.register_secrets is not None  # Only then are items and quoted secrets masked.
QUOTING_MODULE = """
import json
from ansible_collections.holdfast.raft.plugins.module_utils._base.masking import MaskingModule

module = MaskingModule({"password": {"no_log": True}, "is_quoted": {"type": "bool"}})
password = module.params["password"]
text = json.dumps(password) if module.params["is_quoted"] else password
module.exit_json(msg="the server says " + text, invocation={})
"""


class Run(t.NamedTuple):
    """The results of a run's tasks by name, and all that ansible-runner has stored."""

    results: dict[str, Values]
    text: str


def run_plays(directory: pathlib.Path, plays: list[Values], **variables: t.Any) -> Run:
    """Run plays as AWX does, with the most detailed output. Check that it has the ordinary words, and no secret."""
    host = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable, **VARIABLES, **variables}
    last_play = {"tasks": [{"name": "words", "ansible.builtin.debug": {"msg": WORDS}}]}
    playbook = [{"hosts": "localhost", "gather_facts": False, **play} for play in (*plays, last_play)]
    for name in ("inventory", "project"):
        (directory / name).mkdir()
    (directory / "inventory" / "hosts.json").write_text(json.dumps({"all": {"hosts": {"localhost": host}}}))
    (directory / "project" / "play.yml").write_text(json.dumps(playbook, indent=1))
    run = ansible_runner.run(
        private_data_dir=str(directory),
        playbook="play.yml",
        cmdline="--diff",
        verbosity=3,
        envvars={
            "ANSIBLE_HOME": str(directory / "ansible"),
            "ANSIBLE_COLLECTIONS_PATH": str(COLLECTIONS),
            "ANSIBLE_INJECT_INVOCATION": "1",
            "PATH": f"{pathlib.Path(sys.executable).parent}:{os.environ['PATH']}",
        },
        quiet=True,
        cancel_callback=lambda: False,  # Otherwise it keeps SIGINT and SIGTERM for the rest of the test run.
    )
    files = [path for path in (directory / "artifacts").rglob("*") if path.is_file()]
    text = "\n".join(path.read_text(errors="replace") for path in files)
    results = {}
    for event in run.events:
        if event["event"] in ("runner_on_ok", "runner_on_failed"):
            result = event["event_data"]["res"]
            results[event["event_data"]["task"]] = {**result, "failed": event["event"] == "runner_on_failed"}
    assert run.status == "successful", run.stdout.read()[-3000:]
    assert [name for name, result in results.items() if SECRET in json.dumps(result)] == []
    assert SECRET not in text
    assert results["words"]["msg"] == WORDS
    return Run(results, text)


def task(name: str, module: str, **options: t.Any) -> Values:
    return {"name": name, f"holdfast.raft.{module}": options, "ignore_errors": True}


def failed(run: Run) -> set[str]:
    return {name for name, result in run.results.items() if result["failed"]}


def test_the_role_and_its_module_hide_only_secrets(tmp_path: pathlib.Path) -> None:
    places = {name: str(tmp_path / "production" / name) for name in ("prefix", "config_dir", "data_dir", "run_dir")}
    node = {**places, "log_dir": str(tmp_path / "log"), "state": "absent", "create_user": False}
    node["service_manager"] = "process"
    wrong_variables = {
        "holdfast_node_seal": ["{{ seal }}"],
        "holdfast_node_audit": "{{ text }}",
        "holdfast_node_service_environment": "{{ text }}",
    }
    tasks = [
        task("defaults", "holdfast_node", **node),
        task("dictionaries", "holdfast_node", **node, **NODE_OPTIONS),
        task("unknown option", "holdfast_node", **node, **NODE_OPTIONS, seals="{{ seal }}"),
        task("nested list", "holdfast_node", **node, retry_join=[[{"auto_join": "{{ text }}"}]]),
        task("wrong type", "holdfast_node", **node, **NODE_OPTIONS, audit_log_days="many"),
        {
            "block": [{"ansible.builtin.include_role": {"name": ROLE}, "vars": wrong_variables}],
            "rescue": [{"name": "refused", "ansible.builtin.debug": {"msg": "{{ ansible_failed_result.msg }}"}}],
        },
    ]
    plays = [
        {"roles": [{"role": ROLE, **ROLE_VARIABLES, **SHARED_VARIABLES}]},
        {"roles": [{"role": ROLE, "vars": ROLE_VARIABLES}]},
        {"tasks": tasks},
    ]
    role_variables = {f"holdfast_node_{name}": value for name, value in node.items()}
    run = run_plays(tmp_path, plays, **role_variables, holdfast_node_become=False)
    refused_tasks = {name for name in failed(run) if not name.startswith("Validating")}
    assert refused_tasks == {"unknown option", "nested list", "wrong type"}
    assert all(name in run.results["refused"]["msg"] for name in wrong_variables)
    assert "$REDACTED$" not in run.text
    assert "********" not in json.dumps(run.results)


def test_the_api_modules_hide_only_secrets(lab: Lab, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = lab.cluster("n1")
    server = lab.nodes["n1"]
    routed = server.routed
    enabled = {}

    def with_audit(update: bool, path: str, body: Values, raw: bytes) -> tuple[int, t.Any]:
        if path == "sys/audit":
            return 200, {"data": enabled}
        if path == "sys/audit/file":
            enabled["file/"] = body
            return 204, None
        if path == "sys/audit/http":
            return 400, [f"audit backend failed test message: {body['options']}, for planted-header"]
        return routed(update, path, body, raw)

    monkeypatch.setattr(server, "routed", with_audit)
    missing = str(tmp_path / "production" / "file-2.snap")
    secret_entry = {"path": "auth/userpass/users/ann", "write_only": {"password": "{{ text }}"}}
    restore = {"state": "restored", "path": missing, "seal": "{{ seal }}", "audit_devices": "{{ devices }}"}
    tasks = [
        task("enable", "audit_devices", devices=["{{ file_device }}"]),
        task("rejected", "audit_devices", devices="{{ devices }}"),
        task("nested list", "audit_devices", devices=["{{ devices }}"]),
        task("nested entries", "api_objects", objects=[[secret_entry]]),
        task("entries as text", "api_objects", objects="path: a, write_only: {{ text }}"),
        task("nested values", "api_objects", objects=[{**secret_entry, "write_only": [secret_entry["write_only"]]}]),
        task("unknown key", "audit_devices", devices=[{"type": "http", "headers": "{{ text }}"}]),
        task("restore", "raft_snapshot", **restore),
        task("empty", "raft_snapshot", **{**restore, "seal": {}, "audit_devices": []}),
        task("text", "raft_snapshot", **{**restore, "seal": "{{ seal | to_json }}\n"}),
        task("unknown option", "raft_snapshot", **restore, seals="{{ seal }}"),
        task("wrong type", "raft_snapshot", **restore, force="perhaps"),
        {**task("job", "snapshot_job", state="absent", cluster_name="production"), "check_mode": True},
    ]
    defaults = {"url": [server.url], "ca_cert": str(lab.tls / "ca.pem"), "token": cluster.token}
    run = run_plays(tmp_path, [{"module_defaults": {"group/holdfast.raft.raft": defaults}, "tasks": tasks}])
    assert set(run.results) - failed(run) == {"enable", "job", "words"}
    assert enabled["file/"]["options"] == FILE_DEVICE["options"]
    assert "audit backend failed test message" in run.results["rejected"]["msg"]
    assert run.results["rejected"]["enabled"] == []
    assert "item 1 of objects is a list" in run.results["nested entries"]["msg"]
    assert "seals" in run.results["unknown option"]["msg"]
    for name in ("restore", "empty", "text"):
        assert missing in run.results[name]["msg"]


def module_output(module: str, **options: t.Any) -> str:
    """Run a module in check mode as on a host, and return its standard output, which sudo can record."""
    command = [sys.executable, "-m", f"ansible_collections.holdfast.raft.plugins.modules.{module}"]
    arguments = json.dumps({"ANSIBLE_MODULE_ARGS": {**options, "_ansible_check_mode": True}})
    environment = {**os.environ, "PYTHONPATH": str(COLLECTIONS)}
    done = subprocess.run(command, input=arguments, env=environment, capture_output=True, text=True, check=False)
    assert done.stdout, done.stderr
    return done.stdout


@pytest.mark.parametrize(
    ("module", "options"),
    [
        ("holdfast_node", {"seal": SEAL, "service_environment": ENVIRONMENT, "tls_key_content": "planted\nkey"}),
        ("snapshot_job", {"_given": json.dumps({"token": "planted-token"})}),
        ("snapshot_fetch", {"_given": json.dumps({"environment": ENVIRONMENT})}),
    ],
)
def test_a_module_on_a_host_does_not_print_its_secret_options(module: str, options: Values) -> None:
    output = module_output(module, **options, unknown=1)
    assert json.loads(output)["failed"]
    assert SECRET not in output


@pytest.mark.parametrize("environment", [{"SUDO_USER": "deploy", ON_CONTROLLER: "1"}, {}], ids=["sudo", "sudo su -"])
def test_a_module_under_sudo_does_not_print_a_token_that_it_has_read(
    lab: Lab, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch, environment: dict[str, str]
) -> None:
    for name in ("SUDO_USER", ON_CONTROLLER):
        monkeypatch.delenv(name, raising=False)
    for name, value in environment.items():
        monkeypatch.setenv(name, value)
    cluster = lab.cluster("n1")
    (tmp_path / "token").write_text(cluster.token)
    api = {"url": lab.nodes["n1"].url, "ca_cert": str(lab.tls / "ca.pem"), "token_file": str(tmp_path / "token")}
    output = module_output("raft_peer", **api, node_ids=["old"], state="absent")
    assert not json.loads(output).get("failed"), output
    assert cluster.token not in output


@pytest.mark.parametrize("is_quoted", [False, True])
def test_a_secret_in_the_result_is_masked_under_sudo(
    is_quoted: bool, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ANSIBLE_LIBRARY", str(tmp_path / "library"))
    (tmp_path / "library").mkdir()
    (tmp_path / "library" / "quoting.py").write_text(QUOTING_MODULE)
    options = {"password": '{{ text }}"é', "is_quoted": is_quoted and MASKS_ON_CONTROLLER}
    quoting = {"name": "quoting", "quoting": options, "environment": {"SUDO_USER": "deploy"}}
    run = run_plays(tmp_path, [{"tasks": [quoting]}])
    assert run.results["quoting"]["msg"].startswith("the server says ")


def test_without_sudo_a_token_is_masked_wherever_ansible_masks(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("SUDO_USER", raising=False)
    looping = task("loop", "api_objects", url="http://127.0.0.1:1", token="{{ item }}", unknown=1)
    looping |= {"loop": ["{{ text }}"], "no_log": not MASKS_ON_CONTROLLER}
    assert failed(run_plays(tmp_path, [{"tasks": [looping]}])) == {"loop"}
