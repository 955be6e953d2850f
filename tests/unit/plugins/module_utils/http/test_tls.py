# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that only the options determine the trusted CAs and the client certificate.

They must be validated early.
"""

from __future__ import annotations

import datetime
import importlib.util
import pathlib
import socket
import socketserver
import ssl
import subprocess
import threading
import typing as t

import pytest
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    PrivateFormat,
    load_pem_private_key,
)

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError, Unreachable, Untrusted
from ansible_collections.holdfast.raft.plugins.module_utils._host.pki import certificate as pki_certificate
from ansible_collections.holdfast.raft.plugins.module_utils._http import tls as api_tls
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client, Settings
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab, make_tls

BUNDLES = ("REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE")


def answers(url: str, **options: t.Any) -> bool:
    return Client(url, Settings(timeout=5, **options)).get("sys/seal-status").status == 200


@pytest.fixture
def elsewhere(tmp_path: pathlib.Path) -> str:
    """Return the path of an unrelated CA."""
    return str(make_tls(tmp_path) / "ca.pem")


@pytest.mark.parametrize("name", BUNDLES)
def test_the_environment_does_not_affect_trusted_cas(
    lab: Lab, elsewhere: str, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    node, own = lab.node("n1"), str(lab.tls / "ca.pem")
    monkeypatch.setenv(name, elsewhere)
    assert answers(node.url, use_proxy=True, ca_cert=own)
    assert answers(node.url, use_proxy=True, validate_certs=False)
    monkeypatch.setenv(name, own)
    heard = len(node.requests)
    for options in ({"ca_cert": elsewhere}, {}):
        with pytest.raises(Untrusted, match="no TLS connection"):
            answers(node.url, use_proxy=True, token="s.x", **options)
    assert len(node.requests) == heard


def test_a_proxy_from_the_environment_is_used_only_on_request(
    lab: Lab, elsewhere: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """TLS is verified through the proxy as on any other connection."""
    asked: list[bytes] = []

    class Tunnel(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            asked.append(self.rfile.readline().split()[1])
            while self.rfile.readline().strip():
                pass
            host, port = asked[-1].decode().split(":")
            with socket.create_connection((host, int(port)), timeout=5) as other:
                self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
                back = threading.Thread(target=_pump, args=(other, self.connection), daemon=True)
                back.start()
                _pump(self.connection, other)
                back.join(5)

    for name in ("HTTPS_PROXY", "https_proxy", "NO_PROXY", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
    node = lab.node("n1")
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Tunnel) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.02}, daemon=True).start()
        monkeypatch.setenv("https_proxy", f"http://127.0.0.1:{server.server_address[1]}")
        assert answers(node.url, ca_cert=str(lab.tls / "ca.pem"))
        assert asked == []
        assert answers(node.url, ca_cert=str(lab.tls / "ca.pem"), use_proxy=True)
        with pytest.raises(Unreachable):
            answers(node.url, ca_cert=elsewhere, use_proxy=True)
        assert set(asked) == {node.url.partition("//")[2].encode()}
        server.shutdown()


def _pump(source: socket.socket, target: socket.socket) -> None:
    try:
        while data := source.recv(1 << 16):
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)
    except OSError:
        pass


def test_the_system_cas_are_trusted_by_default(lab: Lab, elsewhere: str, monkeypatch: pytest.MonkeyPatch) -> None:
    node = lab.node("n1")
    monkeypatch.setenv("SSL_CERT_FILE", str(lab.tls / "ca.pem"))
    assert answers(node.url)
    with pytest.raises(Untrusted):
        answers(node.url, ca_cert=elsewhere)


def test_bundled_cas_are_used_when_the_system_has_none(
    lab: Lab, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Small containers may have no CAs. The bundle of `requests` applies then."""
    (tmp_path / "empty").mkdir()
    monkeypatch.setenv("SSL_CERT_DIR", str(tmp_path / "empty"))
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "none"))
    monkeypatch.setattr("requests.utils.DEFAULT_CA_BUNDLE_PATH", str(lab.tls / "ca.pem"))
    assert answers(lab.node("n1").url)


def test_a_ca_directory_needs_hashed_names(lab: Lab, tmp_path: pathlib.Path) -> None:
    node = lab.node("n1")
    content = (lab.tls / "ca.pem").read_text()
    (tmp_path / "ca.pem").write_text(content)
    with pytest.raises(RaftError, match=r"ca_path: .*run: openssl rehash"):
        answers(node.url, ca_path=str(tmp_path))
    (tmp_path / "00000000.0").write_text(content)
    with pytest.raises(Untrusted):  # The file has the hash of another subject.
        answers(node.url, ca_path=str(tmp_path))


