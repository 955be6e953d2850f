# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the supervisor for hosts without systemd, using real processes."""

from __future__ import annotations

import json
import os
import pathlib
import pwd
import signal
import socket
import stat
import subprocess
import sys
import typing as t

import pytest
from framework.processes import PORTS
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.unit_file import environment_file
from tools.local_cluster import reserve_ports

pytestmark = pytest.mark.slow

SUPERVISE = pathlib.Path(__file__).resolve().parents[3] / "roles" / "holdfast_node" / "files" / "supervise.py"
NOTIFY = """
def notify(text):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.sendto(text, "\\0" + os.environ["NOTIFY_SOCKET"][1:])
"""
SERVER = f"""
import os, signal, socket, sys
{NOTIFY}
print("started", os.environ["HOLDFAST_CONFIG_HASH"], repr(os.environ.get("GIVEN", "")), flush=True)
signal.signal(signal.SIGHUP, lambda n, f: print("reloaded", flush=True))
listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
notify(b"STATUS=listens\\nREADY=1\\n")
while True:
    listener.accept()[0].close()
"""


class Supervised:
    def __init__(self, directory: pathlib.Path) -> None:
        self.port, self._reservation = reserve_ports(PORTS, offsets=[0])
        self.run_dir, self.log, self.environment = directory / "run", directory / "log", directory / "environment"
        self.run_dir.mkdir()
        self.server = directory / "server.py"
        self.server.write_text(SERVER)

    def call(self, verb: str, *command: str) -> subprocess.CompletedProcess[str]:
        arguments = [sys.executable, "-I", str(SUPERVISE), verb, "--run", str(self.run_dir)]
        if verb == "start":
            arguments += ["--log", str(self.log), "--hash", "abc", "--environment", str(self.environment)]
            arguments += ["--listen", f"127.0.0.1:{self.port}", "--"]
            arguments += list(command) or [sys.executable, str(self.server), str(self.port)]
        else:
            arguments += command
        return subprocess.run(arguments, capture_output=True, text=True, timeout=90, check=False)

    def result(self, verb: str, *command: str) -> dict[str, t.Any]:
        done = self.call(verb, *command)
        assert done.returncode == 0, done.stderr
        return t.cast("dict[str, t.Any]", json.loads(done.stdout))

    @property
    def state(self) -> dict[str, t.Any]:
        return t.cast("dict[str, t.Any]", json.loads((self.run_dir / "state.json").read_text()))


@pytest.fixture
def supervised(tmp_path: pathlib.Path) -> t.Iterator[Supervised]:
    found = Supervised(tmp_path)
    yield found
    found.call("stop")


def test_starts_once_and_stops(supervised: Supervised) -> None:
    first = supervised.result("start")
    assert first["changed"]
    assert supervised.state["pid"] == first["pid"]
    assert stat.S_IMODE(supervised.log.stat().st_mode) == 0o600
    assert "started abc" in supervised.log.read_text()
    assert supervised.result("start") == {"changed": False, "pid": first["pid"]}
    supervisor = supervised.state["supervisor"]
    assert supervised.result("stop") == {"changed": True}
    assert not os.path.exists(f"/proc/{first['pid']}")
    until(lambda: not os.path.exists(f"/proc/{supervisor}"))
    assert supervised.result("stop") == {"changed": False}
    assert not (supervised.run_dir / "state.json").exists()


def test_the_environment_file_is_read_at_every_start(supervised: Supervised) -> None:
    """The file is optional."""
    value = 'a "b" $c `d` \\ e'
    supervised.environment.write_text(environment_file({"GIVEN": value, "HOLDFAST_CONFIG_HASH": "wrong"}))
    pid = supervised.result("start")["pid"]
    assert f"started abc {value!r}\n" in supervised.log.read_text()
    supervised.environment.unlink()
    os.kill(pid, signal.SIGKILL)
    until(lambda: "started abc ''\n" in supervised.log.read_text())


