# SPDX-License-Identifier: Apache-2.0
"""Tests that the simulator catches every mutant.

If a mutant's recorded seed no longer does, other seeds are searched.
"""

from __future__ import annotations

import pytest

from tests.sim.mutants import MUTANTS, caught_by
from tests.sim.version import MUTANTS_CAUGHT, source_hash

LIMIT = 60

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(
        MUTANTS_CAUGHT.read_text().strip() == source_hash(),
        reason="`make mutants` has caught every mutant with this version of the code",
    ),
]


@pytest.mark.parametrize("name", sorted(MUTANTS))
def test_mutant_is_caught(name: str) -> None:
    assert caught_by(name, LIMIT) is not None
