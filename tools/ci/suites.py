# SPDX-License-Identifier: GPL-3.0-or-later
"""The pytest suites of `make test` and `make test-slow`, and the fixed groups in which their files run."""

from __future__ import annotations

import itertools
import os
import pathlib
import re
import subprocess
import sys
import typing as t

from tools.checkout import ROOT

# A test runs in `make test` unless it has one of these markers, `live` or `gate`; see docs/develop/testing.md.
SLOW = "slow or root or postgres"
SLOW_FILE = re.compile(r"^pytestmark = \[?\s*pytest\.mark\.(slow|root|postgres)\b", re.MULTILINE)
COLLECTION = ("tests/playbooks", "tests/servers", "tests/unit")
SHARED_FOLDERS = ("tests/unit/", "tests/sim/")  # Their slow tests may share a process.


class CannotCollect(Exception):
    """The files of a suite cannot be listed. The message is the output of pytest."""


class Suite(t.NamedTuple):
    """The tests in `folders` that match `markers`. pytest runs in `directory`."""

    directory: pathlib.Path
    folders: tuple[str, ...]
    markers: str
    is_slow: bool = False
    needs_vault: bool = False
    shares: tuple[int, ...] = (1, 1, 1)  # The groups' relative numbers of files.

    def pytest(self, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
        """Run pytest with further environment variables."""
        return subprocess.run(
            [sys.executable, "-m", "pytest", "-q", "--tb=short", "-m", self.markers, *arguments],
            cwd=self.directory,
            env={"PYTHONHASHSEED": "0", **os.environ, **variables},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            check=False,
        )

    def groups(self, **variables: str) -> list[list[str]]:
        """Return the files of each process."""
        if self.is_slow:
            files = self._collect(**variables)
            shared = [file for file in files if file.startswith(SHARED_FOLDERS)]
        else:
            paths = [path for folder in self.folders for path in sorted((self.directory / folder).rglob("test_*.py"))]
            files = shared = [str(path.relative_to(self.directory)) for path in paths if _may_have_fast_tests(path)]
        groups: list[list[str]] = [[] for _share in self.shares]
        rotation = []
        for group, share in zip(groups, self.shares):
            rotation += [group] * share
        for file, group in zip(shared, itertools.cycle(rotation)):
            group.append(file)
        groups += [[file] for file in files if file not in shared]
        return [group for group in groups if group]

    def _collect(self, **variables: str) -> list[str]:
        done = self.pytest("--collect-only", "--color=no", *self.folders, **variables)
        files = list(dict.fromkeys(re.findall(r"(?m)^(\S+\.py)::", done.stdout)))
        if done.returncode or not files:
            raise CannotCollect(done.stdout[-5000:])
        return files


def _may_have_fast_tests(path: pathlib.Path) -> bool:
    """Return False if all tests of a file are slow, so that it need not be imported."""
    text = path.read_text(encoding="utf-8")
    if path.match("tests/playbooks/*"):
        return "mark.fast" in text
    return not SLOW_FILE.search(text)


SUITES = {
    "collection-fast": Suite(ROOT, COLLECTION, f"not (gate or live or {SLOW})"),
    "collection-slow": Suite(ROOT, COLLECTION, f"not (gate or live) and ({SLOW})", is_slow=True),
    # `make test` ends with this suite. Its groups shrink, so that none runs for long beside an idle core.
    "node-fast": Suite(ROOT / "node", ("tests",), f"not (gate or {SLOW})", shares=(4, 3, 2, 1)),
    "node-slow": Suite(ROOT / "node", ("tests",), f"not gate and ({SLOW})", is_slow=True),
    "live": Suite(ROOT, ("tests/live", *COLLECTION), "live and not gate", is_slow=True, needs_vault=True),
    "units": Suite(ROOT, ("tests/servers", "tests/unit"), "not gate", is_slow=True),
    "playbooks": Suite(ROOT, ("tests/playbooks",), "not gate", is_slow=True),
}
