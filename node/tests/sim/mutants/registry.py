# SPDX-License-Identifier: Apache-2.0
"""The registry of mutants, and the function that runs one."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from holdfast.consensus.types import WalError
from tests.sim.checks import Violation
from tests.sim.scenario import run

Patch = pytest.MonkeyPatch
KNOWN = Path(__file__).with_name("seeds.json")  # written by `python -m tests.sim.mutants`
MUTANTS: dict[str, tuple[str, Callable[[Patch], None]]] = {}


def mutant(fault: str) -> Callable[[Callable[[Patch], None]], Callable[[Patch], None]]:
    """Register a mutant; `fault` is the B-number or the promise it attacks."""

    def register(apply: Callable[[Patch], None]) -> Callable[[Patch], None]:
        MUTANTS[apply.__name__] = (fault, apply)
        return apply

    return register


def caught_by(name: str, limit: int) -> tuple[int, str] | None:
    """Return the seed that catches the mutant and the violation, or None if no seed up to `limit` does.

    The seed that caught it last time is tried first.
    """
    known = json.loads(KNOWN.read_text()).get(name, 1) if KNOWN.exists() else 1
    with pytest.MonkeyPatch.context() as patch:
        MUTANTS[name][1](patch)
        for seed in [known, *(other for other in range(1, limit + 1) if other != known)]:
            try:
                run(seed)
            except (Violation, WalError, FileNotFoundError) as error:
                return seed, str(error).split("\n")[0]
            except Exception:
                continue
    return None
