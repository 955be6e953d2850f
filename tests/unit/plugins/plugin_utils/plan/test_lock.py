# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the cluster lock between processes. On Linux, they also run without /proc and abstract sockets."""

from __future__ import annotations

import errno
import fcntl
import multiprocessing
import os
import subprocess
import sys
import types

import pytest
from ansible.errors import AnsibleActionFail

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import lock

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")]
FORKS = multiprocessing.get_context("fork")
PLATFORMS = sorted({sys.platform, "darwin"})


class Run:
    """A process that tries once to lock a home, and reports `waits_for`, `warnings` and `holder`.

    As in Ansible, a worker takes the lock and ends. With `nests`, the report is that of the run which that function
    returns. It is called in this run's process.
    """

    def __init__(self, home, nests=None, **environment):
        self._pipe, far_end = FORKS.Pipe()
        self._process = FORKS.Process(target=self._main, args=(str(home), far_end, nests, environment))
        self._process.start()
        assert self._pipe.poll(60)
        self.waits_for, self.warnings, self.holder = self._pipe.recv()

    def _main(self, home, pipe, nests, environment):
        os.environ.update(environment)
        lock._run = lock._Run()
        reader, writer = FORKS.Pipe()
        worker = FORKS.Process(target=self._work, args=(home, writer))
        worker.start()
        worker.join()
        report = reader.recv()
        if nests:
            nested = nests(home)
            report = (nested.waits_for, nested.warnings, nested.holder)
        pipe.send(report)
        pipe.recv()
        lock._run._release()

    def _work(self, home, pipe):
        warnings = []
        lock.Display = lambda: types.SimpleNamespace(warning=warnings.append)
        pipe.send((lock._try_locks(home), warnings, lock.holder(home)))

    def end(self):
        self._pipe.send("end")
        self._process.join()

    def kill(self):
        self._process.kill()
        self._process.join()


def one_run(home, nests=None):
    run = Run(home, nests)
    run.end()
    return run


def two_runs_in_turn(home):
    one_run(home)
    return one_run(home)


def a_run_inside_a_run(home):
    return one_run(home, nests=one_run)


def two_runs_at_once(home):
    first = Run(home)
    second = one_run(home)
    first.end()
    return second


@pytest.fixture(params=PLATFORMS)
def start(request, monkeypatch, tmp_path):
    """Return a function that starts a run on a controller whose /tmp is `tmp_path`."""
    if request.param != sys.platform:
        monkeypatch.setattr(lock, "sys", types.SimpleNamespace(platform=request.param))
        monkeypatch.setattr(lock, "text_of", lambda _path: "")
    monkeypatch.setattr(lock, "SHARED_DIRECTORY", str(tmp_path))
    monkeypatch.setattr(lock, "in_execution_environment", lambda: "JOB_ID" in os.environ)
    monkeypatch.delenv("JOB_ID", raising=False)
    runs = []

    def start_run(*arguments, **options):
        runs.append(Run(*arguments, **options))
        return runs[-1]

    yield start_run
    for run in runs:
        run.kill()


@pytest.fixture
def home(tmp_path):
    return tmp_path / "repository" / "home"


@pytest.fixture
def user_directory(tmp_path):
    return tmp_path / f".holdfast-locks-{os.geteuid()}"


@pytest.mark.parametrize("ending", [Run.end, Run.kill])
def test_a_run_waits_for_the_holder_and_takes_over_its_turn(start, home, tmp_path, ending):
    first = start(home)
    assert (first.waits_for, first.warnings) == ("", [])
    second = start(home, TMPDIR=str(tmp_path / "other"), HOME=str(tmp_path / "other"))
    assert second.waits_for
    ending(first)
    second.end()
    repeated = start(home)
    assert (repeated.waits_for, repeated.holder) == ("", first.holder)
    assert not home.exists()


def test_another_cluster_has_another_lock_and_holder(start, home, tmp_path):
    first, second = start(home), start(tmp_path / "other")
    assert second.waits_for == ""
    assert second.holder != first.holder


def test_machines_with_one_name_have_different_holders(start, home, tmp_path, monkeypatch):
    first = start(home)
    first.end()
    (tmp_path / "other").mkdir()
    monkeypatch.setattr(lock, "SHARED_DIRECTORY", str(tmp_path / "other"))
    text_of = lock.text_of
    monkeypatch.setattr(lock, "text_of", lambda path: text_of(path) and "another boot")
    assert start(home).holder != first.holder


@pytest.mark.parametrize(
    ("nests", "shares_holder"),
    [(one_run, True), (two_runs_in_turn, True), (a_run_inside_a_run, True), (two_runs_at_once, False)],
)
def test_a_nested_run_waits_neither_for_the_lock_nor_for_the_restart_lock(start, home, nests, shares_holder):
    nested = start(home, nests)
    assert (nested.waits_for, nested.warnings) == ("", [])
    outsider = start(home)
    assert outsider.waits_for
    assert (outsider.holder == nested.holder) == shares_holder


