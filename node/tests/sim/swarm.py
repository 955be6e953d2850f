# SPDX-License-Identifier: Apache-2.0
"""Per-seed variation of the fault types, their rates, and the non-voters.

Faults mask each other when all are enabled (swarm testing, Groce et al. 2012). For example, a leader that is constantly
deposed never shows how it handles a full disk.
"""

from __future__ import annotations

import random
from collections.abc import Callable

from holdfast.consensus.types import Member, Role
from tests.sim.operator import Operator
from tests.sim.world import World

_SLOTS = 20


def kinds(rng: random.Random) -> Callable[[], float]:
    """Return a function like `random()` that draws from only some ranges of [0, 1), each with its own weight."""
    if rng.random() < 0.3:
        return rng.random
    rates = [rng.random() if rng.random() < 0.5 else 0.0 for _ in range(_SLOTS)]
    rates[rng.randrange(_SLOTS)] = 1.0
    return lambda: (rng.choices(range(_SLOTS), rates)[0] + rng.random()) / _SLOTS


def guests(world: World, operator: Operator, rng: random.Random) -> None:
    """Add up to two non-voters at the start."""
    for node_id in ("n5", "n6")[: rng.choice([0, 1, 1, 2])]:
        member = Member(node_id, f"{node_id}:1", rng.choice([Role.LEARNER, Role.NON_VOTER]))
        world.add(node_id)
        world.at(rng.uniform(1.0, 3.0), lambda member=member: operator.admit(member))
