# SPDX-License-Identifier: Apache-2.0
"""Tests of a server process's lifecycle: signals, certificates and invalid configuration."""

from __future__ import annotations

import json
import signal
import socket
import ssl
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.x509.oid import NameOID

from tests.certificates import issue
from tests.polling import wait_for

from .conftest import Cli

pytestmark = pytest.mark.slow

PLAIN = 'storage "inmem" {}\nlistener "tcp" {\n  address = "127.0.0.1:0"\n  tls_disable = true\n}\n'


def certificate(directory: Path, name: str, *, kind: str = "ec") -> tuple[Path, Path]:
    """Write a self-signed certificate for localhost to cert.pem, and its key to key.pem."""
    private = rsa.generate_private_key(65537, 2048) if kind == "rsa" else None
    issued = issue(directory, name, hosts=["localhost"], private=private)
    return issued.cert.rename(directory / "cert.pem"), issued.key.rename(directory / "key.pem")


def with_tls(cert: Path, key: Path) -> str:
    return (
        f'storage "inmem" {{}}\nlistener "tcp" {{\n  address = "127.0.0.1:0"\n'
        f'  tls_cert_file = "{cert}"\n  tls_key_file = "{key}"\n}}\n'
    )


def peer(address: str, **limits: Any) -> tuple[str, str]:
    """Return the TLS version and the common name that the server presents."""
    context = ssl.create_default_context()
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    for name, value in limits.items():
        setattr(context, name, value)
    host, port = address.removeprefix("https://").split(":")
    with socket.create_connection((host, int(port)), 5) as raw, context.wrap_socket(raw) as secure:
        der = secure.getpeercert(binary_form=True)
        assert der is not None
        subject = x509.load_der_x509_certificate(der).subject
        return str(secure.version()), str(subject.get_attributes_for_oid(NameOID.COMMON_NAME)[0].value)


@pytest.mark.usefixtures("new_interpreters")
def test_sigterm(start_server: Callable[..., Any], tmp_path: Path) -> None:
    pid_file = tmp_path / "pid"
    server = start_server(PLAIN + f'pid_file = "{pid_file}"\n')
    assert pid_file.read_text() == f"{server.process.pid}\n"
    server.process.send_signal(signal.SIGUSR1)
    server.process.send_signal(signal.SIGUSR2)
    server.expect_output(r"most recent call first[^$]*cli/server\.py")
    assert server.stop() == 0
    assert "stopped" in server.output()
    assert not pid_file.exists()
    assert "Traceback" not in server.output()


def test_a_request_in_flight_is_finished(start_server: Callable[..., Any]) -> None:
    server = start_server(PLAIN)
    host, port = server.address.removeprefix("http://").split(":")
    with socket.create_connection((host, int(port)), 5) as busy, socket.create_connection((host, int(port)), 5) as idle:
        body = b'{"secret_shares":1,"secret_threshold":1}'
        busy.sendall(b"PUT /v1/sys/init HTTP/1.1\r\nHost: t\r\nContent-Length: %d\r\n\r\n" % len(body) + body[:10])
        idle.sendall(b"GET /v1/sys/init HTTP/1.1\r\nHost: t\r\n\r\n")
        assert b"200" in idle.recv(4096)
        server.process.send_signal(signal.SIGTERM)
        assert idle.recv(4096) == b""  # an idle connection is closed at once
        with pytest.raises(OSError, match="refused"):
            socket.create_connection((host, int(port)), 5)
        busy.sendall(body[10:])
        answer = b""
        while piece := busy.recv(65536):
            answer += piece
        assert answer.startswith(b"HTTP/1.1 200")
        assert b"connection: close" in answer
        assert json.loads(answer.partition(b"\r\n\r\n")[2])["root_token"]
    assert server.process.wait(15) == 0


def test_tls_and_sighup(start_server: Callable[..., Any], tmp_path: Path) -> None:
    cert, key = certificate(tmp_path, "first")
    text = with_tls(cert, key)
    server = start_server(text + 'log_level = "error"\n')
    assert peer(server.address) == ("TLSv1.3", "first")
    with pytest.raises(ssl.SSLError):
        peer(server.address, maximum_version=ssl.TLSVersion.TLSv1_2)
    # OpenSSL keeps one certificate per key type, so it could go on serving the first
    certificate(tmp_path, "second", kind="rsa")
    assert "reloaded" not in server.output()
    server.config.write_text(text + 'log_level = "info"\n', encoding="utf-8")
    server.process.send_signal(signal.SIGHUP)
    server.expect_output("reloaded")
    assert peer(server.address) == ("TLSv1.3", "second")
    cert.write_text("rubbish", encoding="utf-8")
    server.process.send_signal(signal.SIGHUP)
    server.expect_output("certificate not reloaded.*cert.pem")
    assert peer(server.address) == ("TLSv1.3", "second")
    assert server.stop() == 0


