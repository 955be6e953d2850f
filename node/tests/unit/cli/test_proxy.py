# SPDX-License-Identifier: Apache-2.0
"""Tests of how the CLI chooses and uses an HTTP proxy."""

from __future__ import annotations

import pytest

from holdfast.cli.client import Client, ClientError, Settings
from holdfast.cli.proxy import proxy_for
from tests.threaded_stub import Reply, Request, ThreadedStub

HTTP, HTTPS = "http://vault.example:8200", "https://vault.example:8200"


@pytest.mark.parametrize(("url", "environ", "proxy"), [
    (HTTP, {}, ""),
    (HTTP, {"HTTP_PROXY": "http://p:1", "HTTPS_PROXY": "http://q:1"}, "http://p:1"),
    (HTTP, {"http_proxy": "p:1"}, "http://p:1"),
    (HTTPS, {"HTTP_PROXY": "p:1"}, ""),
    (HTTPS, {"HTTP_PROXY": "p:1", "https_proxy": "https://q:1"}, "https://q:1"),
    (HTTPS, {"VAULT_HTTP_PROXY": "p:1", "HTTPS_PROXY": "q:1", "NO_PROXY": "*"}, "http://p:1"),
    (HTTPS, {"VAULT_PROXY_ADDR": "r:1", "BAO_HTTP_PROXY": "p:1"}, "http://r:1"),
    ("http://127.0.0.1:8200", {"HTTP_PROXY": "p:1"}, ""),
    ("http://localhost:8200", {"HTTP_PROXY": "p:1"}, ""),
    ("http://127.0.0.1:8200", {"VAULT_HTTP_PROXY": "p:1"}, "http://p:1"),
])  # fmt: skip
def test_the_proxy_is_chosen_from_the_environment(url: str, environ: dict[str, str], proxy: str) -> None:
    assert proxy_for(url, environ) == proxy


@pytest.mark.parametrize(
    ("host", "exceptions", "direct"),
    [
        ("vault.example", "other, example", True),
        ("vault.example", "vault.example:8200", True),
        ("vault.example", "ample", False),
        ("vault.example", "vault.example:443", False),
        ("vault.example", ".vault.example", True),
        ("vault.example", "other,*", True),
        ("vault.example", "*.example", True),
        ("10.1.2.3", "10.0.0.0/8", True),
        ("10.1.2.3", "192.168.0.0/16,10.1.2.4", False),
        ("10.1.2.3", "10.1.2.3:8200", True),
        ("[fd00::1]", "fd00::/8", True),
        ("[fd00::1]", "[fd00::1]:8200", True),
        ("[::1]", "", True),
        ("[fd00::1]", "[fd00::1]", True),
        ("a.b", "10.0.0.0/8", False),
    ],
)
def test_no_proxy(host: str, exceptions: str, direct: bool) -> None:
    environ = {"HTTP_PROXY": "http://p:1", "no_proxy": exceptions}
    assert proxy_for(f"http://{host}:8200", environ) == ("" if direct else "http://p:1")


def test_requests_go_through_the_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    requests = []

    def respond(request: Request) -> Reply:
        requests.append((request.command, request.path, request.headers["Proxy-Authorization"]))
        return (502, b"", {}) if request.command == "CONNECT" else (200, b'{"sealed": false}', {})

    with ThreadedStub(respond) as proxy:
        monkeypatch.setenv("VAULT_HTTP_PROXY", f"http://me:pl%40nted@127.0.0.1:{proxy.server_port}")
        assert Client(Settings(address=HTTP)).get("sys/seal-status") == {"sealed": False}
        with pytest.raises(ClientError, match=f"cannot reach {HTTPS} through the proxy {proxy.address}") as caught:
            Client(Settings(address=HTTPS)).get("sys/seal-status")
    assert "nted" not in str(caught.value)
    credentials = "Basic bWU6cGxAbnRlZA=="
    assert requests == [
        ("GET", f"{HTTP}/v1/sys/seal-status", credentials),
        ("CONNECT", "vault.example:8200", credentials),
    ]


def test_an_unsupported_proxy_is_refused_without_leaking_its_password(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("VAULT_HTTP_PROXY", "socks5://me:planted@127.0.0.1:1")
    with pytest.raises(ClientError, match="is not a usable proxy") as caught:
        Client(Settings(address=HTTP)).get("sys/seal-status")
    assert "planted" not in str(caught.value)
