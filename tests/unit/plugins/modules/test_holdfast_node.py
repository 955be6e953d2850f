# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of holdfast_node on this machine with a fake installation. The playbook tests use a real one."""

from __future__ import annotations

import grp
import hashlib
import json
import os
import pathlib
import pwd
import re
import shutil
import socket
import stat
import subprocess
import sys
import sysconfig
import typing as t

import pytest
from ansible.module_utils.basic import AnsibleModule

from ansible_collections.holdfast.raft.plugins.module_utils._host import changes
from ansible_collections.holdfast.raft.plugins.module_utils._host.checks import conflicts
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import config as files
from ansible_collections.holdfast.raft.plugins.module_utils._host.installation import install_holdfast, integrity
from ansible_collections.holdfast.raft.plugins.module_utils._host.node import host_setup
from ansible_collections.holdfast.raft.plugins.module_utils._host.node import instance as host_instance
from ansible_collections.holdfast.raft.plugins.module_utils._host.pki.served import certificate_digest, served
from ansible_collections.holdfast.raft.plugins.module_utils._host.service.managers import Process, Systemd
from ansible_collections.holdfast.raft.plugins.modules import holdfast_node
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab

TLS = {"cert": "server.pem", "key": "server.key", "ca": "ca.pem"}
GIVEN = {"version": "1", "extras": [], "path": "", "tls": False, "ca": False}
# A fake supervise.py that records its calls and rejects a configuration containing the word "broken".
# It runs hundreds of times, so it imports nothing that Python has not loaded already.
SUPERVISE = """
import os, sys
verb, arguments = sys.argv[1], sys.argv[2:]
run = arguments[arguments.index("--run") + 1]
with open(run + "/calls", "a") as calls: calls.write(verb + "\\n")
configurations = [word.partition("=")[2] for word in arguments if word.startswith("-config=")]
if any("broken at " + verb in open(path).read() for path in configurations):
    sys.exit(verb + " failed: it is broken")
state = run + "/state.json"
if verb in ("start", "again"):
    digest = arguments[arguments.index("--hash") + 1] if verb == "start" else "again"
    with open(state, "w") as file: file.write('{"supervisor": PID, "pid": PID, "hash": "%s"}' % digest)
if verb == "stop" and os.path.exists(state): os.unlink(state)
print('{"changed": true}')
"""
PYTHON_PROBES: dict[str, tuple[int, str, str]] = {}


def probing_python_once(run_command):
    """Return a `run_command` that remembers what a script has found out about this interpreter."""

    def run(module, command, **options):
        if command[:-1] != [sys.executable, "-I", "-c"]:
            return run_command(module, command, **options)
        script = command[-1]
        if script not in PYTHON_PROBES:
            PYTHON_PROBES[script] = run_command(module, command, **options)
        return PYTHON_PROBES[script]

    return run


class Host:
    """One host's directories, and the options of its servers."""

    def __init__(self, root: pathlib.Path) -> None:
        self.root, self.prefix = root, str(root / "opt")
        home = root / "opt" / f"1-{sysconfig.get_config_var('SOABI')}"
        packages = home / "lib" / f"python{sys.version_info[0]}.{sys.version_info[1]}" / "site-packages"
        for place in (home / "bin", home / "libexec", packages):
            place.mkdir(parents=True)
        (packages / "holdfast.py").touch()
        (home / "pyvenv.cfg").write_text(f"home = {pathlib.Path(sys.executable).resolve().parent}\n")
        (home / ".complete").touch()
        (home / "bin" / "python").symlink_to(sys.executable)
        (home / "libexec" / "supervise.py").write_text(SUPERVISE.replace("PID", str(os.getpid())))
        (home / "bin" / "holdfast").touch(0o755)
        (home / ".record").write_text(integrity.record_line(str(home), "bin/holdfast", hashlib.sha256().hexdigest()))
        (root / "opt" / "current").symlink_to(home.name)

    def run(self, state: str = "present", check: bool = False, instance: str = "a", **given: t.Any) -> dict[str, t.Any]:
        places = {f"{name}_dir": str(self.root / name) for name in ("config", "data", "run", "log")}
        fixed = {
            "node_id": "n1",
            "api_addr": "https://127.0.0.1:1",
            "create_user": False,
            "service_manager": "process",
            "_given": GIVEN,
        }
        wish = {
            **fixed,
            **places,
            "prefix": self.prefix,
            "python": sys.executable,
            "state": state,
            "instance": instance,
            **given,
        }
        with pytest.MonkeyPatch.context() as patch:
            # No real server starts, so this host may have the controller's oldest Python.
            patch.setattr(install_holdfast, "MIN_PYTHON", min(install_holdfast.MIN_PYTHON, sys.version_info[:2]))
            patch.setattr(AnsibleModule, "run_command", probing_python_once(AnsibleModule.run_command))
            if not re.search(r":\d", str(given)):  # No port is chosen, and the kernel is slow to list its sockets.
                patch.setattr(conflicts, "listeners", list)
            return run_module(holdfast_node.main, wish, check)

    def calls(self, instance: str = "a") -> list[str]:
        """Return the commands that supervise.py has received since the last call."""
        path = self.root / "run" / instance / "calls"
        found = path.read_text().split() if path.exists() else []
        path.unlink(missing_ok=True)
        return found


