# SPDX-License-Identifier: Apache-2.0
"""Tests that exactly the pysyncobj methods listed in docs/decisions/0005 are executed."""

from __future__ import annotations

import functools
import inspect
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from pysyncobj.syncobj import SyncObj

from holdfast.consensus.raft import pysyncobj_adapter
from tests.modes import NIGHTLY
from tests.sim import scenario

DECISION = Path(__file__).parents[5] / "docs/decisions/0005-pysyncobj-methods.md"


def running(wanted: set[str]) -> set[str]:
    """Return the SyncObj methods that run in simulated clusters after construction.

    Stop once all of `wanted` have run.
    """
    seen: set[str] = set()
    constructing = 0

    def watched(name: str, method: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(method)
        def run(*arguments: Any, **named: Any) -> Any:
            nonlocal constructing
            if not constructing:
                seen.add(name)
            constructing += name == "__init__"
            try:
                return method(*arguments, **named)
            finally:
                constructing -= name == "__init__"

        return run

    with pytest.MonkeyPatch.context() as patch:
        for name, method in list(vars(SyncObj).items()):
            if inspect.isfunction(method):
                patch.setattr(SyncObj, name, watched(name.removeprefix("_SyncObj"), method))
        for name, private in pysyncobj_adapter.CALLS.items():  # the adapter already holds references to these
            patch.setattr(
                pysyncobj_adapter.SyncObjAdapter,
                name,
                watched(f"__{private}", getattr(pysyncobj_adapter.SyncObjAdapter, name)),
            )
        for seed in range(1, 41):
            scenario.run(seed)
            if seed >= (5 if NIGHTLY else 1) and seen >= wanted | {"__init__"}:
                break
    return seen - {"__init__"}


@pytest.mark.slow
def test_the_upstream_methods_that_run_are_the_documented_ones() -> None:
    rows = set(re.findall(r"^\| `(\w+)` \|", DECISION.read_text(encoding="utf-8"), re.MULTILINE))
    assert len(rows) > 5
    assert running(rows) == rows
