# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The hand-over of a connection's standard streams to a command that runs with `become`.

The become program owns the streams of its command, and sudo may record them. So `offer` runs as the login user, and
starts that program with other streams. `receive` runs behind it, gets the connection's own descriptors through a Unix
socket, and executes the command with them. Neither reads the data. Each checks the other's user ID with the kernel, and
`receive` must also present a token that was sent through the become program.

This file is sent as text, so it imports only the standard library.
"""

# This is a program of its own, without an AnsibleModule.
# pylint: disable=ansible-bad-function

from __future__ import annotations

import array
import contextlib
import fcntl
import hmac
import os
import socket
import struct
import subprocess
import sys
import termios
import threading
import typing as t

BEGIN = b"holdfast: the input begins\n"  # Ansible may send a password before it.
DONE = "holdfast: the streams were handed over"
STREAMS = array.array("i", (0, 1, 2))
CREDENTIALS = struct.Struct("iII")  # Process, user and group.
WAIT_S = 5


def offer(source: str, become_command: str, become_uid: int, with_terminal: bool) -> None:
    """Run `become_command`, which must execute its input as Python, and exit with its status. `source` is this file."""
    if os.isatty(0):
        sys.exit("the connection sends no input to a terminal. Set ansible_pipelining to true")
    process = subprocess.Popen(
        ["/bin/sh", "-c", become_command],
        bufsize=0,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,  # sudo would make the connection's own streams non-blocking.
        stderr=subprocess.PIPE,
        preexec_fn=_new_terminal() if with_terminal else None,
    )
    relays = [_start(_relay, process.stdout, 1), _start(_relay, process.stderr, 2)]
    _start(_serve, process.stdin, source, become_uid)
    status = process.wait()
    for relay in relays:
        relay.join(WAIT_S)
    os._exit(status if status >= 0 else 128 - status)


def receive(address: bytes, token: bytes, login_uid: int) -> None:
    """Take over the streams of `offer`, and execute the command in this process's arguments."""
    descriptors = array.array("i")
    with socket.socket(socket.AF_UNIX) as connection:
        try:
            connection.connect(address)
            if _peer_uid(connection) != login_uid:
                sys.exit("the socket for the hand-over belongs to another user")
            connection.sendall(token)
            _message, attachments, _flags, _sender = connection.recvmsg(1, socket.CMSG_SPACE(len(STREAMS.tobytes())))
        except OSError as exc:
            sys.exit(f"the socket for the hand-over cannot be used: {exc}")
    for _level, _type, content in attachments:
        descriptors.frombytes(content)
    if len(descriptors) != len(STREAMS):
        sys.exit("the hand-over was denied")
    for descriptor, stream in zip(descriptors, STREAMS):
        os.dup2(descriptor, stream)
        os.close(descriptor)
    print(DONE, flush=True)
    os.execv(sys.argv[1], sys.argv[1:])


def _serve(become_input: t.BinaryIO, source: str, become_uid: int) -> None:
    """Pass on a password, send the call of `receive`, and hand over the streams. Any failure makes `receive` end."""
    with become_input, socket.socket(socket.AF_UNIX) as listener:
        with open(0, "rb", buffering=0, closefd=False) as connection_input:  # A buffer would take some of the data.
            while (line := connection_input.readline()) != BEGIN:
                if not line:
                    return
                become_input.write(line)
        listener.bind("")  # The kernel chooses an unused abstract address, which ends with this process.
        listener.listen()
        token = os.urandom(16)
        call = f"receive({listener.getsockname()!r}, {token!r}, {os.geteuid()})"
        become_input.write(f"{source}\n{call}\n".encode())
        become_input.close()
        while not _hand_over(listener, token, become_uid):
            pass


def _hand_over(listener: socket.socket, token: bytes, become_uid: int) -> bool:
    """Accept a client, and return whether it was the receiver and has got the streams."""
    connection, _address = listener.accept()
    with connection, contextlib.suppress(OSError):
        connection.settimeout(WAIT_S)
        if _peer_uid(connection) == become_uid and hmac.compare_digest(connection.recv(len(token)), token):
            connection.sendmsg([b"."], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, STREAMS)])
            return True
    return False


def _peer_uid(connection: socket.socket) -> int:
    credentials = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, CREDENTIALS.size)
    return int(CREDENTIALS.unpack(credentials)[1])


def _new_terminal() -> t.Callable[[], None] | None:
    """Return a function that gives a new process a controlling terminal, for sudo's `requiretty`. No data passes it.

    Return None if this process has one, for which sudo may remember a password, or if the host has none to give.
    """
    with contextlib.suppress(OSError):
        os.close(os.open("/dev/tty", os.O_RDONLY))
        return None
    try:
        _primary, terminal = os.openpty()
    except OSError:
        return None

    def attach() -> None:
        os.setsid()
        fcntl.ioctl(terminal, termios.TIOCSCTTY, 0)

    return attach


def _relay(output: t.BinaryIO, stream: int) -> None:
    with contextlib.suppress(OSError):
        while piece := output.read(4096):
            os.write(stream, piece)


def _start(function: t.Callable[..., None], *arguments: object) -> threading.Thread:
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread
