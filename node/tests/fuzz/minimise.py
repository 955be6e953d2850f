# SPDX-License-Identifier: Apache-2.0
"""`python -m tests.fuzz.minimise [TARGET…]` updates the minimised corpus with the inputs of earlier fuzzing runs.

It tries the inputs from the shortest to the longest, and keeps each one that takes a new branch in the server's code.
"""

from __future__ import annotations

import base64
import importlib
import sys
from collections.abc import Callable
from pathlib import Path
from types import FrameType
from typing import Any

import holdfast
from holdfast.telemetry import setup_logging
from tests.fuzz.fuzz import CORPUS, FOUND, TARGETS, minimised_inputs, seeds

PACKAGE = str(Path(holdfast.__file__).parent)
Branch = tuple[str, int, int]  # A file, and two of its lines that ran one after the other.


def branches(run_target: Callable[[bytes], None], data: bytes) -> set[Branch]:
    """Return the branches that an input takes."""
    taken: set[Branch] = set()

    def on_call(frame: FrameType, *_: Any) -> Any:
        filename = frame.f_code.co_filename
        previous_line = frame.f_lineno

        def on_line(frame: FrameType, *_: Any) -> Any:
            nonlocal previous_line
            taken.add((filename, previous_line, frame.f_lineno))
            previous_line = frame.f_lineno
            return on_line

        return on_line if filename.startswith(PACKAGE) else None

    sys.settrace(on_call)
    try:
        run_target(data)
    finally:
        sys.settrace(None)
    return taken


def minimise(target: str) -> None:
    """Rewrite the minimised corpus of one target."""
    run_target = importlib.import_module(f"tests.fuzz.targets.{target}").one
    covered: set[Branch] = set()
    for path in seeds(target):
        covered |= branches(run_target, path.read_bytes())
    by_seeds = len(covered)
    candidates = {path.read_bytes() for path in (FOUND / target).glob("*")}
    candidates.update(minimised_inputs(target))
    lines = []
    for data in sorted(candidates, key=lambda data: (len(data), data)):
        if new_branches := branches(run_target, data) - covered:
            covered |= new_branches
            lines.append(base64.b64encode(data) + b"\n")
    (CORPUS / f"{target}.base64").write_bytes(b"".join(lines))
    print(f"{target}: {len(lines)} of {len(candidates)} inputs raise the branches from {by_seeds} to {len(covered)}")


if __name__ == "__main__":
    setup_logging("error", "json")  # Refusals are expected.
    for name in sys.argv[1:] or TARGETS:
        minimise(name)
