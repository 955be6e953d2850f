# SPDX-License-Identifier: Apache-2.0
"""The listener of `holdfast login -method=oidc`, with a fake server and a fake browser."""

from __future__ import annotations

import contextlib
import http.client
import socket
import webbrowser
from collections.abc import Callable
from typing import Any

import click
import pytest

from holdfast.cli import oidc
from holdfast.cli.client import ClientError
from tests.ports import free_ports


class FakeClient:
    """A client that records its requests in `sent`."""

    def __init__(self, auth_url: str = "https://login.test/auth?state=mine") -> None:
        self._auth_url = auth_url
        self.sent: list[dict[str, str]] = []

    def with_settings(self, **_: Any) -> FakeClient:
        return self

    def send(self, method: str, path: str, body: dict[str, str]) -> Any:
        self.sent.append(body)
        return {"data": {"auth_url": self._auth_url}}

    def read(self, path: str, query: dict[str, str]) -> Any:
        self.sent.append(query)
        return {"auth": {"client_token": "token"}}


@pytest.fixture
def log_in(monkeypatch: pytest.MonkeyPatch) -> Callable[..., Any]:
    """Return a function that logs in while a browser makes these requests to the listener."""

    def run(client: Any, *targets: str, port: int = 0) -> Any:
        port = port or free_ports(1)[0]

        def browse(_: str) -> None:
            for target in targets:
                with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
                    connection.request("GET", target)
                    connection.getresponse().read()

        monkeypatch.setattr(webbrowser, "open", browse)
        return oidc.log_in(client, "oidc", {"listenaddress": "127.0.0.1", "port": str(port)})

    return run


def test_only_the_redirect_of_this_login_is_passed_on(log_in: Any, capsys: pytest.CaptureFixture[str]) -> None:
    client = FakeClient()
    strays = "/favicon.ico", "/oidc/callback?state=other&code=stray", "/oidc/callback?error=stray"
    assert log_in(client, *strays, "/oidc/callback?state=mine&code=planted")["auth"]["client_token"] == "token"
    assert client.sent[1:] == [{"state": "mine", "code": "planted", "client_nonce": client.sent[0]["client_nonce"]}]
    assert "planted" not in "".join(capsys.readouterr())


def test_failures_name_their_cause(log_in: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(ClientError, match="access_denied"):
        log_in(FakeClient(), "/oidc/callback?state=mine&error=access_denied")
    with pytest.raises(ClientError, match="allowed_redirect_uris"):
        log_in(FakeClient(""))
    with socket.create_server(("127.0.0.1", 0)) as taken, pytest.raises(click.ClickException, match="port=NUMBER"):
        log_in(FakeClient(), port=taken.getsockname()[1])
    monkeypatch.setattr(oidc, "_TIMEOUT_S", 0)
    with pytest.raises(click.ClickException, match="nobody signed in"):
        log_in(FakeClient())
