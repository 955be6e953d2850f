# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the channel to a drill's host, with Ansible's local connection and a become program that records all."""

from __future__ import annotations

import array
import hashlib
import os
import pathlib
import socket
import sys
import types
from unittest import mock

import pytest
from ansible.playbook.play_context import PlayContext
from ansible.plugins.action.normal import ActionModule
from ansible.plugins.loader import become_loader, connection_loader

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox import handover
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.drill import sandbox_host
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.drill.private_command import run_python

SECRET = "an-unseal-key"
ECHO = ["-c", "import sys; text = sys.stdin.read(); print(text); sys.exit(text)"]
# Like sudo with requiretty, log_input and log_output. It changes no account.
SUDO = """#!/bin/bash
echo "$*" >> "$0.log"
: < /dev/tty || exit 1
while [ "$1" != -u ]; do
    if [ "$1" = -p ]; then
        printf %s "$2" >&2
        read -r password
        [ "$password" = "the password" ] || exit 1
    fi
    shift
done
shift 2
set -o pipefail
{ tee -a "$0.log" <&0 & } | "$@" 2>&1 | tee -a "$0.log"
"""


def action_with(directory: pathlib.Path, program: str = SUDO, password: str = "", pipelining: bool = True):
    sudo = directory / "sudo"
    sudo.write_text(program)
    sudo.chmod(0o700)
    context = PlayContext()
    context.executable = "/bin/sh"
    connection = connection_loader.get("local", context, None)
    connection.set_options(direct={"pipelining": pipelining, "become_success_timeout": 120})
    become = become_loader.get("sudo")
    become.set_options(direct={"become_exe": str(sudo), "become_user": "another", "become_pass": password})
    connection.set_become_plugin(become)
    loader = types.SimpleNamespace(get_basedir=lambda: str(directory))
    return ActionModule(mock.Mock(), connection, context, loader, mock.Mock(), None)


def test_the_order_the_snapshot_and_the_report_avoid_the_become_program(tmp_path, monkeypatch):
    monkeypatch.setattr(sandbox_host, "_end_with_the_playbook", lambda _parent: None)
    action = action_with(tmp_path)
    server = {"product": "holdfast", "program": "", "places": [], "python": "", "unit": "", "files": []}
    action._execute_module = mock.Mock(return_value={**server, "interpreter": sys.executable, "uid": os.geteuid()})
    content = b"the snapshot's content" * 10_000
    (tmp_path / "saved.snap").write_bytes(content)

    host = sandbox_host.SandboxHost(action, {"inventory_hostname": "n1"})
    report = host.run(str(tmp_path / "saved.snap"), cluster="test", snapshot="saved.snap", timeout=5, shares=[SECRET])

    assert report["sha256"] == hashlib.sha256(content).hexdigest()
    log = (tmp_path / "sudo.log").read_text(errors="replace")
    assert "BECOME-SUCCESS" in log
    assert [text for text in (SECRET, "the snapshot's content", report["sha256"]) if text in log] == []


def test_a_password_reaches_the_become_program_and_the_data_does_not(tmp_path):
    action = action_with(tmp_path, password="the password")
    process = run_python(action, sys.executable, os.geteuid(), ECHO, SECRET.encode(), [])
    assert process["rc"] == 1
    assert process["stdout"].splitlines()[-1] == SECRET
    assert process["stderr"].endswith(f"{SECRET}\n")
    assert SECRET not in (tmp_path / "sudo.log").read_text()


def test_sudo_before_su_gets_a_terminal_and_reads_its_password_from_the_input(tmp_path):
    program = """#!/bin/bash
    : < /dev/tty && [ "$1" = -S ] || exit 1
    printf 'Password:' >&2
    read -r password
    [ "$password" = "the password" ] && exec sh -c "${@: -1}"
    """
    action = action_with(tmp_path, program)
    become = become_loader.get("su")
    become.set_options(
        direct={"become_exe": f"{tmp_path}/sudo su -", "become_user": "u", "become_pass": "the password"}
    )
    action._connection.set_become_plugin(become)
    process = run_python(action, sys.executable, os.geteuid(), ECHO, SECRET.encode(), [])
    assert process["stdout"].splitlines()[-1] == SECRET


@pytest.mark.parametrize(
    ("options", "uid", "reason"),
    [
        ({"program": "#!/bin/sh\necho 'you must have a tty' >&2; exit 1"}, os.geteuid(), "you must have a tty"),
        ({"password": "the password", "pipelining": False}, os.geteuid(), "Set ansible_pipelining"),
        ({"program": SUDO.replace('"$@" 2>&1 | tee -a "$0.log"', '"$@"')}, os.geteuid() + 1, "the hand-over"),
    ],
    ids=["become fails", "the input is a terminal", "another user"],
)
def test_without_a_hand_over_the_command_is_refused(tmp_path, options, uid, reason):
    with pytest.raises(Refused, match=f"{reason}.*limit of the host"):
        run_python(action_with(tmp_path, **options), sys.executable, uid, ECHO, SECRET.encode(), [])
    assert not any(SECRET in log.read_text() for log in tmp_path.glob("*.log"))


@pytest.mark.parametrize(
    ("token", "uid", "count"),
    [(b"right", os.geteuid(), 3), (b"wrong", os.geteuid(), 0), (b"", os.geteuid(), 0), (b"right", os.geteuid() + 1, 0)],
)
def test_the_streams_need_the_token_and_the_become_user(token, uid, count):
    descriptors = array.array("i")
    with socket.socket(socket.AF_UNIX) as listener, socket.socket(socket.AF_UNIX) as client:
        listener.bind("")
        listener.listen()
        client.connect(listener.getsockname())
        client.sendall(token)
        client.shutdown(socket.SHUT_WR)
        assert handover._hand_over(listener, b"right", uid) == bool(count)
        if uid == os.geteuid():
            descriptors.extend(socket.recv_fds(client, 1, 3)[1])
        else:
            with pytest.raises(ConnectionResetError):
                client.recv(1)
    for descriptor in descriptors:
        os.close(descriptor)
    assert len(descriptors) == count


def test_the_receiver_tells_nothing_to_another_user():
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind("")
        listener.listen()
        with pytest.raises(SystemExit, match="belongs to another user"):
            handover.receive(listener.getsockname(), b"token", os.geteuid() + 1)
        with listener.accept()[0] as connection:
            assert connection.recv(5) == b""
