# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the options that modules inherit from holdfast_api, and of where they then run (api_action)."""

from __future__ import annotations

import json
import os
import pathlib
import subprocess
import sys
import typing as t
from unittest import mock

import pytest
import yaml
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.action.api_action import ActionModule
from ansible_collections.holdfast.raft.plugins.module_utils._cluster import client_variables, token_command
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.api import exposed_keys_warning
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.controller import (
    API_OPTIONS,
    api_error,
    export_key_store,
    with_api_defaults,
    with_listed_servers,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible import internals
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import members, shell_file
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.values import RunVariables
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs

API = {
    "url": ["https://a"],
    "ca_cert": "/ca.pem",
    "token": "",
    "token_file": "/token",
    "token_command": [],
    "shares_file": "/init.json",
    "shares_command": [],
}
TOKEN = {"token_file": "/token", "token_command": []}
SHARES = {"shares_file": "/init.json", "shares_command": []}


@pytest.mark.parametrize(
    ("module", "given", "found"),
    [
        ("raft_info", {}, {"url": ["https://a"], "ca_cert": "/ca.pem", **TOKEN}),
        # An explicitly empty token is not replaced.
        ("raft_info", {"token": ""}, {"url": ["https://a"], "ca_cert": "/ca.pem", "token": ""}),
        ("raft_gate", {"url": "https://b"}, {"url": "https://b", "ca_cert": "/ca.pem", **TOKEN}),
        ("raft_unseal", {}, {"url": ["https://a"], "ca_cert": "/ca.pem", **SHARES}),
        ("raft_unseal", {"shares": ["x"]}, {"url": ["https://a"], "ca_cert": "/ca.pem", "shares": ["x"]}),
        ("raft_join", {"url": "https://b"}, {"url": "https://b", "ca_cert": "/ca.pem", **TOKEN, **SHARES}),
        ("raft_bootstrap", {"ca_cert": ""}, {"ca_cert": "", **SHARES}),
        ("raft_bootstrap", {"return_shares": "yes"}, {"ca_cert": "/ca.pem", "return_shares": "yes"}),
        ("raft_bootstrap", {"return_shares": "no"}, {"ca_cert": "/ca.pem", "return_shares": "no", **SHARES}),
    ],
)
def test_omitted_options_come_from_holdfast_api(module: str, given: dict[str, t.Any], found: dict[str, t.Any]) -> None:
    assert with_api_defaults(module, given, API) == found


@pytest.mark.parametrize(
    ("arguments", "uses_become", "is_local", "warns"),
    [
        ({"shares": ["x"]}, False, True, False),
        ({"shares": ["x"]}, True, True, True),
        ({"shares": ["x"]}, False, False, True),
        ({"decrypted_files": {"/init.json": "eA=="}}, True, True, True),
        (SHARES, True, False, False),
    ],
)
def test_keys_in_arguments_that_may_be_recorded_get_a_warning(
    arguments: dict[str, t.Any], uses_become: bool, is_local: bool, warns: bool
) -> None:
    assert bool(exposed_keys_warning(arguments, uses_become, is_local)) == warns


@pytest.mark.parametrize("module", ["raft_info", *API_OPTIONS])
def test_every_module_gets_the_tls_server_name(module: str) -> None:
    assert with_api_defaults(module, {}, {**API, "tls_server_name": "a.test"})["tls_server_name"] == "a.test"
    assert "tls_server_name" not in with_api_defaults(module, {}, {**API, "tls_server_name": ""})


@pytest.mark.parametrize(
    ("urls", "arguments", "environment", "added"),
    [
        (["a", "b", "c"], {}, {}, {"url": "a", "peers": ["b", "c"]}),
        ("a,b", {}, {}, {"url": "a", "peers": ["b"]}),
        ("a", {"peers": ["c"]}, {}, {"url": "a"}),
        (["a", "b"], {"url": "B:8200/"}, {}, {"peers": ["a"]}),
        (["a", "b"], {}, {"VAULT_ADDR": "b"}, {"peers": ["a"]}),
        (["a", "b"], {}, {"BAO_ADDR": "b", "VAULT_ADDR": "a"}, {"peers": ["a"]}),
        (["a", "b", "c"], {"url": "b", "peers": ["c"]}, {}, {"peers": ["c", "a"]}),
        (["a", "b"], {"url": "b", "shares_file": None, "return_shares": True}, {}, {"peers": ["a"]}),
        (["a", "b"], {"url": "c"}, {}, {"peers": ["a", "b"]}),
        (["a", "b"], {"url": "b", "peers": []}, {}, {}),
        (["a", "b"], {"url": "c", "peers": ["d"]}, {}, {}),
        (["a", "b"], {"url": "c", "shares_file": "other"}, {}, {}),
        (["a", "b"], {"shares_file": None, "return_shares": True}, {"VAULT_ADDR": "c"}, {"peers": ["a", "b"]}),
        ([], {}, {}, {}),
    ],
)
def test_bootstrap_asks_the_listed_servers_unless_it_is_for_another_cluster(
    urls: object, arguments: dict[str, t.Any], environment: dict[str, str], added: dict[str, t.Any]
) -> None:
    api = {"url": urls, "shares_file": "keys"}
    arguments = {"shares_file": "keys", **arguments}
    assert with_listed_servers(arguments, api, environment, True) == {**arguments, **added}


def test_bootstrap_on_a_host_keeps_the_address_of_that_hosts_environment() -> None:
    assert with_listed_servers({}, {"url": ["a", "b"]}, {}, False) == {"peers": ["a", "b"]}


@pytest.mark.parametrize(
    ("api", "expected"),
    [
        (None, ""),
        (False, ""),
        ({**API, "proxy": "", "tls_server_name": ""}, ""),
        ({**API, "tokn": "SECRET", "validate_certs": False}, "keys: tokn, validate_certs."),
        ({"token:SECRET": None}, "keys: token:..."),
        ("token=SECRET", "not a dictionary"),
    ],
)
def test_what_holdfast_api_would_ignore_is_refused(api: object, expected: str) -> None:
    error = api_error(api)
    assert bool(error) == bool(expected)
    assert expected in error
    assert "SECRET" not in error


@pytest.mark.parametrize("source", SHARES)
def test_a_snapshot_gets_the_keys_only_as_those_of_the_cluster(source: str) -> None:
    assert with_api_defaults("raft_snapshot", {}, {source: "keys"}) == {f"cluster_{source}": "keys"}


def test_public_examples_on_the_controller_run_once() -> None:
    for module in (ROOT / "plugins" / "modules").glob("*.py"):
        documentation, _start, rest = module.read_text().partition('EXAMPLES = r"""')
        if "short_description: Internal." in documentation:
            continue
        for task in rest.partition('"""')[0].split("\n- name"):
            assert "run_once: true" in task or "delegate_to: localhost" not in task, module.name


def test_every_module_in_the_group_uses_the_action_plugin() -> None:
    runtime = yaml.safe_load((ROOT / "meta" / "runtime.yml").read_text())
    bound = {
        name
        for name, about in runtime["plugin_routing"]["modules"].items()
        if about == {"action_plugin": "holdfast.raft.api_action"}
    }
    assert bound == set(runtime["action_groups"]["raft"])
    assert set(API_OPTIONS) <= bound


@pytest.mark.slow
@pytest.mark.parametrize(
    "more", [{}, {"delegate_to": "localhost"}, {"vars": {"holdfast_api": False}}], ids=["controller", "delegated", "no"]
)
def test_modules_run_on_the_controller(tmp_path: pathlib.Path, more: dict[str, t.Any]) -> None:
    """This works even if the host is unreachable and has its own Python and privilege settings."""
    file = tmp_path / "init.json"
    file.write_text("no shares")
    task = {
        "holdfast.raft.raft_unseal": {"wait_timeout": 1},
        "ignore_errors": True,
        "ignore_unreachable": True,
        "register": "done",
        **more,
    }
    said = {"ansible.builtin.debug": {"msg": "{{ done.msg | default('') }}"}}
    api = {"url": ["http://127.0.0.1:1"], "shares_file": str(file)}
    play = {"hosts": "all", "gather_facts": False, "vars": {"holdfast_api": api}, "tasks": [task, said]}
    (tmp_path / "play.yml").write_text(json.dumps([play]))
    host = {
        "ansible_connection": "ssh",
        "ansible_ssh_executable": "/no/ssh",
        "ansible_become": True,
        "ansible_python_interpreter": "/no/python",
    }
    local = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable, "ansible_become": False}
    (tmp_path / "hosts.json").write_text(json.dumps({"all": {"hosts": {"n1": host, "localhost": local}}}))
    program = pathlib.Path(sys.executable).with_name("ansible-playbook")
    command = [program, "-i", tmp_path / "hosts.json", "--limit", "n1", tmp_path / "play.yml"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert ("no connection to http://127.0.0.1:1" in " ".join(done.stdout.split())) == ("vars" not in more), (
        done.stdout + done.stderr
    )


@pytest.mark.parametrize(
    ("transport", "become", "url"), [("local", None, "https://a"), ("local", "sudo", None), ("ssh", None, None)]
)
def test_bootstrap_gets_no_address_where_its_environment_is_unknown(
    monkeypatch: pytest.MonkeyPatch, transport: str, become: str | None, url: str | None
) -> None:
    """Another host or account may have VAULT_ADDR, which has always chosen the server."""
    monkeypatch.setattr(internals, "become_plugin", lambda _action: become)
    monkeypatch.setattr(internals, "task_environment", lambda _action: {"BAO_ADDR": "", "VAULT_ADDR": ""})
    task = mock.Mock(action="raft_bootstrap", args={}, delegate_to="localhost", async_val=0)
    templar = mock.Mock(template=lambda value: value)
    action = ActionModule(task, mock.Mock(transport=transport), None, None, templar, None)
    action._apply_api({"holdfast_api": API})
    assert task.args.get("url") == url


def sourced(tmp_path: pathlib.Path, script: str) -> dict[str, str]:
    """Return the environment after a script that sources the files `env` of clusters. `bare` stores no token."""
    for name in ("production", "staging", "bare"):
        home = tmp_path / name
        home.mkdir()
        (home / "token").write_text(f"s.{name}")
        token_file = "" if name == "bare" else f"{home}/token"
        (home / "env").write_text(shell_file.render(str(home), {**API, "token_file": token_file}, ""))
    command = ["sh", "-euc", f"{script}; env -0"]
    output = subprocess.check_output(command, cwd=tmp_path, env={"PATH": os.environ["PATH"]}, text=True)
    return dict(entry.split("=", 1) for entry in output.split("\0") if entry)


@pytest.mark.parametrize(
    ("script", "cluster", "token"),
    [
        (". production/env", "production", "s.production"),
        (". production/env", "staging", ""),
        (". production/env; . staging/env", "staging", "s.staging"),
        (". production/env; . staging/env", "production", ""),
        (". production/env; . bare/env", "bare", ""),
        (". production/env; VAULT_TOKEN=s.own", "staging", "s.own"),
        (". production/env; VAULT_TOKEN=s.own; . bare/env", "bare", "s.own"),
    ],
)
def test_a_playbook_skips_the_token_of_another_clusters_shell_file(tmp_path, script, cluster, token):
    environment = sourced(tmp_path, script)
    run = run_inputs("status", env=environment, holdfast_home=str(tmp_path / cluster))
    assert run.paths.keys.has_separate_token == bool(token)
    with mock.patch.dict(os.environ, environment):
        options = with_api_defaults("raft_info", {}, run.api())
        assert options.get("token", client_variables.value(os.environ, "TOKEN")) == token
        assert "token" not in with_api_defaults("raft_unseal", {}, run.api())


@pytest.mark.parametrize(
    ("ca_cert", "arguments", "expected"),
    [(__file__, {}, True), (__file__, {"validate_certs": False}, False), ("", {}, None)],
)
def test_a_playbook_with_a_ca_file_verifies_whatever_the_shell_says(ca_cert, arguments, expected):
    api = run_inputs("unseal", holdfast_pki=False, holdfast_ca_cert=ca_cert).api()
    assert with_api_defaults("raft_unseal", arguments, api).get("validate_certs") is expected


@pytest.mark.parametrize("script", ["exit 1", "echo denied; exit 1", "echo null", "true"])
def test_a_shell_file_keeps_the_operators_token_if_the_login_fails(tmp_path, script):
    (tmp_path / "env").write_text(shell_file.render(str(tmp_path), {**API, "token_command": ["sh", "-c", script]}, ""))
    environment = sourced(tmp_path, "export BAO_TOKEN=s.emergency; . ./env")
    assert environment["BAO_TOKEN"] == "s.emergency"
    assert "VAULT_TOKEN" not in environment


def test_modules_tell_the_key_store_from_a_token_command():
    with mock.patch.dict(os.environ):
        export_key_store(RunVariables({"holdfast_shares_command": "keys 'of production'"}))
        assert token_command.describe(["keys", "of production"]) == "holdfast_shares_command (keys)"
        assert token_command.describe(["login"]) == "holdfast_token_command (login)"


def test_a_shell_file_leaves_no_tls_setting_of_another_cluster(tmp_path):
    (tmp_path / "env").write_text(shell_file.render(str(tmp_path), {**API, "ca_cert": "", "token_file": ""}, ""))
    environment = sourced(tmp_path, "export BAO_CACERT=/other.pem VAULT_TLS_SERVER_NAME=other; . ./env")
    assert not {"BAO_CACERT", "VAULT_TLS_SERVER_NAME"} & set(environment)


@pytest.mark.parametrize(
    ("script", "arguments", "token"),
    [
        (". production/env", {}, "s.production"),
        (". production/env", {"url": ["https://b", "https://A:443/"]}, "s.production"),
        (". production/env", {"url": "https://b", "leader_api_addr": "https://a"}, "s.production"),
        (". production/env", {"url": "https://joined-later"}, "s.production"),
        (". production/env", {"url": "https://b"}, ""),
        (". production/env; BAO_ADDR=https://b", {}, ""),
        (". production/env; VAULT_TOKEN=s.own", {"url": "https://b"}, "s.own"),
    ],
)
def test_a_task_gets_the_token_of_a_shell_file_only_for_that_cluster(tmp_path, monkeypatch, script, arguments, token):
    environment = sourced(tmp_path, script)
    members.write(f"{tmp_path}/production/cluster.json", members.Members("production", "", ["https://joined-later"]))
    monkeypatch.setattr(internals, "task_environment", lambda _action: {})
    task = mock.Mock(action="raft_join", args=arguments)
    action = ActionModule(task, mock.Mock(transport="local"), None, None, mock.Mock(template=lambda value: value), None)
    action._run_module = lambda *_arguments: {"token": client_variables.value(os.environ, "TOKEN")}
    with mock.patch.dict(os.environ, environment, clear=True):
        assert ActionModule.run.__wrapped__(action, None, {}) == {"token": token}
        assert os.environ["BAO_TOKEN"] == "s.production"
