# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a function which a step calls has a module's environment, proxy and masking."""

from __future__ import annotations

import os
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster import module_base
from ansible_collections.holdfast.raft.plugins.module_utils._features.status import reading
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions import controller
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.controller import run_for_step
from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible import task_warnings, versions

TOKEN = "planted-token"


def action_with(directory, **environment):
    action = mock.Mock(_task=mock.Mock(check_mode=False))
    action._compute_environment_string = lambda result: result.update(environment)
    action._loader.get_basedir.return_value = str(directory)
    return action


def test_the_tasks_environment_applies_only_during_the_call(lab, tmp_path):
    cluster = lab.cluster("n1")
    params = lab.params(cluster)
    action = action_with(tmp_path, VAULT_CACERT=params["ca_cert"], OWN_TOKEN=cluster.token)
    directory = os.getcwd()
    info = run_for_step(
        action, {}, reading.read_cluster, url=params["url"], token_command=["sh", "-c", "echo $OWN_TOKEN"]
    )
    assert [member.node_id for member in info.members] == ["n1"]
    assert ("OWN_TOKEN" in os.environ, os.getcwd()) == (False, directory)


def test_only_a_command_runs_in_the_playbooks_directory(lab, tmp_path):
    def read_cluster(caller):
        return os.getcwd(), reading.read_cluster(caller)

    cluster = lab.cluster("n1")
    params = lab.params(cluster)
    (tmp_path / "own-token").write_text(cluster.token)
    options = {"url": params["url"], "ca_cert": params["ca_cert"], "token_command": ["sh", "-c", "cat own-token"]}
    directory, info = run_for_step(action_with(tmp_path), {}, read_cluster, **options)
    assert [member.node_id for member in info.members] == ["n1"]
    assert directory == os.getcwd()


def test_a_proxy_in_the_tasks_environment_is_used_only_on_request(lab, tmp_path):
    params = lab.params(lab.cluster("n1"))
    action = action_with(tmp_path, https_proxy="http://127.0.0.1:1", no_proxy="", NO_PROXY="")
    for use_proxy in (False, True):
        (node,) = run_for_step(action, {}, reading.read_statuses, **params, use_proxy=use_proxy)
        assert node.reachable != use_proxy


@pytest.mark.parametrize("error", [RaftError, OSError, ValueError])
@pytest.mark.parametrize("source", ["token", "token_file"])
def test_errors_and_warnings_are_masked(tmp_path, monkeypatch, error, source):
    def fail(caller):
        token = module_base.settings_of(caller).token
        caller.warn(f"a doubt about {token}")
        raise error(f"the server quotes {token}")

    warnings = []
    monkeypatch.setattr(controller, "warn", warnings.append)
    (tmp_path / "token").write_text(TOKEN)
    action = action_with(tmp_path)
    options = {"token": TOKEN} if source == "token" else {"token_file": str(tmp_path / "token")}
    with pytest.raises(RaftError, match=r"the server quotes \*{8}") as caught:
        run_for_step(action, {}, fail, url=["https://127.0.0.1:1"], **options)
    assert (TOKEN in str(caught.value), caught.value.__context__) == (False, None)
    assert warnings == ["a doubt about ********"]


def test_an_old_ansible_gets_the_warnings_of_a_function_in_the_result(monkeypatch):
    class Step(controller.Action):
        def _run(self, task_vars):
            collected.append("a check was overridden")
            task_warnings.show_warning("two voters")
            raise RaftError("refused")

    collected = ["of an earlier task"]
    sent_warnings = []
    monkeypatch.setattr(task_warnings.CHANNEL, "warn", sent_warnings.append)
    monkeypatch.setattr(versions, "CORE", (2, 18))
    monkeypatch.setattr(task_warnings, "get_warning_messages", lambda: tuple(collected))
    monkeypatch.setattr(controller.ActionBase, "run", lambda *_arguments: {})
    result = Step.__new__(Step).run()
    assert result["msg"] == "refused"
    assert (result["warnings"], sent_warnings) == (["a check was overridden"], ["two voters"])
