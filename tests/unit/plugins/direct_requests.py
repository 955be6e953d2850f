# SPDX-License-Identifier: GPL-3.0-or-later
"""Requests to fake servers without TLS and HTTP, which would take most of the time of a module's test."""

from __future__ import annotations

import functools
import io
from urllib.parse import urlsplit

import requests

from ansible_collections.holdfast.raft.plugins.module_utils._http import client

REAL_SESSION = client._session


def open_session(lab, settings):
    """Return a session for the API client. Any unusual setting of the connection gets a real one."""
    unusual = [settings.ca_path, settings.client_cert, settings.client_key, settings.tls_server_name, settings.proxy]
    if any(unusual) or client.has_routes() or settings.ca_cert != str(lab.tls / "ca.pem"):
        return REAL_SESSION(settings)
    return DirectSession(lab, settings)


class DirectSession:
    """A session that calls a fake server's handler if a connection to that server would succeed."""

    def __init__(self, lab, settings):
        self._lab = lab
        self._settings = settings

    @functools.cached_property
    def _real_session(self):
        return REAL_SESSION(self._settings)

    def get(self, url, **options):
        return self.request("GET", url, **options)

    def request(self, method, url, headers, data=None, **options):
        nodes = [node for node in self._lab.nodes.values() if url.startswith(f"{node.url}/") and node.is_direct]
        if not nodes:
            return self._real_session.request(method, url, headers=headers, data=data, **options)
        content = data.read() if hasattr(data, "read") else data or b""
        status, body, response_headers = nodes[0].respond(method, urlsplit(url).path, headers, content)
        if not status:
            raise requests.ConnectionError("Remote end closed connection without response")
        response = requests.Response()
        response.url = url
        response.status_code = status
        response.headers.update(response_headers)
        response.raw = io.BytesIO(body)
        return response
