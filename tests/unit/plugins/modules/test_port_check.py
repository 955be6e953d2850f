# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import socket
import typing as t

import pytest
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._host.network import ports
from ansible_collections.holdfast.raft.plugins.modules import port_check
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module

pytestmark = pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")  # Unlike a module, pytest has threads.


@pytest.fixture
def address(monkeypatch: pytest.MonkeyPatch) -> t.Iterator[str]:
    """Reserve a port that a listener can still bind."""
    monkeypatch.setattr(ports, "CONNECT_TIMEOUT_S", 60)
    with socket.socket() as reserved:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        found = f"127.0.0.1:{reserved.getsockname()[1]}"
        yield found
        ports.stop_listener(found)


def test_a_listener_stands_in_until_the_end(address: str) -> None:
    def run(step: str) -> tuple[t.Any, t.Any]:
        result = run_module(port_check.main, {"step": step, "listen": [address], "targets": [address]}, check=True)
        return result["listening"], result["failures"]

    run("listen")
    run("listen")  # after an interruption
    assert run("connect") == ([address], {})
    assert run("end") == ([address], {address: {"reason": "connection refused", "source": "127.0.0.1"}})


def test_a_forgotten_listener_ends(address: str) -> None:
    ports.start_listener([address], lifetime=0.05)
    until(lambda: not ports.is_listening(address))
