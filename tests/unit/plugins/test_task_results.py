# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the error that the reports show for a module that has returned no result."""

from __future__ import annotations

from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible import task_results
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import host_info

# Without pipelining, SSH uses a terminal. The host's errors then arrive as standard output.
WITHOUT_SUDO = {
    "failed": True,
    "msg": "Module result deserialization failed: No start of json char found",
    "module_stdout": "/bin/sh: 1: sudo: not found\r\n",
    "module_stderr": "Shared connection to 192.0.2.13 closed.\r\n",
}


def test_an_error_on_the_terminal_is_shown():
    assert "sudo: not found" in task_results.error_of(WITHOUT_SUDO)
    assert "sudo: not found" in host_info.without_failure(WITHOUT_SUDO)["error"]


def test_a_result_that_was_cut_off_is_not_shown():
    result = {**WITHOUT_SUDO, "module_stdout": '\r\n{"changed": true, "key": "planted'}
    assert "planted" not in task_results.error_of(result)
    assert "planted" not in str(host_info.without_failure(result))