def test_where_clients_find_their_ca_certificates(cli: Any, start_server: Callable[..., Any], tmp_path: Path) -> None:
    (tmp_path / "ca" / "more").mkdir(parents=True)
    cert, key = certificate(tmp_path, "one")
    server = start_server(with_tls(cert, key))
    cli.environ["BAO_ADDR"] = server.address.replace("127.0.0.1", "localhost")
    assert "cannot read the CA certificates" in cli("status", BAO_CAPATH=str(tmp_path / "ca")).stderr
    nonsense = cli("status", BAO_CACERT_BYTES="nonsense")
    assert nonsense.stderr == "Error: cannot read the CA certificates in BAO_CACERT_BYTES\n"
    assert "Initialized" in cli("status", BAO_CACERT_BYTES=cert.read_text()).stdout
    (tmp_path / "ca" / "more" / "any name").write_bytes("# Für Büro\n".encode("latin-1") + cert.read_bytes())
    (tmp_path / "ca" / "binary").write_bytes(b"\xfe\xed\xfe\xed")
    assert "Initialized" in cli("status", BAO_CAPATH=str(tmp_path / "ca")).stdout
    assert "Initialized" in cli("status", BAO_CACERT=str(tmp_path / "ca" / "more" / "any name")).stdout
    assert "is not accepted (self-signed certificate); name the cluster's CA with BAO_CACERT" in cli("status").stderr
    secure = cli.environ["BAO_ADDR"]
    plain = cli("status", BAO_ADDR=secure.replace("https", "http"))
    assert plain.stderr == f"Error: this server speaks HTTPS: set BAO_ADDR={secure}\n"


def test_sighup_reloads_settings_that_need_no_restart(start_server: Callable[..., Any]) -> None:
    def text(more: str, headers: str) -> str:
        return (
            f'storage "inmem" {{}}\nlistener "tcp" {{\n address = "127.0.0.1:0"\n tls_disable = true\n{headers}\n}}\n'
            f"{more}\n"
        )

    server = start_server(text('default_lease_ttl = "1h"', ""))

    def ask(path: str, body: bytes | None = None, token: str = "") -> Any:
        request = urllib.request.Request(f"{server.address}/v1/{path}", body, {"X-Vault-Token": token})
        with urllib.request.urlopen(request) as answer:
            return json.load(answer), answer.headers

    keys, _ = ask("sys/init", b'{"secret_shares":1,"secret_threshold":1}')
    ask("sys/unseal", json.dumps({"key": keys["keys"][0]}).encode())

    assert ask("sys/mounts/cubbyhole/tune", None, keys["root_token"])[0]["data"]["default_lease_ttl"] == 3600
    headers = 'custom_response_headers { "default" = { "X-Zone" = ["b"] } }'
    server.config.write_text(text('default_lease_ttl = "2h"', headers), encoding="utf-8")
    server.process.send_signal(signal.SIGHUP)
    server.expect_output("reloaded")
    found, _ = ask("sys/mounts/cubbyhole/tune", None, keys["root_token"])
    assert found["data"]["default_lease_ttl"] == 7200
    server.config.write_text(text('cluster_name = "other"', headers), encoding="utf-8")
    server.process.send_signal(signal.SIGHUP)
    server.expect_output("changes that need a restart.*cluster_name")
    wait_for(lambda: ask("sys/health")[1]["X-Zone"] == "b", "the header is sent")
    assert "listener" not in server.output().partition("need a restart")[2]
    assert server.stop() == 0


