# SPDX-License-Identifier: Apache-2.0
"""Deliberate bugs that the simulator must catch. `python -m tests.sim.mutants [NAME…]` prints the table.

Each mutant patches the running code through a `pytest.MonkeyPatch`. It is caught if it causes a Violation, a WalError,
the loss of a needed file, or a loss of liveness. An error in the mutant itself, such as a TypeError, does not count.
"""

from tests.sim.mutants import (
    counted,
    elections,
    files,
    late,
    log,
    members,
    outcomes,
    pilots,
    progress,
    reads,
    recoveries,
    repairs,
    restarts,
    storage,
    time,
)
from tests.sim.mutants.registry import KNOWN, MUTANTS, caught_by

__all__ = [
    "KNOWN",
    "MUTANTS",
    "caught_by",
    "counted",
    "elections",
    "files",
    "late",
    "log",
    "members",
    "outcomes",
    "pilots",
    "progress",
    "reads",
    "recoveries",
    "repairs",
    "restarts",
    "storage",
    "time",
]
