# SPDX-License-Identifier: Apache-2.0
"""Tests of server and client TLS contexts: trust, protocol versions and cipher suites."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl
from pathlib import Path
from typing import Any

import pytest
import uvloop

from holdfast.cli import client as cli
from holdfast.cli import dev
from holdfast.discovery import kubeconfig
from holdfast.http.listener import Listener
from holdfast.http.tls import server_context
from holdfast.remote.client import TlsMaterial
from tests.certificates import chain, issue, serving, shake_hands
from tests.unit.http.conftest import run_server


def test_an_intermediate_ca_alone_is_an_anchor(tmp_path: Path) -> None:
    root, middle, server = chain(tmp_path)
    stranger = issue(tmp_path, "stranger")
    for trusted in (root, middle, stranger):
        contexts = [
            TlsMaterial(ca=trusted.pem).context(),
            cli._tls(cli.Settings(ca_cert=str(trusted.cert)))["ssl_context"],
            kubeconfig._context(trusted.pem, "the CA"),
        ]
        for context in contexts:
            if trusted is middle:
                assert shake_hands(context, serving(server)).version() == "TLSv1.3"
            else:  # the server does not send the intermediate certificate
                with pytest.raises(ssl.SSLCertVerificationError):
                    shake_hands(context, serving(server))


def test_clients_of_an_intermediate_ca(tmp_path: Path) -> None:
    _, middle, server = chain(tmp_path)
    context = server_context(
        Listener(
            tls_cert_file=str(server.cert),
            tls_key_file=str(server.key),
            tls_client_ca_file=str(middle.cert),
            tls_require_and_verify_client_cert=True,
        )
    )
    client = TlsMaterial(ca=middle.pem).context()
    client.load_cert_chain(server.cert, server.key)
    assert shake_hands(client, context).version() == "TLSv1.3"


def test_the_dev_certificate_passes_strict_verification(tmp_path: Path) -> None:
    """Python verifies strictly by default since 3.13."""
    certificate, key = dev.certificate(tmp_path, "127.0.0.1")
    client = ssl.create_default_context(cafile=certificate)
    client.verify_flags |= ssl.VERIFY_X509_STRICT
    assert shake_hands(client, server_context(Listener(tls_cert_file=certificate, tls_key_file=key))).version()


def test_a_client_can_resume_its_session_repeatedly(tmp_path: Path) -> None:
    certificate, key = dev.certificate(tmp_path, "127.0.0.1")
    client = ssl.create_default_context(cafile=certificate)
    server = server_context(Listener(tls_cert_file=certificate, tls_key_file=key))
    session = None
    resumed = []
    for _ in range(3):
        connection = shake_hands(client, server, session)
        with pytest.raises(ssl.SSLWantReadError):
            connection.read()  # This takes the ticket.
        session = connection.session
        resumed.append(connection.session_reused)
    assert resumed == [False, True, True]


def _exchange(port: int, context: ssl.SSLContext | None, request: bytes) -> bytes:
    """Send `request` and return the bytes that the client receives."""
    with contextlib.ExitStack() as stack:
        stream = stack.enter_context(socket.create_connection(("127.0.0.1", port), timeout=5))
        if context is not None:
            stream = stack.enter_context(context.wrap_socket(stream, server_hostname="127.0.0.1"))
        stream.sendall(request)
        answer = b""
        while piece := stream.recv(4096):
            answer += piece
        return answer


@pytest.mark.parametrize("loop_factory", [asyncio.new_event_loop, uvloop.new_event_loop])
def test_a_client_learns_why_its_handshake_fails(tmp_path: Path, loop_factory: Any, caplog: Any) -> None:
    own = issue(tmp_path, "server")
    strict = Listener(
        address=("127.0.0.1", 0),
        tls_cert_file=str(own.cert),
        tls_key_file=str(own.key),
        tls_client_ca_file=str(own.cert),
        tls_require_and_verify_client_cert=True,
    )
    old = ssl.create_default_context(cafile=str(own.cert))
    old.maximum_version = ssl.TLSVersion.TLSv1_2
    without = ssl.create_default_context(cafile=str(own.cert))
    distrustful = ssl.create_default_context(cafile=str(issue(tmp_path, "other").cert))

    async def check() -> None:
        async with run_server(strict) as running:

            async def ask(context: ssl.SSLContext | None, request: bytes) -> bytes:
                return await asyncio.to_thread(_exchange, running.server.port, context, request)

            with pytest.raises(ssl.SSLError, match=r"(?i)alert.protocol.version"):
                await ask(old, b"")
            with pytest.raises(ssl.SSLError, match=r"(?i)certificate.required"):
                await ask(without, b"GET / HTTP/1.1\r\n\r\n")
            with pytest.raises(ssl.SSLCertVerificationError):
                await ask(distrustful, b"")
            answer = await ask(None, b"GET /v1/sys/health HTTP/1.1\r\nHost: t\r\n\r\n")
            assert answer.startswith(b"HTTP/1.0 400 ")
            assert answer.endswith(b"\r\n\r\nClient sent an HTTP request to an HTTPS server.\n")
            await ask(None, b"PUT /v1/sys/unseal HTTP/1.1\r\n\r\n")

    with asyncio.Runner(loop_factory=loop_factory) as runner:
        runner.run(check())
    lines = [record.getMessage() for record in caplog.records if "no TLS connection" in record.getMessage()]
    assert [line.partition("127.0.0.1: ")[2] for line in lines] == [
        (
            'it does not speak TLS 1.3; tls_min_version = "tls12" lets it in '
            "(in the inventory: holdfast_node_tls_min_version: tls12)"
        ),
        "it has sent no client certificate, which tls_require_and_verify_client_cert asks for",
        "tlsv1 alert unknown ca",
        "it speaks plain HTTP; its address must begin with https://",
    ]


@pytest.mark.parametrize(
    ("settings", "version", "suite"),
    [
        ({}, "TLSv1.3", None),
        ({"tls_min_version": "tls12", "tls_max_version": "tls12"}, "TLSv1.2", None),
        (
            {"tls_min_version": "tls12", "tls_max_version": "tls12", "tls_cipher_suites": "ECDHE-ECDSA-AES128-SHA256"},
            "TLSv1.2",
            "ECDHE-ECDSA-AES128-SHA256",
        ),
    ],
)
def test_versions_and_suites(tmp_path: Path, settings: dict[str, Any], version: str, suite: str | None) -> None:
    server = issue(tmp_path, "server")
    context = server_context(Listener(tls_cert_file=str(server.cert), tls_key_file=str(server.key), **settings))
    client = ssl.create_default_context(cafile=str(server.cert))
    client.set_ciphers("ALL")
    found = shake_hands(client, context)
    assert found.version() == version
    assert suite is None or (found.cipher() or ("",))[0] == suite
