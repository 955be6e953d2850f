# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that paths which the server could not use are reported before any change."""

from __future__ import annotations

import os
import pathlib
import tempfile
import types
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host.checks import access as reach
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.config import InstancePaths
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.unit_file import UNIT
from ansible_collections.holdfast.raft.plugins.module_utils._host.service.managers import Systemd
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed
from ansible_collections.holdfast.raft.tests.unit.plugins.module_utils.host.test_host_config import options
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node import Host

SYSTEM = ("/usr/bin/python3", "/usr")
TLS = {"version": "1", "extras": [], "path": "", "tls": True, "ca": True}


def told(interpreter: t.Sequence[str] = SYSTEM, unit: bool = True, **given: t.Any) -> str:
    wish = options(**{"user": "daemon", **given})
    return reach.access_error(wish, InstancePaths.of(wish), f"{wish['prefix']}/1-abi", interpreter, unit)


@pytest.mark.parametrize(
    ("given", "says"),
    [
        ({}, ""),
        (
            {"interpreter": ["/root/.pyenv/versions/3.13.0/bin/python3"]},
            "python: /root/.pyenv/versions/3.13.0/bin/python3 is hidden",
        ),
        (
            {"interpreter": ["/home/a/.local/share/uv/python/bin/python3.13"]},
            "like everything under /home: choose another path",
        ),
        ({"data_dir": "/home/vault/data"}, "data_dir: /home/vault/data/default is hidden"),
        ({"data_dir": "/homes/vault/data"}, ""),
        ({"data_dir": "/home/vault/data", "unit": False}, ""),
        ({"config_dir": "/tmp/holdfast"}, "config_dir: /tmp/holdfast/default is hidden"),
        ({"prefix": "/run/user/0/holdfast"}, "prefix: /run/user/0/holdfast/1-abi is hidden"),
        ({"prefix": "/proc/version"}, "prefix: /proc/version is no directory"),
        ({"data_dir": "/srv/my data"}, "data_dir: '/srv/my data' has a character that is special to systemd"),
        ({"data_dir": "/srv/my data", "unit": False}, ""),
        ({"config_dir": "/srv/100%"}, "config_dir: '/srv/100%' has a character"),
        (
            {"audit": [{"type": "file", "options": {"file_path": "/etc/audit.log"}}]},
            "audit: the server may not write to /etc: name a file in",
        ),
        (
            {"storage_settings": {"path": "/srv/vault"}},
            "storage_settings: the server may not write to /srv/vault, its path: leave it out",
        ),
        ({"storage_settings": {"path": "/srv/vault"}, "unit": False}, "may not write to /srv/vault"),
        ({"storage_settings": {"path": "/run/lock"}, "unit": False}, ""),
        ({"storage_settings": {"path": "/var/lib/holdfast/default/a"}}, ""),
        (
            {"listener_settings": {"tls_client_ca_file": "/root/ca.pem"}, "_given": TLS},
            "listener_settings: /root/ca.pem is hidden",
        ),
        ({"listener_settings": {"tls_client_ca_file": "/root/ca.pem"}}, ""),
        (
            {"retry_join": [{"auto_join": "x", "leader_ca_cert_file": "/home/ca.pem"}]},
            "retry_join: /home/ca.pem is hidden",
        ),
        (
            {
                "storage": "postgresql",
                "postgresql_url": "postgres://u:secret@h/n?sslmode=verify-full&sslrootcert=/root/ca.pem",
            },
            "holdfast_node_postgresql_url: /root/ca.pem is hidden from the server by its unit, like everything under "
            "/root: choose another path",
        ),
        ({"storage": "postgresql", "postgresql_url": "postgres://u:secret@h/n?sslrootcert=/root/ca.pem"}, ""),
    ],
)
def test_paths_hidden_by_the_unit_are_reported(given: dict[str, t.Any], says: str) -> None:
    found = told(**given)
    assert says in found if says else not found
    assert "secret" not in found
    assert "\nProtectSystem=strict\n" in UNIT
    assert "\nProtectHome=yes\nPrivateTmp=yes\n" in UNIT


