# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the API client over real sockets and TLS."""

from __future__ import annotations

import dataclasses
import io
import pathlib
import socket
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import (
    ApiError,
    Forbidden,
    NotFound,
    OutcomeUnknown,
    RaftError,
    Sealed,
    Unreachable,
    Untrusted,
    _one_line,
)
from ansible_collections.holdfast.raft.plugins.module_utils._http import client as api_client
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client, Settings, _decode
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab
from ansible_collections.holdfast.raft.tests.unit.plugins.http_stub import HttpStub, Request


def settings(lab: Lab, **extra: object) -> Settings:
    return dataclasses.replace(Settings(ca_cert=str(lab.tls / "ca.pem"), timeout=5), **extra)  # type: ignore[arg-type]


def test_get_returns_the_response_body(lab: Lab) -> None:
    node = lab.node("n1")
    answer = Client(node.url, settings(lab)).get("sys/seal-status")
    assert answer.body["initialized"] is False
    assert answer.data == answer.body


def test_data_is_unwrapped_from_its_envelope(lab: Lab) -> None:
    cluster = lab.cluster("n1")
    client = Client(lab.nodes["n1"].url, settings(lab, token=cluster.token))
    assert client.get("sys/storage/raft/configuration").data["config"]["servers"][0]["node_id"] == "n1"


def test_errors_by_status(lab: Lab) -> None:
    node = lab.node("n1")
    client = Client(node.url, settings(lab))
    with pytest.raises(Sealed, match="Vault is sealed"):
        client.get("sys/storage/raft/configuration")
    cluster = lab.cluster("n2")
    client = Client(lab.nodes["n2"].url, settings(lab, token="wrong-secret"))
    with pytest.raises(Forbidden, match="permission denied") as caught:
        client.get("sys/mounts")
    assert caught.value.details["status"] == 403
    assert "wrong-secret" not in str(caught.value.__dict__)
    with pytest.raises(NotFound, match="unsupported path"):
        Client(lab.nodes["n2"].url, settings(lab, token=cluster.token)).get("sys/nothing")


def test_tls_is_checked(lab: Lab) -> None:
    node = lab.node("n1")
    with pytest.raises(Unreachable, match=r"no TLS connection.*certificate"):
        Client(node.url, Settings(timeout=5)).get("sys/seal-status")
    with pytest.raises(RaftError, match=r"/no/such/ca\.pem does not exist"):
        Client(node.url, Settings(ca_cert="/no/such/ca.pem", timeout=5)).get("sys/seal-status")
    assert Client(node.url, Settings(validate_certs=False, timeout=5)).get("sys/seal-status").status == 200


def test_a_non_root_certificate_can_be_a_trust_anchor(lab: Lab, tmp_path: pathlib.Path) -> None:
    end = "-----END CERTIFICATE-----\n"
    (tmp_path / "anchor.pem").write_text((lab.tls / "server.pem").read_text().partition(end)[0] + end)
    client = Client(lab.node("n1").url, settings(lab, ca_cert=str(tmp_path / "anchor.pem")))
    assert client.get("sys/seal-status").status == 200
    with pytest.raises(Unreachable, match="no TLS connection"):
        Client(lab.node("n2", certificate="named").url, client.settings).get("sys/seal-status")


def test_tls_server_name(lab: Lab) -> None:
    node = lab.node("n1", certificate="named")
    with pytest.raises(Unreachable, match="no TLS connection"):
        Client(node.url, settings(lab)).get("sys/seal-status")
    assert Client(node.url, settings(lab, tls_server_name="holdfast.test")).get("sys/seal-status").status == 200
    with pytest.raises(Untrusted, match="no TLS connection"):
        Client(node.url, settings(lab, tls_server_name="other.test")).get("sys/seal-status")


def test_a_refused_connection_is_reported_readably(lab: Lab) -> None:
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
        with pytest.raises(
            Unreachable, match=rf"no connection to https://127.0.0.1:{port}/v1/sys/init: .*refused"
        ) as caught:
            Client(f"https://127.0.0.1:{port}", settings(lab)).get("sys/init")
    assert "object at 0x" not in str(caught.value)


@pytest.mark.parametrize(
    "url",
    [
        *("10.0.0.1:8200", "ftp://host:8200", "https://", "", "https://[::1:8200"),
        *("https://vault1..example.com", "https://.example.com:8200", f"https://{'a' * 64}.example:8200"),
    ],
)
def test_an_invalid_address_is_refused(url: str, lab: Lab) -> None:
    with pytest.raises(Unreachable, match="is not an API address"):
        Client(url, settings(lab))


def test_a_host_name_that_the_transport_rejects_is_unreachable(lab: Lab) -> None:
    """One of the names is too long only after it is encoded."""
    for host in ("\u00fc" * 62 + ".example", "*.example", "localhost."):
        with pytest.raises(Unreachable):
            Client(f"https://{host}:1", settings(lab)).get("sys/init")


def test_a_password_in_an_address_is_never_shown(lab: Lab) -> None:
    with pytest.raises(Unreachable, match="must not contain a user name or password") as caught:
        Client("https://root:secret@host:8200", settings(lab))
    assert "secret" not in str(caught.value)


def test_a_lost_response_raises_outcome_unknown(lab: Lab) -> None:
    node = lab.node("n1")
    node.drop_init_answer = True
    with pytest.raises(OutcomeUnknown):
        Client(node.url, settings(lab)).put_raw("sys/init", {"secret_shares": 1, "secret_threshold": 1})


