# SPDX-License-Identifier: Apache-2.0
"""Directed schedules: scenarios that random faults rarely produce, each with random parameters.

Each uses only behaviour that real servers, networks and clients can show, and none depends on the code being correct.
The usual invariants are checked throughout (checks.py), and `settle` runs the final checks.
"""

from __future__ import annotations

import random
from collections.abc import Callable

from tests.sim.schedules import disks, lateness, leaders, members
from tests.sim.world import World

SCHEDULES: tuple[Callable[[int, random.Random], World], ...] = (
    leaders.figure_8,
    leaders.re_elected,
    leaders.sleeping_leader,
    leaders.restoring_leader,
    leaders.leases,
    leaders.disruption,
    disks.lonely,
    disks.rotten_snapshot,
    members.second_life,
    leaders.cut_proposal,
    members.cut_configuration,
    disks.power_cuts,
    leaders.overwritten,
    members.old_word,
    members.parted_change,
    leaders.outrun,
    lateness.hasty_boots,
    lateness.loyal_learners,
    lateness.newborn_leaders,
    lateness.late_files,
    lateness.last_words,
    lateness.tired_heir,
    members.half_heard,
    members.resigning,
    disks.rotten_journal,
    disks.dropped_file,
    disks.full_leader,
    members.tended,
)
