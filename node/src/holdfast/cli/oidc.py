# SPDX-License-Identifier: Apache-2.0
"""The browser login of `holdfast login -method=oidc`, which receives the provider's redirect on loopback."""

from __future__ import annotations

import secrets
import threading
import webbrowser
from collections.abc import Mapping
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl, urlsplit

import click

from holdfast.auth.jwt.provider import reason
from holdfast.cli.client import Client, ClientError

_CALLBACK = "/oidc/callback"
_TIMEOUT_S = 120
KEYS = ("role", "mount", "listenaddress", "port", "callbackmethod", "callbackhost", "callbackport", "skip_browser")


def log_in(client: Client, path: str, given: Mapping[str, str]) -> dict[str, Any]:
    """Have the user sign in at the provider, and return the login response. Raise ClickException on failure."""
    port, nonce = given.get("port", "8250"), secrets.token_urlsafe()
    host = f"{given.get('callbackhost', 'localhost')}:{given.get('callbackport', port)}"
    redirect = f"{given.get('callbackmethod', 'http')}://{host}{_CALLBACK}"
    begin = {"role": given.get("role", ""), "redirect_uri": redirect, "client_nonce": nonce}
    url = client.with_settings(wrap_ttl="").send("PUT", f"auth/{path}/oidc/auth_url", begin)["data"]["auth_url"]
    if not url:
        raise ClientError(f"the role does not allow this login: add {redirect} to its allowed_redirect_uris")
    state = dict(parse_qsl(urlsplit(url).query)).get("state")
    outcome: list[dict[str, Any] | ClientError] = []
    done = threading.Event()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            query = dict(parse_qsl(urlsplit(self.path).query))
            if urlsplit(self.path).path != _CALLBACK or query.get("state") != state:
                self._say(404, "This is not the login that the command is waiting for.")
                return
            try:
                if "error" in query:
                    raise ClientError(f"the provider has refused the login: {reason(query)}")
                sent = {"state": state, "code": query.get("code", ""), "client_nonce": nonce}
                outcome.append(client.read(f"auth/{path}/oidc/callback", sent))
                self._say(200, "You are signed in. You can close this window.")
            except ClientError as error:
                outcome.append(error)
                self._say(400, "The login has failed. The terminal shows why.")
            finally:
                done.set()

        def _say(self, status: int, text: str) -> None:
            self.send_response(status)
            self.send_header("Content-Type", "text/plain; charset=utf-8")
            self.end_headers()
            self.wfile.write(text.encode())

        def log_message(self, *_: Any) -> None:
            """Log nothing, because the request has the authorization code."""

    try:
        server = ThreadingHTTPServer((given.get("listenaddress", "localhost"), int(port)), Handler)
    except (OSError, ValueError, OverflowError) as error:
        raise click.ClickException(f"cannot listen on port {port} ({error}); choose another with port=NUMBER") from None
    with server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        click.echo(f"Complete the login at your provider:\n\n    {url}\n\nWaiting for it to end...", err=True)
        if given.get("skip_browser", "").lower() not in ("true", "1") and url.startswith(("https://", "http://")):
            threading.Thread(target=webbrowser.open, args=(url,), daemon=True).start()
        done.wait(_TIMEOUT_S)
        server.shutdown()
    if not outcome:
        raise click.ClickException(f"nobody signed in within {_TIMEOUT_S} seconds; run the command again")
    if isinstance(outcome[0], ClientError):
        raise outcome[0]
    return outcome[0]
