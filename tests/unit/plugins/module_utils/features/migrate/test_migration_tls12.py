# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the warning about a move that locks out clients with TLS 1.2."""

from __future__ import annotations

import datetime
import ssl

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate import tls12
from ansible_collections.holdfast.raft.plugins.module_utils._host.pki import certificate as pki_certificate
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client, Settings
from ansible_collections.holdfast.raft.tests.unit.plugins.http_stub import HttpStub, server_context


@pytest.mark.parametrize("mutual", [False, True])
@pytest.mark.parametrize(("minimum", "admits"), [(ssl.TLSVersion.TLSv1_2, True), (ssl.TLSVersion.TLSv1_3, False)])
def test_a_new_handshake_decides(tls, tmp_path, mutual, minimum, admits):
    certificate, key = str(tmp_path / "client.pem"), str(tmp_path / "client.key")
    pki_certificate.issue(
        pki_certificate.CertificatePaths(certificate, key, str(tls / "ca.pem"), str(tls / "ca.key")),
        pki_certificate.CertificateSpec("client", "operator", (), 30, 1),
        datetime.datetime.now(datetime.timezone.utc),
    )
    context = server_context.__wrapped__(tls, mutual=mutual)  # Other tests share the cached one.
    context.minimum_version = minimum
    sent_tokens = []

    def respond(request):
        sent_tokens.append(request.headers.get("X-Vault-Token"))
        return 200, {}, {}

    with HttpStub(respond, context) as server:
        settings = Settings(
            token="secret",
            ca_cert=str(tls / "ca.pem"),
            client_cert=certificate,
            client_key=key,
            user_urls=(server.url,),
        )
        Client(server.url, settings).get("sys/seal-status")  # This leaves a connection with TLS 1.3 open.
        assert tls12.probe(settings) == {server.url: admits}
    assert not any(sent_tokens[1:])


def test_a_stopped_server_is_unknown_and_a_plain_one_is_left_out(tls):
    stopped = HttpStub(None, server_context(tls))
    stopped.stop()
    with HttpStub(None) as plain:
        assert tls12.probe(Settings(user_urls=(stopped.url, plain.url))) == {stopped.url: None}


@pytest.mark.parametrize(
    ("old", "new", "levels"),
    [
        ([True], [False], ["refusal"]),
        ([False, None, True], [True, False], ["refusal"]),
        ([True], [True], []),
        ([False], [False], []),
        ([False], [None], []),
        ([None], [True], []),
        ([], [False], []),
        ([True], [], []),
        ([None], [False], ["note"]),
        ([True], [True, None], ["note"]),
    ],
)
def test_only_a_possible_loss_is_reported(old, new, levels):
    admissions = (
        {f"old{number}": admits for number, admits in enumerate(old)},
        {f"new{number}": admits for number, admits in enumerate(new)},
    )
    lines = tls12.notes(*admissions)
    if refusal := tls12.refusal(*admissions):
        lines.append(f"refusal: {refusal}")
    assert [line.partition(":")[0] for line in lines] == levels
    assert all("holdfast_node_tls_min_version: tls12" in line for line in lines)
