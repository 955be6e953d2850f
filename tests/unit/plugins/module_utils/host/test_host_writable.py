# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a path in the settings is made writable, is left alone if it works, or is refused before any change."""

from __future__ import annotations

import json
import os
import pathlib
import shutil
import tempfile
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.products import HOLDFAST, OPENBAO, VAULT, Product
from ansible_collections.holdfast.raft.plugins.module_utils._host.checks import writable
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import config, rendering, unit_file
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed
from ansible_collections.holdfast.raft.tests.unit.plugins.module_utils.host.test_host_config import options
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node import Host

LOG = {"log_file": "/var/log/absent/server.log"}
OPENS_LOG = ["ReadWritePaths=/var/log/absent"]
HOME_LOG = {"log_file": "/home/absent/default/server.log"}
PID = {"pid_file": "/run/absent/pid"}
OPENS_RUN = ["RuntimeDirectory=absent", "RuntimeDirectoryPreserve=yes"]
OPENS_SRV = ["ReadWritePaths=/srv/absent"]
ACME = {"tls_disable": False, "tls_acme_cache_path": "/srv/absent"}
SOCKET = {"address": "/run/absent/api", "socket_mode": "660", "socket_user": "daemon", "socket_group": "daemon"}
as_root = pytest.mark.root(reason="only root can give a directory to another account")


def needs(kind: Product = VAULT, unit: bool = True, drop_in: str = "", **given: t.Any) -> writable.Needs:
    wish = options(**{"user": "daemon", **given})
    with tempfile.NamedTemporaryFile("w") as file:
        file.write(f"[Service]\n{drop_in}\n")
        file.flush()
        return writable.needs_of(wish, config.InstancePaths.of(wish, kind), unit, lambda: [file.name])


def unix(**settings: str) -> dict[str, t.Any]:
    return {"listener": {"unix": {**SOCKET, **settings}}}


@pytest.fixture
def place(monkeypatch: pytest.MonkeyPatch) -> t.Iterator[pathlib.Path]:
    """Return a directory that every account may enter, with /run and the units in it."""
    with tempfile.TemporaryDirectory() as directory:
        path = pathlib.Path(directory).resolve()
        (path / "run").mkdir()
        for public in (path, path / "run"):
            public.chmod(0o755)
        monkeypatch.setattr(writable, "TEMPORARY", ())
        monkeypatch.setattr(writable, "RUN", str(path / "run"))
        monkeypatch.setattr(config, "SYSTEMD", str(path))
        yield path


@as_root
@pytest.mark.parametrize(
    ("given", "directives", "directory"),
    [
        ({"settings": LOG}, OPENS_LOG, "/var/log/absent"),
        ({"settings": LOG, "kind": OPENBAO}, OPENS_LOG, "/var/log/absent"),
        ({"settings": LOG, "user": "no-account-yet"}, OPENS_LOG, "/var/log/absent"),
        ({"settings": LOG, "drop_in": "LimitNOFILE=9"}, OPENS_LOG, "/var/log/absent"),
        ({"hcl": 'log_file = "/var/log/absent/"'}, OPENS_LOG, "/var/log/absent"),
        ({"settings": PID, "kind": HOLDFAST}, OPENS_RUN, ""),
        ({"settings": {"pid_file": "/var/run/absent/pid"}}, OPENS_RUN, ""),
        ({"settings": PID, "unit_settings": {"ReadWritePaths": "/run"}}, OPENS_RUN, ""),
        ({"settings": {**PID, **unix()}}, OPENS_RUN, ""),
        ({"settings": {"listener": {"type": "unix", **SOCKET}}}, OPENS_RUN, ""),
        ({"settings": unix(socket_group="adm"), "unit_settings": {"SupplementaryGroups": "adm"}}, OPENS_RUN, ""),
        ({"hcl": 'listener "unix" { address = "/srv/absent/api" }'}, OPENS_SRV, "/srv/absent"),
        ({"settings": {"plugin_tmpdir": "/srv/absent/"}}, OPENS_SRV, "/srv/absent"),
        (
            {"hcl": 'enable_post_unseal_trace = true\npost_unseal_trace_directory = "/srv/absent"'},
            OPENS_SRV,
            "/srv/absent",
        ),
        ({"listener_settings": ACME, "kind": OPENBAO}, OPENS_SRV, "/srv/absent"),
        # Only the directory is missing.
        ({"settings": LOG, "unit": False}, [], "/var/log/absent"),
        ({"settings": PID, "unit": False}, [], "/run/absent"),
        (
            {"settings": {"log_file": "/srv/absent/default/logs/a"}, "data_dir": "/srv/absent"},
            [],
            "/srv/absent/default/logs",
        ),
        ({"settings": {"log_file": "/srv/a b/log"}, "drop_in": 'ReadWritePaths="/srv/a b"'}, [], "/srv/a b"),
    ],
)
def test_a_path_gets_its_directory_and_directive(
    given: dict[str, t.Any], directives: list[str], directory: str
) -> None:
    found = needs(**given)
    assert (found.error, found.directives, "".join(found.directories)) == ("", directives, directory)


