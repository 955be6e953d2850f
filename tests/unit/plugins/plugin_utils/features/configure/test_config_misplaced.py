# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a limit without effect is refused only by a playbook that would apply it."""

from __future__ import annotations

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import first_error
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs


def test_an_upgrade_does_not_validate_the_configuration() -> None:
    config = [{"path": "sys/mounts/team", "data": {"colour": "red"}}]
    assert "holdfast_config is invalid" in first_error(run_inputs(holdfast_config=config))
    assert first_error(run_inputs("upgrade", holdfast_config=config)) == ""


def test_a_limit_without_effect_is_refused_before_anything_is_built() -> None:
    mount = {"type": "kv", "options": {"version": "2", "max_versions": "20"}}
    error = first_error(run_inputs(holdfast_config=[{"path": "sys/mounts/team", "data": mount}]))
    assert error.startswith("Nothing was changed")
    assert "max_versions has no effect" in error
