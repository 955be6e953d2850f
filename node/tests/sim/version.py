# SPDX-License-Identifier: Apache-2.0
"""Identifies the version of the code that the simulator runs."""

from __future__ import annotations

import hashlib
from pathlib import Path

NODE = Path(__file__).parents[2]
MUTANTS_CAUGHT = NODE / "tests" / "sim" / "mutants" / "caught.txt"  # Written by `make mutants`.


def source_hash() -> str:
    """Return a hash of the consensus layer, the state machine and the simulator."""
    found = hashlib.sha256()
    for folder in ("src/holdfast/consensus", "src/holdfast/state", "tests/sim"):
        for path in sorted((NODE / folder).rglob("*.py")):
            if not path.name.startswith("test_"):
                found.update(path.read_bytes())
    return found.hexdigest()
