# SPDX-License-Identifier: GPL-3.0-or-later
"""A proxy on 127.0.0.1 that records the requests to a server, with their responses."""

from __future__ import annotations

import json
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any
from urllib.parse import unquote

from replay import ROOT_TOKEN, Exchange
from servers import Server

HEADERS = ("X-Vault-Token", "X-Vault-Wrap-TTL", "Content-Type")
RESPONSE_FIELDS = ("data", "auth", "wrap_info", "lease_duration", "renewable")


class RecordingProxy(HTTPServer):
    """A proxy for `target`. Each recorded exchange gets the current `title`."""

    target: Server

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.title = ""
        self.exchanges: list[Exchange] = []


class _Handler(BaseHTTPRequestHandler):
    server: RecordingProxy

    def forward(self) -> None:
        target = self.server.target
        path = unquote(self.path.removeprefix("/v1/"))
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        headers = {name: self.headers[name] for name in HEADERS if name in self.headers}
        response = target.ask(self.command, path, body or None, token="", headers=headers)
        exchange = {
            "title": self.server.title,
            "method": self.command,
            "path": path,
            "headers": headers,
            "body": json.loads(body) if body else None,
            "status": response.status,
            "response": {name: value for name, value in response.json.items() if name in RESPONSE_FIELDS},
            "messages": response.json.get("errors") or response.json.get("warnings"),
        }
        self.server.exchanges.append(json.loads(json.dumps(exchange).replace(target.token, ROOT_TOKEN)))
        self.send_response(response.status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(response.body)))
        self.end_headers()
        self.wfile.write(response.body)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = do_LIST = forward

    def log_message(self, *_arguments: Any) -> None:
        """Log nothing."""
