# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the restart lock, playbooks/tasks/files/turn.sh.

It runs on the leader's host and serialises restarts across controllers.
"""

from __future__ import annotations

import pathlib
import subprocess
import sys

import pytest
from framework import ROOT
from framework.waiting import until

TEXT = (ROOT / "playbooks" / "tasks" / "files" / "turn.sh").read_text()
LONG = 1000


def start(place: pathlib.Path, holder: str, patience: int = 0) -> subprocess.Popen[str]:
    command = [
        "sh",
        "-c",
        TEXT,
        "turn.sh",
        str(place),
        holder,
        f"{holder} restarts n1, since 07:00:00 UTC",
        str(LONG),
        str(patience),
    ]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def take(place: pathlib.Path, holder: str, patience: int = 0) -> tuple[int, str]:
    process = start(place, holder, patience)
    output = process.communicate()[0]
    return process.returncode, output.strip()


@pytest.fixture
def place(tmp_path: pathlib.Path) -> pathlib.Path:
    return tmp_path / "turn"


def test_only_one_concurrent_run_gets_the_lock(place: pathlib.Path) -> None:
    runs = [start(place, f"job {number}") for number in range(8)]
    said = [(run.communicate()[0].strip(), run.returncode) for run in runs]
    assert sorted(status for _text, status in said) == [0, *[75] * 7]
    (winner,) = (number for number, (_text, status) in enumerate(said) if status == 0)
    assert {text for text, status in said if status} == {f"job {winner} restarts n1, since 07:00:00 UTC"}
    assert take(place, f"job {winner}") == (0, ""), "for its next server"


@pytest.mark.parametrize(
    "content", ["1 other\nother restarts n1\n", f"{10**11} other\nbefore the clock was set\n", "", "$(exit 3) x", "1"]
)
def test_an_expired_lock_does_not_block(place: pathlib.Path, content: str) -> None:
    """A killed run never releases its lock."""
    place.write_text(content)
    assert take(place, "job") == (0, "")


def test_a_run_learns_that_it_had_to_wait(place: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Its earlier observations may be out of date."""
    monkeypatch.setattr(sys.modules[__name__], "TEXT", TEXT.replace("sleep 1", 'touch "$1.awaited"; sleep 0.1'))
    assert take(place, "other") == (0, "")
    waiting = start(place, "job", patience=LONG)
    until(place.with_name("turn.awaited").exists)
    place.write_text("1 other\n\n")
    assert (waiting.communicate()[0], waiting.returncode) == ("waited\n", 0)
