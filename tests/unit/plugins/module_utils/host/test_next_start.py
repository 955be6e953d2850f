# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the trial of a server's next start, with real files and a process that holds them open."""

from __future__ import annotations

import contextlib
import datetime
import hashlib
import os
import pathlib
import socket
import ssl
import subprocess
import tempfile
import threading
import time
import types
import typing as t

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from ansible_collections.holdfast.raft.plugins.module_utils._cluster import audit
from ansible_collections.holdfast.raft.plugins.module_utils._host import location
from ansible_collections.holdfast.raft.plugins.module_utils._host.checks import conflicts
from ansible_collections.holdfast.raft.plugins.module_utils._host.next_start import data, files, permissions, plugins
from ansible_collections.holdfast.raft.plugins.module_utils._host.next_start.trial import Trial
from ansible_collections.holdfast.raft.plugins.module_utils._host.probing import Probes
from ansible_collections.holdfast.raft.plugins.module_utils._host.service import managers

UID = os.getuid() or 65534
CONFIGURATION = """cluster_addr = "https://127.0.0.1:1"
storage "raft" { path = "data" }
listener "tcp" {
  address = "127.0.0.1:PORT"
  cluster_address = "127.0.0.1:PORT"
  tls_cert_file = "tls/a.pem"
  tls_key_file = "tls/a.key"
}
seal "static" { current_key = "file://seal.key" }
audit "file" "log" { options { file_path = "log/audit.log" } }
"""
# Like OpenBao, it quotes a value that it rejects, and otherwise complains about its last file.
PROGRAM = '#!/bin/sh\necho >> runs\ngrep planted server.hcl || echo "$@"\n'


class Host:
    """The files, the unit and the process of a server."""

    def __init__(self, home: pathlib.Path, port: socket.socket) -> None:
        self.home = home
        self.port = port
        self.unit = {
            "ExecStart": f"{{ path={home}/bao ; argv[]=bao server -config={home}/server.hcl ; }}",
            "EnvironmentFiles": f"{home}/env (ignore_errors=no)",
            "FragmentPath": f"{home}/unit",
            "WorkingDirectory": home,
            "LoadState": "loaded",
            "User": UID,
        }

        self.other_units: dict[str, str] = {}

    def systemctl(self, command: list[str]) -> tuple[int, str, str]:
        if "--" not in command:
            return 0, "".join(f"{name}={value}\n" for name, value in self.unit.items()), ""
        names = command[command.index("--") + 1 :]
        blocks = [self.other_units.get(name, "LoadState=not-found").replace(" ", "\n") for name in names]
        return 0, "\n\n".join(blocks), ""

    def shell(self, command: str) -> None:
        subprocess.run(command, shell=True, cwd=self.home, check=True)

    def trial(self, not_checked: int = 0, devices: audit.Table | None = None) -> Trial:
        module = types.SimpleNamespace(params={"location": {"service": "bao"}}, run_command=self.systemctl)
        probes = Probes()
        trial = Trial(location.locate(module), probes, audit.for_trial(devices or {}))
        assert probes.failed == []
        assert len(probes.not_checked) == not_checked or (os.getuid() and trial.obstacles), probes.not_checked
        return trial


