# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that each client calls a cut or garbled response incomplete, and quotes none of it."""

from __future__ import annotations

import traceback

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Unreachable
from ansible_collections.holdfast.raft.plugins.module_utils._http import host_client
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client, Settings
from ansible_collections.holdfast.raft.tests.unit.plugins.http_stub import HttpStub

SECRET = "s3cr3t"
BODY = b'{"a":"s3cr3t","b":{},"c":1}'
OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = b"Transfer-Encoding: chunked\r\n\r\n"
LENGTH = b"Content-Length: %d\r\n\r\n" % len(BODY)
WHOLE = {
    "length": OK + LENGTH + BODY,
    "chunks": OK + CHUNKED + b"%x\r\n%s\r\n0" % (len(BODY), BODY),
    "error": b"HTTP/1.1 404 Not Found\r\n" + LENGTH + BODY,
}
GARBLED = {
    "status line": BODY + b"\r\n\r\n",
    "version": b"HTTP/s3cr3t 200 OK\r\n\r\n",
    "chunk size": OK + CHUNKED + BODY + b"\r\n",
}


def client(url):
    return Client(url, Settings(user_urls=(url,), timeout=5))


def read_in_bulk(url):
    connection = client(url).bulk_connection()
    try:
        return connection.request("GET", "a", None)
    finally:
        connection.close()


REQUESTS = {
    "get": lambda url: client(url).get("a"),
    "put_raw": lambda url: client(url).put_raw("a", {}),
    "download": lambda url: client(url).download("a", len),
    "bulk": read_in_bulk,
    "host request": lambda url: host_client.Api(url).request("GET", "a"),
    "host download": lambda url: host_client.Api(url).download("a", len),
    "host send": lambda url: host_client.send(url, "GET", "/a", {}, 5),
}


@pytest.fixture(scope="module")
def stub():
    """Yield a server that sends its attribute `raw`, and then closes the connection."""

    def respond(request):
        request.wfile.write(request.server.raw)
        return 0, b"", {}

    with HttpStub(respond) as server:
        yield server


def assert_incomplete(stub, name, raw):
    stub.raw = raw
    with pytest.raises((Unreachable, OSError), match="is incomplete") as caught:
        REQUESTS[name](stub.url)
    assert SECRET[:3] not in "".join(traceback.format_exception(caught.type, caught.value, None))


@pytest.mark.parametrize("kind", WHOLE)
@pytest.mark.parametrize("name", REQUESTS)
def test_a_response_that_is_cut_anywhere(stub, name, kind):
    for length in range(1, len(WHOLE[kind])):
        assert_incomplete(stub, name, WHOLE[kind][:length])


@pytest.mark.parametrize("kind", GARBLED)
@pytest.mark.parametrize("name", REQUESTS)
def test_a_garbled_response(stub, name, kind):
    assert_incomplete(stub, name, GARBLED[kind])


def test_a_response_with_a_wrong_encoding(stub):
    assert_incomplete(stub, "get", OK + b"Content-Encoding: gzip\r\n" + LENGTH + BODY)


@pytest.mark.parametrize("name", [name for name in REQUESTS if "download" not in name])
def test_a_response_without_a_length_must_have_whole_json(stub, name):
    assert_incomplete(stub, name, OK + b"\r\n" + BODY[: BODY.index(b"}") + 1])
    stub.raw = OK + b"\r\n" + BODY
    assert REQUESTS[name](stub.url)
