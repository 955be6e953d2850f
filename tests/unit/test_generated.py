# SPDX-License-Identifier: GPL-3.0-or-later
"""Files that are written from one source are as it says."""

from __future__ import annotations

import subprocess
import sys

import pytest

from ansible_collections.holdfast.raft.tests.unit.conftest import ROOT


@pytest.mark.parametrize("tool", ["role_docs.py", "server_docs.py", "cli_docs.py", "awx_jobs.py"])
def test_nothing_is_stale(tool: str) -> None:
    done = subprocess.run([sys.executable, str(ROOT / "tools" / tool), "--check"], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
