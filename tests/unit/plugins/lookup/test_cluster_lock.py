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

SAYS = " is changing the cluster"


class Plays:
    """A launcher for plays that share one lock. Their only task waits for the file `go`."""

    def __init__(self, place: pathlib.Path) -> None:
        self.place = place
        self.started: list[subprocess.Popen[str]] = []
        wait = f"while test -d {place} -a ! -e {place}/go; do sleep 0.1; done"
        locked = f"{{{{ lookup('holdfast.raft.cluster_lock', '{place}') == 'locked' }}}}"
        task = {"name": "Wait", "ansible.builtin.shell": wait, "run_once": locked, "changed_when": False}
        (place / "play.yml").write_text(json.dumps([{"hosts": "a,b", "gather_facts": False, "tasks": [task]}]))

    def as_playbook(self, name: str, waits: bool = True, when: bool = True) -> None:
        """Make later plays begin like one of the collection's playbooks, imported twice."""
        first_task = {"holdfast.raft.cluster_plan": {"playbook": name}, "run_once": True, "when": when}
        tasks = [first_task, first_task]
        if waits:
            tasks.append(
                {"name": "Wait", "raw": f"while test -d {self.place} -a ! -e {self.place}/go; do sleep 0.1; done"}
            )
        variables = {"holdfast_group": "all", "holdfast_home": str(self.place)}
        (self.place / "group_vars").mkdir(exist_ok=True)
        (self.place / "group_vars" / "all.yml").write_text("holdfast_config: []")
        play = {"hosts": "a", "gather_facts": False, "vars": variables, "tasks": tasks}
        (self.place / "play.yml").write_text(json.dumps([play]))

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


def test_the_first_task_takes_the_lock_for_the_whole_run(plays: Plays) -> None:
    plays.as_playbook("policies")
    first = plays.start()
    plays.until(first, "TASK [Wait]")
    for name, when in (("unseal", True), ("configure", False)):
        plays.as_playbook(name, waits=False, when=when)
        other = plays.start()
        assert not any(SAYS in line for line in other.stdout)
        assert other.wait() == 0
    plays.as_playbook("configure", waits=False)
    second = plays.start()
    plays.until(second, SAYS)
    os.kill(first.pid, signal.SIGKILL)  # Its worker survives.
    assert second.wait() == 0


def test_a_run_that_the_holder_starts_does_not_wait_for_it(plays: Plays) -> None:
    plays.as_playbook("configure", waits=False)
    nested = (plays.place / "play.yml").rename(plays.place / "nested.yml")
    (play,) = json.loads(nested.read_text())
    program = pathlib.Path(sys.executable).parent / "ansible-playbook"
    play["tasks"].append({"command": {"argv": [str(program), "-i", "a,", str(nested)]}, "timeout": 120})
    (plays.place / "play.yml").write_text(json.dumps([play]))
    outer = plays.start()
    output = outer.stdout.read()
    assert outer.wait() == 0, output