@pytest.fixture
def files(tls: pathlib.Path, tmp_path: pathlib.Path) -> pathlib.Path:
    place = pki_certificate.CertificatePaths(
        *(str(path) for path in (tmp_path / "cert", tmp_path / "key", tls / "ca.pem", tls / "ca.key"))
    )
    pki_certificate.issue(
        place, pki_certificate.CertificateSpec("client", "ann", (), 30, 1), datetime.datetime.now(datetime.timezone.utc)
    )
    certificate, key = (tmp_path / "cert").read_text(), (tmp_path / "key").read_bytes()
    encrypted = load_pem_private_key(key, None).private_bytes(
        Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(b"x")
    )
    (tmp_path / "both").write_text(certificate + key.decode())
    (tmp_path / "encrypted").write_bytes(encrypted)
    (tmp_path / "both-encrypted").write_text(certificate + encrypted.decode())
    (tmp_path / "other").write_bytes((tls / "named.key").read_bytes())
    (tmp_path / "empty").write_text("")
    (tmp_path / "der").write_bytes(b"\x30\x82\x01\x02abc")
    return tmp_path


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"ca_cert": "empty"}, "ca_cert: .*/empty holds no CA certificates in PEM"),
        ({"ca_cert": "der"}, "ca_cert: .*/der holds no CA certificates in PEM"),
        ({"ca_cert": "none"}, "ca_cert: .*/none does not exist on the host"),
        ({"client_cert": "both-encrypted"}, "client_cert: .*/both-encrypted holds an encrypted key"),
        ({"client_cert": "cert", "client_key": "encrypted"}, "client_key: .*/encrypted holds an encrypted key"),
        ({"client_cert": "cert", "client_key": "other"}, "client_key: .*/other holds the key of another certificate"),
        ({"client_cert": "cert", "client_key": "empty"}, "client_key: .*/empty holds no private key"),
        ({"client_cert": "cert"}, "client_cert: .*/cert holds no private key in PEM; name the key's file"),
        ({"client_cert": "der", "client_key": "key"}, "client_cert: .*/der holds no certificate"),
        ({"client_cert": "key"}, "client_cert: .*/key holds no certificate"),
        ({"client_cert": "cert", "client_key": "none"}, "client_key: .*/none does not exist on the host"),
    ],
)
def test_unusable_tls_files_fail_immediately(files: pathlib.Path, options: dict[str, str], text: str) -> None:
    """Retrying cannot help, so the error is not Unreachable. The client never prompts for a passphrase."""
    given = {name: str(files / file) for name, file in options.items()}
    with pytest.raises(RaftError, match=text) as caught:
        Client("https://127.0.0.1:1", Settings(**given))  # type: ignore[arg-type]
    assert not isinstance(caught.value, Unreachable)


def test_an_unreadable_file_is_reported(files: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(api_tls.os, "access", lambda path, mode: False)
    with pytest.raises(RaftError, match=r"ca_cert: .*/cert cannot be read by the user"):
        Client("https://127.0.0.1:1", Settings(ca_cert=str(files / "cert")))


def test_the_client_certificate_is_presented(lab: Lab, files: pathlib.Path) -> None:
    node, ca = lab.node("n1", mutual=True), str(lab.tls / "ca.pem")
    with pytest.raises(Unreachable):
        answers(node.url, ca_cert=ca)
    for options in ({"client_cert": "both"}, {"client_cert": "cert", "client_key": "key"}):
        given = {name: str(files / file) for name, file in options.items()}
        assert answers(node.url, ca_cert=ca, **given)
        assert answers(node.url, validate_certs=False, **given)


def test_partial_chains_work_before_python_3_10(monkeypatch: pytest.MonkeyPatch) -> None:
    """These versions lack the flag's constant, and Enterprise Linux 9 ships one of them."""
    named = api_tls.PARTIAL_CHAIN
    monkeypatch.delattr(ssl, "VERIFY_X509_PARTIAL_CHAIN")
    spec = importlib.util.spec_from_file_location(api_tls.__name__, api_tls.__file__)
    older = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(older)
    assert named == older.PARTIAL_CHAIN


def test_a_certificate_need_not_pass_strict_verification(
    lab: Lab, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A plain `openssl req -x509` makes a CA without a key usage, which Python refuses by default since 3.13."""
    create = "openssl req -x509 -nodes -newkey ed25519"
    for options in (
        "-subj /CN=ca -keyout ca.key -out ca.pem",
        "-subj /CN=n1 -keyout server.key -out server.pem -CA ca.pem -CAkey ca.key -addext subjectAltName=IP:127.0.0.1",
    ):
        subprocess.run(f"{create} {options}".split(), cwd=tmp_path, check=True, capture_output=True)
    strict_context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    strict_context.verify_flags |= ssl.VERIFY_X509_STRICT
    monkeypatch.setattr("urllib3.util.ssl_.create_urllib3_context", lambda **options: strict_context)
    lab.tls = tmp_path
    assert answers(lab.node("n1").url, ca_cert=str(tmp_path / "ca.pem"))