def test_a_rate_limit_is_waited_out(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """The client retries until the deadline and resends the whole body."""
    cluster = lab.cluster("n1")
    node, bodies = lab.nodes["n1"], list[bytes]()

    def answer(method: str, path: str, token: str, raw: bytes, real: t.Any = node.answer) -> t.Any:
        bodies.append(raw)
        return (429, ["rate limit quota exceeded"]) if len(bodies) % 3 else real(method, path, token, raw)

    monkeypatch.setattr(node, "answer", answer)
    monkeypatch.setattr(api_client, "_pause", lambda asked: 0.01)
    client = Client(node.url, settings(lab, token=cluster.token))
    assert client.get("sys/mounts").status == 200
    with pytest.raises(ApiError, match="failed to decompress"):
        client.upload("sys/storage/raft/snapshot", io.BytesIO(b"no snapshot"))
    assert bodies[3:] == [b"no snapshot"] * 3
    with pytest.raises(ApiError, match="429: rate limit quota exceeded"):
        Client(node.url, settings(lab, token=cluster.token, deadline=0.0)).get("sys/mounts")


@pytest.mark.parametrize(("asked", "pause"), [("", 1), ("7", 7), ("0", 0.1), ("Fri, 25 Dec 2026 10:00:00 GMT", 1)])
def test_the_rate_limit_delay_is_parsed(asked: str, pause: float) -> None:
    assert api_client._pause(asked) == pause


def test_redirects_are_followed_with_token_and_body(lab: Lab) -> None:
    cluster = lab.cluster("n1", "n2")
    client = Client(lab.nodes["n2"].url, settings(lab, token=cluster.token))
    out = io.BytesIO()
    client.download("sys/storage/raft/snapshot", out.write)
    assert out.getvalue()[:2] == b"\x1f\x8b"
    stream = io.BytesIO(b"skipped" + out.getvalue())
    stream.seek(7)
    assert client.upload("sys/storage/raft/snapshot", stream).status == 204
    assert lab.nodes["n1"].requests.count(("POST", "sys/storage/raft/snapshot")) == 1


def test_redirect_loops_and_redirects_to_http_are_refused(lab: Lab) -> None:
    one, two = lab.node("n1"), lab.node("n2")
    one.redirect_to, two.redirect_to = two.url, one.url
    with pytest.raises(Unreachable, match="redirects more than 3 times"):
        Client(one.url, settings(lab)).get("sys/init")
    one.redirect_to = "http://127.0.0.1:1"
    with pytest.raises(Unreachable, match="never sent over plain http"):
        Client(one.url, settings(lab)).get("sys/init")


def test_a_truncated_download_fails_or_is_detectably_short(lab: Lab, tmp_path: pathlib.Path) -> None:
    cluster = lab.cluster("n1")
    lab.nodes["n1"].cut_download = True
    whole = len(cluster.state)
    out = io.BytesIO()
    Client(lab.nodes["n1"].url, settings(lab, token=cluster.token)).download("sys/storage/raft/snapshot", out.write)
    # The transport cannot detect this, but the archive check does (test_raft_snapshot).
    assert len(out.getvalue()) > whole / 4


def test_the_token_is_not_shown() -> None:
    assert "s.secret" not in repr(Settings(token="s.secret"))


def test_only_json_objects_are_decoded() -> None:
    assert _decode(b"") == {}
    assert _decode(b'{"errors": ["a"]}\n{"errors": ["b"]}') == {"errors": ["a"]}
    assert _decode(b"<html>") is None
    assert _decode(b"[1]") is None
    assert _one_line("1 error occurred:\n\t* permission denied\n\n") == "permission denied"
    assert _one_line("plain") == "plain"


def test_a_response_that_is_not_json_is_an_error(lab: Lab) -> None:
    cluster = lab.cluster("n1")
    client = Client(lab.nodes["n1"].url, settings(lab, token=cluster.token))
    with pytest.raises(ApiError, match="not a JSON object"):
        client.get("sys/storage/raft/snapshot")


def test_clients_share_a_connection_only_if_they_verify_alike(lab: Lab) -> None:
    url, trusting = lab.node("n1").url, settings(lab)
    assert Client(url, trusting).get("sys/seal-status").status == 200
    assert dataclasses.replace(trusting, timeout=1, token="other").session(url) is trusting.session(url)
    for stricter in ({"ca_cert": None}, {"tls_server_name": "other.example"}):
        with pytest.raises(Untrusted):
            Client(url, dataclasses.replace(trusting, **stricter)).get("sys/seal-status")


def test_a_server_without_tls_gets_a_remedy(monkeypatch: pytest.MonkeyPatch) -> None:
    def reject(request: Request) -> None:
        request.connection.recv(65536)
        request.wfile.write(b"HTTP/1.1 400 Bad Request\r\n\r\n")

    monkeypatch.setattr(Request, "handle", reject)
    with HttpStub(None) as server, pytest.raises(Unreachable, match="without TLS: set holdfast_node_tls_cert_src"):
        Client(server.url.replace("http:", "https:"), Settings(timeout=5)).get("sys/seal-status")


def test_an_upload_may_pause_for_longer_than_a_connection_may_take(monkeypatch: pytest.MonkeyPatch) -> None:
    """On a slow link, a write waits until a large part of the socket's buffer is free."""
    timeouts = []
    sendall = socket.socket.sendall

    def record_timeout(connection: socket.socket, data: bytes) -> None:
        if data == b"snapshot":
            timeouts.append(connection.gettimeout())
        sendall(connection, data)

    monkeypatch.setattr(socket.socket, "sendall", record_timeout)
    with HttpStub(lambda _request: (204, b"", {})) as server:
        client = Client(server.url, Settings(user_urls=(server.url,)))
        client.upload("sys/storage/raft/snapshot", io.BytesIO(b"snapshot"))
    assert timeouts == [60]
