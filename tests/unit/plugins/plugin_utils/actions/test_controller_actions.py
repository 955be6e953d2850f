# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the small decisions of the actions for key files, API calls, inspections and migration steps."""

from __future__ import annotations

import errno
import os
import subprocess
import sys
from unittest import mock

import pytest
from ansible.errors import AnsibleActionFail
from framework import COLLECTIONS

from ansible_collections.holdfast.raft.plugins.plugin_utils._actions import api, files
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate import action as migration
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import host_info
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs


@pytest.mark.parametrize("check_mode", [False, True])
@pytest.mark.parametrize(("options", "changed"), [({}, False), ({"force": True}, True)])
def test_only_force_replaces_a_seal_key(tmp_path, check_mode, options, changed):
    path = tmp_path / "key"
    assert files.generate_seal_key(False, str(path))
    key = path.read_text()
    assert len(bytes.fromhex(key)) == 32
    assert files.generate_seal_key(check_mode, str(path), **options) == changed
    assert (path.read_text() != key) == (changed and not check_mode)


def test_a_key_is_copied_once_and_not_in_check_mode(tmp_path):
    (tmp_path / "key").write_text("new")
    (tmp_path / "copy").write_text("old")
    for check_mode, changed, content in ((True, True, "old"), (False, True, "new"), (False, False, "new")):
        assert files.copy_key(check_mode, f"{tmp_path}/key", f"{tmp_path}/copy") == changed
        assert (tmp_path / "copy").read_text() == content


def test_a_file_is_written_once_and_not_in_check_mode(tmp_path):
    path = tmp_path / "file"
    assert files.write(True, str(path), content="text")
    assert not path.exists()
    assert [files.write(False, str(path), content="text") for _attempt in range(2)] == [True, False]
    path.chmod(0o644)
    assert files.write(False, str(path), content="text")
    assert (path.read_text(), path.stat().st_mode & 0o777) == ("text", 0o600)


def test_a_saved_key_keeps_its_bytes_and_a_different_one_is_backed_up(tmp_path):
    source = tmp_path / "source"
    for content in (b"old", b"old", b"$ANSIBLE_VAULT;1.1;AES256\n\xff"):
        source.write_bytes(content)
        files.write(False, f"{tmp_path}/saved", src=str(source), backup=True)
        assert (tmp_path / "saved").read_bytes() == content
    assert [path.read_bytes() for path in tmp_path.glob("saved.*~")] == [b"old"]


def test_only_a_delegated_call_may_be_asynchronous():
    assert api.moves_to_controller(is_delegated=False, is_async=False)
    assert not api.moves_to_controller(is_delegated=True, is_async=True)
    with pytest.raises(AnsibleActionFail, match="remove async"):
        api.moves_to_controller(is_delegated=False, is_async=True)


@pytest.mark.parametrize(
    ("result", "error"),
    [({}, "no reason was given"), ({"msg": "a", "module_stderr": "b\n c"}, "b c"), ({"msg": "a" * 300}, "a" * 200)],
)
def test_a_failed_inspection_returns_its_cause(result, error):
    assert host_info.without_failure(result) == result
    inspection = host_info.without_failure({**result, "failed": True})
    assert [check["kind"] for check in inspection.pop("probes")["not_checked"]] == ["host"]
    assert inspection == {
        "changed": False,
        "error": error,
        "failed_probes": [],
        "not_checked": [f"the host: {error}"],
    }


@pytest.mark.parametrize(
    "result",
    [
        {"rc": 137, "msg": "a"},
        {"module_stderr": "a", "msg": "Unable to compile b"},
        {"module_stderr": f"{host_info.TRACEBACK}:\n b\na\n"},
    ],
)
def test_a_crashed_inspection_is_a_failed_probe(result):
    inspection = host_info.without_failure({**result, "failed": True})
    assert (inspection["failed_probes"], inspection["not_checked"]) == (["the host: a"], [])


@pytest.mark.parametrize(
    ("message", "is_crash"),
    [
        ("[Errno 28] Auf dem Gerät ist kein Speicherplatz mehr verfügbar", True),
        ("dd: Aucun espace disponible sur le périphérique", True),
        ("dd: No space left on device", True),
        ("[Errno 13] Permission non accordée", False),
    ],
)
def test_a_full_disk_is_a_failed_probe_in_any_language(monkeypatch, message, is_crash):
    french = {errno.ENOSPC: "Aucun espace disponible sur le périphérique"}
    monkeypatch.setattr(os, "strerror", lambda code: french.get(code, "Erreur inconnue"))
    inspection = host_info.without_failure({"failed": True, "msg": message})
    assert bool(inspection["failed_probes"]) is is_crash


@pytest.mark.parametrize(
    ("check_mode", "step", "runs"),
    [(True, "plan", True), (True, "freeze", False), (False, "freeze", True)],
)
def test_a_migration_step_repeats_no_order_and_only_plans_in_check_mode(monkeypatch, check_mode, step, runs):
    stages = mock.Mock(plan=dict, freeze=dict, plays=dict, changed=True)
    monkeypatch.setattr(migration, "Clusters", mock.Mock())
    monkeypatch.setattr(migration, "Migration", lambda *arguments: stages)
    orders = {"stopping": ["n1"], "starting": ["n2"], "rejoining": ["n3"], "keys_due": True}
    result = migration.run_step(run_inputs(check_mode=check_mode), step, {"name": "prod", **orders}, None, None)
    assert (result["changed"], result["name"]) == (runs, "prod")
    assert not any(result[name] for name in orders)


@pytest.mark.parametrize(("module", "checks"), [("raft_snapshot", False), ("raft_unseal", True)])
def test_a_migration_leaves_check_mode_only_for_temporary_files(module, checks):
    assert migration.in_check_mode(run_inputs(check_mode=True), module) == checks
    assert not migration.in_check_mode(run_inputs(), module)


CRASHING_PLAY = """
- hosts: localhost
  gather_facts: false
  tasks:
    - crash: {}
"""
CRASHING_ACTION = """
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions import controller

class ActionModule(controller.Action):
    def _run(self, task_vars):
        values = controller.use_controller(self, task_vars)
        return controller.run_module(self, values, "raft_info", url="https://127.0.0.1:1", token="s.planted")
"""
# This makes every request raise an exception that quotes its token, in a fork and in a new process.
CRASHING_REQUESTS = """
import requests

def crash(self, request, **options):
    raise TypeError("no such token " + str(request.headers.get("X-Vault-Token", "s.planted")))

requests.Session.send = crash
"""


@pytest.mark.parametrize("forks", ["1", "0"])
def test_a_crash_below_a_step_shows_its_exception_without_the_secrets(tmp_path, forks):
    (tmp_path / "action_plugins").mkdir()
    (tmp_path / "action_plugins/crash.py").write_text(CRASHING_ACTION)
    (tmp_path / "sitecustomize.py").write_text(CRASHING_REQUESTS)
    (tmp_path / "play.yml").write_text(CRASHING_PLAY)
    environment = {
        **os.environ,
        "HOLDFAST_FORK": forks,
        "PYTHONPATH": str(tmp_path),
        "ANSIBLE_COLLECTIONS_PATH": str(COLLECTIONS),
    }
    command = [sys.executable, "-m", "ansible", "playbook", "-v", "play.yml"]
    process = subprocess.run(
        command, cwd=tmp_path, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    output = process.stdout + process.stderr
    assert "crashed with TypeError: no such token" in output
    assert "sitecustomize.py:5" in output
    assert "planted" not in output
