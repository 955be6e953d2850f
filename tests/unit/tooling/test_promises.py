# SPDX-License-Identifier: GPL-3.0-or-later
"""CI runs a real test of each promise about recovery."""

from __future__ import annotations

import os
import re
import subprocess
import sys

import pytest
from framework import ROOT

PROMISES = {
    "a failed move goes back",
    "a failed upgrade rolls back",
    "an interrupted run resumes",
    "a lost quorum keeps the longest log",
    "a lost cluster is rebuilt from its target",
    "a refused drill fails",
}
COLLECT = """
import sys, pytest
class Plugin:
    def pytest_collection_finish(self, session):
        for item in session.items:
            print("promise:", item.get_closest_marker("promise").args[0])
sys.exit(pytest.main(["--collect-only", "-qq", "-p", "no:cacheprovider", "-m", "promise and not gate",
                      *sys.argv[1:]], [Plugin()]))
"""


@pytest.mark.slow
def test_ci_selects_a_test_of_each_promise():
    files = [path for path in ROOT.glob("tests/playbooks/test_*.py") if "mark.promise" in path.read_text()]
    environment = {**os.environ, "BAO_BIN": "vault"}
    done = subprocess.run(
        [sys.executable, "-c", COLLECT, *files], cwd=ROOT, env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout
    assert set(re.findall(r"(?m)^promise: (.+)$", done.stdout)) == PROMISES