@as_root
@pytest.mark.parametrize(
    "given",
    [
        {},
        {"settings": LOG, "unit_settings": {"LogsDirectory": "absent"}},
        {"settings": LOG, "unit_settings": {"ReadWritePaths": ["/srv", "-/var/log/"]}},
        {"settings": LOG, "unit_settings": {"ProtectSystem": "full"}},
        {"settings": LOG, "audit": json.dumps([{"type": "file", "options": {"file_path": "/var/log/absent/audit"}}])},
        {"settings": LOG, "drop_in": "ReadWritePaths=/srv \\\n /var/log/absent"},
        {"settings": LOG, "drop_in": "LogsDirectory=%N"},
        {"settings": LOG, "drop_in": "BindPaths=/srv:/var/log/absent"},
        {"settings": HOME_LOG, "drop_in": "ProtectHome=read-only\nReadWritePaths=/home/absent"},
        {"settings": HOME_LOG, "data_dir": "/home/absent", "drop_in": "ProtectHome=read-only"},
        {"settings": PID, "unit_settings": {"RuntimeDirectory": "absent"}},
        {"settings": PID, "drop_in": "RuntimeDirectory=absent"},
        {"settings": {"pid_file": "/run/a.pid"}, "user": "root", "unit_settings": {"ReadWritePaths": "/run"}},
        {"settings": {"pid_file": "/run/a.pid"}, "drop_in": "User=root\nReadWritePaths=/run"},
        {"settings": {"pid_file": "/var/lib/holdfast/default/pid"}},
        {"settings": {"pid_file": "pid"}, "unit_settings": {"WorkingDirectory": "/var/lib/holdfast/default"}},
        {"settings": {"pid_file": "/tmp/holdfast.pid"}},
        {"settings": {"pid_file": "/proc/nowhere/pid"}},
        {"settings": {"log_file": "/dev/null", "plugin_tmpdir": "/var/tmp"}},
        {"settings": unix(address="@abstract")},
        # The product ignores these.
        {"settings": {"log_file": "/var/log/a.log"}, "kind": HOLDFAST},
        {"settings": {"plugin_tmpdir": "/srv/absent"}, "kind": OPENBAO},
        {"settings": {"post_unseal_trace_directory": "/srv/absent"}},
        {"listener_settings": {**ACME, "tls_cert_file": "/etc/a.pem"}, "kind": OPENBAO},
    ],
)
def test_a_path_that_works_leaves_the_unit_alone(given: dict[str, t.Any]) -> None:
    assert needs(**given)[1:] == ([], "")


@pytest.mark.parametrize(
    ("given", "says"),
    [
        ({"settings": {"log_file": "/var/log/a.log"}}, "daemon has no permission for /var/log, whose owner and mode"),
        ({"settings": {"log_file": "/var/log/a.log"}, "user": "no-account-yet"}, "no permission for /var/log,"),
        ({"settings": {"log_file": "/var/log/a.log"}, "drop_in": "Nice=1"}, "such as /var/log/vault-server"),
        ({"settings": {"log_file": "/var/log"}}, "That is a directory"),
        ({"settings": {"log_file": "/etc/passwd/a.log"}}, "/etc/passwd is not a directory"),
        ({"settings": {"log_file": "/home/a/a.log"}}, "Its unit hides /home"),
        ({"settings": HOME_LOG, "drop_in": "ReadWritePaths=/home/absent"}, "Its unit hides /home"),
        ({"settings": HOME_LOG, "drop_in": "ProtectHome=read-only\nProtectSystem=full"}, "Its unit hides /home"),
        ({"settings": {"log_file": "/tmp/absent/a.log"}}, "an empty /tmp"),
        ({"settings": {"log_file": "/dev/stdout"}}, "its log is in the journal"),
        ({"settings": {"log_file": "/srv/100%/a.log"}}, "special to systemd"),
        ({"settings": {"log_file": "/srv/a\nUser=root/a.log"}}, "special to systemd"),
        ({"settings": {"log_file": "/srv/a/*.log"}}, "rejects the characters"),
        ({"settings": {"log_file": "/var/log/holdfast/a.log"}, "unit": False}, "no permission for /var/log/holdfast"),
        ({"settings": {"pid_file": "/etc/holdfast/default/pid"}}, "no permission for /etc/holdfast/default"),
        ({"settings": {"pid_file": "/run/holdfast.pid"}}, "may not write to /run/holdfast.pid, its pid_file"),
        ({"settings": {"pid_file": "/run/holdfast.pid"}, "unit": False}, "may not write to /run/holdfast.pid"),
        ({"settings": {"pid_file": "holdfast.pid"}}, "A relative path starts in /"),
        ({"hcl": 'listener "unix" {}'}, "/run/vault.sock, its unix listener"),
        ({"settings": unix(address="/run/absent/" + "a" * 100)}, "at most 107 bytes"),
        ({"settings": unix(socket_user="root")}, "set socket_user to daemon"),
        ({"settings": unix(socket_group="adm")}, "not in the group adm"),
    ],
)
def test_a_path_that_cannot_work_is_refused(given: dict[str, t.Any], says: str) -> None:
    found = needs(**given)
    assert says in found.error
    assert (found.directories, found.directives) == ({}, [])