def test_without_file_locks_runs_warn_and_have_different_holders(start, home, monkeypatch):
    def refuse(*_arguments):
        raise OSError(errno.ENOLCK, "No locks available")

    monkeypatch.setattr(fcntl, "flock", refuse)
    first = start(home)
    first.end()
    second = start(home)
    assert second.waits_for == ""
    assert "cannot be used as a lock (No locks available)" in second.warnings[0]
    assert second.holder != first.holder


@pytest.mark.parametrize("fault", ["link", "file", "writable by all", "another owner"])
def test_an_unsafe_directory_is_not_used(start, home, tmp_path, user_directory, monkeypatch, fault):
    target = tmp_path / "target"
    target.mkdir(0o700)
    if fault == "link":
        user_directory.symlink_to(target)
    elif fault == "file":
        user_directory.touch()
    elif fault == "writable by all":
        target = target.rename(user_directory)
        target.chmod(0o777)
    else:
        other_uid = os.geteuid() + 1
        target = target.rename(tmp_path / f".holdfast-locks-{other_uid}")
        monkeypatch.setattr(os, "geteuid", lambda: other_uid)
    run = start(home)
    assert run.waits_for == ""
    assert "not a private directory" in run.warnings[0]
    assert list(target.iterdir()) == []


def test_a_link_in_the_home_is_not_followed(start, home, tmp_path):
    home.mkdir(parents=True)
    (tmp_path / "keys").write_text("keys")
    (home / ".lock").symlink_to(tmp_path / "keys")
    assert "cannot be used as a lock" in start(home, JOB_ID="1").warnings[0]
    assert (tmp_path / "keys").read_text() == "keys"


@pytest.mark.parametrize(
    ("environment", "has_file", "warns"),
    [({}, False, False), ({}, True, False), ({"JOB_ID": "1"}, True, False), ({"JOB_ID": "1"}, False, True)],
)
def test_a_read_only_home(start, home, monkeypatch, environment, has_file, warns):
    def open_read_only(path, flags, *arguments, **options):
        if str(path).startswith(str(home)) and flags & os.O_RDWR:
            raise OSError(errno.EROFS, "Read-only file system", path)
        return real_open(path, flags, *arguments, **options)

    home.mkdir(parents=True)
    if has_file:
        (home / ".lock").touch()
    real_open = os.open
    monkeypatch.setattr(os, "open", open_read_only)
    run = start(home, **environment)
    assert (run.waits_for, bool(run.warnings)) == ("", warns)
    assert start(home).waits_for


@pytest.mark.parametrize("environment", [{}, {"JOB_ID": "1"}])
def test_a_run_leaves_no_file_in_a_repository(start, home, user_directory, environment):
    home.mkdir(parents=True)
    subprocess.run(["git", "init", "--quiet", home.parent], check=True, capture_output=True)
    start(home, **environment).end()
    assert list(home.iterdir()) == []
    assert {path.name for path in user_directory.iterdir()} <= {"id"}


def test_the_lock_outlasts_the_removal_of_the_home(start, home):
    (home.parent / ".git").mkdir(parents=True)
    cleaning = start(home, JOB_ID="1")
    (home / ".lock").unlink()
    home.rmdir()
    assert start(home).waits_for
    home.mkdir()
    (home / ".lock").write_text("Job 2 of AWX")
    cleaning.end()
    assert (home / ".lock").read_text() == "Job 2 of AWX"


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has abstract sockets")
@pytest.mark.parametrize("start", ["linux"], indirect=True)
def test_a_run_with_a_private_tmp_is_excluded(start, home, monkeypatch, tmp_path):
    run = start(home)
    (tmp_path / "private").mkdir()
    monkeypatch.setattr(lock, "SHARED_DIRECTORY", str(tmp_path / "private"))
    assert start(home).waits_for == "Another playbook"
    run.end()
    assert not start(home).waits_for


def is_free(*identities):
    try:
        with lock.holding(identities, "a cluster", 0.1):
            return True
    except AnsibleActionFail:
        return False


@pytest.mark.usefixtures("start")
def test_a_task_holds_its_identities_until_it_ends(user_directory):
    with pytest.raises(KeyError), lock.holding(["a", "b", "a"], "a cluster", 0):
        assert (is_free("a"), is_free("b", "c"), is_free("c")) == (False, False, True)
        raise KeyError
    assert is_free("a", "b")
    assert list(user_directory.glob("*")) == []


@pytest.mark.usefixtures("start")
def test_a_killed_task_leaves_no_lock():
    is_holding = FORKS.Event()

    def work():
        with lock.holding(["a"], "a cluster", 0):
            is_holding.set()
            FORKS.Event().wait()

    worker = FORKS.Process(target=work)
    worker.start()
    try:
        assert is_holding.wait(60)
        assert not is_free("a")
    finally:
        worker.kill()
        worker.join()
    assert is_free("a")
