# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the warnings about variables that the collection ignores."""

from __future__ import annotations

import re

import pytest
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.unknown import (
    GUESSES,
    ignored_variable_warnings,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.variables import known, variable_errors


@pytest.mark.parametrize(
    ("name", "meant"),
    [
        ("holdfast_log_level", "holdfast_node_log_level"),
        ("holdfast_settings", "holdfast_node_settings"),
        ("holdfast_api_addr", "holdfast_node_api_addr"),
        ("holdfast_loglevel", "holdfast_node_log_level"),
        ("holdfast_valid_days", "holdfast_pki_valid_days"),
        ("holdfast_node_release", "holdfast_release"),
        ("holdfast_node_node_id", "holdfast_node_id"),
        ("holdfast_tls_ca_src", "holdfast_ca_cert"),
        ("holdfast_auto_unseal", "holdfast_seal"),
        ("holdfast_ui", "holdfast_node_settings: {ui: true}"),
        ("holdfast_version", "holdfast_release"),
        ("holdfast_data_dir", "holdfast_node_data_dir"),
        ("holdfast_local_dirs", "holdfast_local_dir"),
    ],
)
def test_a_guess_gets_a_warning_with_the_right_name_and_no_error(name: str, meant: str) -> None:
    (warning,) = ignored_variable_warnings([name, "ansible_host"])
    assert warning.startswith(name)
    assert f"did you mean {meant}" in warning
    assert variable_errors({name: "x"}) == []


def test_a_name_that_resembles_nothing_gets_no_suggestion() -> None:
    (warning,) = ignored_variable_warnings(["holdfast_color"])
    assert "If it is your own, give it another prefix" in warning


@pytest.mark.parametrize("name", ["holdfast_sael", "holdfast_seall", "holdfast_sel", "holdfast_seel"])
def test_a_single_typing_error_is_still_refused(name: str) -> None:
    assert variable_errors({name: "x"}) == [f"there is no variable {name}; did you mean holdfast_seal?"]


def test_the_collections_own_variables_get_no_warning() -> None:
    facts = re.findall(r'(?m)^ {16}"(holdfast_\w+)":', (ROOT / "plugins" / "inventory" / "cluster.py").read_text())
    assert "holdfast_version" in facts
    playbooks = "".join(
        path.read_text() for place in ("playbooks", "roles", "awx") for path in (ROOT / place).rglob("*.yml")
    )
    defined = re.findall(r"(?m)(?:register: |^ *)(holdfast_\w+)(?::|$)", playbooks)
    assert {"holdfast_plan", "holdfast_result_snapshot"} <= set(defined)
    assert ignored_variable_warnings({*known(), *facts, *defined} - {"holdfast_retired"}) == []


def test_suggestions_and_the_reference_name_real_variables() -> None:
    common = (ROOT / "docs" / "variables.md").read_text().partition("## All variables")[0]
    assert set(re.findall(r"holdfast_\w+", " ".join([common, *GUESSES.values()]))) - known() == set()


def test_a_name_near_a_variable_that_the_role_sets_is_not_refused() -> None:
    """Version 0.4.0 did not have holdfast_node_restart_pending, and accepted this name."""
    assert variable_errors({"holdfast_node_restarts_pending": "x"}) == []
