# SPDX-License-Identifier: GPL-3.0-or-later
"""A supervisor that keeps one process running on hosts without systemd, such as containers.

It uses only the standard library.

    python3 -I supervise.py start --run DIR --log FILE --hash HASH [--environment FILE] [--listen HOST:PORT] [--user
    NAME] -- COMMAND... python3 -I supervise.py stop --run DIR python3 -I supervise.py reload --run DIR python3 -I
    supervise.py again --run DIR python3 -I supervise.py check --run DIR [--environment FILE] [--user NAME] --
    COMMAND...

`start` launches a background supervisor that runs COMMAND and restarts it with increasing delays if it fails. It
returns when COMMAND sends READY=1 to NOTIFY_SOCKET, as under systemd; a response at its address could come from another
process. If COMMAND exits before that, `start` fails with the last lines of the log. A running supervisor holds the lock
on DIR/supervisor.lock, and DIR/state.json has its PID and that of COMMAND.

`again` starts the last command that became ready, which is recorded in DIR/last.json. `check` runs COMMAND to
completion in the same environment as `start`, and reports its output if it fails. Each subcommand prints one JSON
object.

With --user, COMMAND runs under a different account from the supervisor. That account must not own DIR or the log's
directory, because the supervisor trusts their content.
"""

from __future__ import annotations

import argparse
import contextlib
import ctypes
import fcntl
import json
import os
import pathlib
import pwd
import re
import secrets
import signal
import socket
import struct
import subprocess
import sys
import time
import typing as t

PATIENCE = 300.0  # replaying a large Raft log takes time; same as the unit's TimeoutStartSec
STOP_PATIENCE = 40.0
LONGEST_PAUSE = 30.0
STEADY = 60.0
SHORT_PAUSE = 0.01  # between checks while somebody waits for a start or a stop
# log lines that cannot explain a failure
QUIET = tuple(f'{{"@level":"{level}"' for level in ("trace", "debug", "info"))
PR_SET_PDEATHSIG = 1


class Failed(Exception):
    """An error that ends the script with a one-line message."""


class Notify:
    """The socket on which COMMAND reports its state, as under systemd. Messages from other processes are ignored."""

    def __init__(self) -> None:
        name = f"holdfast-{secrets.token_hex(16)}"
        self.address = f"@{name}"
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC | socket.SOCK_NONBLOCK)
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        self._socket.bind(f"\0{name}")

    def ready(self, pid: int) -> bool:
        """Return whether `pid` has reported readiness since the last call.

        Drains the socket, because a full one would block COMMAND.
        """
        found = False
        credentials = struct.Struct("3i")
        while True:
            try:
                message, ancillary, _flags, _sender = self._socket.recvmsg(4096, socket.CMSG_SPACE(credentials.size))
            except BlockingIOError:
                return found
            for level, kind, data in ancillary:
                if (level, kind) == (socket.SOL_SOCKET, socket.SCM_CREDENTIALS) and credentials.unpack(data)[0] == pid:
                    found = found or b"READY=1" in message.split(b"\n")


class Place:
    """The run directory of one instance."""

    def __init__(self, run: pathlib.Path) -> None:
        self.lock = run / "supervisor.lock"
        self.state = run / "state.json"
        self.last = run / "last.json"

    def supervisor(self) -> int:
        """Return the supervisor's PID, or 0 if none is running."""
        try:
            with open(self.lock, "r+") as stream:
                try:
                    fcntl.flock(stream, fcntl.LOCK_EX | fcntl.LOCK_NB)
                except BlockingIOError:
                    return int(stream.read() or 0)
        except (FileNotFoundError, ValueError):
            return 0
        return 0

    def read(self) -> dict[str, t.Any]:
        try:
            return t.cast("dict[str, t.Any]", json.loads(self.state.read_text()))
        except (OSError, ValueError):
            return {}

    def write(self, values: dict[str, t.Any]) -> None:
        replace(self.state, values)