@pytest.fixture(scope="module")
def certificates(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    directory = tmp_path_factory.mktemp("tls")
    for name in "ab":
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a"
        subprocess.run([*command.split(), "-keyout", f"{name}.key", "-out", f"{name}.pem"], cwd=directory, check=True)
    key = serialization.load_pem_private_key((directory / "a.key").read_bytes(), None)
    subject = x509.Name.from_rfc4514_string("CN=a")
    past = datetime.datetime.fromisoformat("2001-01-01")
    expired = x509.CertificateBuilder(subject, subject, key.public_key(), 1, past, past).sign(key, hashes.SHA256())
    (directory / "expired.pem").write_bytes(expired.public_bytes(serialization.Encoding.PEM))
    return directory


@pytest.fixture
def host(certificates: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> t.Iterator[Host]:
    monkeypatch.setattr(data, "REPLACEMENT_S", 0)
    # Another account cannot enter pytest's directory.
    with tempfile.TemporaryDirectory(dir="/tmp") as directory, socket.socket() as port:
        port.bind(("127.0.0.1", 0))
        home = pathlib.Path(directory)
        host = Host(home, port)
        (home / "server.hcl").write_text(CONFIGURATION.replace("PORT", str(port.getsockname()[1])))
        (home / "bao").write_text(PROGRAM)
        (home / "seal.key").write_text("ab" * 32)
        host.shell(
            f"cp -r '{certificates}' tls; mkdir -p data/raft log; chmod +x bao; "
            f"echo | tee data/vault.db data/raft/raft.db env unit log/audit.log; chown -R {UID} ."
        )
        time.sleep(0.012)  # The kernel records the start of a process in steps of 10 ms.
        with open(home / "data/vault.db", "ab") as database:
            process = subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=database, stderr=subprocess.DEVNULL)
        with process:
            time.sleep(0.012)
            host.unit["MainPID"] = process.pid
            yield host


def test_the_program_is_run_only_after_a_change(host: Host) -> None:
    assert host.trial().obstacles == []
    assert not (host.home / "runs").exists()
    host.shell("touch server.hcl")
    assert host.trial().obstacles == []
    assert (host.home / "runs").stat().st_uid == UID


@pytest.mark.parametrize(
    "change",
    [
        "echo 'log_level = \"DEBUG\" # a comment' >> server.hcl; touch bao tls/* seal.key env unit",
        "touch data/stray data/raft/stray; chmod 0 data/stray data/raft/stray",
        "cp tls/b.key tls/a.key; cp tls/b.pem tls/a.pem; rm -r log",
        "mv data moved; ln -s moved data",
    ],
)
def test_a_harmless_change_is_no_obstacle(host: Host, change: str) -> None:
    host.shell(change)
    assert host.trial().obstacles == []


@pytest.mark.parametrize(
    ("change", "cause"),
    [
        ("echo 'token = \"planted' >> server.hcl", "syntax error"),
        ("echo 'max_lease_ttl = \"planted\"' >> server.hcl", "rejects its configuration (max_lease_ttl"),
        ("echo 'log_level = \"loud\"' >> server.hcl", "log_level is none of"),
        (": > server.hcl", "no storage block"),
        ("sed -i s/data/other/ server.hcl", "but its data is in"),
        ("rm server.hcl", "server.hcl is missing"),
        ("rm env", "environment file"),
        ("rm unit", "the file of its unit"),
        ("ln -sf /dev/null unit", "masked"),
        ("rm bao", "bao is missing"),
        (": > bao", "does not run"),
        (": > tls/a.pem", "no valid certificate"),
        (": > tls/a.key", "no usable key"),
        ("cp tls/b.key tls/a.key", "does not match"),
        ("cp tls/expired.pem tls/a.pem", "has expired"),
        ("rm seal.key", "seal.key is missing"),
        ("echo planted > seal.key", "32 bytes"),
        ("cp -a data copy; rm -r data; mv copy data", "removed or replaced"),
        ("mv data/raft data/old", "removed or replaced"),
        ("rm -r log; touch log", "audit log"),
    ],
)
def test_a_harmful_change_is_named(host: Host, change: str, cause: str) -> None:
    host.shell(change)
    (obstacle,) = host.trial().obstacles
    assert cause in obstacle["cause"]
    assert obstacle.get("is_seal_key", False) == ("seal.key" in change)
    assert "planted" not in str(obstacle)


@pytest.mark.parametrize(
    "change",
    [
        "chmod 0 server.hcl",
        "chmod 0 tls",
        "chmod -x bao; chmod 400 data/raft/raft.db log/audit.log",
        "rm log/audit.log; chmod 500 data",
        "mv data moved",
        pytest.param("chown -R 0:0 data tls log", marks=pytest.mark.root(reason="only root can change owners")),
    ],
)
def test_the_commands_repair_the_fault(host: Host, change: str) -> None:
    host.shell(change)
    obstacles = host.trial().obstacles
    assert obstacles
    for obstacle in obstacles:
        host.shell(" && ".join(obstacle["commands"]))
    assert (host.home / "log").stat().st_uid == UID
    assert host.trial().obstacles == []


@pytest.mark.parametrize(
    ("setting", "state", "cause", "commands"),
    [
        ("Requires", "loaded ActiveState=inactive Requires=a", "", []),
        ("Requires", 'loaded Requires="b\\\\x2dc" BindsTo=b\\x2dc', "", []),
        ("Wants", "not-found", "", []),
        ("Requisite", "loaded ActiveState=active Requires=gone", "", []),
        ("Requires", "not-found", "Requires=a, which does not exist", []),
        ("Requires", "loaded BindsTo=gone", "a has BindsTo=gone, which does not exist", []),
        ("Requires", "bad-setting", "which systemd rejects", []),
        ("Requires", "loaded ActiveState=failed", "which has failed", []),
        ("BindsTo", "masked", "which is masked", ["systemctl unmask a"]),
        ("Requisite", "masked UnitFileState=masked-runtime", "which is masked", ["systemctl unmask --runtime a"]),
        ("Requisite", "loaded ActiveState=inactive", "which is not active", ["systemctl start a"]),
    ],
)
def test_the_required_units_are_checked(host: Host, setting: str, state: str, cause: str, commands: list[str]) -> None:
    host.unit[setting] = "-.mount a"
    host.other_units = {"-.mount": "LoadState=loaded", "b\\x2dc": "LoadState=loaded", "a": f"LoadState={state}"}
    results = [(fault["cause"].endswith(cause), fault["commands"]) for fault in host.trial().obstacles]
    assert results == ([(True, commands)] if cause else [])


def test_a_unit_whose_file_is_not_reported_is_missing_only_if_it_is_not_found(host: Host) -> None:
    del host.unit["FragmentPath"]
    assert host.trial().obstacles == []
    host.unit["LoadState"] = "not-found"
    assert "the file of its unit" in host.trial().obstacles[0]["cause"]


@pytest.mark.parametrize(
    ("change", "cause"), [("rm", "is missing"), ("chmod -x", "may not run"), ("echo >", "sha256sum")]
)
def test_the_plugin_of_the_seal_is_tried(host: Host, change: str, cause: str) -> None:
    checksum = hashlib.sha256(PROGRAM.encode()).hexdigest()
    settings = f'plugin_directory = "plugins"\nplugin "kms" "static" {{\ncommand = "a"\nsha256sum = "{checksum}"\n}}'
    host.shell(f"mkdir plugins; cp bao plugins/a; echo '{settings}' >> server.hcl")
    trial = host.trial()
    assert (trial.obstacles, trial.next_start["plugins"]) == ([], [checksum])
    host.shell(f"{change} plugins/a")
    trial = host.trial()
    assert cause in trial.obstacles[0]["cause"]
    assert checksum not in trial.next_start["plugins"]


@pytest.mark.skipif(not os.path.exists("/proc/thread-self/children"), reason="the kernel lists no child processes")
def test_a_running_plugin_whose_file_was_deleted_is_found(host: Host) -> None:
    host.shell("mkdir plugins; cp /bin/sh plugins; echo 'plugin_directory = \"plugins\"' >> server.hcl")
    command = ["sh", "-c", "plugins/sh -c 'echo; read line'; true"]
    with subprocess.Popen(command, cwd=host.home, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        host.unit["MainPID"] = process.pid
        assert host.trial().obstacles == []
        host.shell("rm plugins/sh")
        assert "plugins/sh is missing" in host.trial().obstacles[0]["cause"]


def test_the_holder_of_a_port_is_named(host: Host) -> None:
    host.unit["MainPID"] = 0
    host.port.listen()
    assert f"(PID {os.getpid()})" in host.trial().obstacles[0]["cause"]


@pytest.mark.parametrize(("pid_afterwards", "is_obstacle"), [(0, True), (4711, False)])
def test_a_hidden_holder_of_a_port_may_be_the_server_that_has_just_started(
    host: Host, monkeypatch: pytest.MonkeyPatch, pid_afterwards: int, is_obstacle: bool
) -> None:
    def find_no_process(_inode: str, _first: int) -> int:
        monkeypatch.setattr(managers.Systemd, "pid", pid_afterwards)
        return 0

    host.unit["MainPID"] = 0
    host.port.listen()
    monkeypatch.setattr(conflicts, "process_of", find_no_process)
    obstacles = host.trial(not_checked=0 if is_obstacle else 1).obstacles
    assert any(fault["kind"] == "port" for fault in obstacles) == is_obstacle


def test_the_checksum_follows_the_seal_key_and_not_its_encoding(host: Host) -> None:
    checksums = host.trial().next_start["seal_keys"]
    (host.home / "seal.key").write_bytes(b"\xab" * 32)
    assert host.trial().next_start["seal_keys"] == checksums
    (host.home / "seal.key").write_bytes(b"\xac" * 32)
    assert host.trial().next_start["seal_keys"] != checksums


def test_a_server_in_a_container_is_not_checked(host: Host) -> None:
    host.unit["ExecStart"] = "{ path=/usr/bin/podman ; argv[]=podman run bao server -config=/inside.hcl ; }"
    assert host.trial(not_checked=1).obstacles == []


def test_deleted_data_is_found_below_a_detached_mount(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    host.shell("rm -r data")
    readlink = os.readlink
    monkeypatch.setattr(os, "readlink", lambda link: readlink(link).replace(f"{host.home}/data", ""))
    assert [obstacle["kind"] for obstacle in host.trial().obstacles] == ["data"]


def test_deleted_data_is_found_without_the_open_files(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    host.shell("rm -r data/*")
    monkeypatch.setattr(data.Launch, "open_files", {})
    assert "missing or empty" in host.trial(not_checked=1).obstacles[0]["cause"]


@pytest.mark.parametrize("is_edited", [False, True])
def test_hidden_files_have_another_reason_after_an_edit(
    host: Host, monkeypatch: pytest.MonkeyPatch, is_edited: bool
) -> None:
    monkeypatch.setattr(data.Launch, "open_files", {})
    monkeypatch.setattr(data.Launch, "is_edited", is_edited)
    not_checked = host.trial(not_checked=2 if is_edited else 1)._probes.not_checked
    assert any(check.kind == "hidden_files" for check in not_checked) != is_edited


def test_a_log_that_is_read_only_inside_the_unit_is_found(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(permissions, "text_of", lambda _path: "1 0 8:1 / / ro,relatime")
    assert "its unit protects" in host.trial().obstacles[0]["cause"]
    host.unit["ReadWritePaths"] = host.home / "log"
    assert host.trial().obstacles[0]["kind"] == "stale"


def test_an_open_log_is_tried_if_its_path_is_known(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    with open(host.home / "api.log", "ab") as log:
        process = subprocess.Popen(["cat"], stdin=subprocess.PIPE, pass_fds=[log.fileno()])
    with process:
        host.unit["MainPID"] = process.pid
        host.shell("chmod 400 api.log")
        assert "api.log" in host.trial().obstacles[0]["cause"]
        text_of = files.text_of
        monkeypatch.setattr(files, "text_of", lambda path: "" if path.endswith("mountinfo") else text_of(path))
        assert host.trial().obstacles == []


def try_device(host: Host, kind: str, **options: str) -> dict[str, t.Any]:
    """Return the result for a device that was enabled through the API."""
    return host.trial(devices={"api/": {"type": kind, "options": options}}).next_start["audit_devices"]["api/"]


def causes_of(trial: dict[str, t.Any]) -> str:
    return "; ".join(fault["cause"] for fault in trial["obstacles"])


@pytest.mark.parametrize("is_listening", [True, False])
@pytest.mark.parametrize(
    ("kind", "options"),
    [
        ("socket", {"address": "127.0.0.1:{port}"}),
        ("socket", {"address": "127.0.0.1:{port}", "skip_test": "true"}),
        ("http", {"uri": "http://user:secret@127.0.0.1:{port}/secret?secret"}),
    ],
)
def test_a_receiver_must_accept_a_connection(host: Host, kind: str, options: dict, is_listening: bool) -> None:
    with socket.socket() as receiver:
        receiver.bind(("127.0.0.1", 0))
        if is_listening:
            receiver.listen()
        port = receiver.getsockname()[1]
        trial = try_device(host, kind, **{name: value.format(port=port) for name, value in options.items()})
    assert (f"127.0.0.1:{port} accepts no connection" in causes_of(trial)) != is_listening
    assert trial["is_tried"]
    assert trial["can_be_set_up"]
    assert "secret" not in str(trial)


def test_a_udp_receiver_is_not_said_to_work(host: Host) -> None:
    assert not try_device(host, "socket", address="127.0.0.1:1", socket_type="udp")["is_tried"]


@pytest.mark.parametrize(
    ("path", "can_be_set_up"), [("log/api.log", True), ("stdout", True), ("data", False), ("log/new/api.log", False)]
)
def test_the_file_of_a_device_from_the_api_is_tried(host: Host, path: str, can_be_set_up: bool) -> None:
    trial = try_device(host, "file", file_path=path)
    assert (trial["can_be_set_up"], not trial["obstacles"]) == (can_be_set_up, can_be_set_up)


@pytest.mark.parametrize(
    ("uri", "words"), [("env://AUDIT_URI", "lacks the variable AUDIT_URI"), ("file://uri.txt", "uri.txt is missing")]
)
def test_a_declared_uri_must_resolve(host: Host, uri: str, words: str) -> None:
    host.shell(f"""echo 'audit "http" "web" {{ options {{ uri = "{uri}" }} }}' >> server.hcl""")
    trial = host.trial().next_start["audit_devices"]["web/"]
    assert words in causes_of(trial)
    assert not trial["can_be_set_up"]


@pytest.mark.parametrize(
    ("trusted", "has_certificate", "is_rejected"),
    [
        ("SSL_CERT_FILE=$PWD/tls/a.pem", True, False),
        ("SSL_CERT_FILE=$PWD/tls/b.pem", True, True),
        ("SSL_CERT_DIR=/missing:$PWD/tls", True, False),
        ("SSL_CERT_DIR=/missing", True, True),
        ("SSL_CERT_FILE=$PWD/tls/a.pem", False, False),
    ],
)
def test_the_host_must_trust_an_https_receiver(
    host: Host, trusted: str, has_certificate: bool, is_rejected: bool
) -> None:
    host.shell(f"echo {trusted} > env")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    if has_certificate:
        context.load_cert_chain(host.home / "tls/a.pem", host.home / "tls/a.key")

    def accept_twice(receiver: socket.socket) -> None:
        for _connection in range(2):
            with contextlib.suppress(OSError):
                context.wrap_socket(receiver.accept()[0], server_side=True).close()

    with socket.create_server(("127.0.0.1", 0)) as receiver:
        thread = threading.Thread(target=accept_twice, args=[receiver], daemon=True)
        thread.start()
        trial = try_device(host, "http", uri=f"https://127.0.0.1:{receiver.getsockname()[1]}/")
        thread.join(10)
    assert ("rejects the certificate" in causes_of(trial), trial["is_tried"]) == (is_rejected, has_certificate)


@pytest.mark.parametrize(
    ("change", "obstacles", "words"),
    [
        ("true", "", ""),
        ("rm plugins/otp", "registration_obstacles", "plugins/otp is missing"),
        ("rm plugins/otp; sed -i /auto_register/s/true/false/ server.hcl", "", ""),
        ("echo TMPDIR=$PWD/missing > env", "start_obstacles", "temporary directory"),
    ],
)
def test_a_leader_needs_its_declared_plugins_and_a_place_for_their_sockets(
    host: Host, change: str, obstacles: str, words: str
) -> None:
    settings = 'plugin_directory = "plugins"\nplugin_auto_register = true\nplugin "secret" "otp" { command = "otp" }'
    host.shell(f"mkdir plugins; cp bao plugins/otp; echo '{settings}' >> server.hcl; {change}")
    trial = host.trial().next_start["plugin_trial"]
    assert list(trial["files"]) == ([] if "rm" in change else ["otp"])
    assert [name for name in ("registration_obstacles", "start_obstacles") if trial[name]] == obstacles.split()
    assert words in str(trial)


@pytest.mark.parametrize(
    ("version", "setting", "is_needed"),
    [
        ("OpenBao v2.6.2", "", False),
        ("OpenBao v2.6.2", "plugin_auto_register = true", True),
        ("OpenBao v2.7.0-beta1", "", True),
        ("OpenBao v2.7.2", "", True),
        ("OpenBao v2.10.0", "", True),
        ("OpenBao v2.7.2", "plugin_auto_register = false", False),
        ("Vault v2.7.0", "", False),
    ],
)
def test_openbao_registers_declared_plugins_by_default_from_2_7(
    host: Host, version: str, setting: str, is_needed: bool
) -> None:
    settings = f'plugin_directory = "plugins"\n{setting}\nplugin "secret" "otp" {{ command = "otp" }}'
    host.shell(f"mkdir plugins; echo '{settings}' >> server.hcl; echo 'echo {version}' >> bao")
    assert bool(host.trial().next_start["plugin_trial"]["registration_obstacles"]) == is_needed


@pytest.mark.parametrize(("setting", "is_pinned"), [("", False), ('sha256sum = "12"', True)])
def test_a_running_plugin_needs_a_checksum_only_if_its_block_has_one(
    host: Host, monkeypatch: pytest.MonkeyPatch, setting: str, is_pinned: bool
) -> None:
    settings = f'plugin_directory = "plugins"\nplugin "secret" "otp" {{\ncommand = "otp"\n{setting}\n}}'
    host.shell(f"mkdir plugins; cp bao plugins/otp; echo '{settings}' >> server.hcl")
    path = str(host.home / "plugins" / "otp")
    monkeypatch.setattr(plugins, "_child_programs", lambda _pid: {path: path})
    assert bool(host.trial().next_start["plugin_trial"]["running"]["otp"]) == is_pinned
