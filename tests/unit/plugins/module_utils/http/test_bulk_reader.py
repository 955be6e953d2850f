# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the bulk reader, its connection and its progress."""

from __future__ import annotations

import contextlib
import json
import os
import socket
import threading
import time
import types

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import ApiError, RaftError, Unreachable
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_secrets.live import LiveCluster
from ansible_collections.holdfast.raft.plugins.module_utils._http.bulk import metadata, meter, reader
from ansible_collections.holdfast.raft.plugins.module_utils._http.bulk.connection import (
    Connection,
    HttpConnection,
    Response,
)

DATA = Response(200, b'{"data": {"keys": ["a"]}}')
WITH_LENGTH = b"HTTP/1.1 200 OK\r\ncontent-LENGTH:5\r\n\r\nhello"
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2;x=y\r\nhe\r\n3\r\nllo\r\n0\r\nA: b\r\n\r\n"


@contextlib.contextmanager
def receiving(data):
    near, far = socket.socketpair()
    with near, far, contextlib.closing(HttpConnection(lambda: near, {})) as connection:
        far.sendall(data)
        far.shutdown(socket.SHUT_WR)
        yield connection


def test_one_connection_carries_every_form_of_response():
    empty = b"HTTP/1.1 204 No Content\r\n\r\n"
    until_closed = b"HTTP/1.0 429 Wait\r\nRetry-After: 3\r\n\r\nlater"
    with receiving(WITH_LENGTH + CHUNKED + empty + until_closed) as connection:
        responses = [connection.request("GET", "a", None) for _number in range(4)]
    assert responses == [(200, b"hello", ""), (200, b"hello", ""), (204, b"", ""), (429, b"later", "3")]


@pytest.mark.parametrize("whole", [WITH_LENGTH, CHUNKED])
def test_a_response_that_is_cut_off_anywhere_is_an_error(whole):
    for length in range(len(whole)):
        with receiving(whole[:length]) as connection, pytest.raises(OSError, match="incomplete"):
            connection.request("GET", "a", None)


def test_a_line_break_is_never_sent():
    with pytest.raises(OSError, match="line break"):
        HttpConnection(pytest.fail, {"X-Vault-Token": "a\r\nb: c"}).request("GET", "a", None)


class Scripted(reader.BulkReader):
    """A reader whose server gives these responses, and then repeats the last one."""

    def __init__(self, *responses, **options):
        super().__init__("http://127.0.0.1:1", **options)
        self.responses, self.targets, self.connections = list(responses), [], []

    def _connect(self, after_outage):
        self.connections.append(after_outage)
        return types.SimpleNamespace(request=self.respond, close=lambda: None)

    def respond(self, _method, target, _body):
        self.targets.append(target)
        response = self.responses.pop(0) if len(self.responses) > 1 else self.responses[0]
        if isinstance(response, Exception):
            raise response
        return response


def failure(status, *errors, retry_after=""):
    return Response(status, json.dumps({"errors": errors}).encode(), retry_after)


@pytest.fixture
def pauses(monkeypatch):
    slept = []
    clock = types.SimpleNamespace(sleep=slept.append, monotonic=lambda: sum(slept), time=time.time)
    monkeypatch.setattr(reader, "time", clock)
    return slept


FAILURES = [
    Response(404, b"<html>Not Found</html>"),
    Response(404, b""),
    Response(404, b'{"message": "no route"}'),
    Response(200, b""),
    Response(200, b"{}"),
    Response(200, b'{"data": {"ke'),
    failure(404, "no handler for route. route entry found, but backend is nil"),
    failure(403),
    failure(429),
    failure(500),
    failure(503),
    ConnectionResetError(),
]


@pytest.mark.usefixtures("pauses")
@pytest.mark.parametrize("response", FAILURES)
def test_a_failed_request_is_no_empty_answer(response):
    with pytest.raises(RaftError):
        Scripted(response).keys("kv/")
    live = LiveCluster(types.SimpleNamespace(urls=["http://127.0.0.1:1"]))
    live._connect = Scripted(response)._connect
    with pytest.raises(RaftError):
        live.read("kv/a")


def test_an_empty_folder_takes_one_request_and_keeps_the_connection():
    server = Scripted(failure(404), DATA)
    assert (server.keys("kv/"), server.keys("kv/"), server.connections) == ([], ["a"], [False])