def test_a_killed_process_is_restarted(supervised: Supervised) -> None:
    pid = supervised.result("start")["pid"]
    os.kill(pid, signal.SIGKILL)
    until(lambda: supervised.log.read_text().count("started") == 2)
    assert supervised.state["pid"] != pid
    assert supervised.result("start")["changed"] is False


def test_an_immediate_exit_is_reported_with_the_last_output(supervised: Supervised) -> None:
    done = supervised.call("start", sys.executable, "-c", "import sys; sys.exit('no such key: storrage')")
    assert done.returncode != 0
    assert "no such key: storrage" in done.stderr
    assert "Traceback" not in done.stderr
    assert supervised.result("stop") == {"changed": False}
    assert supervised.result("start")["changed"]


def test_an_unrunnable_program_is_reported_immediately(supervised: Supervised) -> None:
    done = supervised.call("start", "/nowhere/holdfast")
    assert done.returncode != 0
    assert "/nowhere/holdfast cannot be started" in done.stderr
    assert supervised.result("start")["changed"]


def test_the_supervisor_survives_a_full_disk(supervised: Supervised) -> None:
    """It continues without the files that it cannot write."""
    pid = supervised.result("start")["pid"]
    blocked = supervised.run_dir / "state.new"
    blocked.mkdir()
    (blocked / "full").touch()
    os.kill(pid, signal.SIGKILL)
    until(lambda: supervised.log.read_text().count("started") == 2)
    assert supervised.call("start").returncode == 0, "it runs"
    (blocked / "full").unlink()
    blocked.rmdir()


@pytest.mark.root(reason="only root can run the command under another account")
def test_directories_owned_by_the_servers_account_are_refused(supervised: Supervised) -> None:
    """That account could otherwise make the supervisor run, write or chown arbitrary files."""
    nobody = pwd.getpwnam("nobody").pw_uid
    command = (sys.executable, "-c", "pass")
    arguments = [
        sys.executable,
        "-I",
        str(SUPERVISE),
        "start",
        "--run",
        str(supervised.run_dir),
        "--log",
        str(supervised.log),
    ]
    for directory in (supervised.run_dir, supervised.log.parent):
        os.chown(directory, nobody, -1)
        done = subprocess.run(
            [*arguments, "--user", "nobody", "--", *command], capture_output=True, text=True, timeout=60, check=False
        )
        os.chown(directory, 0, -1)
        assert f"{directory} belongs to nobody" in done.stderr


def test_a_symlinked_log_is_refused(supervised: Supervised, tmp_path: pathlib.Path) -> None:
    other = tmp_path / "other"
    other.touch()
    supervised.log.symlink_to(other)
    assert "cannot be started" in supervised.call("start").stderr
    assert not other.read_text()


def test_a_port_in_use_is_refused(supervised: Supervised) -> None:
    with socket.create_server(("127.0.0.1", supervised.port)):
        done = supervised.call("start")
    assert "something else listens" in done.stderr


# A child that listens on the port and reports readiness, while the supervised process itself fails.
IMPOSTOR = f"""
import os, socket, subprocess, sys, time
{NOTIFY}
if len(sys.argv) > 2:
    listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
    notify(b"READY=1")
    print("up", flush=True)
    sys.stdin.read()
else:
    with subprocess.Popen([sys.executable, __file__, sys.argv[1], "other"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        other.stdout.readline()
        socket.create_connection(("127.0.0.1", int(sys.argv[1])), timeout=5).close()
        time.sleep(0.5)
    sys.exit("the address is in use")
"""


def test_another_process_that_answers_does_not_make_it_ready(supervised: Supervised, tmp_path: pathlib.Path) -> None:
    impostor = tmp_path / "impostor.py"
    impostor.write_text(IMPOSTOR)
    done = supervised.call("start", sys.executable, str(impostor), str(supervised.port))
    assert done.returncode != 0
    assert "the address is in use" in done.stderr
    assert supervised.result("stop") == {"changed": False}
    assert supervised.result("start")["changed"], "a corrected configuration starts"


