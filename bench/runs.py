# SPDX-License-Identifier: Apache-2.0
"""The measurement of one playbook run, with this collection or that of another commit."""

from __future__ import annotations

import contextlib
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from bench.bench import ROOT

sys.path.append(str(ROOT / "tests"))

from framework.drills import descendants


def collections_of(commit: str, place: Path) -> str:
    """Unpack the collection of a commit below `place`, and return its collections path."""
    command = ["git", "-C", str(ROOT), "archive", "--prefix=base/ansible_collections/holdfast/raft/", commit]
    subprocess.run(["tar", "-xC", place], input=subprocess.check_output(command), check=True)
    return str(place / "base")


def watch(process: subprocess.Popen[Any]) -> tuple[float, int]:
    """Wait for a run that has just begun. Return its seconds, and the peak MiB of its processes other than servers."""
    began = time.monotonic()
    peak = 0
    while process.poll() is None:
        for pid, command in descendants(process.pid).items():
            with contextlib.suppress(OSError):
                resident = re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())
                if resident and " server " not in command:
                    peak = max(peak, int(resident[1]) // 1024)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(1)
    return time.monotonic() - began, peak