def test_a_new_root_token_needs_no_restart(start_server: Callable[..., Any]) -> None:
    """A rolling restart needs a token to query the cluster, so an operator who lost every token cannot do one."""

    def text(more: str) -> str:
        return f'storage "inmem" {{}}\nlistener "tcp" {{\n address = "127.0.0.1:0"\n tls_disable = true\n{more}\n}}\n'

    server = start_server(text(""))

    def ask(path: str, body: bytes | None = None) -> tuple[int, Any]:
        try:
            with urllib.request.urlopen(urllib.request.Request(f"{server.address}/v1/{path}", body)) as answer:
                return answer.status, json.load(answer)
        except urllib.error.HTTPError as error:
            return error.code, None

    _, keys = ask("sys/init", b'{"secret_shares":1,"secret_threshold":1}')
    ask("sys/unseal", json.dumps({"key": keys["keys"][0]}).encode())
    for more, status in (("", 405), ("disable_unauthed_generate_root_endpoints = false", 200), ("", 405)):
        server.config.write_text(text(more), encoding="utf-8")
        server.process.send_signal(signal.SIGHUP)
        wait_for(lambda status=status: ask("sys/generate-root/attempt")[0] == status, f"the status is {status}")
    assert "need a restart" not in server.output()


def test_tls12_when_configured(start_server: Callable[..., Any], tmp_path: Path) -> None:
    cert, key = certificate(tmp_path, "old")
    server = start_server(
        f'storage "inmem" {{}}\nlistener "tcp" {{\n  address = "127.0.0.1:0"\n  tls_min_version = "tls12"\n'
        f'  tls_cert_file = "{cert}"\n  tls_key_file = "{key}"\n}}\n'
    )
    assert peer(server.address, maximum_version=ssl.TLSVersion.TLSv1_2)[0] == "TLSv1.2"


def test_dev_server(start_server: Callable[..., Any]) -> None:
    words = ("-dev", "-dev-root-token-id=root", "-dev-no-store-token", "-exit-on-core-shutdown", "-log-format=json")
    server = start_server("", *words, "-dev-listen-address=127.0.0.1:0")
    server.expect_output(r'\n\{"[^\n]*"unsealed"')
    server.expect_output("Root Token: root")
    request = urllib.request.Request(
        f"{server.address}/v1/secret/data/a", b'{"data":{"x":1}}', {"X-Vault-Token": "root"}
    )
    with urllib.request.urlopen(request, timeout=5) as answer:
        assert json.load(answer)["data"]["version"] == 1
    server.expect_output(r"Web UI: http://127.0.0.1:\d+/ui/")
    with urllib.request.urlopen(f"{server.address}/ui/", timeout=5) as answer:
        assert answer.headers["content-type"].startswith("text/html")


@pytest.mark.usefixtures("new_interpreters")
def test_dev_server_with_tls(start_server: Callable[..., Any], cli: Any) -> None:
    server = start_server("", "-dev-tls", "-dev-listen-address=127.0.0.1:0")
    ca_cert = server.expect_output("export BAO_CACERT='([^']+)'")[1]
    assert cli("status", BAO_ADDR=server.address, BAO_CACERT=ca_cert).returncode == 0
    assert server.stop() == 0
    assert not Path(ca_cert).parent.exists()


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('storage "raft" {\n  path = "DIR/data"\n  path2 =\n}\n', ":3: this is not valid HCL"),
        ('storage "raft" {\n  path = "DIR/data"\n}\n', 'there is no listener "tcp" block'),
        (
            'storage "raft" {\n  path = "DIR/data"\n}\nlistener "tcp" {\n'
            '  tls_cert_file = "DIR/server.hcl"\n  tls_key_file = "DIR/server.hcl"\n}\n',
            "cannot use tls_cert_file",
        ),
    ],
)
@pytest.mark.usefixtures("new_interpreters")
def test_bad_configuration_touches_nothing(tmp_path: Path, text: str, message: str) -> None:
    config = tmp_path / "server.hcl"
    config.write_text(text.replace("DIR", str(tmp_path)), encoding="utf-8")
    done = Cli()("server", "--config", str(config))
    assert done.returncode == 1
    assert done.stderr.startswith("Error: ")
    assert message in done.stderr
    assert done.stderr.count("\n") == 1
    assert list(tmp_path.iterdir()) == [config]


def test_port_in_use(start_server: Callable[..., Any], tmp_path: Path) -> None:
    """The running server keeps its pid_file."""
    pid_file = tmp_path / "pid"
    first = start_server(PLAIN + f'pid_file = "{pid_file}"\n')
    config = tmp_path / "second.hcl"
    text = PLAIN.replace("127.0.0.1:0", first.address.removeprefix("http://")) + f'pid_file = "{pid_file}"\n'
    config.write_text(text, encoding="utf-8")
    done = Cli()("server", "--config", str(config))
    assert done.returncode == 1
    assert pid_file.read_text() == f"{first.process.pid}\n"
    assert done.stderr.splitlines()[-1].startswith("Error: cannot listen on 127.0.0.1:")
