# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a second playbook on the same cluster waits until the first finishes or is killed."""

from __future__ import annotations

import json
import os
import pathlib
import signal
import subprocess
import sys
import typing as t

import pytest

pytestmark = pytest.mark.slow

from framework import ROOT

SAYS = "Another playbook is changing the cluster"


class Plays:
    """A launcher for plays that share one lock. Their only task waits for the file `go`."""

    def __init__(self, place: pathlib.Path) -> None:
        self.place = place
        self.started: list[subprocess.Popen[str]] = []
        wait = f"until test -e {place}/go; do sleep 0.1; done"
        locked = f"{{{{ lookup('holdfast.raft.cluster_lock', '{place}') == 'locked' }}}}"
        task = {"name": "Wait", "ansible.builtin.shell": wait, "run_once": locked, "changed_when": False}
        (place / "play.yml").write_text(json.dumps([{"hosts": "a,b", "gather_facts": False, "tasks": [task]}]))

    def through(self, link: pathlib.Path) -> None:
        """Make later plays reach the directory through a symlink."""
        link.symlink_to(self.place)
        play = self.place / "play.yml"
        play.write_text(play.read_text().replace(f"cluster_lock', '{self.place}'", f"cluster_lock', '{link}'"))
        assert str(link) in play.read_text()

    def start(self) -> subprocess.Popen[str]:
        program = str(pathlib.Path(sys.executable).parent / "ansible-playbook")
        paths = str(
            ROOT.parents[2] if ROOT.parts[-3:] == ("ansible_collections", "holdfast", "raft") else ROOT / "build"
        )
        environment = {
            **os.environ,
            "ANSIBLE_DISPLAY_SKIPPED_HOSTS": "true",
            "ANSIBLE_HOME": str(self.place / "home"),
            "ANSIBLE_COLLECTIONS_PATH": paths,
            "PYTHONUNBUFFERED": "1",
        }
        command = [
            program,
            "-i",
            "a,b,",
            "-c",
            "local",
            "-e",
            f"ansible_python_interpreter='{sys.executable}'",
            str(self.place / "play.yml"),
        ]
        self.started.append(
            subprocess.Popen(
                command,
                env=environment,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
                start_new_session=True,
            )
        )
        return self.started[-1]

    def until(self, play: subprocess.Popen[str], text: str) -> None:
        assert play.stdout is not None
        assert any(text in line for line in play.stdout)


@pytest.fixture
def plays(tmp_path: pathlib.Path) -> t.Iterator[Plays]:
    found = Plays(tmp_path)
    yield found
    (tmp_path / "go").touch()
    for play in found.started:
        play.communicate()


@pytest.mark.parametrize("killed", [False, True])
def test_the_second_playbook_waits_for_the_first(plays: Plays, killed: bool) -> None:
    first = plays.start()
    plays.until(first, "TASK [Wait]")
    if not killed:  # A symlink to the directory must lead to the same lock.
        plays.through(plays.place / "link")
    second = plays.start()
    plays.until(second, SAYS)
    if killed:  # Kill only the main process, so that its workers survive.
        os.kill(first.pid, signal.SIGKILL)
        plays.until(second, "TASK [Wait]")
    (plays.place / "go").touch()
    assert first.wait() == (-signal.SIGKILL if killed else 0)
    assert second.wait() == 0
