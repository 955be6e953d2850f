# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that other software's ports and files on a host are reported and left unchanged."""

from __future__ import annotations

import os
import pathlib
import socket
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._host.checks import conflicts as neighbours
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.config import InstancePaths
from ansible_collections.holdfast.raft.plugins.module_utils._host.service.managers import Start, Systemd

PROGRAM = pathlib.Path("/proc/self/comm").read_text().strip()


def has_ipv6_loopback() -> bool:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return False
    return True


NEEDS_IPV6_LOOPBACK = pytest.mark.skipif(not has_ipv6_loopback(), reason="this machine does not have the address ::1")


@pytest.fixture
def places(tmp_path: pathlib.Path) -> InstancePaths:
    found = InstancePaths(*(str(tmp_path / name) for name in ("etc/config", "lib/data", "run", "log")), unit="holdfast")
    for path in (found.config, found.data):
        os.makedirs(path)
    return found


@pytest.mark.parametrize(
    ("listens", "wanted", "taken"),
    [
        ("127.0.0.1", "127.0.0.1", True),
        ("127.0.0.1", "0.0.0.0", True),
        ("0.0.0.0", "127.0.0.1", True),
        ("127.0.0.1", "localhost", True),
        ("127.0.0.1", "[::]", True),
        ("::", "127.0.0.1", True),
        pytest.param("::1", "[::1]", True, marks=NEEDS_IPV6_LOOPBACK),
        ("::ffff:127.0.0.1", "127.0.0.1", True),
        ("127.0.0.1", "127.0.0.2", False),
        ("127.0.0.1", "no..name", False),
        pytest.param("::1", "127.0.0.1", False, marks=NEEDS_IPV6_LOOPBACK),
    ],
)
def test_the_process_that_holds_a_port_is_identified(listens: str, wanted: str, taken: bool) -> None:
    with socket.socket(socket.AF_INET6 if ":" in listens else socket.AF_INET) as stranger:
        stranger.bind((listens, 0))
        stranger.listen()
        address = f"{wanted}:{stranger.getsockname()[1]}"
        assert neighbours.holder_of(address, 0, "") == ((os.getpid(), os.geteuid(), PROGRAM) if taken else None)
        assert neighbours.holder_of(address, os.getpid(), "") is None, "it is the node itself"
    assert neighbours.holder_of(address, 0, "") is None


def test_a_port_holder_is_reported_without_permission_to_inspect_it(monkeypatch: pytest.MonkeyPatch) -> None:
    """A server hides its open files even from its own account."""
    monkeypatch.setattr(neighbours, "process_of", lambda _inode, _first: 0)
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = f"127.0.0.1:{server.getsockname()[1]}"
        own, other = (
            f'listener "tcp" {{ address = "127.0.0.1:1" cluster_address = "{place}" }}'
            for place in (address, "127.0.0.1:2")
        )
        assert neighbours.holder_of(address, os.getpid(), own) is None
        for pid, configuration in ((os.getpid(), other), (0, own)):
            assert "which this task may not inspect" in str(neighbours.holder_of(address, pid, configuration))


def test_a_unit_left_by_an_earlier_attempt_is_reported(
    places: InstancePaths, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It may be enabled and waiting for the port."""
    monkeypatch.setattr(neighbours, "SERVERS", (PROGRAM,))
    with socket.create_server(("127.0.0.1", 0)) as stranger:
        options = {
            "api_addr": f"127.0.0.1:{stranger.getsockname()[1]}",
            **dict.fromkeys(("cluster_addr", "listen_address")),
        }
        options["cluster_listen_address"] = None
        (tmp_path / "unit").write_text("ExecStart=/opt/x/bin/holdfast server")
        for unit, told in ((str(tmp_path / "unit"), True), ("", False)):
            found = neighbours.find_conflict(options, places, 0, unit)
            assert found.endswith("systemctl disable --now holdfast") is told
            assert "existing OpenBao and Vault servers" in found


@pytest.mark.parametrize(
    ("file", "text", "says"),
    [
        ("lib/data/vault.db", "", "data has the data of another product .vault.db."),
        ("lib/data/raft/raft.db", "", "data has the data of another product"),
        ("lib/data/core/_keyring", "", "data has the data of another product"),
        ("etc/config/openbao.hcl", 'listener "tcp" {}', "config has the configuration of another server .openbao.hcl."),
        ("etc/config/config.json", '{"listener": {}}', "config has the configuration of another server"),
        ("lib/vault.db", "", "lib has the data of another product"),
        ("etc/openbao.hcl", 'listener "tcp" {}', "etc has the configuration of another server"),
        ("etc/holdfast.hcl", 'listener "tcp" {}', ""),
        ("unit", "ExecStart=/usr/bin/bao server -config=/etc/openbao", "a systemd unit holdfast of another program"),
        (
            "unit",
            "ExecStart=/opt/x/bin/holdfast server -config={place}/other",
            "the systemd unit holdfast runs another node, that of",
        ),
        ("unit", "ExecStart=/opt/x/bin/holdfast server -config={place}/moved", ""),
        ("unit", "ExecStart=/opt/x/bin/holdfast server -config={place}/etc/config/holdfast.hcl", ""),
        ("lib/data/raft/000001.log", "", ""),
        ("lib/data/lost+found/a", "", ""),
        ("etc/config/credentials.json", "{}", ""),
    ],
)
def test_resources_of_other_software_are_reported(
    places: InstancePaths, tmp_path: pathlib.Path, file: str, text: str, says: str
) -> None:
    for name, data in (("other", "/elsewhere"), ("moved", places.data)):
        (tmp_path / name).write_text(f'  path = "{data}"\n')
    (tmp_path / file).parent.mkdir(parents=True, exist_ok=True)
    (tmp_path / file).write_text(text.replace("{place}", str(tmp_path)))
    found = neighbours.ownership_error(places, str(tmp_path / "unit"))
    assert says in found.replace("(", ".").replace(")", ".") if says else not found


class Host:
    """A fake module on a systemd host where no unit starts."""

    def __init__(self, state: str) -> None:
        self.state, self.calls = state, t.cast("list[str]", [])

    def run_command(self, command: list[str]) -> tuple[int, str, str]:
        self.calls.append(" ".join(command[1:]))
        return int(command[1] == "start"), f"UnitFileState={self.state}\n" if command[1] == "show" else "", "it failed"


def test_an_existing_server_is_looked_for_only_in_its_own_directories(
    places: InstancePaths, tmp_path: pathlib.Path
) -> None:
    pathlib.Path(places.configuration).touch()
    (tmp_path / "lib" / "vault.db").touch()
    assert neighbours.ownership_error(places, "") == ""
    (tmp_path / "lib" / "data" / "vault.db").touch()
    assert "data has the data of another product" in neighbours.ownership_error(places, "")


@pytest.mark.parametrize(("state", "last"), [("", "stop holdfast"), ("disabled", "stop holdfast"), ("enabled", "")])
def test_a_first_start_that_fails_is_not_tried_again(places: InstancePaths, state: str, last: str) -> None:
    """If systemd kept retrying, the server would take the port as soon as its owner released it."""
    host = Host(state)
    with pytest.raises(RaftError, match="start holdfast failed: it failed"):
        Systemd(t.cast(t.Any, host), places).start(Start("", "", False, "", ""))
    assert [call for call in host.calls if call.split()[0] in ("enable", "stop")] == [last] * bool(last)