def test_a_rate_limit_is_waited_for(pauses):
    assert Scripted(failure(429, retry_after="7"), failure(429), failure(429), DATA).keys("kv/") == ["a"]
    assert pauses == pytest.approx([7, 0.2, 0.4])


@pytest.mark.usefixtures("pauses")
@pytest.mark.parametrize("outage", [ConnectionResetError(), Response(307, b""), failure(500, "leadership lost")])
def test_an_outage_is_retried_once_or_for_its_time(outage):
    server = Scripted(outage, DATA)
    assert (server.keys("kv/"), server.connections) == (["a"], [False, True])
    with pytest.raises((ApiError, Unreachable)):
        Scripted(outage, outage, DATA).keys("kv/")
    assert Scripted(*[outage] * 20, DATA, outage_wait=60).keys("kv/") == ["a"]


def test_only_versions_that_may_exist_are_requested():
    just_now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    records = {"10": {}, "9": {"deletion_time": just_now}, "2": {"destroyed": True}}
    server = Scripted(failure(404), Response(200, b'{"data": {"data": "ten"}}'))
    assert list(server.versions("kv/", "a", records)) == [("10", "ten")]
    assert server.targets == ["kv/data/a?version=9", "kv/data/a?version=10"]


@pytest.mark.parametrize(
    ("product", "version", "offered"),
    [("OpenBao", "2.2.1", False), ("OpenBao", "2.10.0", True), ("vault", "2.5.0", False), ("holdfast", "0.4.0", True)],
)
def test_which_servers_list_metadata(product, version, offered):
    assert metadata.offers_listing(product, version) is offered


@pytest.mark.parametrize(("folder", "requests"), [("a/", 1), ("a//", 0), ("a/../", 0)])
def test_a_failed_or_unsafe_listing_loses_no_secret(folder, requests):
    server, paths = Scripted(failure(403)), [folder + name for name in "xyz"]
    assert list(metadata.listed(server, "kv/", paths, is_offered=True)) == [(path, {}) for path in paths]
    assert len(server.targets) == requests


class Echo(Connection):
    """A connection that responds with the target, or once with its entry in `faults`."""

    def __init__(self, sent, faults):
        self.sent, self.faults, self.target = sent, faults, None

    def begin(self, _method, target, _body):
        assert self.target is None, "the connection is closed, or has an outstanding response"
        self.target = target
        self.sent.append(target)

    def finish(self):
        target, self.target = self.target, None
        response = self.faults.pop(target, Response(200, json.dumps({"data": {"name": target}}).encode()))
        if isinstance(response, Exception):
            raise response
        return response

    def close(self):
        self.target = "closed"


@pytest.mark.usefixtures("pauses")
@pytest.mark.parametrize("fault", [None, failure(429), failure(503), ConnectionResetError()])
@pytest.mark.parametrize("step", [1, 20])
def test_each_read_ahead_gets_its_own_response(fault, step):
    server, sent, faults = Scripted(), [], {"20": fault} if fault else {}
    server._connect = lambda after_outage: Echo(sent, faults)
    names = [str(number) for number in range(70)]
    with server.reading_ahead((name, "") for name in names):
        assert server.get("0")
        assert sent == names[: reader.WORKERS]
        assert [server.get(name)["name"] for name in names[step::step]] == names[step::step]
    assert fault or sent == names
    assert server.get("other")["name"] == "other"


def test_work_runs_in_parallel_and_keeps_its_order():
    barrier = threading.Barrier(reader.WORKERS, timeout=30)
    numbers = range(3 * reader.WORKERS)
    assert Scripted().each(lambda number: (barrier.wait(), number)[1], numbers) == list(numbers)
    with pytest.raises(ZeroDivisionError):
        Scripted().each(lambda number: 1 / (number - 20), numbers)


def test_progress_is_served_in_a_sandbox():
    meter.Meter("Listing folders").advance(3)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        meter.serve(os.dup(listener.fileno()))
        with socket.create_connection(listener.getsockname()) as client:
            assert client.recv(200).startswith(b"Listing folders: 3, ")
        meter.Meter("Reading secrets", 3).advance(3)
        with socket.create_connection(listener.getsockname()) as client:
            assert client.recv(200) == b"", "finished work is still shown"
        listener.shutdown(socket.SHUT_RDWR)
