# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the socket on which an action plugin answers its module."""

from __future__ import annotations

import multiprocessing
import os
import signal
import socket
import socketserver

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible.task_socket import serve, socket_directory


@pytest.fixture
def path():
    with socket_directory() as directory:
        yield os.path.join(directory, "socket")


def test_a_forked_module_does_not_keep_the_socket_open(path):
    """After Ctrl-C has ended the action, the module would wait forever for a response."""
    context = multiprocessing.get_context("fork")
    started = context.Event()

    def run_module():
        started.set()
        signal.pause()

    module = context.Process(target=run_module)
    with serve(socketserver.StreamRequestHandler) as address:
        os.rename(address, path)  # A killed action does not remove it.
        module.start()
    try:
        assert started.wait(30)
        with socket.socket(socket.AF_UNIX) as connection, pytest.raises(ConnectionRefusedError):
            connection.connect(path)
    finally:
        module.kill()
        module.join()