@pytest.fixture
def host(tmp_path: pathlib.Path) -> Host:
    return Host(tmp_path)


def test_installation_is_idempotent_and_predicted_by_check_mode(host: Host) -> None:
    predicted = host.run(check=True)
    planned = host.run("planned")
    assert not (host.root / "config").exists()
    made = host.run()
    assert made["done"] == predicted["done"] == planned["planned"]
    assert made["done"][-1] == "start"
    assert (planned["changed"], made["changed"]) == (False, True)
    assert host.calls() == ["start"]
    assert stat.S_IMODE((host.root / "config" / "a" / "holdfast.hcl").stat().st_mode) == 0o600
    assert stat.S_IMODE((host.root / "data" / "a").stat().st_mode) == 0o700
    again = host.run()
    assert (again["changed"], again["running"], again["restart"]) == (False, True, False)
    assert host.calls() == []


def test_certificates_with_windows_line_endings_are_not_rewritten(host: Host, lab: Lab) -> None:
    pem = {f"tls_{name}_content": (lab.tls / file).read_text().replace("\n", "\r\n") for name, file in TLS.items()}
    assert host.run(**pem, _given={**GIVEN, "tls": True, "ca": True})["changed"]
    again = host.run(**pem, _given={**GIVEN, "tls": True, "ca": True})
    assert [text for text in again["done"] if text.startswith("file ")] == []


def test_an_outdated_server_keeps_its_files_until_it_is_restarted(host: Host) -> None:
    host.run()
    path = host.root / "config" / "a" / "holdfast.hcl"
    before = path.read_text()
    staged = host.run(cluster_name="other")
    assert (staged["restart"], staged["changed"], path.read_text()) == (True, False, before)
    host.calls()
    predicted = host.run("restarted", cluster_name="other", check=True)
    assert predicted["done"] == ["restart"]
    assert 'cluster_name = "other"' in predicted["diff"][0]["after"]
    switched = host.run("restarted", cluster_name="other")
    assert switched["diff"] == predicted["diff"]
    assert switched["done"] == ["restart"]
    assert 'cluster_name = "other"' in path.read_text()
    assert host.calls() == ["check", "stop", "start"]
    assert not host.run(cluster_name="other")["changed"]
    assert host.run("previous")["changed"], "it started, but served nobody"
    assert path.read_text() == before
    assert host.calls()[-1] == "again"
    assert not host.run("previous")["changed"], "a second time it changes nothing"


@pytest.mark.parametrize(
    ("verb", "asked"), [("check", ["check"]), ("start", ["check", "stop", "start", "stop", "again"])]
)
def test_a_broken_configuration_is_rolled_back(host: Host, verb: str, asked: list[str]) -> None:
    host.run()
    path = host.root / "config" / "a" / "holdfast.hcl"
    before = path.read_text()
    host.calls()
    with pytest.raises(ModuleFailed, match=f"runs with the old ones. The reason: {verb} failed: it is broken"):
        host.run("restarted", cluster_name=f"broken at {verb}")
    assert path.read_text() == before
    assert host.calls() == asked


