# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the choice of the task at which a sequence kills the controller."""

from __future__ import annotations

import pytest
from framework.interruptions import TaskCountdown
from framework.sequence_steps import KILLS, TASK_COUNTS, draw

OUTPUT = """
TASK [Read] ***
ok: [n1]
TASK [Write] ***
changed: [n1]
changed: [n2]
TASK [Skip] ***
skipping: [n1]
TASK [Wait] ***
ok: [n1]
TASK [Show] ***
ok: [n1]
"""


@pytest.mark.parametrize(("count", "line"), [(1, "TASK [Skip] ***"), (2, "TASK [Show] ***"), (3, None)])
def test_tasks_count_from_the_first_change(count, line):
    assert next(filter(TaskCountdown(count), OUTPUT.splitlines()), None) == line


def test_sequences_have_kills_and_every_counted_step_can_be_killed():
    plans = [draw(seed, "holdfast") for seed in range(500)]
    kills = [[step.name for step in plan.steps if step.kill_after] for plan in plans]
    assert max(map(len, kills)) == KILLS
    assert set().union(*kills) == set(TASK_COUNTS)