def test_readiness_refers_to_the_current_process(supervised: Supervised) -> None:
    pid = supervised.result("start")["pid"]
    assert supervised.state["ready"]
    supervised.server.write_text("import time\nprint('started again', flush=True)\ntime.sleep(60)\n")
    os.kill(pid, signal.SIGKILL)
    until(lambda: "started again" in supervised.log.read_text())
    assert supervised.state["ready"] is False


def test_a_process_that_has_ended_is_not_ready(supervised: Supervised) -> None:
    program = supervised.server.with_name("program")
    program.write_text('#!/bin/sh\nexec "$@"\n')
    program.chmod(0o755)
    pid = supervised.result("start", str(program), sys.executable, str(supervised.server), str(supervised.port))["pid"]
    program.unlink()
    os.kill(pid, signal.SIGKILL)
    until(lambda: not supervised.state["ready"])
    assert supervised.state["pid"] == pid


def test_reload_signals_only_a_running_process(supervised: Supervised) -> None:
    assert supervised.result("reload") == {"changed": False}
    supervised.result("start")
    assert supervised.result("reload") == {"changed": True}
    until(lambda: "reloaded" in supervised.log.read_text())


def test_nothing_outlives_its_supervisor(supervised: Supervised) -> None:
    pid = supervised.result("start")["pid"]
    os.kill(supervised.state["supervisor"], signal.SIGKILL)
    until(lambda: not os.path.exists(f"/proc/{pid}"))
    assert supervised.result("start")["changed"]


def test_again_restarts_the_last_command_that_became_ready(supervised: Supervised) -> None:
    assert "does not say what ran before" in supervised.call("again").stderr
    supervised.result("start")
    supervised.result("stop")
    assert supervised.call("start", sys.executable, "-c", "import sys; sys.exit('broken')").returncode
    assert supervised.result("again")["changed"]
    assert supervised.log.read_text().count("started abc") == 2
    assert supervised.result("again")["changed"] is False, "it runs"


def test_a_check_runs_to_completion_with_the_environment(supervised: Supervised) -> None:
    supervised.environment.write_text(environment_file({"GIVEN": "soon"}))
    code = "import os, sys; sys.exit('default_lease_ttl: ' + os.environ['GIVEN'])"
    wrong = supervised.call("check", "--environment", str(supervised.environment), "--", sys.executable, "-c", code)
    assert wrong.returncode != 0
    assert wrong.stderr == "check failed: default_lease_ttl: soon\n"
    assert supervised.result("check", "--", sys.executable, "-c", "pass") == {"changed": False}
    assert not (supervised.run_dir / "state.json").exists()


def test_the_environment_is_passed_on_unchanged_in_a_locale_without_utf8(supervised: Supervised) -> None:
    supervised.environment.write_text(environment_file({"GIVEN": "clé €"}), encoding="utf-8")
    code = "import os; assert os.environb[b'GIVEN'].decode() == 'cl\\xe9 \\u20ac'"
    command = [sys.executable, "-I", "-X", "utf8=0", str(SUPERVISE), "check", "--run", str(supervised.run_dir)]
    command += ["--environment", str(supervised.environment), "--", sys.executable, "-c", code]
    done = subprocess.run(command, env={**os.environ, "LC_ALL": "C"}, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("verb", ["start", "check"])
def test_the_account_and_umask_are_set(supervised: Supervised, verb: str) -> None:
    arguments = [sys.executable, SUPERVISE, verb, "--user", "nobody"]
    arguments += ["--run", supervised.run_dir, "--log", supervised.log]
    arguments += ["--", "/bin/sh", "-c", "echo $(umask) $(id -u) $(id -G); exit 1"]
    done = subprocess.run(arguments, capture_output=True, text=True, timeout=60, check=False)
    nobody = pwd.getpwnam("nobody")
    account = f"{os.getuid()} " if os.getuid() else f"{nobody.pw_uid} {nobody.pw_gid}\n"
    assert f"0077 {account}" in done.stderr