def test_reloadable_changes_are_applied_without_a_restart(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    host.run()
    host.calls()
    wish = {
        "log_level": "debug",
        "settings": {"default_lease_ttl": "1h"},
        "listener_settings": {
            "custom_response_headers": {"default": {"X-Zone": ["b"]}},
            "disable_unauthed_generate_root_endpoints": False,
        },
    }
    predicted = host.run("planned", **wish)
    assert (predicted["restart"], predicted["planned"][-1], host.calls()) == (False, "reload", [])
    with monkeypatch.context() as patch:
        patch.setattr(Process, "reload", lambda _self: sys.exit("killed"))
        with pytest.raises(SystemExit):
            host.run(**wish)
    assert host.run(**wish)["done"] == ["reload"], "the run before was cut off before it said so"
    assert host.calls() == ["check", "check", "reload"]
    assert not host.run(**wish)["changed"]
    path = host.root / "config" / "a" / "holdfast.hcl"
    before = path.read_text()
    with pytest.raises(
        ModuleFailed, match=r"could not be switched .* runs with the old ones. The reason: check failed: it is broken"
    ):
        host.run(settings={"default_lease_ttl": "broken at check"})
    assert path.read_text() == before, "it must be able to start again"
    assert host.calls() == ["check"]
    assert not host.run("previous")["changed"]
    host.run("restarted", **{**wish, "cluster_name": "other"})
    assert not host.run(**{**wish, "cluster_name": "other"})["changed"]


def test_a_changed_retry_join_restarts_only_servers_without_data(host: Host) -> None:
    host.run()
    other = {"retry_join": [{"leader_api_addr": "https://n2:8200"}]}
    assert host.run("planned", **other)["restart"]
    (host.root / "data" / "a" / "raft").mkdir()
    (host.root / "data" / "a" / "raft" / "journal").touch()
    found = host.run(**other)
    assert (found["restart"], found["has_data"], len(found["done"])) == (False, True, 1)


def test_changing_the_storage_backend_is_refused(host: Host) -> None:
    host.run()
    (host.root / "data" / "a" / "raft").mkdir()
    (host.root / "data" / "a" / "raft" / "journal").touch()
    with pytest.raises(ModuleFailed, match="has its data in raft, and the inventory says the table t of postgresql"):
        host.run(storage="postgresql", postgresql_table="t", postgresql_url="postgres://u@h/n")


@pytest.mark.parametrize(("option", "purpose"), [("api_addr", "API"), ("cluster_addr", "cluster")])
def test_a_port_held_by_another_process_is_refused(host: Host, option: str, purpose: str) -> None:
    """This applies to a new server, and to a running one whose ports change."""
    with socket.create_server(("127.0.0.1", 0)) as stranger:
        port = stranger.getsockname()[1]
        wish = {option: f"https://127.0.0.1:{port}"}
        text = (
            rf"^port {port}, the {purpose} port of the node, is held by .+ .PID {os.getpid()}.: .+{option}, .+ Nothing "
            r"was changed$"
        )
        for state in ("planned", "present"):
            with pytest.raises(ModuleFailed, match=text):
                host.run(state, **wish)
        with pytest.raises(ModuleFailed, match=r"stop that process, or build .* variable BASE_PORT\. If it is built"):
            host.run("planned", **wish, _given={**GIVEN, "port_variable": "BASE_PORT"})
        assert host.run("planned", **wish, _given={**GIVEN, "looks": True})["planned"], (
            "its host is only to be rebooted"
        )
        assert not (host.root / "config").exists()
        host.run()
        host.calls()
        with pytest.raises(ModuleFailed, match=text):
            host.run("restarted", **wish)
        assert host.calls() == []


def test_the_port_of_an_exiting_server_is_not_a_conflict(host: Host) -> None:
    """Its supervisor was killed, so the server is about to exit."""
    host.run()
    server = "import socket; s = socket.create_server(('127.0.0.1', 0)); print(s.getsockname()[1], flush=True); input()"
    command = [sys.executable, "-c", server, f"-config={host.root}/config/a/holdfast.hcl"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        address = f"https://127.0.0.1:{process.stdout.readline().strip()}"
        (host.root / "run" / "a" / "state.json").write_text(json.dumps({"supervisor": 2**30, "pid": process.pid}))
        assert host.run("planned", api_addr=address)["planned"]
        process.communicate("\n")


def test_another_products_data_is_kept(host: Host) -> None:
    database = host.root / "data" / "a" / "vault.db"
    database.parent.mkdir(parents=True)
    database.touch()
    with pytest.raises(ModuleFailed, match=r"has the data of another product .vault.db.: .+ Nothing was changed"):
        host.run()
    left = host.run("absent")
    assert (left["changed"], database.exists()) == (False, True)
    assert "another product" in left["kept"]


def test_secrets_are_in_files_and_nowhere_else(host: Host) -> None:
    environment = {
        "service_environment": {"A": "planted"},
        "retry_join": [{"leader_api_addr": "https://n:1", "leader_client_key": "planted"}],
    }
    made = host.run(**environment, tls_key_content="planted")
    assert "planted" not in json.dumps(made)
    assert 'leader_client_key = "…"' in made["diff"][0]["after"]
    path = host.root / "config" / "a" / "environment"
    assert (path.read_text(), stat.S_IMODE(path.stat().st_mode)) == ('A="planted"\n', 0o600)
    assert host.run("restarted")["changed"]
    assert not path.exists()


def test_the_archive_is_requested_before_any_change(host: Host) -> None:
    asked = host.run(_given={**GIVEN, "version": "2"})
    assert asked["archive_for"].startswith(f"cp{sys.version_info[0]}{sys.version_info[1]}-")
    assert not (host.root / "config").exists()


def test_removing_the_last_instance_removes_only_the_shared_files_too(host: Host) -> None:
    for instance in ("a", "b"):
        host.run(instance=instance, node_id=instance)
    (host.root / "log" / "other.log").touch()
    assert host.run("absent", instance="a", check=True)["changed"]
    assert (host.root / "data" / "a").exists()
    host.run("absent", instance="a")
    assert not (host.root / "data" / "a").exists()
    assert (host.root / "opt" / "current").exists()
    host.run("absent", instance="b")
    assert sorted(path.name for path in host.root.iterdir()) == ["log"], "a file of somebody else is there"
    assert not host.run("absent", instance="b")["changed"]


@pytest.mark.root(reason="only root has units")
def test_updates_of_libraries_restart_no_server(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each restarted server would be sealed. The file that prevents this stays while the host has a holdfast unit."""
    monkeypatch.setattr(files, "SYSTEMD", str(host.root))
    monkeypatch.setattr(Systemd, "_call", lambda *_arguments, **_options: "")
    file = host.root / "needrestart" / "conf.d" / "holdfast.conf"
    monkeypatch.setattr(host_setup, "NEEDRESTART", tuple(map(str, (file.parent.parent, file.parent))))
    left_alone = host_setup.NEEDRESTART_CONFIG.replace("WORD", "holdfast")
    predicted = host.run(service_manager="systemd", check=True)
    assert not file.exists()
    assert [diff["after"] for diff in predicted["diff"] if diff["after_header"] == str(file)] == [left_alone]
    for instance in ("a", "b"):
        host.run(service_manager="systemd", instance=instance)
    assert file.read_text() == left_alone
    command = pathlib.Path(host_setup.COMMANDS, "holdfast")
    assert command.readlink() == host.root / "opt" / "current" / "bin" / "holdfast"
    host.run("absent", service_manager="systemd")
    assert file.exists()
    assert command.is_symlink()
    host.run("absent", service_manager="systemd", instance="b")
    assert not file.parent.parent.exists()
    assert not command.is_symlink()


@pytest.mark.root(reason="only root has units")
def test_an_existing_command_of_the_same_name_is_kept(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(files, "SYSTEMD", str(host.root))
    monkeypatch.setattr(Systemd, "_call", lambda *_arguments, **_options: "")
    monkeypatch.setattr(host_setup, "NEEDRESTART", (str(host.root / "needrestart"),))
    pathlib.Path(host_setup.COMMANDS, "holdfast").write_text("theirs")
    host.run(service_manager="systemd")
    host.run("absent", service_manager="systemd")
    assert pathlib.Path(host_setup.COMMANDS, "holdfast").read_text() == "theirs"


def test_the_data_of_a_running_process_is_not_removed(host: Host) -> None:
    host.run()
    command = [sys.executable, "-c", "input('ready\\n')", f"-config={host.root}/config/a/holdfast.hcl"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()  # Popen can return before /proc shows the arguments.
        with pytest.raises(ModuleFailed, match=f"the node still runs .PID {process.pid}."):
            host.run("absent")
        assert (host.root / "data" / "a").exists()
        process.communicate(b"\n")
    assert host.run("absent")["changed"]


@pytest.mark.parametrize(
    ("script", "text"),
    [
        ('echo \'{"version": [3, 9, 2], "soabi": "x", "target": "y"}\'', "the host has Python 3.9.2"),
        ("echo broken >&2; exit 1", "is not a working Python interpreter [(]broken[)]"),
        ("", "is not a working Python interpreter"),
    ],
)
def test_an_unsuitable_python_is_refused(host: Host, script: str, text: str) -> None:
    python = host.root / "python"
    python.write_text(f"#!/bin/sh\n{script}\n")
    python.chmod(0o755)
    with pytest.raises(ModuleFailed, match=f"{text}.*Nothing was changed"):
        host.run(python=str(python))
    with pytest.raises(ModuleFailed, match="there is no Python interpreter /no/such"):
        host.run(python="/no/such")
    assert not (host.root / "config").exists()


def test_the_served_certificate_is_identified(tls: pathlib.Path, lab: Lab) -> None:
    listen = lab.node("n1").url.removeprefix("https://")
    expected = certificate_digest((tls / "server.pem").read_text())
    assert len(expected) == len(hashlib.sha256().hexdigest())
    assert served(listen) == served(f"0.0.0.0:{listen.split(':')[1]}") == expected
    lab.stop()
    assert served(listen) == ""


@pytest.mark.parametrize(
    ("tool", "group", "commands"),
    [
        (
            "useradd",
            "nobody-else",
            ["useradd --system --no-create-home --home-dir /d --shell /usr/sbin/nologin --user-group nobody-else"],
        ),
        (
            "useradd",
            "root",
            ["useradd --system --no-create-home --home-dir /d --shell /usr/sbin/nologin --gid root nobody-else"],
        ),
        (
            "adduser",
            "nobody-else",
            ["addgroup -S nobody-else", "adduser -S -D -H -h /d -s /sbin/nologin -G nobody-else nobody-else"],
        ),
    ],
)
def test_the_account_is_created(monkeypatch: pytest.MonkeyPatch, tool: str, group: str, commands: list[str]) -> None:
    asked: list[str] = []
    monkeypatch.setattr(changes.shutil, "which", lambda name: name == tool)
    monkeypatch.setattr(changes.Changes, "_run", lambda _self, command: asked.append(" ".join(command)))
    made = changes.Changes(t.cast(t.Any, None), dry=False)
    made.account("nobody-else", group, "/d")
    made.account("root", "root", "/d")
    assert asked == commands
    assert made.done == ["account nobody-else"]


def test_only_an_account_that_the_module_created_is_removed(monkeypatch: pytest.MonkeyPatch) -> None:
    asked: list[str] = []
    monkeypatch.setattr(changes.Changes, "_run", lambda _self, command: asked.append(command[-1]))
    made = changes.Changes(t.cast(t.Any, None), dry=False)
    made.no_account("daemon", "/var/lib/holdfast")
    assert asked == [], "it was there before"
    made.no_account("daemon", changes.pwd.getpwnam("daemon").pw_dir)
    assert asked == ["daemon"]


@pytest.mark.parametrize("is_listed", [False, True])
@pytest.mark.parametrize(
    ("accounts", "groups", "commands"),
    [
        (["remote"], ["remote"], []),
        (["remote"], [], ["groupadd --system remote"]),
        (
            [],
            ["remote"],
            ["useradd --system --no-create-home --home-dir /d --shell /usr/sbin/nologin --gid remote remote"],
        ),
    ],
)
def test_a_directorys_accounts_are_used_and_never_changed(
    monkeypatch: pytest.MonkeyPatch, is_listed: bool, accounts: list[str], groups: list[str], commands: list[str]
) -> None:
    account_entries = {name: pwd.struct_passwd((name, "*", 7, 7, "", "/d", "")) for name in accounts}
    group_entries = {name: grp.struct_group((name, "*", 7, [])) for name in groups}
    monkeypatch.setattr(pwd, "getpwnam", account_entries.__getitem__)
    monkeypatch.setattr(grp, "getgrnam", group_entries.__getitem__)
    monkeypatch.setattr(pwd, "getpwall", account_entries.values if is_listed else list)
    monkeypatch.setattr(grp, "getgrall", group_entries.values if is_listed else list)
    executed: list[str] = []
    monkeypatch.setattr(changes.shutil, "which", lambda name: name)
    monkeypatch.setattr(changes.Changes, "_run", lambda _self, command: executed.append(" ".join(command)))
    host_changes = changes.Changes(t.cast(t.Any, None), dry=False)
    host_changes.account("remote", "remote", "/d")
    host_changes.own_group("remote")
    host_changes.no_account("remote", "/d")
    assert executed == commands


def test_existing_directories_keep_their_mode(host: Host) -> None:
    """Logs may go to a shared directory such as /var/log."""
    (host.root / "log").mkdir(mode=0o755)
    (host.root / "log").chmod(0o755)
    host.run()
    assert stat.S_IMODE((host.root / "log").stat().st_mode) == 0o755
    assert stat.S_IMODE((host.root / "log" / "a").stat().st_mode) == 0o700


def test_a_rollback_restores_files_and_modes(tmp_path: pathlib.Path) -> None:
    changed, added, removed = (tmp_path / name for name in ("changed", "added", "removed"))
    for path in (changed, removed):
        path.write_text("old")
        path.chmod(0o640)
    kept = tmp_path / "kept"
    for _time in range(2):  # Only the latest backup is kept.
        changes.keep(str(kept), map(str, (changed, added, removed)))
    assert stat.S_IMODE(kept.stat().st_mode) == 0o700
    changed.write_text("new")
    changed.chmod(0o600)
    added.write_text("new")
    removed.unlink()
    assert changes.restore_backup(str(kept))
    assert (changed.read_text(), removed.read_text(), added.exists()) == ("old", "old", False)
    assert {stat.S_IMODE(path.stat().st_mode) for path in (changed, removed)} == {0o640}
    changed.write_text("later")
    assert not changes.restore_backup(str(kept)), "they are forgotten"
    assert changed.read_text() == "later"


@pytest.mark.root(reason="only root can give directories away")
@pytest.mark.parametrize(("account", "mended"), [("root", False), ("nobody", True)])
def test_existing_directories_keep_their_owner_except_the_supervisors(
    host: Host, monkeypatch: pytest.MonkeyPatch, account: str, mended: bool
) -> None:
    """Earlier versions gave the supervisor's directories to the server's account. Only those are returned to root."""
    # The tests' Python may be in a home directory.
    monkeypatch.setattr(host_instance, "access_error", lambda *_arguments: "")
    places = [host.root / name for name in ("config", "data", "run", "log")]
    for place in places:
        place.mkdir(exist_ok=True)
        place.chmod(0o755)
        shutil.chown(place, account)
    host.run(create_user=True, user=account, group=grp.getgrgid(pwd.getpwnam(account).pw_gid).gr_name)
    found = [(place.owner(), place.stat().st_mode & 0o777) for place in places]
    assert found == [(account, 0o755)] * 2 + [("root", 0o700) if mended else (account, 0o755)] * 2


def test_a_pending_change_is_shown_without_secrets(host: Host) -> None:
    assert host.run()["pending_diff"] == []
    result = host.run(settings={"ui": True}, service_environment=json.dumps({"PASSWORD": "planted"}))
    assert (result["changed"], result["restart"]) == (False, True)
    assert "+ui = true" in result["pending_diff"]
    assert "environment: the change is not shown" in str(result["pending_diff"])
    assert "planted" not in str(result)


def test_a_mac_is_refused_as_a_host(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(holdfast_node.platform, "system", lambda: "Darwin")
    with pytest.raises(ModuleFailed, match="a server needs Linux"):
        host.run()
    assert not (host.root / "config").exists()
