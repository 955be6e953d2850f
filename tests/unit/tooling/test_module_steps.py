# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the steps that the seeds of the module sequences stand for."""

from __future__ import annotations

import pytest
from framework.sequence_module_steps import GATE_SEEDS, WRONG_ADDRESSES, draw

JOINS = {"join_new", "join_wiped", "join_removed", "join_foreign", *WRONG_ADDRESSES}


@pytest.mark.parametrize("is_vault", [False, True])
def test_the_seeds_of_the_gate_have_every_size_action_and_fault(is_vault):
    sequences = [draw(seed, is_vault) for seed in GATE_SEEDS]
    steps = [step for _setup, steps in sequences for step in steps]
    role_changes = set() if is_vault else {"demote", "promote"}
    assert {setup.size for setup, _steps in sequences} == {1, 2, 3, 4, 5}
    assert {step.action for step in steps} == {"play", "remove", "save", "restore", *JOINS, *role_changes}
    assert {step.fault for step in steps if step.action == "remove"} == {"", "restart", "kill", "wipe"}