def replace(path: pathlib.Path, values: t.Any) -> None:
    partial = path.with_suffix(".new")
    partial.unlink(missing_ok=True)
    with open(os.open(partial, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w", encoding="utf-8") as stream:
        stream.write(json.dumps(values))
        stream.flush()
        os.fsync(stream.fileno())
    os.replace(partial, path)
    directory = os.open(path.parent, os.O_RDONLY)
    try:
        with contextlib.suppress(OSError):  # Some file systems cannot sync a directory.
            os.fsync(directory)
    finally:
        os.close(directory)


def judge(options: argparse.Namespace) -> None:
    """Raise Failed if COMMAND's account owns a directory that the more privileged supervisor trusts or writes to."""
    account = pwd.getpwnam(options.user).pw_uid if options.user and os.getuid() == 0 else 0
    for directory in {options.run, options.log.absolute().parent} if account else ():
        if directory.stat().st_uid == account:
            raise Failed(
                f"{directory} belongs to {options.user}, who could have root run anything: chown root:root {directory}"
            )


def start(options: argparse.Namespace) -> dict[str, t.Any]:
    place = Place(options.run)
    judge(options)
    if place.supervisor():
        return {"changed": False, "pid": place.read().get("pid", 0)}
    if options.listen and listening(options.listen):
        raise Failed(f"something else listens on {options.listen} already")
    place.write({})  # fail now on a full disk, where the supervisor could not report its state
    size = options.log.stat().st_size if options.log.exists() else 0
    if os.fork() == 0:
        detach(options, place)
    os.wait()
    deadline = time.monotonic() + PATIENCE
    while time.monotonic() < deadline:
        state = place.read()
        if state.get("failed"):
            raise Failed(state.get("reason") or f"it ended at once: {last_lines(options.log, size)}")
        if state.get("ready"):
            return {"changed": True, "pid": state["pid"]}
        time.sleep(SHORT_PAUSE)
    raise Failed(f"it is not ready after {PATIENCE:g} s: {last_lines(options.log, size)}")


def stop(options: argparse.Namespace) -> dict[str, t.Any]:
    place = Place(options.run)
    pid = place.supervisor()
    if not pid:
        return {"changed": False}
    child = place.read().get("pid", 0)
    deadline = time.monotonic() + STOP_PATIENCE
    os.kill(pid, signal.SIGTERM)
    while place.supervisor() == pid:
        if time.monotonic() > deadline:
            for process in (pid, child):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(process, signal.SIGKILL)
        time.sleep(SHORT_PAUSE)
    return {"changed": True}


def reload(options: argparse.Namespace) -> dict[str, t.Any]:
    place = Place(options.run)
    if not place.supervisor():
        return {"changed": False}
    with contextlib.suppress(ProcessLookupError, KeyError):  # between restarts; the next start reads the files anyway
        os.kill(place.read()["pid"], signal.SIGHUP)
    return {"changed": True}


def again(options: argparse.Namespace) -> dict[str, t.Any]:
    place = Place(options.run)
    try:
        arguments = json.loads(place.last.read_text())
    except (OSError, ValueError):
        raise Failed(f"{place.last} does not say what ran before") from None
    return start(parse(arguments))


def check(options: argparse.Namespace) -> dict[str, t.Any]:
    done = subprocess.run(
        options.command, capture_output=True, text=True, errors="replace", check=False, **surroundings(options)
    )
    if done.returncode:
        raise Failed(
            " | ".join((done.stderr.strip() or done.stdout.strip()).splitlines()[-3:]) or f"status {done.returncode}"
        )
    return {"changed": False}


def detach(options: argparse.Namespace, place: Place) -> t.NoReturn:
    """Run the supervisor as a daemon, in its own session, without a terminal or inherited pipes."""
    os.setsid()
    if os.fork() != 0:
        os._exit(0)
    os.chdir("/")
    null = os.open(os.devnull, os.O_RDWR)
    for descriptor in (0, 1, 2):
        os.dup2(null, descriptor)
    lock = os.open(place.lock, os.O_RDWR | os.O_CREAT, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        os._exit(0)  # another start was faster
    os.ftruncate(lock, 0)
    os.pwrite(lock, str(os.getpid()).encode(), 0)
    status = 1
    try:
        supervise(options, place)
        status = 0
    finally:
        os._exit(status)


def supervise(options: argparse.Namespace, place: Place) -> None:
    """Run COMMAND and restart it when it fails, unless it never became ready, in which case restarting cannot help.

    A full disk does not stop the supervisor. State that cannot be written now is written at the next start.
    """
    asked: list[int] = []
    signal.signal(signal.SIGTERM, lambda number, frame: asked.append(number))
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    notify = Notify()
    pause, was_ready = 1.0, False
    while not asked:
        began = time.monotonic()
        try:
            child = spawn(options, notify.address)
        except (OSError, subprocess.SubprocessError, KeyError) as exc:
            if not was_ready:
                note(place.state, {"failed": True, "reason": f"{options.command[0]} cannot be started: {exc}"})
                return
            pause = rest(asked, pause)
            continue
        ready, state = False, {"supervisor": os.getpid(), "pid": child.pid, "hash": options.hash}
        note(place.state, {**state, "ready": False})
        while child.poll() is None and not asked and not ready:
            ready = notify.ready(child.pid)
            time.sleep(SHORT_PAUSE)
        if ready and not was_ready:
            note(place.last, options.arguments)
        was_ready = was_ready or ready
        note(place.state, {**state, "ready": ready})
        status = wait(child, asked, notify)
        if asked or status == 0:
            break
        if not was_ready:
            note(place.state, {"supervisor": os.getpid(), "failed": True})
            return
        note(place.state, {**state, "ready": False})
        pause = rest(asked, 0.5 if time.monotonic() - began > STEADY else pause)
    place.state.unlink(missing_ok=True)


def note(path: pathlib.Path, values: t.Any) -> None:
    with contextlib.suppress(OSError):
        replace(path, values)


def rest(asked: list[int], pause: float) -> float:
    """Sleep twice as long as last time, up to LONGEST_PAUSE, and return the duration."""
    pause = min(pause * 2, LONGEST_PAUSE)
    until = time.monotonic() + pause
    while not asked and time.monotonic() < until:
        time.sleep(0.05)
    return pause


def spawn(options: argparse.Namespace, notify: str) -> subprocess.Popen[bytes]:
    log = os.open(options.log, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_NOFOLLOW, 0o600)
    given = surroundings(options)
    given["env"].update(HOLDFAST_CONFIG_HASH=options.hash, NOTIFY_SOCKET=notify)
    try:
        libc = ctypes.CDLL(None)

        def dies_with_its_supervisor() -> None:
            libc.prctl(PR_SET_PDEATHSIG, signal.SIGTERM)  # This runs after the change of account, which would clear it.

        return subprocess.Popen(
            options.command,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            preexec_fn=dies_with_its_supervisor,
            **given,
        )
    finally:
        os.close(log)


def surroundings(options: argparse.Namespace) -> dict[str, t.Any]:
    """Return the subprocess arguments that set COMMAND's environment and account."""
    arguments: dict[str, t.Any] = {"env": {**os.environ, **variables(options.environment)}, "umask": 0o077}
    if options.user and os.getuid() == 0:
        account = pwd.getpwnam(options.user)
        arguments.update(user=account.pw_uid, group=account.pw_gid, extra_groups=[])
    return arguments


def variables(path: pathlib.Path | None) -> dict[str, str]:
    """Parse the subset of systemd's EnvironmentFile format that the role writes: one NAME="value" per line."""
    if path is None or not path.exists():
        return {}
    text = os.fsdecode(path.read_bytes())  # COMMAND gets the same bytes in every locale.
    found = re.findall(r'(?m)^([A-Za-z_][A-Za-z0-9_]*)="((?:[^"\\\n]|\\.)*)"$', text)
    return {name: re.sub(r'\\(["\\`$])', r"\1", value) for name, value in found}


def wait(child: subprocess.Popen[bytes], asked: list[int], notify: Notify) -> int:
    """Wait for `child` and return its exit status.

    A stop request is passed on, and ends in SIGKILL if it is ignored.
    """
    told = 0.0
    while True:
        status = child.poll()
        if status is not None:
            return status
        if asked and not told:
            told = time.monotonic()
            child.terminate()
        if told and time.monotonic() - told > STOP_PATIENCE - 10:
            child.kill()
        notify.ready(child.pid)
        time.sleep(SHORT_PAUSE if told else 0.05)


def listening(address: str) -> bool:
    host, _colon, port = address.rpartition(":")
    host = {"0.0.0.0": "127.0.0.1", "[::]": "::1", "": "127.0.0.1"}.get(host, host.strip("[]"))
    try:
        socket.create_connection((host, int(port)), timeout=1).close()
    except OSError:
        return False
    return True


def last_lines(log: pathlib.Path, after: int) -> str:
    try:
        with open(log, "rb") as stream:
            stream.seek(after)
            lines = stream.read().decode("utf-8", "replace").strip().splitlines()
    except OSError:
        return "it left no log"
    return " | ".join(([line for line in lines if not line.startswith(QUIET)] or lines)[-3:]) or "it left no log"


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser()
    parser.add_argument("verb", choices=list(VERBS))
    parser.add_argument("--run", type=pathlib.Path, required=True)
    parser.add_argument("--log", type=pathlib.Path)
    parser.add_argument("--hash", default="")
    parser.add_argument("--environment", type=pathlib.Path)
    parser.add_argument("--listen", default="")
    parser.add_argument("--user", default="")
    split = arguments.index("--") if "--" in arguments else len(arguments)
    options = parser.parse_args(arguments[:split])
    options.arguments = arguments
    options.command = arguments[split + 1 :]
    options.run = options.run.absolute()
    return options


VERBS = {"start": start, "stop": stop, "reload": reload, "again": again, "check": check}


def main() -> None:
    options = parse(sys.argv[1:])
    try:
        result = VERBS[options.verb](options)
    except (Failed, OSError, subprocess.SubprocessError) as exc:
        sys.exit(f"{options.verb} failed: {exc}")
    print(json.dumps(result))


if __name__ == "__main__":
    main()
