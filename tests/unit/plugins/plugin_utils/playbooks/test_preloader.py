# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a run imports only its own features, and does so before its workers start."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

PROGRAM = """
import sys
from unittest import mock

from ansible_collections.holdfast.raft.plugins.action import cluster_plan
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.preloader import Preloader

preloader = Preloader()
for arguments in {tasks!r}:
    task = mock.Mock(action="holdfast.raft.cluster_plan", args=arguments)
    task.get_play().get_vars.return_value = {variables!r}
    preloader.v2_playbook_on_task_start(task, False)
print(*(name.split(".")[6] for name in sys.modules if ".plugin_utils._features." in name))
"""
ALWAYS = {"status"}


@pytest.mark.parametrize(
    ("tasks", "variables", "features"),
    [
        ([{"playbook": "status", "step": "plan"}, {"step": "show"}], {}, {"snapshot"}),
        ([{"playbook": "{{ _hf_playbook }}"}], {"_hf_playbook": "build"}, {"servers", "configure", "snapshot"}),
        ([{"playbook": "configure"}, {"step": "fail"}], {}, {"configure", "servers", "snapshot"}),
        ([{"playbook": "biuld"}], {}, set()),
    ],
)
def test_the_main_process_imports_the_features_of_the_steps(tasks, variables, features):
    program = PROGRAM.format(tasks=tasks, variables=variables)
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    output = subprocess.check_output([sys.executable, "-c", program], env=environment, text=True)
    assert set(output.split()) == ALWAYS | features


FORKING_PROGRAM = """
import os

def loaded():
    return [name.rpartition(".")[2] for name in ("requests", preloader_module.NODE_ACTION) if name in sys.modules]

preloader_module = sys.modules[Preloader.__module__]
before = loaded()
if not os.fork():
    os._exit(0)
os.wait()
print(before, loaded())
"""


@pytest.mark.parametrize(
    ("arguments", "variables", "loaded"),
    [
        ({"playbook": "{{ _hf_playbook }}"}, {"_hf_playbook": "build"}, "[] ['requests', 'holdfast_node']"),
        ({"playbook": "status", "step": "plan"}, {}, "['requests'] ['requests']"),
    ],
)
def test_what_only_later_tasks_need_is_imported_after_the_worker_has_started(arguments, variables, loaded):
    program = PROGRAM.format(tasks=[arguments], variables=variables) + FORKING_PROGRAM
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path), "HOLDFAST_FORK": "1"}
    output = subprocess.check_output([sys.executable, "-c", program], env=environment, text=True)
    assert output.splitlines()[-1] == loaded
