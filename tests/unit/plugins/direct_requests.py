# SPDX-License-Identifier: GPL-3.0-or-later
"""Requests to fake servers without TLS and HTTP, which would take most of the time of a module's test."""

from __future__ import annotations

import functools
import http.client
import io
import pathlib
from urllib.parse import urlsplit

import requests
from urllib3.exceptions import ProtocolError, ReadTimeoutError

from ansible_collections.holdfast.raft.plugins.module_utils._host.pki import ca_checks
from ansible_collections.holdfast.raft.plugins.module_utils._http import client
from ansible_collections.holdfast.raft.plugins.module_utils._http.proxy.connect import has_routes

REAL_SESSION = client._session
REAL_CLASSIFY = ca_checks._classify_served_certificate
CLASSIFIED = {}


def with_direct_requests(lab, monkeypatch):
    """Return the lab, with direct requests to its servers. Clear a server's `is_direct` to test its connections."""
    monkeypatch.setattr(client, "_session", lambda settings: open_session(lab, settings))
    monkeypatch.setattr(ca_checks, "_classify_served_certificate", functools.partial(classify_certificate, lab))
    return lab


def classify_certificate(lab, url, trusted, proxy):
    """Classify a server's certificate with one real handshake for each pair of certificate and CAs."""
    nodes = [node for node in lab.nodes.values() if node.url == url and node.is_direct]
    if proxy or not nodes:
        return REAL_CLASSIFY(url, trusted, proxy)
    pair = (nodes[0].server.socket.context, trusted)
    if pair not in CLASSIFIED:
        CLASSIFIED[pair] = REAL_CLASSIFY(url, trusted, proxy)
    return CLASSIFIED[pair]


def open_session(lab, settings):
    """Return a session for the API client. Any unusual setting of the connection gets a real one."""
    unusual = [settings.ca_path, settings.client_cert, settings.client_key, settings.tls_server_name, settings.proxy]
    if any(unusual) or has_routes() or not _trusts_only(lab, settings.ca_cert):
        return REAL_SESSION(settings)
    return DirectSession(lab, settings)


def _trusts_only(lab, ca_cert):
    try:
        return pathlib.Path(ca_cert or "").read_bytes() == (lab.tls / "ca.pem").read_bytes()
    except OSError:
        return False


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
        timeout = options["timeout"]
        read_timeout = timeout[1] if isinstance(timeout, tuple) else timeout
        if nodes[0].delay > read_timeout:
            nodes[0].timeouts.append(read_timeout)
            raise requests.ReadTimeout(ReadTimeoutError(None, url, "Read timed out."))
        content = data.read() if hasattr(data, "read") else data or b""
        status, body, response_headers = nodes[0].respond(method, urlsplit(url).path, headers, content)
        if not status:
            ending = http.client.RemoteDisconnected("Remote end closed connection without response")
            raise requests.ConnectionError(ProtocolError("Connection aborted.", ending))
        response = requests.Response()
        response.url = url
        response.status_code = status
        response.headers.update({"Content-Length": str(len(body)), **response_headers})
        response.raw = io.BytesIO(body)
        return response