@pytest.mark.parametrize(
    ("flag", "says"),
    [
        (os.ST_NOEXEC, "prefix: /opt/holdfast/1-abi is on a file system that is mounted noexec"),
        (os.ST_RDONLY, "data_dir: /var/lib/holdfast/default is on a file system that is mounted read-only"),
        (os.ST_NOSUID, ""),
    ],
)
def test_unsuitable_mount_options_are_reported(monkeypatch: pytest.MonkeyPatch, flag: int, says: str) -> None:
    monkeypatch.setattr(os, "statvfs", lambda path: types.SimpleNamespace(f_flag=flag * os.path.isdir(path)))
    assert says in told() if says else not told()


def test_symlink_targets_are_checked(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Every link in the chain matters.

    An installation refers to the interpreter by the path that it was given.
    """
    home, first, second = (tmp_path / name for name in ("home", "first", "second"))
    home.mkdir()
    (home / "link").symlink_to("/usr/bin/python3")
    first.symlink_to(second)
    second.symlink_to(home / "link")
    monkeypatch.setattr(reach, "HIDDEN", (str(home),))
    assert f"{first}, which leads to {home}/link, is hidden" in told([str(first)], user="root")
    (tmp_path / "users").symlink_to(home)
    monkeypatch.setattr(reach, "HIDDEN", (str(tmp_path / "users"),))
    assert "is hidden" in told(user="root", data_dir=str(home))
    second.unlink()
    assert told(user="root", data_dir=str(first)) == f"holdfast_node_data_dir: {first} is a link to nothing"


@pytest.mark.parametrize(
    ("mode", "file", "readable"),
    [(0o700, 0o644, False), (0o710, 0o644, True), (0o755, 0o600, False), (0o755, 0o640, True)],
)
def test_paths_that_the_account_cannot_read_are_reported(mode: int, file: int, readable: bool) -> None:
    """The account may belong to any group."""
    with tempfile.TemporaryDirectory() as place:  # pytest's own directory is not accessible to other users.
        os.chmod(place, 0o755)
        closed = pathlib.Path(place).resolve() / "live"
        closed.mkdir()
        (closed / "ca.pem").touch()
        (closed / "ca.pem").chmod(file)
        closed.chmod(mode)
        wish = {"listener_settings": {"tls_client_ca_file": str(closed / "ca.pem")}, "_given": TLS, "unit": False}
        found = told(**wish)
        assert found == "" if readable else f"whose account daemon has no permission for {closed}" in found
        assert told(**wish, create_user=False) == "", "it is that of the task"


def test_a_hidden_path_is_refused_before_the_first_change(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The exception is a unit that the administrator has overridden, which may expose the path."""
    host, drop_in = Host(tmp_path), "/etc/systemd/system/holdfast-a.service.d/own.conf"
    monkeypatch.setattr(reach, "HIDDEN", (str(tmp_path / "data"),))
    monkeypatch.setattr(Systemd, "_call", lambda *_arguments, **_options: f"DropInPaths={drop_in}\n")
    assert host.run("planned", service_manager="systemd")["planned"]
    drop_in = "/usr/lib/systemd/system/service.d/10-timeout-abort.conf"
    for state in ("planned", "present"):
        with pytest.raises(ModuleFailed, match=r"^holdfast_node_data_dir: .+ is hidden .+ Nothing was changed$"):
            host.run(state, service_manager="systemd")
    assert not (tmp_path / "config").exists()


def test_an_installation_with_a_hidden_python_is_replaced(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It cannot be reused for the interpreter that is configured now."""
    host, python = Host(tmp_path), tmp_path / "opt" / "current" / "bin" / "python"
    monkeypatch.setattr(Systemd, "_call", lambda *_arguments, **_options: "DropInPaths=\n")
    monkeypatch.setattr(reach, "HIDDEN", (str(tmp_path / "home"),))
    version = f"version {python.parents[1].resolve().name}"
    assert version not in host.run("planned", service_manager="systemd")["planned"]
    (tmp_path / "home").mkdir()
    (tmp_path / "home" / "python").symlink_to(python.readlink())
    python.unlink()
    python.symlink_to(tmp_path / "home" / "python")
    assert version in host.run("planned", service_manager="systemd")["planned"]


def test_a_user_id_without_a_name_can_run_the_server(monkeypatch, tmp_path):
    monkeypatch.setattr(reach.pwd, "getpwuid", {}.__getitem__)
    wish = options(create_user=False)
    assert reach.Account.of(wish) == (str(os.getuid()), os.getuid())
    assert reach.log_error(wish, str(tmp_path / "audit.log"), unit=False) == ""
