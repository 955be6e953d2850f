# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of interpreting a unit's status in systemd."""

from __future__ import annotations

import os
import subprocess
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.config import InstancePaths
from ansible_collections.holdfast.raft.plugins.module_utils._host.service import managers as service

PLACES = InstancePaths("/etc/holdfast/default", "/var/lib/holdfast/default", "", "", "holdfast")
ENVIRONMENT = "Environment=OTHER=1 HOLDFAST_CONFIG_HASH=0a-1b"


class Host:
    """A fake module on a systemd host."""

    def __init__(self, *state: str) -> None:
        self.state, self.calls = "\n".join(state), t.cast("list[str]", [])

    def run_command(self, command: list[str]) -> tuple[int, str, str]:
        self.calls.append(" ".join(command[1:]))
        return 0, self.state if command[1] == "show" else "", ""


def systemd(host: Host) -> service.Systemd:
    return service.Systemd(t.cast(t.Any, host), PLACES)


@pytest.mark.parametrize(
    ("state", "found"),
    [
        (["ActiveState=active", "NRestarts=0"], "of the process"),
        (["ActiveState=active", "NRestarts=3"], "of the process"),
        (["ActiveState=activating", "NRestarts=0"], "of the process"),
        (["ActiveState=activating", "NRestarts=3"], None),
    ],
)
def test_unit_states_are_classified_as_running_or_not(
    monkeypatch: pytest.MonkeyPatch, state: list[str], found: str | None
) -> None:
    """A server may start slowly with a large write-ahead log.

    A crash loop does not count as running, so it gets the new files.
    """
    monkeypatch.setattr(service, "hash_of_process", lambda _pid: "of the process")
    host = Host("MainPID=1", *state)
    assert systemd(host).running() == found
    assert systemd(Host("MainPID=0", *state)).running() is None
    systemd(host).start(service.Start("", "", False, "", ""))
    assert ("restart holdfast" in host.calls, "start holdfast" in host.calls) == (found is None, found is not None)


@pytest.mark.root(reason="only root can give up its rights")
@pytest.mark.parametrize(("environment", "found"), [(ENVIRONMENT, "0a-1b"), ("Environment=", "")])
def test_root_in_a_container_reads_the_environment_from_systemd(environment: str, found: str) -> None:
    """It may not read the environment of another account's process directly."""
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as server:
        child = os.fork()
        if child == 0:
            os.setresuid(65533, 65533, 65533)
            os._exit(systemd(Host(f"MainPID={server.pid}", environment)).running() != found)
        assert os.waitpid(child, 0)[1] == 0
        server.communicate()
    assert systemd(Host(f"MainPID={server.pid}", environment)).running() is None, "it has ended"


@pytest.mark.parametrize(
    ("log", "found"),
    [
        (["Error initializing core: no", '{"@level":"info","@message":"a"}'], "Error initializing core: no"),
        (
            ['{"@level":"info","@message":"a"}', '{"@level":"error","@message":"b"}'],
            '{"@level":"error","@message":"b"}',
        ),
        (['{"@level":"info","@message":"a"}'], '{"@level":"info","@message":"a"}'),
        ([str(number) for number in range(9)], "4 | 5 | 6 | 7 | 8"),
    ],
)
def test_the_exit_reason_is_found_in_the_log(log: list[str], found: str) -> None:
    """Vault logs more lines after the reason."""
    assert service.failure_lines("\n".join(log)) == found
