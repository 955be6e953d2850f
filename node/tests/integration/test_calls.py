# SPDX-License-Identifier: Apache-2.0
"""A guard against unnoticed growth of the work per request. It counts calls, which do not depend on machine load."""

from __future__ import annotations

import subprocess
import sys

import pytest

from tests import calls


@pytest.mark.skipif(
    sys.version_info[:2] != (3, 15), reason="recorded with Python 3.15: others call more or less themselves"
)
@pytest.mark.slow
def test_a_request_calls_no_more_than_recorded() -> None:
    """If an increase is intended, run `python -m tests.calls --record` and justify it in the commit message.

    The count runs in its own process, because leftovers of other tests also call functions.
    """
    place = calls.RECORDED.parents[1]
    done = subprocess.run([sys.executable, "-m", "tests.calls"], cwd=place, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
