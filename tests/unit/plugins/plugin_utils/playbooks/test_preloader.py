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
