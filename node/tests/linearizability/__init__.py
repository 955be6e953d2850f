# SPDX-License-Identifier: Apache-2.0
"""A linearizability checker for operations on keys.

`check(Register(), history)` returns None if the history is linearizable.

operations.py defines the history, models.py the behaviour of a key, and checker.py and search.py the search for an
order.
"""

from tests.linearizability.checker import Counterexample, check
from tests.linearizability.models import Model, Register, Revisions, Versioned
from tests.linearizability.operations import Operation, dump, load
from tests.linearizability.search import Undecided

__all__ = [
    "Counterexample",
    "Model",
    "Operation",
    "Register",
    "Revisions",
    "Undecided",
    "Versioned",
    "check",
    "dump",
    "load",
]