@as_root
@pytest.mark.parametrize(
    ("name", "owner", "mode", "directive"),
    [
        ("logs", ("daemon", "daemon"), 0o750, "ReadWritePaths="),
        ("logs", ("root", "daemon"), 0o770, "ReadWritePaths="),
        ("logs", ("root", "adm"), 0o775, ""),
        ("run/own", ("daemon", "root"), 0o755, "RuntimeDirectory=own"),
        ("run/shared", ("root", "root"), 0o1777, ""),
        ("run/shared", ("daemon", "adm"), 0o750, ""),
    ],
)
def test_an_existing_directory_is_used_as_it_is_or_refused(
    place: pathlib.Path, name: str, owner: tuple[str, str], mode: int, directive: str
) -> None:
    directory = place / name
    directory.mkdir()
    directory.chmod(mode)
    shutil.chown(directory, *owner)
    found = needs(settings={"log_file": f"{directory}/a.log"})
    assert not found.directories
    assert found.directives[0].startswith(directive) if directive else found.error
    assert bool(found.error) != bool(directive)


@as_root
def test_an_own_file_in_a_shared_directory_keeps_working(place: pathlib.Path) -> None:
    settings = {"log_file": f"{place}/a.log"}
    (place / "a.log").touch(0o600)
    assert "no permission for that file" in needs(settings=settings, unit=False).error
    shutil.chown(place / "a.log", "daemon")
    assert needs(settings=settings, unit=False) == ({}, [], "")
    assert needs(settings=settings, unit_settings={"ReadWritePaths": str(place)}) == ({}, [], "")


def test_the_unit_stays_the_same_once_the_directory_exists(place: pathlib.Path) -> None:
    given = {"settings": {"pid_file": f"{place}/run/own/pid"}, "user": "root"}
    wish = options(**given)
    paths = config.InstancePaths.of(wish, VAULT)
    first = needs(**given)
    pathlib.Path(paths.unit_file).write_text(
        unit_file.unit(wish, paths, "root", "/opt", False, [], "0", first.directives)
    )
    (place / "run" / "own").mkdir()
    assert first.directives
    assert needs(**given) == needs(**given, drop_in=f"ReadWritePaths={place}") == first


def test_a_setting_with_which_the_server_has_started_is_not_refused(tmp_path: pathlib.Path) -> None:
    given = {"settings": {"plugin_tmpdir": "/home/absent"}, "config_dir": str(tmp_path)}
    assert needs(**given).error
    wish = options(**given)
    paths = config.InstancePaths.of(wish, VAULT)
    os.mkdir(paths.config)
    pathlib.Path(paths.configuration).write_text(rendering.configuration(wish, paths, []))
    assert needs(**given) == ({}, [], "")


def test_the_module_creates_the_directory_or_refuses_before_a_restart(tmp_path: pathlib.Path) -> None:
    host, settings = Host(tmp_path), {"pid_file": f"{tmp_path}/a/b/pid"}
    assert f"directory {tmp_path}/a/b" in host.run("planned", settings=settings)["planned"]
    assert not (tmp_path / "a").exists()
    host.run(settings=settings)
    assert [(tmp_path / name).stat().st_mode & 0o777 for name in ("a", "a/b")] == [0o755, 0o700]
    assert not host.run(settings=settings)["changed"]
    host.calls()
    for check in (True, False):
        with pytest.raises(ModuleFailed, match=r"its pid_file\. That is a directory\. .+ Nothing was changed$"):
            host.run(check=check, restart=True, settings={"pid_file": f"{tmp_path}/a"})
    assert not host.calls()


@as_root
def test_the_log_of_a_removed_server_does_not_stop_a_new_one(place: pathlib.Path) -> None:
    log = place / "logs" / "a.log"
    log.parent.mkdir(0o700)
    log.touch(0o600)
    for path in (log, log.parent):
        os.chown(path, 54321, 54321)
    found = needs(settings={"log_file": str(log)}, user="no-account-yet")
    assert (found.error, list(found.directories)) == ("", [str(log.parent)])


@pytest.mark.parametrize(
    ("protection", "directory", "needs_directive"),
    [
        ("yes", "/usr/absent", True),
        ("yes", "/etc/absent", False),
        ("full", "/etc/absent", True),
        ("no", "/usr/a", False),
    ],
)
def test_a_weaker_protection_still_covers_the_system(protection, directory, needs_directive):
    found = needs(settings={"log_file": f"{directory}/log"}, drop_in=f"ProtectSystem={protection}\nUser=other")
    assert found.directives == ([f"ReadWritePaths={directory}"] if needs_directive else [])


@pytest.mark.parametrize("settings", [{"log_file": "/tmp/server.log"}, unix(address="/tmp/api")])
def test_a_file_for_others_is_refused_in_the_private_tmp(settings):
    assert "no other program would find" in needs(settings=settings).error
    assert "no other program would find" not in needs(settings=settings, drop_in="PrivateTmp=no").error
